// Makes this machine a node, for `init` and `join`: checks a configuration, writes it, takes its services from systemd, and starts the daemon. Each
// step records how it is undone, so that a failure leaves the machine as it was.
import { basename, dirname, join, resolve } from "node:path";
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { type ClusterModel, specOf } from "@systole/core";
import { errorText, type Release, SystoleError } from "@systole/core/ports";
import { SystemdUnits } from "@systole/sdk/node";
import type { Machine } from "../../kit/machine.js";
import { DEFAULT_HA_DIRECTORY, DEFAULT_RUN_DIRECTORY, DEFAULT_STATE_DIRECTORY } from "../../kit/options.js";
import { silent } from "../../kit/logger.js";
import { keysAt } from "../../kit/stored.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { timeLimit, pause } from "../../kit/time.js";
import { formatProblem } from "../../node/config/problem-text.js";
import { errorsAmong, type Problem } from "../../node/config/problem.js";
import { isGood, type LoadedConfig, readConfig } from "../../node/config/read-config.js";
import { writtenGroup } from "../../node/config/written-groups.js";
import { askDaemon } from "../../node/control/control-client.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import {
  noteTakenUnits,
  replaceTakenUnits,
  takenUnits,
  enabledAmong,
  unitsToTake,
} from "../../node/host/taken-units.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { agentsOf } from "../../node/plugins/standalone-providers.js";
import { HOOK_MS, type ManagedResource } from "../../node/plugins/standalone-setup.js";
import {
  misencodedSecrets,
  missingSecrets,
  refusals,
  unfitResources,
} from "../../node/plugins/plugin-problems.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { keyDirectoryOf } from "../../node/reconfigure/member-keys.js";
import { statusOf } from "./edit-members.js";

/** Undefined: the operator has cancelled. */
export type Confirm = (question: string) => Promise<boolean | undefined>;

const UNIT = "systole.service";
const PAGE_UNIT = "systole-web.service";
const STEP_MS = 180_000;
const LOOK_EVERY_MS = 100;
/** What a machine keeps when it joins another cluster. */
const KEPT_STATE = /^(journal|generation|former-|saved-|systole\.log|taken-units)/;
const AGREED = "systole.yaml.agreed";

/** The name of a folder for files that are set aside, such as `former-20260131T120000`. */
export function datedName(prefix: "former" | "saved", { clock }: Machine): string {
  return `${prefix}-${new Date(clock.wallMs()).toISOString().replaceAll(/[-:]|\..*/g, "")}`;
}

export class NewNode {
  private readonly undoing: (() => Promise<unknown>)[] = [];
  private readonly units: SystemdUnits;
  private readonly former: string;
  private readonly logPath: string;

  constructor(
    private readonly machine: Machine,
    private readonly places: NodeDirectories,
    private readonly terminal: Terminal,
    private readonly signal: AbortSignal,
  ) {
    this.former = datedName("former", machine);
    this.units = new SystemdUnits(machine.processes, machine.clock, silent);
    this.logPath = join(places.stateDir, "systole.log");
  }

  /** Prints the problems of a configuration that is not written yet. Throws `CONFIG_INVALID` if this machine cannot run it. */
  async check(text: string, node: string): Promise<ClusterModel> {
    const { haDir } = this.places;
    const systoleYaml = { path: join(haDir, "systole.yaml"), text };
    const loaded = await readConfig(this.machine, {
      haDirectory: haDir,
      node,
      systoleYaml,
      isElsewhere: true,
    });
    const ofMachine = [
      ...(await misencodedSecrets(this.machine, loaded)),
      ...(await missingSecrets(this.machine, loaded, haDir)),
      ...(await unfitResources(this.machine, loaded)),
    ];
    const problems = [
      ...loaded.problems.filter(({ code }) => code !== "node.alone"),
      ...(await refusals(this.machine, loaded, haDir)),
      ...ofMachine,
    ].map((problem): Problem =>
      preventsServing(problem, loaded) ? { ...problem, severity: "error" } : problem,
    );
    const { err } = this.terminal;
    for (const problem of problems) err.write(formatProblem(problem, loaded.sources, err));
    const [first] = errorsAmong(problems);
    if (first === undefined && isGood(loaded)) return loaded.model;
    throw new SystoleError(
      "CONFIG_INVALID",
      `${node} cannot run this configuration, so it was not written: ${first?.message}`,
    );
  }

