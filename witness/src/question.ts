// The questions of nodes to a witness and its answers, which are the bodies of signed calls. The name of the key in a call is the name of the
// cluster.
import { isRecord, parsedJson } from "@systole/sdk";

/** Maximum length of a question. */
const MAX_QUESTION_CHARACTERS = 1024;
/** Default for the longest lease that a witness grants. */
export const LONGEST_TTL_MS = 60_000;
// It is low because a cluster waits for the longest lease after the witness has lost its data.
/** @limit Fencing and quorum: Longest lease that a witness can be configured to grant. */
export const MAX_TTL_MS = 600_000;
const MIN_TTL_MS = 100;
/** Maximum difference between the date of a question and the witness's clock. */
export const QUESTION_WINDOW_MS = 30_000;
/** Maximum difference between the clocks of instances that share a store. */
export const CLOCK_SPREAD_MS = 1000;
/** Maximum number of nodes of one cluster that may ask within `QUESTION_WINDOW_MS`. */
export const MAX_HOLDERS = 100;
/** Maximum length of a cluster's name. */
export const MAX_CLUSTER_CHARACTERS = 100;
/** Maximum length of a node's name. */
const MAX_HOLDER_CHARACTERS = 255;
/** The highest epoch that a question may contain: 2 ** 50, which JavaScript can still increase without rounding. */
const MAX_EPOCH = 1_125_899_906_842_624;
/** Maximum number of clusters in `LeasesInMemory`, and of their registers. */
export const MAX_CLUSTERS_IN_MEMORY = 100_000;
export const MAX_REGISTERS_IN_MEMORY = 1000;
/** Number of times that a question is decided again because another question has changed the lease meanwhile. After that, it has failed. */
export const MAX_CONFLICTS = 32;
/** Time limit for all reads and writes of one question. */
export const STORE_TIMEOUT_MS = 5000;
/** Maximum number of attempts of a node to ask one question. Each attempt has its own date. */
export const MAX_ATTEMPTS = 6;
/** Default time limit for one attempt. */
export const ATTEMPT_TIMEOUT_MS = 1500;
/** Pause between two attempts. */
export const RETRY_PAUSE_MS = 100;

/** The purpose in the signature of questions and answers, so that they are valid for nothing else. */
export const PURPOSE = "witness";

/** `epoch`: the highest epoch that this node has received from the witness, or 0. */
export type Question =
  /** Requests or renews the lease. `holds`: the epoch of the lease that this node has according to its own clock. Absent: it has none. */
  | {
      readonly op: "acquire";
      readonly holder: string;
      readonly ttlMs: number;
      readonly epoch: number;
      readonly holds?: number;
    }
  /** Gives back the lease, if this node has the lease of this epoch. */
  | { readonly op: "release"; readonly holder: string; readonly epoch: number }
  /** Asks for the state of the lease. Makes a new cluster known, so that its waiting time begins now and not when it needs the lease. */
  | { readonly op: "hello"; readonly holder: string; readonly epoch: number };

export type Answer =
  /** The node has the lease for `ttlMs` from the time at which it sent the question. */
  | { readonly result: "granted"; readonly epoch: number; readonly ttlMs: number }
  /** Another node has the lease for at least `forMs` from the time of the question. */
  | { readonly result: "held"; readonly holder: string; readonly epoch: number; readonly forMs: number }
  /**
   * The cluster is new to the witness, or the witness has lost its data. It grants nothing for `forMs`, because an earlier lease may still be valid.
   */
  | { readonly result: "not-yet"; readonly epoch: number; readonly forMs: number }
  | { readonly result: "released"; readonly epoch: number }
  /** `readyInMs`: the time until the witness can grant a lease. */
  | {
      readonly result: "known";
      readonly epoch: number;
      readonly readyInMs: number;
      readonly longestTtlMs: number;
      readonly holder?: string;
    };

type Fields = Readonly<Record<string, unknown>>;

/** Returns the question, or a sentence that says what is wrong with it. */
export function parseQuestion(body: string): Question | string {
  if (body.length > MAX_QUESTION_CHARACTERS)
    return `a question must have at most ${MAX_QUESTION_CHARACTERS} characters`;
  const fields = fieldsOf(body);
  if (fields === undefined) return "a question must be a JSON object";
  const { op, holder, epoch, ttlMs, holds } = fields;
  if (!isHolder(holder))
    return `holder must be the name of a node, at most ${MAX_HOLDER_CHARACTERS} characters`;
  if (!isCount(epoch, 0, MAX_EPOCH))
    return "epoch must be the highest epoch that this node has received, or 0";
  if (op === "release" || op === "hello") return { op, holder, epoch };
  if (op !== "acquire") return "op must be acquire, release, hello, read or write";
  if (!isCount(ttlMs, MIN_TTL_MS, MAX_TTL_MS))
    return `ttlMs must be a whole number from ${MIN_TTL_MS} to ${MAX_TTL_MS}`;
  if (holds === undefined) return { op, holder, ttlMs, epoch };
  if (!isCount(holds, 1, epoch)) return "holds must be an epoch that this node has received";
  return { op, holder, ttlMs, epoch, holds };
}

/** Undefined for an invalid answer. */
export function parseAnswer(body: string): Answer | undefined {
  const fields = fieldsOf(body) ?? {};
  const { result, epoch, ttlMs, forMs, readyInMs, longestTtlMs, holder } = fields;
  if (!isCount(epoch, 0, Number.MAX_SAFE_INTEGER)) return undefined;
  if (result === "granted") return isCount(ttlMs, 1, MAX_TTL_MS) ? { result, epoch, ttlMs } : undefined;
  if (result === "held")
    return isHolder(holder) && isTime(forMs) ? { result, holder, epoch, forMs } : undefined;
  if (result === "not-yet") return isTime(forMs) ? { result, epoch, forMs } : undefined;
  if (result === "released") return { result, epoch };
  if (result !== "known" || !isTime(readyInMs) || !isTime(longestTtlMs)) return undefined;
  return { result, epoch, readyInMs, longestTtlMs, ...(isHolder(holder) && { holder }) };
}

function fieldsOf(body: string): Fields | undefined {
  const value = parsedJson(body);
  return isRecord(value) ? value : undefined;
}

/** Control characters are not allowed, because names appear in logs. */
export function isHolder(value: unknown): value is string {
  return typeof value === "string" && value.length <= MAX_HOLDER_CHARACTERS && /^[^\p{Cc}]+$/u.test(value);
}

export function isCount(value: unknown, least: number, most: number): value is number {
  return Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}

/** Times in answers may have fractions. The limit covers the longest lease and the difference between clocks. */
function isTime(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= 2 * MAX_TTL_MS;
}
