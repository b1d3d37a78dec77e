// A fence device that runs one fence agent: it finds the node's plug, runs the agent, and translates its exit code.
import {
  advised,
  type ClusterAccess,
  endingOf,
  type FenceAction,
  type FenceDevice,
  type FenceResult,
  hidingSecrets,
  type Logger,
  type Processes,
  type ProcessResult,
  quotedWords,
  readParameters,
  runAgentProgram,
  type SecretPlaces,
  errorText,
} from "@systole/sdk";
import {
  agentActions,
  type FenceAgentDescription,
  MAX_PLUGS,
  plugParameter,
  wantsNodeName,
} from "./agent-metadata.js";
import { correctedParameters, type Quirks, quirksOf, type Sources } from "./agent-quirks.js";
import type { DeviceConfig } from "./agents-config.js";
import { reportTo } from "./events.js";

export interface AgentDeviceInit {
  readonly name: string;
  readonly settings: DeviceConfig;
  readonly description: FenceAgentDescription;
  readonly directory: string;
  readonly places: SecretPlaces;
  readonly processes: Processes;
  readonly cluster: ClusterAccess;
  readonly log: Logger;
}

type Failure = Extract<FenceResult, { readonly ok: false }>;
type Outcome<Value> = { readonly ok: true; readonly value: Value } | Failure;

const STATUS_OFF = 2;
/** What an agent prints when it skips `off` because of the status. */
const NOTHING_DONE = "Success: Already OFF";

export class AgentDevice implements FenceDevice {
  readonly leavesRunning: boolean;
  private readonly quirks: Quirks;

