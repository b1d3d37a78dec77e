// Runs scripts as resource agents: heartbeat's scripts in resource.d and init scripts in init.d. Also lists and describes them.
import { open, readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import {
  advised,
  type AgentCatalogue,
  type AgentLookup,
  endingOf,
  type Logger,
  type OperationResult,
  type Processes,
  type ProcessResult,
  type ProgramRun,
  quotedWords,
  type ResourceAgent,
  type ResourceSpec,
  runAgentProgram,
  errnoOf,
} from "@systole/sdk";
import * as v from "valibot";
import type { StatusRule, ScriptStatus } from "./status-rule.js";

const absolutePath = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));
const variableName = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z_][A-Za-z0-9_]*$/, "must be a name of a shell variable"),
);

export const LsbConfig = v.optional(
  v.strictObject({
    /** Directory of the scripts of class `heartbeat`. */
    resourceDirectory: v.optional(absolutePath, "/etc/ha.d/resource.d"),
    /** Directory of the scripts of class `lsb`. */
    initDirectory: v.optional(absolutePath, "/etc/init.d"),
    /** Further environment variables for the scripts, such as `HA_CURHOST` and `HA_keepalive`. They replace defaults of the same name. */
    environment: v.optional(v.record(variableName, v.string()), {}),
  }),
  {},
);

export type LsbConfig = v.InferOutput<typeof LsbConfig>;

/**
 * Returns the environment of the scripts: defaults, then the variables of the configuration. Control characters are removed, because some values come
 * from the network, and a newline in a value must not become a second line in a script.
 */
export function scriptEnvironment(config: LsbConfig): Readonly<Record<string, string>> {
  const haDirectory = dirname(config.resourceDirectory);
  const merged: Record<string, string> = {
    HA_DIR: haDirectory,
    HA_FUNCS: join(haDirectory, "shellfuncs"),
    HA_RCDIR: join(haDirectory, "rc.d"),
    HA_RESOURCEDIR: config.resourceDirectory,
    HA_LOGD: "no",
    OCF_ROOT: "/usr/lib/ocf",
    ...config.environment,
  };
  return Object.fromEntries(
    // oxlint-disable-next-line no-control-regex -- removes control characters
    Object.entries(merged).map(([name, value]) => [name, value.replaceAll(/[\u0000-\u001f\u007f]/g, "")]),
  );
}

type Action = "start" | "stop" | "status";
type AskedStatus =
  | (ProgramRun & { readonly ran: false })
  | (ProgramRun & { readonly ran: true; readonly verdict: ScriptStatus });

/** Makes `status` answer in English, because its output is parsed. */
const IN_ENGLISH = { LC_ALL: "C", LANGUAGE: "C" };
/** Longest time for a started service to be reported as running. Some daemons write their pid file seconds after their script has returned. */
const SETTLES_WITHIN_MS = 10_000;
/** How long `status` must deny a service that ran. During a reload, the pid file of many services is missing or wrong for a moment. */
const DENIED_FOR_MS = 500;
const STATUS_INTERVAL_MS = 200;

/**
 * Runs the scripts of one directory as `script arg1 ... argN action`. `args[0]` of a resource is the script's name, the rest are its arguments.
 *
 * Start: skipped when `status` clearly reports running. It has failed when the script exits non-zero, or when `status` still clearly reports stopped
 * after `settlesWithinMs`.
 *
 * Stop: always runs. After exit code 0 it waits until `status` no longer reports running, provided that this script's `status` has reported stopped
 * before. After another exit code it has failed unless `status` reports stopped. The policy decides whether to repeat it.
 */
export class ScriptAgent implements ResourceAgent {
  readonly supports = { announce: false, silentStatus: true };
  readonly #directory: string;
  readonly #verdictOf: StatusRule;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #processes: Processes;
  readonly #log: Logger;
  readonly #settlesWithinMs: number;
  /** Resources whose `status` has clearly reported stopped at least once. Only of these is a report of running after a stop believed. */
  readonly #reportedStopped = new Set<string>();
  /** Resources whose last `status` has reported running, and that were not stopped since. */
  readonly #running = new Set<string>();

  constructor(
    directory: string,
    verdictOf: StatusRule,
    environment: Readonly<Record<string, string>>,
    processes: Processes,
    log: Logger,
    settlesWithinMs = SETTLES_WITHIN_MS,
  ) {
    this.#directory = directory;
    this.#verdictOf = verdictOf;
    this.#environment = environment;
    this.#processes = processes;
    this.#log = log;
    this.#settlesWithinMs = settlesWithinMs;
  }