  /** Moves away what is left of an earlier cluster. Its record would replace the configuration of the new one. */
  async setAsideFormerCluster(): Promise<void> {
    const { haDir, stateDir } = this.places;
    const state = await this.machine.files.list(stateDir).catch(() => []);
    for (const name of ["systole.yaml", AGREED, "keys"]) await this.setAside(haDir, name);
    for (const name of state.filter((one) => !KEPT_STATE.test(one))) await this.setAside(stateDir, name);
    this.undoing.push(() => this.clearState());
    if (this.machine.files.blocking.exists(join(haDir, this.former)))
      this.say(`moved the former configuration to ${join(haDir, this.former)}`);
  }

  /** `name`: below the directory of the configuration. */
  async write(name: string, content: string | Uint8Array, mode: number): Promise<void> {
    const path = join(this.places.haDir, name);
    await this.machine.files.makeDirectory(dirname(path));
    await this.setAside(this.places.haDir, name);
    this.removeAtUndo([path]);
    await this.machine.files.replace(path, content, { mode });
  }

  removeAtUndo(paths: readonly string[]): void {
    for (const path of paths) this.undoing.push(() => this.machine.files.remove(path, "tree"));
  }

  atUndo(step: () => Promise<unknown>): void {
    this.undoing.push(step);
  }

  /** Gives stopped services back to this machine, and prints what their agents say. Never rejects. */
  async release(resources: readonly ManagedResource[], how: Release): Promise<void> {
    for (const { agent, spec } of resources)
      await agent.release?.(spec, how, timeLimit(this.machine.clock, HOOK_MS)).then(
        (sentences) => sentences.forEach((sentence) => this.say(sentence)),
        (error: unknown) => this.warn(`${spec.name} was not given back completely: ${errorText(error)}`),
      );
  }

  /** The empty directory for the keys of this configuration. */
  async keyDirectory(model: ClusterModel): Promise<KeyDirectory> {
    const { path } = keyDirectoryOf(this.machine.files, { model: () => model });
    await this.setAside(dirname(path), basename(path));
    this.removeAtUndo([path]);
    return keysAt(this.machine.files, path);
  }

  /** Takes the units of the resources out of systemd's boot, after asking. With `stops` they are stopped too, because another node serves. */
  async takeUnits(model: ClusterModel, confirm: Confirm, stops: boolean): Promise<void> {
    const signal = timeLimit(this.machine.clock, STEP_MS, this.signal);
    const names = this.machine.systemd.isRunning() ? await this.unitsOf(model, signal) : [];
    const shown = await this.units.systemctl.show(names, ["UnitFileState", "ActiveState"], signal);
    const states = shown.ok ? shown.value : [];
    const enabled = await enabledAmong(this.units.systemctl, names, states, signal);
    const running = names.filter((_, index) => states[index]?.ActiveState === "active");
    // The daemon adopts what runs, and stops it when it ends.
    if (running.length > 0) this.undoing.push(() => this.systemctl("start", running));
    const moving = { ...model, groups: model.groups.filter(({ key }) => writtenGroup(model, key) === key) };
    const single = moving.groups.length === model.groups.length ? names : await this.unitsOf(moving, signal);
    const stopping = running.filter((name) => stops && single.includes(name));
    const list = [...new Set([...enabled, ...stopping])].join(", ");
    if (list === "") return;
    const agrees = await confirm(
      `The cluster starts and stops ${list} from now on. ${stopping.length > 0 ? "Stop it here, and take" : "Take"} it out of systemd's boot?`,
    );
    if (agrees === undefined) throw new Error("cancelled");
    if (!agrees)
      return this.say(`left ${list} as it is; disable it before the next boot, or it runs on two nodes`);
    const noted = await takenUnits(this.machine.files, this.places.stateDir);
    this.undoing.push(() => replaceTakenUnits(this.machine.files, this.places.stateDir, noted));
    await noteTakenUnits(this.machine.files, this.places.stateDir, enabled);
    await this.systemctl("disable", enabled, "enable");
    await this.systemctl("stop", stopping);
    this.say(`took ${list} out of systemd's boot`);
  }

