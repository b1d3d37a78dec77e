// The agent as the SDK knows it. It holds one `Copy` for each resource, and passes each call to the part that does the work.
import {
  type Admission,
  type Confirmers,
  type CopySource,
  type CopyState,
  errorText,
  type Expendable,
  type OperationResult,
  type Release,
  type ReplicaNetwork,
  type ReplicatingAgent,
  type ResourceSpec,
  type ServiceNeeds,
  type ServiceProposal,
  type StopOptions,
  waitFor,
} from "@systole/sdk";
import { accessFilesElsewhere, restoreAccess } from "./access.js";
import { ifRefused } from "./account.js";
import { Archive } from "./archive.js";
import { checkSettings } from "./checks.js";
import { profileOf } from "./comparison.js";
import { takeItems } from "./configuration.js";
import type { Settings } from "./contract.js";
import { isStandby } from "./data-directory.js";
import { keepNote, readNote } from "./identity.js";
import { type Host, Installation, pathsOf } from "./installation.js";
import { findPostmaster, loadCopies, send } from "./postmaster.js";
import { Replacement } from "./replacement.js";
import { Server } from "./server.js";
import { admit, askForFacts, problemsOf, propose, release, remarksOf } from "./setup.js";
import { Upkeep } from "./upkeep.js";

/** A disk that hangs delays an inspection by no more. */
const SETTINGS_MS = 500;
/** Only a new copy reads it, so a change restarts nothing. */
const RATE = "copy-rate";

interface Copy {
  readonly here: Installation;
  readonly server: Server;
  readonly archive: Archive;
  readonly replacement: Replacement;
  readonly upkeep: Upkeep;
}

export class PostgresqlAgent implements ReplicatingAgent {
  readonly supports = { announce: false, replication: true };
  private readonly copies = new Map<string, Copy>();

