// Runs single actions of OCF agents: finds the agent's file, sets its environment and translates its exit code. plugins/agent-ocf/README.md documents the same
// exit codes for users.
import { mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  advised,
  type ClusterAccess,
  endingOf,
  type FailedOperation,
  hidingSecrets,
  lastWords,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type ProcessResult,
  type ResourceSpec,
  errnoOf,
  secretsOfResource,
} from "@systole/sdk";
import { cloneMeta, transitionMeta } from "./clone-meta.js";
import {
  instanceName,
  type OcfAction,
  type OcfConfig,
  ocfEnvironment,
  type OcfAgentFile,
} from "./ocf-environment.js";
import { ParameterFiles } from "./parameter-files.js";
import { runScript, type ScriptServices, tryScript } from "./run-script.js";

export type ActionRun =
  | { readonly ran: true; readonly result: ProcessResult; readonly reason: string }
  | { readonly ran: false; readonly answer: FailedOperation };

/** A database is restarted to promote or demote it. */
const STARTS_PROCESSES: ReadonlySet<string> = new Set([
  "start",
  "promote",
  "demote",
  "reload",
  "reload-agent",
]);

/** For each action the configured timeout that applies to it. */
const TIMEOUTS = {
  start: "start",
  promote: "start",
  notify: "start",
  reload: "start",
  "reload-agent": "start",
  stop: "stop",
  demote: "stop",
  monitor: "status",
  "validate-all": "status",
} as const;

/** These run even if a secret cannot be read, because their failure would get the node fenced, or hide that the resource runs. */
const ALWAYS_RUN: ReadonlySet<OcfAction> = new Set(["monitor", "notify", "demote", "stop"]);

/** The result of a `validate-all` that was left out: the exit code for an action that is not supported. */
const NOT_VALIDATED: ProcessResult = {
  exitCode: 3,
  signal: null,
  stdout: "",
  stderr: "",
  timedOut: false,
  elapsedMs: 0,
};

export interface ActionServices extends ScriptServices {
  readonly cluster: ClusterAccess;
  readonly log: Logger;
}

export class OcfActions {
  readonly #config: OcfConfig;
  readonly #services: ActionServices;
  readonly #files = new ParameterFiles();

  constructor(config: OcfConfig, services: ActionServices) {
    this.#config = config;
    this.#services = services;
  }

  /** `notified`: the copies of the resource get notifications. `validate-all` runs only if it cannot change files, which some agents do. */
  async run(
    resource: ResourceSpec,
    action: OcfAction,
    signal: AbortSignal,
    options: OperationOptions & { readonly notified: boolean },
  ): Promise<ActionRun> {
    const located = await locateAgent(this.#config.root, resource.args);
    if (!located.found) {
      return { ran: false, answer: { ok: false, kind: "not-here", reason: located.problem } };
    }
    const { file } = located;
    const { processes, programs, log } = this.#services;
    const { name, parameters } = resource;
    const agent = `ocf:${file.provider}:${file.type}`;
    const instance = instanceName(name, file.type);
    const settings = cloneMeta(resource, options.notified);
    programs.introduce({ name, instance, agent, parameters, meta: settings });
    const meta = { ...settings, ...this.#operationMeta(resource, instance, action, options) };
    const { values, problem } = await this.#files.read(resource);
    if (problem !== undefined && !ALWAYS_RUN.has(action))
      return { ran: false, answer: { ok: false, kind: "not-here", reason: problem } };
    const env = ocfEnvironment(
      this.#config,
      file,
      { name, parameters: { ...parameters, ...values } },
      action,
      meta,
    );
    const secrets = [...Object.values(values), ...secretsOfResource(resource)];
    const services = { programs, processes: hidingSecrets(processes, secrets) };
    const script = {
      command: file.path,
      args: [action],
      env,
      ...(STARTS_PROCESSES.has(action) && { scope: resource.name }),
    };
    if (action !== "validate-all") await this.#createTemporaryDirectory();
    const run = (await (action === "validate-all" ? tryScript : runScript)(services, script, signal)) ?? {
      ran: true,
      result: NOT_VALIDATED,
    };
    if (!run.ran) return run;
    const { result } = run;
    const tookMs = Math.round(result.elapsedMs);
    log.debug("ocf.ran", { agent, action, exitCode: result.exitCode, tookMs, said: exitReason(result) });
    return { ran: true, result, reason: failureReason(agent, action, result) };
  }

  #operationMeta(
    resource: ResourceSpec,
    instance: string,
    action: OcfAction,
    { node, withinMs, monitor, transition, notification }: OperationOptions,
  ): Readonly<Record<string, string>> {
    const { cluster } = this.#services;
    const nodes = (): readonly string[] =>
      cluster.view().nodes.flatMap(({ name, kind }) => (kind === "normal" ? name : []));
    return {
      name: action,
      timeout: String(withinMs ?? this.#config.timeoutMs[TIMEOUTS[action]]),
      interval: String(monitor?.everyMs ?? 0),
      "on-node": node ?? cluster.view().node,
      ...(monitor && resource.promotable && { role: monitor.role ? "Promoted" : "Unpromoted" }),
      ...(transition && transitionMeta(transition, resource, instance, nodes())),
      ...(notification && { "notify-type": notification.when, "notify-operation": notification.action }),
    };
  }

  /** Creates the directory for state files, which agents expect and only some systems create at boot. */
  async #createTemporaryDirectory(): Promise<void> {
    try {
      await mkdir(this.#config.temporaryDirectory, { recursive: true, mode: 0o1755 });
    } catch (cause) {
      this.#services.log.warn("ocf.no-temporary-directory", {
        path: this.#config.temporaryDirectory,
        reason: String(cause),
      });
    }
  }
}

