// Runs init scripts. Under systemd most of them only call `systemctl`, and such a script is run as the unit that it stands for.
import { readFile, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import {
  type AgentAction,
  Clock,
  Config,
  inject,
  Logger,
  type OperationResult,
  Processes,
  type ResourceAgent,
  type ResourceSpec,
  type StopOptions,
} from "@systole/sdk";
import { hasSystemd, SystemdUnits } from "@systole/sdk/node";
import { type LsbConfig, ScriptAgent, scriptEnvironment } from "./script-agent.js";
import { lsbConvention } from "./status-rule.js";

/** The libraries that turn the actions of a script into calls of `systemctl`. */
const REDIRECTS = /^[^#\n]{0,200}\/lib\/lsb\/init-functions|\/lib\/init\/init-d-script/m;

export class InitAgent implements ResourceAgent {
  readonly supports = { announce: false, silentStatus: true };
  private readonly directory: string;
  private readonly scripts: ScriptAgent;
  /** Runs the scripts so that they do not call `systemctl`. */
  private readonly unredirected: ScriptAgent;
  private readonly units: SystemdUnits;

  constructor(
    @inject(Config) config: LsbConfig,
    @inject(Processes) processes: Processes,
    @inject(Logger) log: Logger,
    @inject(Clock) clock: Clock,
  ) {
    const scripts = (variables = {}): ScriptAgent =>
      new ScriptAgent(
        config.initDirectory,
        lsbConvention,
        { ...scriptEnvironment(config), ...variables },
        processes,
        log,
      );
    this.directory = config.initDirectory;
    this.scripts = scripts();
    this.unredirected = scripts({ SYSTEMCTL_SKIP_REDIRECT: "1" });
    this.units = new SystemdUnits(processes, clock, log);
  }

  async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const unit = await this.unit(resource, signal);
    if (unit === undefined) return this.scripts.start(resource, signal);
    const started = await this.units.start(unit, signal);
    return (await this.onlyScriptKnows(unit, started, signal))
      ? this.unredirected.awaitStart(resource, signal)
      : started;
  }

  async stop(resource: ResourceSpec, signal: AbortSignal, options?: StopOptions): Promise<OperationResult> {
    const unit = await this.unit(resource, signal);
    return unit === undefined ? this.scripts.stop(resource, signal) : this.units.stop(unit, signal, options);
  }

  async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const unit = await this.unit(resource, signal);
    if (unit === undefined) return this.scripts.status(resource, signal);
    const found = await this.units.status(unit, signal);
    return (await this.onlyScriptKnows(unit, found, signal))
      ? this.unredirected.confirm(resource, signal)
      : found;
  }

  async timeLimitMs(
    resource: ResourceSpec,
    action: AgentAction,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const unit = action === "status" ? undefined : await this.unit(resource, signal);
    return unit === undefined ? undefined : this.units.timeLimitMs(unit, action, signal);
  }

  validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    return this.scripts.validate(resource, signal);
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await this.unit(resource, signal);
    return unit === undefined ? [] : this.units.remarks(unit, signal);
  }

  async unit({ args: [name, ...others] }: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    if (name === undefined || name !== basename(name) || others.length > 0 || !hasSystemd()) return undefined;
    const unit = await unitBehind(join(this.directory, name)).catch(() => undefined);
    if (unit === undefined) return undefined;
    // A script that systemd does not know yet makes it read the scripts again.
    const shown = await this.units.systemctl.show([unit], ["LoadState"], signal);
    return shown.ok && shown.value[0]?.LoadState === "not-found" ? undefined : unit;
  }

  /** A unit that systemd has generated from a script stays active when its service dies. */
  private async onlyScriptKnows(unit: string, found: OperationResult, signal: AbortSignal): Promise<boolean> {
    if (!found.ok || found.state !== "running" || found.pid !== undefined) return false;
    const shown = await this.units.systemctl.show([unit], ["SourcePath"], signal);
    return shown.ok && shown.value.some(({ SourcePath }) => SourcePath !== "");
  }
}

async function unitBehind(script: string): Promise<string | undefined> {
  const path = await realpath(script);
  if (dirname(path) !== (await realpath("/etc/init.d"))) return undefined;
  const text = await readFile(path, "utf8");
  return REDIRECTS.test(text) && !text.includes("SKIP_REDIRECT")
    ? `${basename(path, ".sh")}.service`
    : undefined;
}