  constructor(private readonly init: AgentDeviceInit) {
    const { agent, parameters, hosts = {} } = init.settings;
    const ofNodes = Object.values(hosts).filter((own) => typeof own !== "string");
    this.quirks = quirksOf(agent, [parameters, ...ofNodes]);
    this.leavesRunning = init.description.leavesRunning || this.quirks.leavesRunning === true;
    const advice = this.refusal() ?? this.quirks.advice;
    if (advice !== undefined) reportTo(init.log)("fence.advice", { advice });
  }

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    if (signal.aborted) return { ok: false, kind: "timeout", reason: "cancelled before it began" };
    const refusal = this.refusal(action);
    if (refusal !== undefined) return { ok: false, kind: "error", reason: refusal };
    const target = await this.target(node, signal);
    if (!target.ok) return target;
    const { agent } = this.init.settings;
    const [first, second] = agentActions(this.init.description, action) ?? [];
    if (first === undefined)
      return { ok: false, kind: "error", reason: `${agent} does not support ${action}` };
    const done = await this.perform(first, target.value, signal);
    if (!done.ok || second === undefined) return done;
    const started = await this.perform(second, target.value, signal);
    // The node has stopped, so fencing has succeeded. An operator must start it.
    if (!started.ok) this.init.log.warn("fence.not-started-again", { node, reason: started.reason });
    return { ok: true };
  }

  async status(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown"> {
    if (this.quirks.isBlind === true || this.refusal() !== undefined) return "unknown";
    const status = await this.agentStatus(node, signal);
    return status === "off" && (await this.unfencingProblem(signal)) !== undefined ? "unknown" : status;
  }

  async problem(node: string, signal: AbortSignal): Promise<string | undefined> {
    const refusal = this.refusal();
    if (refusal !== undefined) return refusal;
    const action = ["status", "monitor"].find((one) => this.init.description.actions.includes(one));
    if (action === undefined) return undefined;
    const target = await this.target(node, signal);
    const run = target.ok ? await this.run(action, target.value, signal) : target;
    if (!run.ok) return run.reason;
    const { exitCode } = run.value;
    if (action === "status" && exitCode === STATUS_OFF) return this.unfencingProblem(signal);
    return exitCode === 0 ? undefined : this.failed(action, run.value).reason;
  }

  async list(signal: AbortSignal): Promise<readonly string[]> {
    const { hosts } = this.init.settings;
    if (hosts !== undefined) return Object.keys(hosts);
    const plugs = await this.plugs(signal);
    if (!plugs.ok) throw new Error(plugs.reason);
    return nodeNames(plugs.value);
  }

  /** Why the agent must not be run for this action, or for any. Undefined: it may. */
  private refusal(action?: FenceAction): string | undefined {
    const { settings, description } = this.init;
    if (this.quirks.unsafe !== undefined) return `${settings.agent} cannot be used: ${this.quirks.unsafe}`;
    if (action !== "on" || !description.needsUnfencing) return undefined;
    // Run here, it would register this node under the key of the fenced one.
    return `only the node itself can undo this fence: run ${advised`${settings.agent} --action=on`} on it when it starts`;
  }

  /**
   * For an agent that needs unfencing, "off" only says that a node has no key on the disks. That keeps it from writing only if the disks are reserved,
   * which the key of this node shows. Undefined: "off" can be believed.
   */
  private async unfencingProblem(signal: AbortSignal): Promise<string | undefined> {
    const { settings, description, cluster } = this.init;
    if (!description.needsUnfencing) return undefined;
    const { node } = cluster.view();
    if ((await this.agentStatus(node, signal)) === "on") return undefined;
    return (
      `${settings.agent} finds no key of ${node} on the disks, so they may be open to every node: ` +
      `list all nodes under hosts, and run ${advised`${settings.agent} --action=on`} on each before Systole starts`
    );
  }

  private async agentStatus(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown"> {
    if (!this.init.description.actions.includes("status")) return "unknown";
    const target = await this.target(node, signal);
    if (!target.ok) return "unknown";
    const run = await this.run("status", target.value, signal);
    if (!run.ok) return "unknown";
    if (run.value.exitCode === 0) return "on";
    return run.value.exitCode === STATUS_OFF ? "off" : "unknown";
  }

  /** Returns the parameters that select this node. The agent's list is read each time, because a machine may have moved to another plug. */
  private async target(node: string, signal: AbortSignal): Promise<Outcome<Sources>> {
    const { name, description, settings } = this.init;
    const unknown = (why: string): Failure => ({ ok: false, kind: "unknown-node", reason: `${name} ${why}` });
    const nodeName = wantsNodeName(description) ? { nodename: node } : {};
    const withPlug = (plug: string): Sources => ({
      ...nodeName,
      [plugParameter(description) ?? "plug"]: plug,
    });
    if (settings.hosts !== undefined) {
      const own = Object.hasOwn(settings.hosts, node) ? settings.hosts[node] : undefined;
      if (own === undefined) return unknown(`has no ${JSON.stringify(node)} under hosts`);
      return { ok: true, value: typeof own === "string" ? withPlug(own) : { ...nodeName, ...own } };
    }
    const plugs = await this.plugs(signal);
    if (!plugs.ok) return plugs;
    const plug = plugOf(plugs.value, node);
    return plug === undefined
      ? unknown(`finds no plug, or more than one, for ${JSON.stringify(node)}`)
      : { ok: true, value: withPlug(plug) };
  }

  private async plugs(signal: AbortSignal): Promise<Outcome<readonly Plug[]>> {
    const run = await this.run("list", {}, signal);
    if (!run.ok) return run;
    if (run.value.exitCode !== 0) return this.failed("list", run.value);
    const { separator } = this.init.settings.parameters;
    const plugs = parsePlugs(run.value.stdout, typeof separator === "string" ? separator : ",");
    return { ok: true, value: plugs.slice(0, MAX_PLUGS) };
  }

  private async perform(action: string, target: Sources, signal: AbortSignal): Promise<FenceResult> {
    const run = await this.run(action, target, signal);
    if (!run.ok) return run.kind === "timeout" ? this.timedOut(run) : run;
    if (run.value.exitCode !== 0) return this.failed(action, run.value);
    if (action !== "off" || !run.value.stdout.includes(NOTHING_DONE)) return { ok: true };
    // The message in the mailbox may be only a moment old. `reboot` always writes one, and waits.
    if (this.quirks.isMailbox === true) return this.perform("reboot", target, signal);
    const reason = await this.unfencingProblem(signal);
    return reason === undefined ? { ok: true } : { ok: false, kind: "error", reason };
  }

  /** Also logs the advice, because the caller ignores an answer that comes after its time limit. */
  private timedOut(failure: Failure): Failure {
    const advice = this.quirks.timeoutAdvice;
    if (advice === undefined) return failure;
    reportTo(this.init.log)("fence.advice", { advice });
    return { ...failure, reason: `${failure.reason}; ${advice}` };
  }

  private failed(action: string, result: ProcessResult): Failure {
    const command = `${this.init.settings.agent} ${action}`;
    if (result.exitCode !== null) return failedAgent(result.exitCode, command, quotedWords(result));
    return { ok: false, kind: "error", reason: `${command} ${endingOf(result)}${quotedWords(result)}` };
  }

  /** Runs the agent. Secrets are read for each run, so that a changed one is used at once. */
  private async run(action: string, target: Sources, signal: AbortSignal): Promise<Outcome<ProcessResult>> {
    const { settings, directory, places, processes } = this.init;
    let input: string;
    let secrets: readonly string[];
    try {
      const read = await readParameters({ ...settings.parameters, ...target }, places);
      secrets = read.secrets;
      input = agentInput({ ...correctedParameters(this.quirks, read.values), action });
    } catch (cause) {
      return { ok: false, kind: "error", reason: errorText(cause) };
    }
    const program = { command: `${directory}/${settings.agent}`, args: [], input };
    const run = await runAgentProgram(hidingSecrets(processes, secrets), program, signal);
    if (run.ran) return { ok: true, value: run.result };
    const { kind, reason } = run.answer;
    return { ok: false, kind: kind === "timeout" ? "timeout" : "error", reason };
  }
}

