// What the agents of web servers and proxies have in common: a service that may run on two nodes, loads its files without a restart, and may have a unit.
//
// | its processes | its note     | `status`          | `start`                            | `warm`                               |
// |---------------|--------------|-------------------|------------------------------------|--------------------------------------|
// | none          | any          | `stopped`         | launches it                        | launches it, idle                    |
// | work          | serving      | `running`         | changes nothing                    | for a switchover: makes it idle    |
// | work          | idle         | `stopped`, `idle` | loads changed files; now it serves | loads changed files                  |
// | do not work   | serving      | `failed`          | launches it anew                   | changes nothing                      |
// | do not work   | idle         | `stopped`, `idle` | launches it anew                   | launches it anew, idle               |
//
// Without a note it serves, unless it is kept warm. Files that it refuses never stop it: it goes on with those that it has loaded.
import { isDeepStrictEqual } from "node:util";
import type {
  Clock,
  Logger,
  OperationOptions,
  OperationResult,
  ResourceAgent,
  ResourceSpec,
  StopOptions,
} from "@systole/core/ports";
import { type FailedOperation, programNotStarted } from "../../agent-program.js";
import { removeNote } from "../notes.js";
import type { ProcessIdentity } from "../process-table.js";
import type { SystemdUnits } from "../systemd/systemd-units.js";
import { digestOf, digestsOf, nameOf, type ProxyUse, readProxyNote, writeProxyNote } from "./proxy-note.js";
import { reportTo } from "./events.js";

/** How the proxy of a resource is run on this node, as its parameters and its files say now. */
export interface ProxySetup {
  /** The main file of its configuration. */
  readonly config: string;
  /** As `ResourceAgent.files`. */
  readonly files: readonly string[];
  /** As `ResourceAgent.directories`. */
  readonly directories: readonly string[];
  /** As `ResourceAgent.listensOn`. */
  readonly listensOn?: readonly string[];
  /** A file for the agent's own use, beside the pid file. */
  readonly notePath: string;
  /** A check loads files that have changed. Otherwise it only logs that they have. */
  readonly reloadsOnChange: boolean;
  /** It also runs on nodes that do not serve its group. Absent: only for a switchover. */
  readonly isKeptWarm?: boolean;
  /** It remembers which of its servers are down. Without the group's addresses it may be wrong about that, so a warm standby is reloaded before it serves. */
  readonly hasHealthChecks?: boolean;
}

/** What the process table shows of a proxy. */
export type ProxyState =
  | {
      readonly state: "running";
      /** Its main process. */
      readonly pid: number;
      /** A process that began when it last loaded its files. */
      readonly worker: ProcessIdentity;
    }
  | { readonly state: "stopped" }
  | { readonly state: "failed"; readonly reason: string; readonly pid?: number };

type Running<State> = Extract<State, { readonly state: "running" }>;

/** Files that are refused or not loaded are logged again after this time. */
const REPORT_INTERVAL_MS = 60_000;
const STOPPED: OperationResult = { ok: true, state: "stopped" };

/**
 * The base of the agents `nginx` and `haproxy`. A subclass finds, tests, launches, reloads and ends the processes; each of these steps returns its
 * failure, or undefined. This class decides when, and adds switchovers, changed files and the unit. Events are logged as `NAME.EVENT`.
 */
export abstract class ProxyAgent<
  Setup extends ProxySetup,
  State extends ProxyState,
