// Calls to plugins: with a time limit and a signal, because a plugin may hang, and with a check of the answer's type.
import {
  type Clock,
  type FenceResult,
  type OperationResult,
  type QuorumAnswer,
  waitFor,
  isRecord,
} from "../ports/index.js";

/** How the call itself ended. `hung`: it did not, even after its signal had aborted. */
export type Ending =
  | { readonly kind: "done" }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "hung" };

export type CallOutcome =
  | Exclude<Ending, { readonly kind: "hung" }>
  /** The time limit has passed, or the caller's signal has aborted. `ending` says how the call ended after that. */
  | { readonly kind: "timeout" | "aborted"; readonly ending: Ending };

interface CallBounds {
  readonly deadlineMs: number;
  /** How long the call may take to release its resources after it was aborted. */
  readonly releaseMs: number;
}

/** Waits for `call` for at most `deadlineMs`, and after an abort for at most `releaseMs`. Never rejects. */
export async function boundedCall(
  clock: Clock,
  bounds: CallBounds,
  outer: AbortSignal,
  call: (signal: AbortSignal) => Promise<void>,
): Promise<CallOutcome> {
  const deadline = new AbortController();
  const signal = AbortSignal.any([outer, deadline.signal]);
  const cancelDeadline = clock.wakeAt(clock.nowMs() + bounds.deadlineMs, () =>
    deadline.abort(new Error(`deadline of ${bounds.deadlineMs} ms passed`)),
  );
  const running = settle(call, signal);
  const first = await Promise.race([running, aborted(signal)]);
  cancelDeadline();
  if (first !== "aborted") return first;
  const ending = (await waitFor(running, { limitMs: bounds.releaseMs, clock })) ?? { kind: "hung" };
  return { kind: deadline.signal.aborted ? "timeout" : "aborted", ending };
}

async function settle(
  call: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): Promise<Exclude<Ending, { readonly kind: "hung" }>> {
  try {
    await call(signal);
    return { kind: "done" };
  } catch (error) {
    return { kind: "failed", error };
  }
}

export function aborted(signal: AbortSignal): Promise<"aborted"> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve("aborted");
    else signal.addEventListener("abort", () => resolve("aborted"), { once: true });
  });
}

const SHOWN_CHARACTERS = 100;
const owners = new WeakMap<object, string>();

/** Records which plugin has created a part, for error messages. */
export function rememberPlugin(part: unknown, plugin: string): void {
  if (typeof part === "object" && part !== null) owners.set(part, plugin);
}

/** An error message that names the plugin of `part` and its invalid `answer` to `call`. */
export function noAnswer(part: object, call: string, answer: unknown): string {
  return `the plugin ${owners.get(part) ?? "of that name"} answered ${shown(answer)} to ${call}, which is no answer that Systole knows: correct the plugin`;
}

export function isOperationResult(answer: unknown): answer is OperationResult {
  if (!isRecord(answer)) return false;
  if (answer["ok"] === true) return isOneOf(answer["state"], "running", "stopped", "failed");
  return (
    answer["ok"] === false &&
    isOneOf(answer["kind"], "timeout", "not-here", "error", "unknown") &&
    hasReason(answer)
  );
}

export function isQuorumAnswer(answer: unknown): answer is QuorumAnswer {
  if (!isRecord(answer)) return false;
  const { kind, forMs } = answer;
  if (kind === "granted") return forMs === undefined || (typeof forMs === "number" && forMs >= 0);
  return kind === "denied" || (kind === "unreachable" && hasReason(answer));
}

export function isFenceResult(answer: unknown): answer is FenceResult {
  return isRecord(answer) && (answer["ok"] === true || (answer["ok"] === false && hasReason(answer)));
}

export function isPowerState(answer: unknown): answer is "on" | "off" | "unknown" {
  return isOneOf(answer, "on", "off", "unknown");
}

export function isListOfNames(answer: unknown): answer is readonly string[] {
  return Array.isArray(answer) && answer.every((one) => typeof one === "string");
}

function isOneOf(value: unknown, ...known: readonly string[]): boolean {
  return known.some((one) => one === value);
}

function hasReason({ reason }: Readonly<Record<string, unknown>>): boolean {
  return typeof reason === "string";
}

function shown(answer: unknown): string {
  try {
    return (JSON.stringify(answer) ?? String(answer)).slice(0, SHOWN_CHARACTERS);
  } catch {
    return typeof answer;
  }
}

/** The messages of an error and of its causes in one line, because `fetch failed` alone names neither host nor reason. */
export function reasonOf(thrown: unknown): string {
  const lines = saidBy(thrown).join("\n").split("\n");
  return lines
    .map((line) => line.trim())
    .filter((line) => line !== "")
    .join("; ");
}

const MAX_CAUSES = 5;

function saidBy(thrown: unknown, depth = 0): readonly string[] {
  if (!(thrown instanceof Error)) return [String(thrown)];
  const causes = thrown instanceof AggregateError ? thrown.errors : [thrown.cause];
  const further = causes.flatMap((cause) =>
    cause === undefined || depth >= MAX_CAUSES ? [] : saidBy(cause, depth + 1),
  );
  // Many errors already contain the message of their cause.
  return [thrown.message, ...further.filter((text) => !thrown.message.includes(text))];
}
