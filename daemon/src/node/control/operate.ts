// Commands that request an operation from the running daemon, such as `systole standby`. Each returns when the operation is done.
import { durationText } from "@systole/core/durations";
import { errorText } from "@systole/core/errors";
import type { Clock } from "@systole/core/ports";
import { EXIT_CODES, exitCodeOf } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, widthOf, type Output, type Terminal } from "../../kit/terminal.js";
import { every } from "../../kit/time.js";
import type { StatusDocument } from "../status/status-schema.js";
import type { ControlResponse } from "./answer-schema.js";
import { newAuthor } from "./author.js";
import type { Answer, ApplyAnswer } from "./cluster-handle.js";
import { askOperating, askReading } from "./control-client.js";
import { endsDaemon, type Operation } from "./protocol.js";
import { restartDaemon } from "./restart-daemon.js";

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
export function operate(
  machine: Machine,
  request: Operation,
  options: OperateOptions,
  terminal: Terminal,
): Promise<number> {
  return printResult(
    machine.clock,
    typed(request),
    () => requestOperation(machine, request, options, terminal),
    options,
    terminal,
  );
}

/** Requests an operation, and shows its progress on a terminal. */
export async function requestOperation(
  machine: Machine,
  request: Operation,
  options: OperateOptions,
  terminal: Terminal,
): Promise<ApplyAnswer> {
  const timeoutMs = Math.round(options.timeout * 1000);
  const isAuthored = request.command === "apply" || request.command === "node";
  const author = newAuthor(machine);
  const ask = (): Promise<ControlResponse> => {
    const endProgress = showProgress(machine, options.runDir, terminal.err);
    return askOperating(
      machine,
      options.runDir,
      { ...(isAuthored ? { author } : { user: author.user }), ...request, timeoutMs },
      { timeoutMs: timeoutMs + CLIENT_GRACE_MS, untilClosed: endsDaemon(request), changes: true },
    ).finally(endProgress);
  };
  const answer = await (request.command === "restart-daemon"
    ? restartDaemon(machine, ask, options.runDir, timeoutMs)
    : ask());
  if (!answer.ok) return failureOf(answer);
  if (answer.resultFollows === true) return { ok: false, reason: ENDED, mayStillHappen: true };
  const { reason = "done", changed, ticket } = answer;
  return {
    ok: true,
    reason,
    ...(changed !== undefined && { changed }),
    ...(ticket !== undefined && { ticket }),
  };
}

/** A daemon that stops or fails during an operation does not know its outcome. */
export function failureOf({
  code,
  reason,
  isCollision,
}: ControlResponse & { readonly ok: false }): ApplyAnswer {
  if (isCollision === true) return { ok: false, reason, isCollision };
  if (code !== "timeout" && code !== "stopping" && code !== "internal") return { ok: false, reason };
  const advice = "; `systole status` on any node shows whether it has taken effect";
  return { ok: false, reason: reason + advice, mayStillHappen: true };
}

/** `details`: further fields of the JSON. */
export type Result = Answer & { readonly details?: object };

/** Does the work of a command, prints its answer as a sentence or as JSON, and returns the exit code. */
export async function printResult(
  clock: Clock,
  command: string,
  work: () => Promise<Result>,
  { json }: { readonly json?: boolean },
  terminal: Terminal,
  beganMs = clock.nowMs(),
): Promise<number> {
  const { ok, reason, changed, mayStillHappen, details } = await work().catch((error: unknown): Result => {
    if (exitCodeOf(error) !== EXIT_CODES.timeout) throw error;
    return { ok: false, reason: errorText(error), mayStillHappen: true };
  });
  const tookMs = Math.round(clock.nowMs() - beganMs);
  const outcome =
    !ok && mayStillHappen === true ? { changed: changed || undefined, mayStillHappen } : { changed };
  if (json === true)
    terminal.out.write(`${JSON.stringify({ ok, reason, tookMs, ...outcome, ...details })}\n`);
  else if (ok) terminal.out.write(`${sanitize(reason)}\n`);
  if (ok) return EXIT_CODES.ok;
  terminal.err.write(`systole ${command}: ${sanitize(reason)}\n`);
  return mayStillHappen === true ? EXIT_CODES.timeout : EXIT_CODES.error;
}

/** The command as the user typed it. */
function typed(request: Operation): string {
  if (request.command === "node") return `node ${request.edit.kind}`;
  if (request.command === "node-mode") return `node ${request.mode}`;
  if (request.command === "cluster-attribute") return "attributes";
  if (request.command.startsWith("node-attribute")) return "node attribute";
  return request.command.replace(/^(fence|keys)-/, "$1 ").replace(/-promotion$/, " --promotion");
}

// Progress, on one line that is overwritten; only on a terminal.

const EVERY_MS = 500;
const TIMEOUT_MS = 1000;
const CLEAR_LINE = "\r\u001B[K";

/** Returns a function that ends the progress display and clears its line. */
function showProgress(machine: Machine, runDir: string, output: Output): () => void {
  if (output.isLive !== true) return () => undefined;
  let hasEnded = false;
  let isShown = false;
  const update = async (): Promise<void> => {
    const answer = await askReading(machine, runDir, { command: "status" }, { timeoutMs: TIMEOUT_MS });
    if (hasEnded || !answer.ok || answer.status === undefined) return;
    const text = sanitize(progressText(answer.status)).slice(0, widthOf(output) - 1);
    output.write(`${CLEAR_LINE}${text}`);
    isShown = true;
  };
  // Without an answer there is no progress line.
  const endUpdates = every(machine.clock, EVERY_MS, () => void update().catch(() => undefined));
  return () => {
    hasEnded = true;
    endUpdates();
    if (isShown) output.write(CLEAR_LINE);
  };
}

/** The start or stop that is under way; without one, why the cluster is not stable. */
function progressText({ operations = [], why }: StatusDocument): string {
  const [first] = operations.filter(({ action }) => action === "start" || action === "stop");
  if (first === undefined) return why;
  return `${first.action} ${first.resource}: ${durationText(first.forMs)} of at most ${durationText(first.timeoutMs)}`;
}
