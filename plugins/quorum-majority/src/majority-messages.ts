// The messages between the majorities of different nodes: their format, and questions to several nodes. Invalid messages are ignored.
import { type Clock, type ClusterAccess, textField, textMessage, isRecord, parsedJson } from "@systole/sdk";
import type { Attempt, Ballot, Electorate } from "./electorate.js";
import { MAX_NAMES, MAX_OPEN, MAX_WEIGHT, MAX_MESSAGE_CHARACTERS } from "./majority-config.js";

export type MajorityMessage =
  /**
   * A question to the nodes in `side`. `believedForMs`: how long the sender may use a grant that follows from the answers, counted from the question.
   * 0: the answers are not used for a grant.
   */
  | {
      readonly op: "ask";
      readonly id: string;
      readonly side: readonly string[];
      readonly believedForMs: number;
    }
  /** `seenAll`: all nodes have been present at the same time since the cluster's start, as this node has seen or heard from another node. */
  | {
      readonly op: "answer";
      readonly id: string;
      readonly ballot: Ballot;
      readonly seenAll: boolean;
      readonly life?: string;
    }
  | { readonly op: "try"; readonly id: string; readonly believedForMs: number; readonly attempt: Attempt }
  | { readonly op: "accepted"; readonly id: string }
  /** All members have accepted the electorate. */
  | { readonly op: "settled"; readonly electorate: Electorate };

type Fields = Readonly<Record<string, unknown>>;
const MAX_ID_CHARACTERS = 100;
const MAX_NAME_CHARACTERS = 255;
const MAX_BELIEVED_MS = 86_400_000;