  /** Starts the daemon, unless one runs: as the unit if there is one, else in the background. Returns whether it has. */
  async start(): Promise<boolean> {
    if (await this.hasDaemon()) return false;
    const unit = await this.ownUnit();
    if (unit === undefined) await this.startInBackground();
    else {
      if (unit !== "enabled") await this.systemctl("enable", [UNIT], "disable");
      await this.systemctl("start", [UNIT], "stop");
      this.say(`started ${UNIT}, which also starts at boot`);
    }
    return true;
  }

  /** Stops the daemon's unit and those that exist for it, and takes them out of the boot. */
  async disableOwnUnits(): Promise<void> {
    if ((await this.ownUnit()) === undefined) return;
    const hasPage = await this.machine.systemd.hasService(PAGE_UNIT, timeLimit(this.machine.clock, STEP_MS));
    const names = hasPage ? [UNIT, PAGE_UNIT] : [UNIT];
    await this.systemctl("disable", names);
    await this.systemctl("stop", [...names, "systole-order-*.service"]);
    this.say(`stopped and disabled ${UNIT}`);
  }

  /** Resolves to the status that `isReached` accepts, or to the last one after `withinMs`. Throws if no daemon has answered. */
  async statusWhen(
    isReached: (status: StatusDocument) => boolean,
    withinMs: number,
  ): Promise<StatusDocument> {
    const limit = timeLimit(this.machine.clock, withinMs, this.signal);
    for (;;) {
      const status = await statusOf(this.machine, this.places.runDir).catch(() => undefined);
      if (this.signal.aborted) throw new Error("interrupted");
      if (status !== undefined && (limit.aborted || isReached(status))) return status;
      if (limit.aborted) throw new Error(`the daemon does not answer; ${await this.whereToLook()}`);
      await pause(this.machine.clock, LOOK_EVERY_MS, limit);
    }
  }

  async hasDaemon(): Promise<boolean> {
    const asked = askDaemon(
      this.machine,
      controlSocketPath(this.places.runDir),
      { command: "ping" },
      { timeoutMs: STEP_MS },
    );
    return asked.then(
      () => true,
      (error: unknown) => (error instanceof SystoleError && error.retryable ? false : Promise.reject(error)),
    );
  }

  async stopDaemon(): Promise<void> {
    if (!(await this.hasDaemon())) return;
    await askDaemon(
      this.machine,
      controlSocketPath(this.places.runDir),
      { command: "stop" },
      { timeoutMs: STEP_MS, untilClosed: true },
    );
  }

  /** Undoes all steps, the last first. Never rejects. */
  async undo(): Promise<void> {
    if (this.undoing.length > 0) this.say("undoing the changes on this machine");
    for (const step of this.undoing.splice(0).toReversed())
      await step().catch((error: unknown) => this.terminal.err.write(`not undone: ${errorText(error)}\n`));
  }

  private async whereToLook(): Promise<string> {
    if ((await this.ownUnit()) !== undefined) return "`journalctl -u systole` has the reason";
    const log = await this.machine.files.text(this.logPath).catch(() => "");
    return `${this.logPath} ends with: ${log.trim().split("\n").at(-1)}`;
  }

  private async startInBackground(): Promise<void> {
    const { haDir, stateDir, runDir } = this.places;
    await this.machine.files.makeDirectory(stateDir);
    const log = await this.machine.files.open(this.logPath, "append", { mode: 0o600 });
    const words = [
      "run",
      "--ha-dir",
      resolve(haDir),
      "--state-dir",
      resolve(stateDir),
      "--run-dir",
      resolve(runDir),
    ];
    const [runtime, ...program] = this.machine.process.launcher;
    const daemon = this.machine.processes.start(runtime, [...program, ...words], {
      cwd: "/",
      detached: true,
      stdio: ["ignore", log.descriptor, log.descriptor],
    });
    const ended = new Promise((done) => daemon.once("exit", done).once("error", done));
    daemon.unref();
    await log.close();
    this.undoing.push(() => {
      daemon.ref();
      daemon.kill();
      return ended;
    });
    this.say(
      `started the daemon in the background, with the log ${this.logPath}; nothing starts it at boot (docs/reference/daemon.md)`,
    );
  }

