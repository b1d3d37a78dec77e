// Commands that request an operation from the running daemon, such as `systole standby`: their options, the request and the result. Each returns when
// the operation is done.
import { InvalidArgumentError, Option, type Command } from "commander";
import { askOperating, askReading } from "../control/control-client.js";
import type { ControlResponse } from "../control/answer-schema.js";
import { endsDaemon, type Operation } from "../control/protocol.js";
import { DEFAULT_RUN_DIRECTORY } from "../control/run-directory.js";
import { EXIT_CODES } from "../exit-codes.js";
import type { StatusDocument } from "../status/status-schema.js";
import { restartDaemon } from "./restart-daemon.js";
import { harmless, widthOf, type Output, type Terminal } from "./terminal.js";

export const DEFAULT_STATE_DIRECTORY = "/var/lib/systole";
const MAX_TIMEOUT_SECONDS = 3600;
/** Longer than the daemon's own limit, so that its reason arrives. */
const DEFAULT_TIMEOUT_SECONDS = 150;

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (/^\d+(\.\d+)?$/.test(text) && seconds > 0 && seconds <= MAX_TIMEOUT_SECONDS) return seconds;
  throw new InvalidArgumentError(`Write seconds, more than 0 and at most ${MAX_TIMEOUT_SECONDS}.`);
}

/** The directory of the daemon's control socket. */
export const runDir = () =>
  new Option("--run-dir <dir>", "directory of the control socket").default(DEFAULT_RUN_DIRECTORY);

/** The directory of the journal. */
export const stateDir = () =>
  new Option("--state-dir <dir>", "directory where the daemon keeps its state and journal").default(
    DEFAULT_STATE_DIRECTORY,
  );

export interface OneNode {
  /** In lower case. Absent: the whole cluster. */
  readonly node?: string | undefined;
}

/** Narrows a command for the whole cluster to one node. */
export const oneNode = (description: string) =>
  new Option("--node <name>", description).argParser((name) => name.toLowerCase());

/** A point in time, as milliseconds since 1970. */
export const moment = (flags: string, description: string) =>
  new Option(flags, description).argParser((text) => parseMoment(text, Date.now()));

/** In seconds. */
export const timeout = () =>
  new Option("--timeout <seconds>", "how long to wait for the result")
    .default(DEFAULT_TIMEOUT_SECONDS)
    .argParser(parseSeconds);

/** For a command that requests an operation. */
export const jsonAnswer = () => new Option("--json", "print ok, reason and tookMs as JSON");

export interface Lasting {
  /** Milliseconds. */
  readonly for?: number;
}

/** How long a move or ban lasts. */
export const lasting = () =>
  new Option("--for <time>", "how long it lasts, e.g. 10m; without it, until `systole clear`").argParser(
    parseSpan,
  );

/** Adds a command that requests an operation from the daemon. */
export function addOperation(parent: Command, name: string, description: string): Command {
  return parent
    .command(name)
    .description(description)
    .addOption(runDir())
    .addOption(timeout())
    .addOption(jsonAnswer());
}

export interface OperateOptions {
  readonly runDir: string;
  /** Seconds. */
  readonly timeout: number;
  readonly json?: boolean;
}

/** How much longer the client waits than the daemon, so that the daemon's answer with its reason arrives. */
const CLIENT_GRACE_MS = 2000;

/** The answer to `stop` when the daemon has ended without a result, e.g. because it was killed. */
const ENDED =
  "the daemon has ended, but did not report whether its groups have stopped; see `systole status` on another node";

/** Requests an operation and prints the result. */
export async function operate(
  request: Operation,
  options: OperateOptions,
  terminal: Terminal,
): Promise<number> {
  const timeoutMs = Math.round(options.timeout * 1000);
  const beganMs = performance.now();
  const ask = (): Promise<ControlResponse> => {
    const endProgress = showProgress(options.runDir, terminal.err);
    return askOperating(
      options.runDir,
      { ...request, timeoutMs },
      { timeoutMs: timeoutMs + CLIENT_GRACE_MS, untilClosed: endsDaemon(request) },
    ).finally(endProgress);
  };
  const received = await (request.command === "restart-daemon"
    ? restartDaemon(ask, options.runDir, timeoutMs)
    : ask());
  const answer =
    received.ok && received.resultFollows === true
      ? ({ ok: false, code: "refused", reason: ENDED } as const)
      : received;
  const reason = answer.reason ?? "done";
  if (options.json === true) {
    const tookMs = Math.round(performance.now() - beganMs);
    terminal.out.write(`${JSON.stringify({ ok: answer.ok, reason, tookMs })}\n`);
  } else if (answer.ok) terminal.out.write(`${harmless(reason)}\n`);
  if (answer.ok) return EXIT_CODES.ok;
  terminal.err.write(`systole ${typed(request)}: ${harmless(reason)}\n`);
  return answer.code === "timeout" ? EXIT_CODES.timeout : EXIT_CODES.error;
}

