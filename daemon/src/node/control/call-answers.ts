// The result of a call to the daemon of a node.
import * as v from "valibot";
import type { StatusDocument } from "../status/status-schema.js";

/** Why a call has no answer. After `lost` and `timeout` the service may have run; it never runs twice for one call. */
export const CALL_FAILURES = [
  "unknown-node",
  "dead",
  /** The node runs heartbeat, is reachable only on a serial line, or lacks the service. */
  "unsupported",
  /** The node counts as alive but did not accept the call: it does not reach this one, or has just failed. */
  "silent",
  /** Frames with crc can be forged, so they carry no calls. */
  "insecure",
  "not-permitted",
  "bad-input",
  "too-large",
  "busy",
  /** The service has thrown an error. */
  "failed",
  /** The node died or restarted during the call. */
  "lost",
  "timeout",
] as const;

export interface CallFailure {
  readonly ok: false;
  readonly code: (typeof CALL_FAILURES)[number];
  /** Written to follow the node's name and a colon. */
  readonly reason: string;
  /** With `unsupported`: the daemon of the node has answered that it has no such service. */
  readonly lacksService?: true;
}

export type Outcome<Value = unknown> = { readonly ok: true; readonly value: Value } | CallFailure;

/** The value may come from another version of Systole: `checked` validates it. */
export type NodeAnswer<Value = unknown> = Outcome<Value> & { readonly node: string };

export function failure(code: CallFailure["code"], reason: string): CallFailure {
  return { ok: false, code, reason };
}

/** A node that is missing from an answer for the whole cluster. */
export type Unanswered = NonNullable<StatusDocument["unanswered"]>[number];

export function unansweredAmong(answers: readonly NodeAnswer[]): Unanswered[] {
  return answers.flatMap((one) => (one.ok ? [] : { node: one.node, code: one.code, reason: one.reason }));
}

/** One sentence for each reason. */
export function unansweredSentences(unanswered: readonly Unanswered[]): string[] {
  return [...new Set(unanswered.map(({ reason }) => reason))].map((reason) => {
    const nodes = unanswered.filter((one) => one.reason === reason).map(({ node }) => node);
    return `no answer from ${nodes.join(", ")}: ${reason}`;
  });
}

/** Turns an answer whose value does not fit the schema into a failure. */
export function checked<Value>(
  answer: NodeAnswer,
  schema: v.GenericSchema<unknown, Value>,
): NodeAnswer<Value> {
  if (!answer.ok) return answer;
  const parsed = v.safeParse(schema, answer.value);
  if (parsed.success) return { ...answer, value: parsed.output };
  return {
    node: answer.node,
    ...failure("unsupported", "its answer has an unknown form; run the same version of Systole on all nodes"),
  };
}