  /** Whether the daemon's unit is enabled. Undefined: there is none that uses these directories. */
  private async ownUnit(): Promise<string | undefined> {
    const { haDir, stateDir, runDir } = this.places;
    const isUsual =
      resolve(haDir) === DEFAULT_HA_DIRECTORY &&
      resolve(stateDir) === DEFAULT_STATE_DIRECTORY &&
      resolve(runDir) === DEFAULT_RUN_DIRECTORY;
    const signal = timeLimit(this.machine.clock, STEP_MS);
    if (!isUsual || !(await this.machine.systemd.hasService(UNIT, signal))) return undefined;
    // The unit of the package would start the standard program in place of this one.
    const { program } = this.machine.installation;
    if (program !== undefined && !(await this.units.commandOf(UNIT, signal)).includes(program))
      return undefined;
    const shown = await this.units.systemctl.show([UNIT], ["UnitFileState"], signal);
    return shown.ok ? shown.value[0]?.UnitFileState : undefined;
  }

  private async unitsOf(model: ClusterModel, signal: AbortSignal): Promise<readonly string[]> {
    const members = model.groups.flatMap(({ resources }) => resources);
    const agents = await agentsOf(this.machine, model, [...new Set(members.map(({ agent }) => agent))]);
    const names: string[] = [];
    for (const { name, agent } of members) {
      const spec = specOf(model, name);
      const unit = spec && (await agents.get(agent)?.unit?.(spec, signal));
      if (unit !== undefined) names.push(...(await unitsToTake(this.units, unit, signal)));
    }
    return [...new Set(names)];
  }

  /** `opposite`: the verb that undoes it. */
  async systemctl(verb: string, names: readonly string[], opposite?: string): Promise<void> {
    if (names.length === 0) return;
    if (opposite !== undefined) this.undoing.push(() => this.systemctl(opposite, names));
    const done = await this.units.systemctl.ask(
      [verb, "--", ...names],
      timeLimit(this.machine.clock, STEP_MS),
    );
    if (!done.ok) throw new Error(done.answer.reason);
  }

  private async setAside(directory: string, name: string): Promise<void> {
    const [path, aside] = [join(directory, name), join(directory, this.former, name)];
    if (!this.machine.files.blocking.exists(path)) return;
    await this.machine.files.makeDirectory(dirname(aside), 0o700);
    await this.machine.files.rename(path, aside);
    this.undoing.push(async () => {
      await this.machine.files.rename(aside, path);
      await this.machine.files.remove(dirname(aside), "empty directory").catch(() => undefined);
    });
  }

  async clearState(): Promise<void> {
    const { haDir, stateDir } = this.places;
    await this.machine.files.remove(join(haDir, AGREED));
    for (const name of await this.machine.files.list(stateDir).catch(() => []))
      if (!KEPT_STATE.test(name)) await this.machine.files.remove(join(stateDir, name), "tree");
  }

  say(line: string): void {
    this.terminal.out.write(`${line}\n`);
  }

  warn(line: string): void {
    this.terminal.err.write(`warning: ${sanitize(line)}\n`);
  }
}

/** A daemon starts with a missing interface, which may appear later, but a new node must be able to serve now. A service may make that of a later address. */
function preventsServing({ code, line, column }: Problem, { draft, resourcePlaces }: LoadedConfig): boolean {
  if (code !== "interface.missing" && code !== "resource.unfit") return false;
  const dependent = (draft?.groups ?? []).flatMap(({ resources }) => {
    const service = resources.findIndex(({ agent }) => agent !== "ipaddr");
    return service < 0 ? [] : resources.slice(service + 1);
  });
  return !dependent
    .map(({ name }) => resourcePlaces.get(name))
    .some((place) => place?.line === line && place.column === column);
}