/** The command as the user typed it. */
function typed(request: Operation): string {
  if (request.command === "node") return `node ${request.edit.kind}`;
  if (request.command === "node-mode") return `node ${request.mode}`;
  if (request.command === "cluster-attribute") return "attributes";
  return request.command.replace(/^(fence|keys)-/, "$1 ").replace(/-(promotion|until-reboot)$/, " --$1");
}

// Progress, on one line that is overwritten; only on a terminal.

const EVERY_MS = 500;
const TIMEOUT_MS = 1000;
const CLEAR_LINE = "\r\u001B[K";

/** Returns a function that ends the progress display and clears its line. */
function showProgress(runDir: string, output: Output): () => void {
  if (output.isLive !== true) return () => undefined;
  let hasEnded = false;
  let isShown = false;
  const update = async (): Promise<void> => {
    const answer = await askReading(runDir, { command: "status" }, { timeoutMs: TIMEOUT_MS });
    if (hasEnded || !answer.ok || answer.status === undefined) return;
    const text = harmless(progressText(answer.status)).slice(0, widthOf(output) - 1);
    output.write(`${CLEAR_LINE}${text}`);
    isShown = true;
  };
  // Without an answer there is no progress line.
  const timer = setInterval(() => void update().catch(() => undefined), EVERY_MS);
  return () => {
    hasEnded = true;
    clearInterval(timer);
    if (isShown) output.write(CLEAR_LINE);
  };
}

/** The start or stop that is under way; without one, why the cluster is not stable. */
function progressText({ operations = [], why }: StatusDocument): string {
  const [first] = operations.filter(({ action }) => action === "start" || action === "stop");
  if (first === undefined) return why;
  const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;
  return `${first.action} ${first.resource}: ${seconds(first.forMs)} of at most ${seconds(first.timeoutMs)}`;
}

// Times and durations on the command line.

const SPAN = /^(\d+(?:\.\d+)?)(ms|s|m|min|h|d)$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};
const CLOCK = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(\.\d{1,3})?)?$/;
const ADVICE =
  "Write a time such as `10:02` or `2026-11-25 10:02:11`, or how long ago: `30s`, `15m`, `1h`, `2d`.";

/** Parses a duration into whole milliseconds. */
export function parseSpan(text: string): number {
  const [, amount, unit = ""] = SPAN.exec(text) ?? [];
  const ms = Math.round(Number(amount) * (UNIT_MS[unit] ?? Number.NaN));
  if (ms > 0 && Number.isSafeInteger(ms)) return ms;
  throw new InvalidArgumentError("Write a duration with its unit, such as `30s`, `10m`, `2h` or `1d`.");
}

/** Parses a time into milliseconds since 1970. A time of day means its latest occurrence before `nowMs`, in local time; a duration counts back from `nowMs`. */
export function parseMoment(text: string, nowMs: number): number {
  const [, amount, unit = ""] = SPAN.exec(text) ?? [];
  const unitMs = UNIT_MS[unit];
  if (unitMs !== undefined) return nowMs - Number(amount) * unitMs;
  const clock = CLOCK.exec(text);
  if (clock !== null) {
    const [, hours, minutes, seconds = 0, rest = 0] = clock;
    const moment = new Date(nowMs);
    moment.setHours(Number(hours), Number(minutes), Number(seconds), Number(rest) * 1000);
    if (moment.getTime() > nowMs) moment.setDate(moment.getDate() - 1);
    return moment.getTime();
  }
  const ms = /^\d{4}-\d{2}-\d{2}/.test(text) ? Date.parse(text.replace(/ (?=\d)/, "T")) : Number.NaN;
  if (Number.isNaN(ms)) throw new InvalidArgumentError(ADVICE);
  return ms;
}