  constructor(private readonly host: Host) {}

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ server, replacement, upkeep }) => {
      upkeep.stall.forget();
      upkeep.profile = undefined;
      await replacement.job.clear(signal);
      await server.start(undefined, signal);
    });
  }

  stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    { urgent = false }: StopOptions = {},
  ): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ server, replacement, upkeep }) => {
      if (!urgent) await upkeep.beforeStop(signal);
      await replacement.job.clear(signal);
      await server.stop(urgent, signal);
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, () => Promise.resolve());
  }

  async inspect(resource: ResourceSpec, signal: AbortSignal, network?: ReplicaNetwork): Promise<CopyState> {
    const { here, server, replacement, upkeep } = this.copyOf(resource);
    if (network !== undefined) here.network.learn(network);
    const observed = await server.observer.inspect(signal);
    const shared = await waitFor(upkeep.shared(observed).catch(ifRefused), { signal, limitMs: SETTINGS_MS });
    const state = { ...observed, ...shared, sourceAddresses: here.network.sources };
    if (state.server === "running") return { ...state, ...upkeep.findings(state) };
    if (state.server !== "stopped") return state;
    const [progress, dormant] = [await replacement.job.progress(), await server.dormant.state()];
    const { reason: _reason, ...ofData } = state;
    return dormant ? { ...ofData, ...dormant } : { ...state, ...(progress !== undefined && { progress }) };
  }

  found(resource: ResourceSpec, signal: AbortSignal, isForced = false): Promise<void> {
    const { server, archive } = this.copyOf(resource);
    if (!isForced) archive.foundedAtMs = this.host.clock.nowMs();
    return server.found(isForced, signal);
  }

  keepDormant(resource: ResourceSpec, signal: AbortSignal): Promise<boolean> {
    return this.copyOf(resource).server.keepDormant(signal);
  }

  async fetchSettings(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<void> {
    const { here } = this.copyOf(resource);
    const { items, startFiles } = (await profileOf(here, source, signal)).profile;
    if (startFiles !== undefined) await takeItems(here, "files", items, signal);
  }

  async takeSettings(resource: ResourceSpec, settings: Settings, signal: AbortSignal): Promise<void> {
    const { here } = this.copyOf(resource);
    const postmaster = (await takeItems(here, "settings", settings, signal)) && (await findPostmaster(here));
    if (postmaster?.isOwn === true) await send(here, postmaster, "SIGHUP");
  }

  keepNote(resource: ResourceSpec, text: string): Promise<void> {
    return keepNote(this.copyOf(resource).here, text);
  }

  async readNote(resource: ResourceSpec): Promise<string | undefined> {
    return readNote(this.copyOf(resource).here);
  }

  restart(resource: ResourceSpec, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.restart(signal);
  }

  follow(resource: ResourceSpec, source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    const { server, upkeep } = this.copyOf(resource);
    upkeep.stall.forget();
    return server.follow(source, signal);
  }

  lead(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.lead(confirmers, signal);
  }

  confirm(resource: ResourceSpec, confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    return this.copyOf(resource).server.confirm(confirmers, signal);
  }

  rewind(resource: ResourceSpec, source: CopySource, signal: AbortSignal): Promise<boolean> {
    return this.copyOf(resource).replacement.rewind(source, signal);
  }

  copy(
    resource: ResourceSpec,
    source: CopySource,
    signal: AbortSignal,
    expendable?: Expendable,
  ): Promise<void | false> {
    return this.copyOf(resource).replacement.copy(source, signal, expendable, resource.parameters[RATE]);
  }

  upkeep(
    resource: ResourceSpec,
    others: readonly string[],
    signal: AbortSignal,
    notice?: string,
  ): Promise<void> {
    return this.copyOf(resource).upkeep.run(others, notice, signal);
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    if (resource.promotable?.promoted !== 1)
      return ["its group must have `promotable: {}`, with one promoted copy"];
    try {
      pathsOf(resource);
      return await problemsOf(this.copyOf(resource).here, signal);
    } catch (error) {
      return [errorText(error)];
    }
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const { here, server } = this.copyOf(resource);
    return remarksOf(here, (database) => server.askerIn(database, signal), signal);
  }

  async needs(resource: ResourceSpec, signal: AbortSignal): Promise<ServiceNeeds> {
    const { here } = this.copyOf(resource);
    const { config, data } = here.paths;
    if (config === data) return { configuration: [], data: [] };
    const { own, withheld } = await accessFilesElsewhere(here, signal);
    return { configuration: [config, ...own], data: [], withheld };
  }

  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const { here, server } = this.copyOf(resource);
    const [problem] = await this.validate(resource, signal);
    if (problem !== undefined) return problem;
    try {
      const postmaster = await findPostmaster(here);
      // A standby is asked about files that are not in place yet, and which its server must not get.
      const isPrimary = postmaster?.isOwn === true && postmaster.isOpen && !(await isStandby(here));
      // Files among the data of a standby are yet to come from the primary.
      if (!isPrimary && here.paths.config === here.paths.data) return undefined;
      if (isPrimary) await loadCopies(here, postmaster);
      return (await checkSettings(here, signal, isPrimary ? server.askerIn("postgres", signal) : undefined))
        .refusals[0];
    } catch (error) {
      return errorText(error);
    }
  }

  canReload(before: ResourceSpec, after: ResourceSpec): Promise<boolean> {
    return Promise.resolve(keyOf(before) === keyOf(after));
  }

  reload(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operation(resource, signal, async ({ here }) => {
      const postmaster = await findPostmaster(here);
      if (postmaster?.isOwn !== true) return;
      await restoreAccess(here, signal);
      await send(here, postmaster, "SIGHUP");
    });
  }

  propose(instance: string | undefined, signal: AbortSignal): Promise<ServiceProposal> {
    return propose(instance, this.host, signal);
  }

  async admit(
    resource: ResourceSpec,
    nodes: readonly string[],
    signal: AbortSignal,
    briefing?: string,
  ): Promise<Admission> {
    return admit(this.copyOf(resource).here, nodes, briefing, signal);
  }

  async brief(resource: ResourceSpec, nodes: readonly string[], signal: AbortSignal): Promise<string> {
    return JSON.stringify(await askForFacts(this.copyOf(resource).here, nodes, signal));
  }

  async release(resource: ResourceSpec, how: Release, signal: AbortSignal): Promise<readonly string[]> {
    return release(this.copyOf(resource).here, how, signal);
  }

  /** Answers with the state after the work. */
  private async operation(
    resource: ResourceSpec,
    signal: AbortSignal,
    work: (copy: Copy) => Promise<void>,
  ): Promise<OperationResult> {
    try {
      const copy = this.copyOf(resource);
      await work(copy);
      const pid = (await findPostmaster(copy.here))?.pid;
      return pid === undefined ? { ok: true, state: "stopped" } : { ok: true, state: "running", pid };
    } catch (error) {
      return { ok: false, kind: signal.aborted ? "timeout" : "error", reason: errorText(error) };
    }
  }

  private copyOf(resource: ResourceSpec): Copy {
    const key = keyOf(resource);
    const known = this.copies.get(key);
    if (known !== undefined) return known;
    const here = new Installation(pathsOf(resource), this.host);
    const [server, archive] = [new Server(here, resource.name), new Archive(here)];
    const copy = {
      here,
      server,
      archive,
      replacement: new Replacement(server, archive),
      upkeep: new Upkeep(server, archive),
    };
    this.copies.set(key, copy);
    return copy;
  }
}

function keyOf({ name, parameters, parameterFiles }: ResourceSpec): string {
  return JSON.stringify([name, { ...parameters, [RATE]: undefined }, parameterFiles]);
}
