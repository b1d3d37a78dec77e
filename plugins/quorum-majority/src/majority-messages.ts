// The messages between the majorities of different nodes: their format, and questions to several nodes. Invalid messages are ignored.
import { type Clock, type ClusterAccess, textField, textMessage, parsedJson } from "@systole/sdk";
import * as v from "valibot";
import { MAX_NAMES, MAX_OPEN, MAX_WEIGHT, MAX_MESSAGE_CHARACTERS } from "./majority-config.js";
import type { Votes } from "@systole/sdk/internal/votes";

export interface Electorate {
  /** Increases with each attempt to change the electorate. */
  readonly number: number;
  readonly votes: Votes;
}

/** The electorates that a node knows, which are stored on disk. */
export interface Ballot {
  /** The newest electorate that all of its members have accepted. Undefined if this node knows of none. */
  readonly settled: Electorate | undefined;
  /** Later electorates that this node has accepted, in the order of their numbers. Other members may not have accepted them. */
  readonly open: readonly Electorate[];
}

const MAX_BELIEVED_MS = 86_400_000;

const id = v.pipe(v.string(), v.minLength(1), v.maxLength(100));
const name = v.pipe(v.string(), v.minLength(1), v.maxLength(255));
const side = v.pipe(v.array(name), v.maxLength(MAX_NAMES), v.readonly());
const weight = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(MAX_WEIGHT));
/** How long the sender may use a grant that follows from the answers, counted from the question. 0: the answers are not used for a grant. */
const believedForMs = v.pipe(v.number(), v.minValue(0), v.maxValue(MAX_BELIEVED_MS));

const electorate = v.object({
  number: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  votes: v.pipe(
    v.array(v.strictTuple([name, weight])),
    v.check((pairs) => pairs.length > 0 && pairs.length <= MAX_NAMES && new Map(pairs).size === pairs.length),
    v.transform((pairs): ReadonlyMap<string, number> => new Map(pairs)),
  ),
});
const ballot = v.pipe(
  v.object({ settled: v.optional(electorate), open: v.pipe(v.array(electorate), v.maxLength(MAX_OPEN + 1)) }),
  v.transform(({ settled, open }): Ballot => ({ settled, open })),
);
const attempt = v.object({ electorate, over: ballot, lives: side });

const MajorityMessage = v.variant("op", [
  /** A question to the nodes in `side`. */
  v.object({ op: v.literal("ask"), id, side, believedForMs }),
  /** `seenAll`: all nodes have been present at the same time since the cluster's start, as this node has seen or heard from another node. */
  v.object({ op: v.literal("answer"), id, ballot, seenAll: v.boolean(), life: name }),
  v.object({ op: v.literal("try"), id, believedForMs, attempt }),
  v.object({ op: v.literal("accepted"), id }),
  /** All members have accepted the electorate. */
  v.object({ op: v.literal("settled"), electorate }),
]);
export type MajorityMessage = v.InferOutput<typeof MajorityMessage>;

/** Returns JSON in ASCII, because the fields of a cluster message contain bytes. */
export function textOf(value: MajorityMessage | Ballot): string {
  const text = JSON.stringify(value, (_key, part: unknown) => (part instanceof Map ? [...part] : part));
  return text.replaceAll(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function parseMessage(text: string): MajorityMessage | undefined {
  return parsed(MajorityMessage, text);
}

/** Returns undefined for incomplete data, or data of another version. */
export function parseBallot(text: string): Ballot | undefined {
  return parsed(ballot, text);
}

function parsed<Value>(schema: v.GenericSchema<unknown, Value>, text: string): Value | undefined {
  const result = v.safeParse(schema, text.length > MAX_MESSAGE_CHARACTERS ? undefined : parsedJson(text));
  return result.success ? result.output : undefined;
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