type LocatedAgent =
  | { readonly found: true; readonly file: OcfAgentFile }
  | { readonly found: false; readonly problem: string };

const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.+-]*$/;

/** Finds the agent with the provider and type in `args`: an executable regular file, or a link to one. */
export async function locateAgent(root: string, args: readonly string[]): Promise<LocatedAgent> {
  const [provider = "", type = ""] = args;
  if (!NAME.test(provider) || !NAME.test(type)) {
    return missing(
      `"${args.join(":")}" does not name an OCF agent: write PROVIDER:TYPE, for example heartbeat:Dummy`,
    );
  }
  const path = join(root, "resource.d", provider, type);
  try {
    const file = await stat(path);
    if (!file.isFile()) return missing(`${path} is not a regular file`);
    if ((file.mode & 0o111) === 0)
      return missing(`${path} is not executable: run ${advised`chmod +x ${path}`}`);
    return {
      found: true,
      file: { provider, type, path, version: `${file.ino}:${file.size}:${file.mtimeMs}` },
    };
  } catch (cause) {
    const errno = errnoOf(cause) ?? String(cause);
    return missing(errno === "ENOENT" ? `there is no agent ${path}` : `cannot look at ${path}: ${errno}`);
  }
}

/** Lists every agent below `root`. Hidden files are left out, because they are libraries of agents. */
export async function listAgents(
  root: string,
): Promise<readonly (readonly [provider: string, type: string])[]> {
  const found: [string, string][] = [];
  const directory = join(root, "resource.d");
  for (const provider of (await readdir(directory).catch(() => [])).toSorted()) {
    for (const type of (await readdir(join(directory, provider)).catch(() => [])).toSorted()) {
      if ((await locateAgent(root, [provider, type])).found) found.push([provider, type]);
    }
  }
  return found;
}

function missing(problem: string): LocatedAgent {
  return { found: false, problem };
}

interface ExitCode {
  /** The kind of failure if a start ends with this exit code. */
  readonly kind: "error" | "not-here" | "timeout";
  readonly meaning: string;
}

/** Codes 0 to 9 are defined by the OCF specification, 189 to 199 by Pacemaker. All others are failures. */
const EXIT_CODES: ReadonlyMap<number, ExitCode> = new Map([
  [1, { kind: "error", meaning: "failed" }],
  [2, { kind: "not-here", meaning: "a parameter is wrong for this node" }],
  [3, { kind: "error", meaning: "the agent does not support this action" }],
  [4, { kind: "not-here", meaning: "not permitted" }],
  [5, { kind: "not-here", meaning: "required software is not installed" }],
  [6, { kind: "not-here", meaning: "the resource is configured wrongly" }],
  [7, { kind: "error", meaning: "not running" }],
  [8, { kind: "error", meaning: "running as promoted" }],
  [9, { kind: "error", meaning: "failed as promoted" }],
  [189, { kind: "error", meaning: "the connection to the agent broke" }],
  [190, { kind: "error", meaning: "running, but degraded" }],
  [191, { kind: "error", meaning: "running as promoted, but degraded" }],
  [192, { kind: "error", meaning: "the agent could not be executed" }],
  [193, { kind: "error", meaning: "the outcome is unknown" }],
  [194, { kind: "error", meaning: "ended by a signal" }],
  [195, { kind: "not-here", meaning: "not supported here" }],
  [196, { kind: "error", meaning: "still pending" }],
  [197, { kind: "error", meaning: "cancelled" }],
  [198, { kind: "timeout", meaning: "timed out within the agent" }],
  [199, { kind: "error", meaning: "failed" }],
]);