/** Returns JSON in ASCII, because the fields of a cluster message contain bytes. */
export function textOf(value: MajorityMessage | Ballot): string {
  const text = JSON.stringify(value, (_key, part: unknown) => (part instanceof Map ? [...part] : part));
  return text.replaceAll(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function parseMessage(text: string): MajorityMessage | undefined {
  const fields = fieldsOf(text);
  if (fields === undefined) return undefined;
  const { op, id, side, believedForMs, ballot, seenAll, life, attempt, electorate } = fields;
  if (op === "settled") {
    const settled = electorateOf(electorate);
    return settled && { op, electorate: settled };
  }
  if (typeof id !== "string" || id.length === 0 || id.length > MAX_ID_CHARACTERS) return undefined;
  if (op === "accepted") return { op, id };
  if (op === "ask")
    return isSide(side) && isDuration(believedForMs) ? { op, id, side, believedForMs } : undefined;
  if (op === "answer") {
    const known = ballotOf(ballot);
    if (known === undefined || typeof seenAll !== "boolean") return undefined;
    return { op, id, ballot: known, seenAll, ...(isName(life) && { life }) };
  }
  if (op !== "try" || !isDuration(believedForMs) || !isRecord(attempt)) return undefined;
  const tried = electorateOf(attempt["electorate"]);
  const over = ballotOf(attempt["over"]);
  const lives = isSide(attempt["lives"]) && { lives: attempt["lives"] };
  return tried && over && { op, id, believedForMs, attempt: { electorate: tried, over, ...lives } };
}

/** Returns undefined for incomplete data, or data of another version. */
export function parseBallot(text: string): Ballot | undefined {
  return ballotOf(fieldsOf(text));
}

function fieldsOf(text: string): Fields | undefined {
  if (text.length > MAX_MESSAGE_CHARACTERS) return undefined;
  const value = parsedJson(text);
  return isRecord(value) ? value : undefined;
}

function ballotOf(value: unknown): Ballot | undefined {
  if (!isRecord(value)) return undefined;
  const { settled, open } = value;
  if (!Array.isArray(open) || open.length > MAX_OPEN + 1) return undefined;
  const tried = open.map(electorateOf);
  const known = tried.filter((one) => one !== undefined);
  const base = settled === undefined ? undefined : electorateOf(settled);
  const isComplete = known.length === tried.length && (settled === undefined || base !== undefined);
  return isComplete ? { settled: base, open: known } : undefined;
}

function electorateOf(value: unknown): Electorate | undefined {
  if (!isRecord(value)) return undefined;
  const { number, votes } = value;
  if (!Number.isSafeInteger(number) || (number as number) < 1) return undefined;
  if (!Array.isArray(votes) || votes.length === 0 || votes.length > MAX_NAMES) return undefined;
  const pairs = votes.filter(isVote);
  const counted = new Map(pairs);
  return counted.size === votes.length ? { number: number as number, votes: counted } : undefined;
}

function isVote(value: unknown): value is readonly [string, number] {
  if (!Array.isArray(value) || value.length !== 2) return false;
  const [name, weight] = value as unknown[];
  return (
    isName(name) && Number.isInteger(weight) && (weight as number) >= 0 && (weight as number) <= MAX_WEIGHT
  );
}

function isSide(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.length <= MAX_NAMES && value.every(isName);
}

function isName(value: unknown): value is string {
  return typeof value === "string" && value.length > 0 && value.length <= MAX_NAME_CHARACTERS;
}

function isDuration(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= MAX_BELIEVED_MS;
}

const TYPE = "quorum-majority";

type Reply = Extract<MajorityMessage, { readonly op: "answer" | "accepted" }>;
type Question = Extract<MajorityMessage, { readonly op: "ask" | "try" }>;

/** A question that still lacks answers. */
interface Round {
  readonly missing: Set<string>;
  readonly replies: Map<string, Reply>;
  readonly end: () => void;
}

/** Sends questions to this quorum on other nodes, and collects the answers that arrive in time. */
export class Peers {
  readonly #cluster: ClusterAccess;
  readonly #clock: Clock;
  /** By the id of the question, so that a late answer to an earlier question does not count. */
  readonly #rounds = new Map<string, Round>();
  #unwatch: (() => void) | undefined;

  constructor(cluster: ClusterAccess, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Calls `heard` for each message that is not an answer. */
  open(heard: (from: string, message: MajorityMessage) => void): void {
    this.#unwatch = this.#cluster.watch((happening) => {
      if (happening.kind !== "message.heard" || textField(happening.message, "t") !== TYPE) return;
      const message = parseMessage(textField(happening.message, "votes") ?? "");
      if (message === undefined) return;
      if (message.op === "answer" || message.op === "accepted") this.#replyReceived(happening.from, message);
      else heard(happening.from, message);
    });
  }

  close(): void {
    this.#unwatch?.();
    for (const { end } of this.#rounds.values()) end();
  }

  send(message: MajorityMessage, to?: string): void {
    this.#cluster.send(textMessage({ t: TYPE, votes: textOf(message) }), to);
  }

  /** Resolves to the replies when all of `names` have replied, after `limitMs`, or when the signal aborts. */
  ask(
    question: Question,
    names: readonly string[],
    limitMs: number,
    signal?: AbortSignal,
  ): Promise<ReadonlyMap<string, Reply>> {
    const replies = new Map<string, Reply>();
    const { id } = question;
    if (names.length === 0 || signal?.aborted === true) return Promise.resolve(replies);
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        signal?.removeEventListener("abort", end);
        this.#rounds.delete(id);
        resolve(replies);
      };
      const cancel = this.#clock.wakeAt(this.#clock.nowMs() + limitMs, end);
      signal?.addEventListener("abort", end, { once: true });
      this.#rounds.set(id, { missing: new Set(names), replies, end });
      this.send(question);
    });
  }

  #replyReceived(from: string, reply: Reply): void {
    const round = this.#rounds.get(reply.id);
    if (round === undefined || !round.missing.delete(from)) return;
    round.replies.set(from, reply);
    if (round.missing.size === 0) round.end();
  }
}