/**
 * Returns the text for the agent's standard input: a line for each parameter. Throws an `Error` for a value with several lines, which could add
 * parameters.
 */
function agentInput(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([name, value]) => {
      if (/[\r\n\0]/.test(value)) throw new Error(`the value of ${name} has more than one line`);
      return `${name}=${value}\n`;
    })
    .join("");
}

const EXIT_CODES: Readonly<Record<number, string>> = {
  1: "general error",
  2: "wrong parameters",
  3: "login refused",
  4: "connection lost",
  5: "no answer from the device in time",
  6: "the plug did not switch on in time",
  7: "the plug did not switch off in time",
  8: "the state of the plug is unknown",
};
/** Exit codes after a timeout: the action may still take effect. */
const TIMED_OUT: ReadonlySet<number> = new Set([5, 6, 7]);

/** Returns the result for a failed agent. `command` is the agent with its action. */
function failedAgent(
  exitCode: number,
  command: string,
  output: string,
): Extract<FenceResult, { readonly ok: false }> {
  const kind = TIMED_OUT.has(exitCode) ? "timeout" : "error";
  const meaning = EXIT_CODES[exitCode];
  const reason = `${command} exited with ${exitCode}${meaning === undefined ? "" : ` (${meaning})`}${output}`;
  return { ok: false, kind, reason };
}

interface Plug {
  readonly plug: string;
  /** "" if the plug has no alias. */
  readonly alias: string;
}

/** Reads an agent's output for `list`: a plug on each line, and its alias after a separator. */
export function parsePlugs(text: string, separator = ","): readonly Plug[] {
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "")
    .map((line) => {
      const [plug = "", alias = ""] = line.split(separator);
      return { plug: plug.trim(), alias: alias.trim() };
    })
    .filter(({ plug }) => plug !== "");
}

/** Returns all names that select exactly one plug. */
export function nodeNames(plugs: readonly Plug[]): readonly string[] {
  const names = new Set(plugs.flatMap(({ plug, alias }) => (alias === "" ? [plug] : [plug, alias])));
  return [...names].filter((name) => plugOf(plugs, name) !== undefined);
}

/** Finds the plug whose name or alias is the node's name. Undefined if no plug matches, or more than one. */
export function plugOf(plugs: readonly Plug[], node: string): string | undefined {
  const matching = new Set(
    plugs.filter(({ alias, plug }) => alias === node || plug === node).map(({ plug }) => plug),
  );
  const [only] = matching;
  return matching.size === 1 ? only : undefined;
}