> implements ResourceAgent {
  readonly supports: ResourceAgent["supports"] = { announce: false, handover: true };
  /** By resource: the last changed files that were logged. */
  readonly #reported = new Map<string, { readonly digest: string; readonly atMs: number }>();

  constructor(
    private readonly name: string,
    private readonly units: SystemdUnits,
    protected readonly log: Logger,
    protected readonly clock: Clock,
  ) {}

  abstract validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]>;
  /** `isUrgent`: for a start, stop or check, which should not wait for facts that rarely change. */
  protected abstract locate(
    resource: ResourceSpec,
    signal: AbortSignal,
    isUrgent: boolean,
  ): Promise<Setup | FailedOperation>;
  /** Changes nothing, and opens no connection. */
  protected abstract survey(setup: Setup, signal: AbortSignal): Promise<State>;
  /** Why a proxy whose processes run does not work. */
  protected problemOf?(
    setup: Setup,
    running: Running<State>,
    signal: AbortSignal,
  ): Promise<string | undefined>;
  /** As `ResourceAgent.test`. */
  protected abstract refusalOf(setup: Setup, signal: AbortSignal): Promise<string | undefined>;
  /** Ends what is left of an earlier proxy, and starts a new one. Leaves nothing of the new one after a failure. */
  protected abstract launch(
    setup: Setup,
    found: State,
    isIdle: boolean,
    signal: AbortSignal,
  ): Promise<FailedOperation | undefined>;
  /** Tests the files on disk, and replaces the workers by ones that have loaded them. */
  protected abstract load(
    setup: Setup,
    running: Running<State>,
    signal: AbortSignal,
  ): Promise<FailedOperation | undefined>;
  /** Ends every process, and the unit. */
  protected abstract end(
    setup: Setup,
    isUrgent: boolean,
    signal: AbortSignal,
  ): Promise<FailedOperation | undefined>;
  /** As `ResourceAgent.unit`. */
  protected abstract unitOf(setup: Setup, signal: AbortSignal): Promise<string | undefined>;

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate(resource, signal, async (setup) =>
      this.#bringUp(resource, setup, await this.#examine(setup, signal), "serving", signal),
    );
  }

  stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult> {
    return this.operate(resource, signal, async (setup) => {
      const failure = await this.end(setup, options?.urgent === true, signal);
      if (failure !== undefined) return failure;
      this.#reported.delete(resource.name);
      await removeNote(setup.notePath);
      return STOPPED;
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate(resource, signal, async (setup) => {
      if (await this.isIdle(setup)) {
        const isLeftRunning =
          setup.isKeptWarm !== true && (await this.survey(setup, signal)).state !== "stopped";
        return { ...STOPPED, ...(isLeftRunning && { idle: true }) };
      }
      const { found, pausedBy } = await this.#afterUnit(setup, await this.#examine(setup, signal), signal);
      if (signal.aborted) return this.#timeout();
      if (pausedBy !== undefined) return { ok: true, state: found.state, pausedBy };
      if (isRunning(found)) await this.#handleChange(resource, setup, found, signal);
      return resultOf(found);
    });
  }

  /** It may have ended since it was found. */
  adopt(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.status(resource, signal);
  }

  warm(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult> {
    return this.operate(resource, signal, async (setup) => {
      const isMove = options?.handover === true;
      if (!isMove && setup.isKeptWarm !== true) return STOPPED;
      const found = await this.survey(setup, signal);
      if (found.state === "stopped" || (await this.isIdle(setup))) {
        const use = options?.standby === true ? "standby" : "idle";
        const result = await this.#bringUp(resource, setup, found, use, signal);
        return result.ok && !isMove ? { ...result, idle: true } : result;
      }
      if (!isMove || !isRunning(found)) return { ok: true, state: found.state };
      await this.#note(setup, found, "idle");
      return STOPPED;
    });
  }

  /** The parameter `reload` only concerns the agent. */
  async canReload(before: ResourceSpec, after: ResourceSpec): Promise<boolean> {
    const others = ({ args, parameters, parameterFiles }: ResourceSpec): unknown => [
      args,
      { ...parameters, reload: "" },
      parameterFiles,
    ];
    return isDeepStrictEqual(others(before), others(after));
  }

  /** With `options` only a parameter has changed, which each operation reads anew. An idle proxy loads its files when it begins to serve, a warm standby at once. */
  reload(resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions): Promise<OperationResult> {
    if (options !== undefined) return this.status(resource, signal);
    return this.operate(resource, signal, async (setup) => {
      const [found, note] = [await this.survey(setup, signal), await readProxyNote(setup.notePath)];
      if (!isRunning(found)) return STOPPED;
      if (note !== undefined && note.use !== "serving") {
        // The files may be good, and need the group's addresses. So a refusal is no failure of this operation.
        if (note.use === "standby" && (await this.hasChanged(setup, found)))
          await this.#loadAndLog(resource, setup, found, signal);
        return STOPPED;
      }
      // Copied files may have old times, so only the note can tell that they are loaded.
      const isLoaded = note?.worker === nameOf(found.worker) && note.digest === (await digestOf(setup.files));
      return (
        (isLoaded ? undefined : await this.#load(setup, found, signal)) ?? { ok: true, state: "running" }
      );
    });
  }

  async isOutdated(resource: ResourceSpec, signal: AbortSignal): Promise<boolean> {
    const setup = await this.locate(resource, signal, false);
    if ("ok" in setup || (await this.isIdle(setup))) return false;
    const found = await this.survey(setup, signal);
    return isRunning(found) && this.hasChanged(setup, found);
  }

  async files(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const setup = await this.locate(resource, signal, false);
    return "ok" in setup ? [] : setup.files;
  }

  async directories(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const setup = await this.locate(resource, signal, false);
    return "ok" in setup ? [] : setup.directories;
  }

  async listensOn(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[] | undefined> {
    const setup = await this.locate(resource, signal, false);
    return "ok" in setup ? undefined : setup.listensOn;
  }

  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const setup = await this.locate(resource, signal, false);
    return "ok" in setup ? setup.reason : this.refusalOf(setup, signal);
  }

  async unit(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const setup = await this.locate(resource, signal, false);
    return "ok" in setup ? undefined : this.unitOf(setup, signal);
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await this.unit(resource, signal);
    return unit === undefined ? [] : this.units.remarks(unit, signal);
  }

  /** Runs an operation with the setup of this moment. An exception becomes its result. */
  protected async operate(
    resource: ResourceSpec,
    signal: AbortSignal,
    operation: (setup: Setup) => Promise<OperationResult>,
  ): Promise<OperationResult> {
    try {
      const setup = signal.aborted ? this.#timeout() : await this.locate(resource, signal, true);
      return "ok" in setup ? setup : await operation(setup);
    } catch (cause) {
      return programNotStarted(cause);
    }
  }

  /** If it runs, it does not serve its group. */
  protected async isIdle(setup: Setup): Promise<boolean> {
    return (await useOf(setup)) !== "serving";
  }

  /** The files on disk are not those that it has loaded. New workers would load them, which no operator has asked for. */
  protected async hasChanged({ files, notePath }: Setup, { worker }: Running<State>): Promise<boolean> {
    const { onDisk, loaded } = await digestsOf(files, worker, await readProxyNote(notePath));
    return onDisk !== loaded;
  }

  async #examine(setup: Setup, signal: AbortSignal): Promise<State> {
    const found = await this.survey(setup, signal);
    const reason = isRunning(found) ? await this.problemOf?.(setup, found, signal) : undefined;
    return reason === undefined ? found : { ...found, state: "failed", reason };
  }

  /** `systemctl restart` is no failure: if the proxy does not work, this waits for its unit and looks again. */
  async #afterUnit(
    setup: Setup,
    found: State,
    signal: AbortSignal,
  ): Promise<{ readonly found: State; readonly pausedBy?: string }> {
    const unit = isRunning(found) ? undefined : await this.unitOf(setup, signal);
    const ofUnit = unit === undefined ? undefined : await this.units.status(unit, signal);
    if (ofUnit?.ok !== true) return { found };
    const { state, reason = "", pid, pausedBy } = ofUnit;
    if (pausedBy !== undefined) return { found, pausedBy };
    if (state === "failed" && found.state === "stopped") return { found: { ...found, state, reason } };
    const isNew = state === "running" && !("pid" in found && found.pid === pid);
    return { found: isNew ? await this.#examine(setup, signal) : found };
  }

  async #bringUp(
    resource: ResourceSpec,
    setup: Setup,
    found: State,
    use: ProxyUse,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    const isIdle = use !== "serving";
    if (isRunning(found)) {
      const before = await useOf(setup);
      const isMisled = before === "standby" && use !== "standby" && setup.hasHealthChecks === true;
      const loads = isMisled || (before !== "serving" && (await this.hasChanged(setup, found)));
      const refusal = loads ? await this.#loadAndLog(resource, setup, found, signal) : undefined;
      await this.#note(setup, loads ? await this.survey(setup, signal) : found, use);
      if (refusal !== undefined && use === "standby") return refusal;
      return isIdle ? STOPPED : resultOf(found);
    }
    // If the daemon ends during the launch, the next one must not take an idle proxy for one that serves.
    if (isIdle) await this.#note(setup, found, use);
    const digest = await digestOf(setup.files);
    const failure = await this.launch(setup, found, isIdle, signal);
    if (failure !== undefined) {
      if (found.state === "stopped") await removeNote(setup.notePath);
      return failure;
    }
    const launched = await this.survey(setup, signal);
    await this.#note(setup, launched, use, digest);
    return isIdle
      ? STOPPED
      : { ok: true, state: "running", ...(isRunning(launched) && { pid: launched.pid }) };
  }

  /** Logs that the files of a proxy that serves have changed, or loads them. */
  async #handleChange(
    resource: ResourceSpec,
    setup: Setup,
    found: Running<State>,
    signal: AbortSignal,
  ): Promise<void> {
    const note = await readProxyNote(setup.notePath);
    const { onDisk, loaded } = await digestsOf(setup.files, found.worker, note);
    if (note?.worker !== nameOf(found.worker)) await this.#note(setup, found, "serving", loaded);
    const [last, atMs] = [this.#reported.get(resource.name), this.clock.nowMs()];
    if (onDisk === loaded || (last?.digest === onDisk && atMs - last.atMs < REPORT_INTERVAL_MS)) return;
    this.#reported.set(resource.name, { digest: onDisk, atMs });
    if (setup.reloadsOnChange) return void (await this.#loadAndLog(resource, setup, found, signal));
    const advice = `reload ${this.name}, or set reload=on-change`;
    reportTo(this.log, this.name)("PROXY.configuration-changed", {
      resource: resource.name,
      file: setup.config,
      advice,
    });
  }

  async #loadAndLog(
    { name }: ResourceSpec,
    setup: Setup,
    found: Running<State>,
    signal: AbortSignal,
  ): Promise<FailedOperation | undefined> {
    const fields = { resource: name, file: setup.config };
    const refusal = await this.#load(setup, found, signal);
    if (refusal === undefined) reportTo(this.log, this.name)("PROXY.reloaded", fields);
    // After a timeout it may still load them.
    else if (refusal.kind !== "timeout")
      reportTo(this.log, this.name)("PROXY.reload-refused", { ...fields, why: refusal.reason });
    return refusal;
  }

  async #load(
    setup: Setup,
    found: Running<State>,
    signal: AbortSignal,
  ): Promise<FailedOperation | undefined> {
    const digest = await digestOf(setup.files);
    const refusal = await this.load(setup, found, signal);
    if (refusal !== undefined) return refusal;
    const reloaded = await this.survey(setup, signal);
    // The group may have moved or stopped meanwhile.
    if (isRunning(reloaded)) await this.#note(setup, reloaded, await useOf(setup), digest);
    return undefined;
  }

  /** `loaded`: the digest of the files that it has loaded. Absent: it has loaded none since the last note. */
  async #note({ files, notePath }: Setup, found: State, use: ProxyUse, loaded?: string): Promise<void> {
    if (!isRunning(found)) return writeProxyNote(notePath, { use, digest: "", worker: "" });
    const [note, worker] = [await readProxyNote(notePath), nameOf(found.worker)];
    const known = loaded ?? (note?.worker === worker ? note.digest : undefined);
    const digest = known ?? (await digestsOf(files, found.worker, note)).loaded;
    await writeProxyNote(notePath, { use, digest, worker });
  }

  #timeout(): FailedOperation {
    return { ok: false, kind: "timeout", reason: `${this.name} did not answer in time` };
  }
}

async function useOf({ notePath, isKeptWarm }: ProxySetup): Promise<ProxyUse> {
  return (await readProxyNote(notePath))?.use ?? (isKeptWarm === true ? "idle" : "serving");
}

function isRunning<State extends ProxyState>(found: State): found is Running<State> {
  return found.state === "running";
}

function resultOf(found: ProxyState): OperationResult {
  if (found.state === "running") return { ok: true, state: "running", pid: found.pid };
  return found.state === "failed" ? { ok: true, state: "failed", reason: found.reason } : STOPPED;
}
