// What a service is: a named function of the daemon that the daemons of other nodes, and commands, can call with JSON.
import type { ClusterModel } from "@systole/core";
import type { Logger } from "@systole/core/ports";
import * as v from "valibot";
import type { ClusterHandle, DaemonRequests } from "../control/cluster-handle.js";
import type { RecentEntries } from "../journal/journal.js";

/** Longest input or answer of a service, as JSON. The input of a command must also fit into a request of the control socket. */
export const MAX_BODY_BYTES = 4 * 1024 * 1024;
export const DEFAULT_CALL_MS = 10_000;

/** Why a call has no answer. After `lost` and `timeout` the service may have run; it never runs twice for one call. */
export const CALL_FAILURES = [
  "unknown-node",
  "dead",
  /** The node runs heartbeat, is heard only on a serial line, or lacks the service. */
  "unsupported",
  /** The node counts as alive but did not accept the call: it runs an older Systole, or has just failed. */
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
}

export type Outcome<Value = unknown> = { readonly ok: true; readonly value: Value } | CallFailure;

/** The value may come from another version of Systole: `checked` validates it. */
export type NodeAnswer<Value = unknown> = Outcome<Value> & { readonly node: string };

export interface CallOptions {
  /** Default: `DEFAULT_CALL_MS`. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The running daemon, as services and hooks see it. */
export interface DaemonContext {
  readonly handle: ClusterHandle;
  readonly requests: DaemonRequests;
  /** The configuration in effect. */
  readonly model: () => ClusterModel;
  /** Absolute paths. */
  readonly directories: { readonly ha: string; readonly state: string; readonly run: string };
  /** Writes to the log and the journal. */
  readonly log: Logger;
  readonly events: RecentEntries;
  /** This node sends and accepts only sealed frames. Otherwise the network can read calls, though it cannot forge or replay them. */
  readonly isSealed: () => boolean;
  /** Calls a service of a node, which may be this one. Never rejects. */
  readonly call: (
    node: string,
    service: string,
    input: unknown,
    options?: CallOptions,
  ) => Promise<NodeAnswer>;
}

export interface ServiceContext extends DaemonContext {
  /** The calling node; this node for its own commands. */
  readonly from: string;
  /** Aborts when the caller has stopped waiting, or the daemon stops. */
  readonly signal: AbortSignal;
}

export interface Service<Input = unknown> {
  readonly input: v.GenericSchema<unknown, Input>;
  /** Whether users of the readers' socket may make this call. */
  forReaders(input: Input): boolean;
  /** Returns a JSON value, or a promise of one. It runs in the daemon, so it must not block. The caller receives the message of an error. */
  answer(input: Input, context: ServiceContext): unknown;
}

/** Work that goes on in the daemon between calls. */
export interface DaemonTask {
  /** `model()` has changed. */
  reconfigured?(): void;
  /** Must be quick. It is not called when the process is killed, or replaced by a new daemon. */
  stop(): void | Promise<void>;
}

/** Called at the daemon's start, before peers are heard, and after each reconfiguration, until it returns a task. Every daemon loads it, so it imports the task lazily. */
export type DaemonHook = (context: DaemonContext) => Promise<DaemonTask> | undefined;

export function failure(code: CallFailure["code"], reason: string): CallFailure {
  return { ok: false, code, reason };
}

export const TOO_LARGE = failure(
  "too-large",
  `a call carries at most ${MAX_BODY_BYTES / 1024 / 1024} MiB each way`,
);

/** The type of all messages of calls. With `NS_` they have no sequence number, so membership neither keeps nor repeats them. */
export const CALL_MESSAGE = "NS_systole_call";

/** A node that is missing from an answer for the whole cluster. */
export interface Unanswered {
  readonly node: string;
  /** One of `CALL_FAILURES`. */
  readonly code: string;
  readonly reason: string;
}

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