  async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const before = await this.#ask(resource, signal);
    if (!before.ran) return before.answer;
    if (before.verdict.state === "running" && before.verdict.sure) return { ok: true, state: "running" };
    const start = await this.#run(resource, "start", signal);
    if (!start.ran) return start.answer;
    if (start.result.exitCode !== 0) {
      return { ok: false, kind: "error", reason: failureReason(resource, "start", start.result) };
    }
    return this.awaitStart(resource, signal);
  }

  /** Some scripts exit with 0 although the service did not start. */
  async awaitStart(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const after = await this.#askWhile(isDown, resource, signal, this.#settlesWithinMs);
    if (!after.ran) return after.answer;
    if (!isDown(after.verdict)) return { ok: true, state: "running" };
    const [words, ending] = [quotedWords(after.result), endingOf(after.result)];
    const reason = `${commandOf(resource, "start")} exited with 0, but the service does not run: status ${ending}${words}`;
    return { ok: false, kind: "error", reason };
  }

  async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const stop = await this.#run(resource, "stop", signal);
    this.#running.delete(keyOf(resource));
    if (!stop.ran) return stop.answer;
    if (stop.result.exitCode === 0) {
      if (!this.#reportedStopped.has(keyOf(resource))) return { ok: true, state: "stopped" };
      // Many scripts return as soon as they have sent a signal, and the service ends later.
      const isRunning = ({ state, sure }: ScriptStatus): boolean => state === "running" && sure;
      const end = await this.#askWhile(isRunning, resource, signal);
      return end.ran ? { ok: true, state: "stopped" } : end.answer;
    }
    const reason = failureReason(resource, "stop", stop.result);
    const after = await this.status(resource, signal);
    if (after.ok && after.state === "stopped") {
      this.#log.warn("script.stop-complained", { resource: resource.name, reason });
      return after;
    }
    if (!after.ok && after.kind === "timeout") return after;
    return { ok: false, kind: "error", reason };
  }

  async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const wasRunning = this.#running.has(keyOf(resource));
    const isDenied = ({ state }: ScriptStatus): boolean => wasRunning && state !== "running";
    const status = await this.#askWhile(isDenied, resource, signal, DENIED_FOR_MS);
    if (!status.ran) return status.answer;
    const { state } = status.verdict;
    if (state !== "failed" && !isDenied(status.verdict)) return { ok: true, state };
    return { ok: true, state, reason: failureReason(resource, "status", status.result) };
  }

  /** For a service that counts as started: it has failed only if `status` clearly says so. */
  async confirm(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const status = await this.#askWhile(isDown, resource, signal, DENIED_FOR_MS);
    if (!status.ran) return status.answer;
    if (!isDown(status.verdict) && status.verdict.state !== "failed") return { ok: true, state: "running" };
    return { ok: true, state: "failed", reason: failureReason(resource, "status", status.result) };
  }

  async validate(resource: ResourceSpec, _signal: AbortSignal): Promise<readonly string[]> {
    const script = await locateScript(this.#directory, resource.args[0]);
    return script.found ? [] : [script.problem];
  }

  /** Runs `status` until `holds` returns false, for at most `limitMs`. */
  async #askWhile(
    holds: (verdict: ScriptStatus) => boolean,
    resource: ResourceSpec,
    signal: AbortSignal,
    limitMs = Number.POSITIVE_INFINITY,
  ): Promise<AskedStatus> {
    const endMs = performance.now() + limitMs;
    for (;;) {
      const asked = await this.#ask(resource, signal);
      if (!asked.ran || !holds(asked.verdict) || performance.now() >= endMs) return asked;
      // After an abort, `status` returns at once.
      await setTimeout(STATUS_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #ask(resource: ResourceSpec, signal: AbortSignal): Promise<AskedStatus> {
    const status = await this.#run(resource, "status", signal);
    if (!status.ran) return status;
    const verdict = this.#verdictOf(status.result);
    if (verdict.state === "stopped" && verdict.sure) this.#reportedStopped.add(keyOf(resource));
    this.#running[verdict.state === "running" ? "add" : "delete"](keyOf(resource));
    return { ...status, verdict };
  }

  async #run(resource: ResourceSpec, action: Action, signal: AbortSignal): Promise<ProgramRun> {
    const script = await locateScript(this.#directory, resource.args[0]);
    if (!script.found) {
      return { ran: false, answer: { ok: false, kind: "not-here", reason: script.problem } };
    }
    const args = [...resource.args.slice(1), action];
    const run = await runAgentProgram(
      this.#processes,
      {
        command: script.path,
        args,
        env: action === "status" ? { ...this.#environment, ...IN_ENGLISH } : this.#environment,
        ...(action === "start" && { scope: resource.name }),
      },
      signal,
    );
    const outcome = run.ran ? endingOf(run.result) : run.answer.reason;
    this.#log.debug("script.ran", { script: script.path, action, outcome });
    return run;
  }
}

function isDown({ state, sure }: ScriptStatus): boolean {
  return state !== "running" && sure;
}

function failureReason(resource: ResourceSpec, action: Action, result: ProcessResult): string {
  return `${commandOf(resource, action)} ${endingOf(result)}${quotedWords(result)}`;
}

function commandOf({ args }: ResourceSpec, action: Action): string {
  return [...args, action].join(" ");
}

function keyOf({ args }: ResourceSpec): string {
  return args.join("\0");
}

type LocatedScript =
  | { readonly found: true; readonly path: string }
  | { readonly found: false; readonly problem: string };

/** Finds the script that a resource names: an executable regular file directly in `directory`, or a link to one. */
async function locateScript(directory: string, name: string | undefined): Promise<LocatedScript> {
  if (name === undefined || name === "") return missing("the resource names no script");
  if (name.includes("/") || name.includes("\0") || name.includes("..") || name === ".") {
    return missing(`"${name}" is not a script name: use the name of a file in ${directory}`);
  }
  const path = join(directory, name);
  try {
    const file = await stat(path);
    if (!file.isFile()) return missing(`${path} is not a regular file`);
    if ((file.mode & 0o111) === 0)
      return missing(`${path} is not executable: run ${advised`chmod +x ${path}`}`);
    return { found: true, path };
  } catch (cause) {
    const errno = errnoOf(cause) ?? String(cause);
    return missing(errno === "ENOENT" ? `there is no script ${path}` : `cannot look at ${path}: ${errno}`);
  }
}

function missing(problem: string): LocatedScript {
  return { found: false, problem };
}

/** Number of bytes at the beginning of a script that are searched for the LSB header. */
const HEADER_BYTES = 16_384;
const MAX_TITLE_CHARACTERS = 200;

/** Lists the scripts of a directory, and describes them by their LSB headers. */
export class ScriptCatalogue implements AgentCatalogue {
  readonly #kind: "heartbeat" | "lsb";
  readonly #directory: string;

  constructor(kind: "heartbeat" | "lsb", directory: string) {
    this.#kind = kind;
    this.#directory = directory;
  }

  async list(_signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    for (const name of (await readdir(this.#directory).catch(() => [])).toSorted()) {
      if (!name.startsWith(".") && (await locateScript(this.#directory, name)).found)
        names.push(`${this.#kind}:${name}`);
    }
    return names;
  }

  async describe(args: readonly string[], _signal: AbortSignal): Promise<AgentLookup> {
    const script = await locateScript(this.#directory, args[0]);
    if (!script.found) return { ok: false, reason: script.problem };
    let head: string;
    try {
      head = await beginningOf(script.path);
    } catch (cause) {
      return { ok: false, reason: `cannot read ${script.path}: ${String(cause)}` };
    }
    const title = headerValue(head, "Short-Description") ?? headerValue(head, "Description") ?? "";
    const text = `${script.path}; its arguments come in order, before the action`;
    const actions = ["start", "stop", "status"].map((name) => ({ name }));
    return { ok: true, description: { title, text, parameters: [], actions } };
  }
}

/** Returns the value of a line such as `# Short-Description: …` in the LSB header. */
function headerValue(script: string, key: string): string | undefined {
  const begin = script.indexOf("### BEGIN INIT INFO");
  const end = script.indexOf("### END INIT INFO", begin);
  if (begin < 0 || end < 0) return undefined;
  const lines = script.slice(begin, end).split("\n");
  const line = lines.find((one) => one.startsWith(`# ${key}:`));
  return (
    line
      ?.slice(key.length + 3)
      .trim()
      .slice(0, MAX_TITLE_CHARACTERS) || undefined
  );
}

async function beginningOf(path: string): Promise<string> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0);
    return buffer.toString("utf8", 0, bytesRead);
  } finally {
    await file.close();
  }
}