const REASON_PREFIX = "ocf-exit-reason:";
const MAX_REASON_CHARACTERS = 1000;

/** Returns the agent's reason: the last `ocf-exit-reason:` on stderr, or else its last lines of output. */
function exitReason(result: Pick<ProcessResult, "stdout" | "stderr">): string {
  const reasons = result.stderr.split("\n").filter((line) => line.startsWith(REASON_PREFIX));
  const reason = reasons.at(-1)?.slice(REASON_PREFIX.length).trim();
  return reason ? reason.slice(0, MAX_REASON_CHARACTERS) : lastWords(result);
}

/** Returns for example `ocf:heartbeat:IPaddr2 start: not permitted (exited with 4): You must be root`. */
function failureReason(agent: string, action: OcfAction, result: ProcessResult): string {
  const known = result.exitCode === null ? undefined : EXIT_CODES.get(result.exitCode);
  const ending = known === undefined ? endingOf(result) : `${known.meaning} (${endingOf(result)})`;
  const reason = exitReason(result);
  return `${agent} ${action}: ${ending}${reason === "" ? "" : `: ${reason}`}`;
}

const PROMOTED: OperationResult = { ok: true, state: "running", role: "promoted" };

function failure(kind: ExitCode["kind"], reason: string): OperationResult {
  return { ok: false, kind, reason };
}

function kindOf({ exitCode }: ProcessResult): ExitCode["kind"] {
  return (exitCode === null ? undefined : EXIT_CODES.get(exitCode))?.kind ?? "error";
}

/** `promotable`: the resource has copies that can be promoted. A copy that is already promoted counts as started. */
export function answerToStart(result: ProcessResult, reason: string, promotable: boolean): OperationResult {
  if (result.exitCode === 0) return { ok: true, state: "running" };
  return promotable && result.exitCode === 8 ? PROMOTED : failure(kindOf(result), reason);
}

export function answerToPromote(result: ProcessResult, reason: string): OperationResult {
  return result.exitCode === 0 || result.exitCode === 8 ? PROMOTED : failure(kindOf(result), reason);
}

export function answerToDemote(result: ProcessResult, reason: string): OperationResult {
  if (result.exitCode === 0) return { ok: true, state: "running" };
  return result.exitCode === 7 ? { ok: true, state: "stopped" } : failure(kindOf(result), reason);
}

/** Exit codes by which an agent says that it cannot work with these parameters on this node. */
const CANNOT_WORK: ReadonlySet<number | null> = new Set([2, 5, 6]);

/**
 * "Not running" is a successful stop. So are "not installed" and "configured wrongly", unless the resource has run on this node. After any other
 * failure the resource may still be running, even if `monitor` reports that it is stopped.
 */
export function answerToStop(result: ProcessResult, reason: string, hasRun: boolean): OperationResult {
  const { exitCode } = result;
  if (exitCode === 0 || exitCode === 7 || (CANNOT_WORK.has(exitCode) && !hasRun))
    return { ok: true, state: "stopped" };
  return failure(kindOf(result) === "timeout" ? "timeout" : "error", reason);
}

/** "Not installed" means stopped, unless the resource has run on this node. */
export function answerToMonitor(
  result: ProcessResult,
  reason: string,
  { hasRun, promotable }: { readonly hasRun: boolean; readonly promotable: boolean },
): OperationResult {
  if (promotable && (result.exitCode === 8 || result.exitCode === 191)) return PROMOTED;
  if (promotable && result.exitCode === 9) return { ok: true, state: "failed", role: "promoted" };
  switch (result.exitCode) {
    case 0:
    case 190:
      return { ok: true, state: "running" };
    case 7:
      return { ok: true, state: "stopped" };
    case 5:
      return hasRun ? failure("not-here", reason) : { ok: true, state: "stopped" };
    case 3:
      return failure("error", reason);
    default: {
      const kind = kindOf(result);
      return kind === "error" ? { ok: true, state: "failed" } : failure(kind, reason);
    }
  }
}
