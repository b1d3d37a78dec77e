// Units of systemd as resources, and their descriptions.
import { existsSync } from "node:fs";
import {
  advised,
  type AgentAction,
  type AgentCatalogue,
  type AgentLookup,
  type OperationResult,
  type Processes,
  type ResourceAgent,
  type ResourceSpec,
  type ServiceNeeds,
  type StopOptions,
} from "@systole/sdk";
import type { Systemctl, SystemdUnits } from "@systole/sdk/node";
import { changedAtMs, loadOf, provenAtMs } from "./loaded-files.js";
import { Packages } from "./packages.js";
import { unitName } from "./unit-name.js";
import { needsOf } from "./unit-needs.js";

/** `args[0]` of a resource is the unit. */
export class UnitAgent implements ResourceAgent {
  readonly supports = { announce: false };
  private readonly packages: Packages;

  constructor(
    private readonly units: SystemdUnits,
    private readonly processes: Processes,
  ) {
    this.packages = new Packages(processes);
  }

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate("start", resource, signal);
  }

  stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult> {
    return this.operate("stop", resource, signal, options);
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate("status", resource, signal);
  }

  async timeLimitMs(
    { args }: ResourceSpec,
    action: AgentAction,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const name = unitName(args[0]);
    return name.ok ? this.units.timeLimitMs(name.unit, action, signal) : undefined;
  }

  async unit({ args }: ResourceSpec): Promise<string | undefined> {
    const name = unitName(args[0]);
    return name.ok ? name.unit : undefined;
  }

  async needs({ args, clone }: ResourceSpec, signal: AbortSignal): Promise<ServiceNeeds> {
    const name = unitName(args[0]);
    const { units, packages, processes } = this;
    return name.ok
      ? needsOf(name.unit, { units, packages, processes }, signal, clone === undefined)
      : { configuration: [], data: [] };
  }

  async loadedAtMs({ args }: ResourceSpec, signal: AbortSignal): Promise<number> {
    const name = unitName(args[0]);
    return name.ok ? provenAtMs(await loadOf(name.unit, this.units, signal), Date.now()) : 0;
  }

  /** A unit that runs with older files is reloaded, but never restarted: that would end the connections of clients, and might not succeed. */
  async reload(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const name = unitName(resource.args[0]);
    if (!name.ok) return { ok: false, kind: "not-here", reason: name.problem };
    const { configuration } = await this.needs(resource, signal);
    const shown = await this.units.systemctl.show([name.unit], ["NeedDaemonReload"], signal);
    // systemd misses a change that has kept an old time, as a copy does.
    const hasOwnFiles = configuration.some((path) => path.startsWith("/etc/systemd/") && existsSync(path));
    if (hasOwnFiles || !shown.ok || shown.value[0]?.NeedDaemonReload === "yes") {
      const read = await this.units.systemctl.ask(["daemon-reload"], signal);
      if (!read.ok) return read.answer;
    }
    const { atMs, canReload } = await loadOf(name.unit, this.units, signal);
    if (atMs > 0 && (await changedAtMs(configuration)) > atMs) {
      if (!canReload) {
        const reason = `${name.unit} needs a restart for that; run ${advised`systole restart ${resource.name}`} at a good time`;
        return { ok: false, kind: "error", reason };
      }
      const loaded = await this.units.systemctl.ask(["reload", "--", name.unit], signal);
      if (!loaded.ok) return loaded.answer;
    }
    return this.status(resource, signal);
  }

  async test({ args }: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const name = unitName(args[0]);
    if (!name.ok) return name.problem;
    const problem = await this.units.problem(name.unit, signal);
    if (problem !== undefined) return problem;
    const missing = (await this.neededFiles(name.unit, signal)).find((path) => !existsSync(path));
    return missing && `${name.unit} needs ${missing}, which does not exist`;
  }

  async validate({ args, parameters }: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const name = unitName(args[0]);
    if (!name.ok) return [name.problem];
    const unsupported = [...args.slice(1), ...Object.keys(parameters)];
    const problems = unsupported.map((parameter) => `a unit takes no parameters: remove "${parameter}"`);
    const problem = await this.units.problem(name.unit, signal);
    return problem === undefined ? problems : [...problems, problem];
  }

  async remarks({ args }: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const name = unitName(args[0]);
    if (!name.ok) return [];
    const [remarks, shown] = await Promise.all([
      this.units.remarks(name.unit, signal),
      this.units.systemctl.show([name.unit], ["ExecStart", "ExecStop"], signal),
    ]);
    const [{ ExecStart = "", ExecStop = "" } = {}] = shown.ok ? shown.value : [];
    if (!/^\{ path=(\/usr)?\/bin\/true ;[^{]*$/.test(ExecStart) || ExecStop !== "") return remarks;
    const parts = (await this.units.partsOf(name.unit, signal)).map((part) => `systemd:${part}`);
    const advice =
      parts.length > 0
        ? `Systole watches its instances; to run only those that you choose, write ${parts.join(" or ")}`
        : `it starts no service that could be watched; write the instance, as in systemd:${name.unit.replace(/\.service$/, "@NAME")}`;
    return [...remarks, `${name.unit} only runs /bin/true: ${advice}`];
  }

  private async operate(
    action: "start" | "stop" | "status",
    { args }: ResourceSpec,
    signal: AbortSignal,
    options?: StopOptions,
  ): Promise<OperationResult> {
    const name = unitName(args[0]);
    return name.ok
      ? this.units[action](name.unit, signal, options)
      : { ok: false, kind: "not-here", reason: name.problem };
  }

  /** The programs and files of variables without which the unit cannot start. Empty if they are in a root directory of its own. */
  private async neededFiles(unit: string, signal: AbortSignal): Promise<readonly string[]> {
    const names = "ExecStart,EnvironmentFiles,RootDirectory,RootImage,BindPaths,BindReadOnlyPaths";
    const shown = await this.units.systemctl.ask(["show", `--property=${names}`, "--", unit], signal);
    if (!shown.ok || /^(Root|Bind)\w+=./m.test(shown.value)) return [];
    const needed = shown.value.split("\n").filter((line) => line.includes("ignore_errors=no"));
    // Other units write files in /run when they start.
    return needed.flatMap(
      (line) => /^(?:ExecStart=\{ path|EnvironmentFiles)=(\/(?!run\/)[^\s*]+) [;(]/.exec(line)?.[1] ?? [],
    );
  }
}

/** Lists the services of this machine and describes units. */
export class UnitCatalogue implements AgentCatalogue {
  constructor(private readonly systemctl: Systemctl) {}

  /** The services that have a unit file, without templates. Empty on a machine where systemd does not run. */
  async list(signal: AbortSignal): Promise<readonly string[]> {
    const listed = await this.systemctl.ask(
      ["list-unit-files", "--type=service", "--no-legend", "--plain"],
      signal,
    );
    const names = listed.ok ? listed.value.split("\n").map((line) => line.split(/\s+/)[0] ?? "") : [];
    const services = names.filter((name) => name.endsWith(".service") && !name.includes("@."));
    return services.map((name) => `systemd:${name}`).toSorted();
  }

  async describe(args: readonly string[], signal: AbortSignal): Promise<AgentLookup> {
    const name = unitName(args[0]);
    if (!name.ok) return { ok: false, reason: name.problem };
    const properties = ["LoadState", "Description", "FragmentPath", "UnitFileState"] as const;
    const shown = await this.systemctl.show([name.unit], properties, signal);
    if (!shown.ok) return { ok: false, reason: shown.answer.reason };
    const [unit] = shown.value;
    if (unit === undefined || unit.LoadState === "not-found")
      return { ok: false, reason: `there is no unit ${name.unit} on this machine` };
    const text = [unit.FragmentPath, unit.UnitFileState].filter((fact) => fact !== "").join(", ");
    const actions = ["start", "stop", "status"].map((action) => ({ name: action }));
    return { ok: true, description: { title: unit.Description, text, parameters: [], actions } };
  }
}
