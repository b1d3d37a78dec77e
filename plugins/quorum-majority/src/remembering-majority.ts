// A majority with a memory, for `waitForAll` and `lastManStanding`. It remembers whether all nodes have been present since the cluster's start, and
// which nodes have lost their votes because they were missing for too long. Before a node answers, it asks the nodes that it hears for their data.
import type {
  Clock,
  ClusterAccess,
  Logger,
  Quorum,
  QuorumAnswer,
  QuorumQuestion,
  Startable,
  Store,
  Voting,
} from "@systole/sdk";
import {
  AGREE_MS,
  ANSWER_PART,
  LONGEST_ANSWER_MS,
  CHECK_EVERY_MS,
  type MajorityConfig,
  MAX_OPEN,
  SHORTEST_ANSWER_MS,
  WEIGHT,
} from "./majority-config.js";
import { type Attempt, attemptOf, BLANK, isBlank, BallotStore, same, union, wins } from "./electorate.js";
import { Majority } from "./majority.js";
import { lowest, sameVotes, type TieBreaker, type Votes, votesOf } from "@systole/sdk/internal/votes";
import { type Ballot, type Electorate, Peers, type MajorityMessage } from "./majority-messages.js";

export interface RememberingInit {
  readonly config: Omit<MajorityConfig, "tieBreaker">;
  readonly tieBreaker: TieBreaker;
  readonly device?: Quorum;
  readonly cluster: ClusterAccess;
  readonly clock: Clock;
  readonly store: Store;
  readonly log: Logger;
}

type Answered = Ballot & { readonly life: string };
/** The ballots of the nodes that answered, including this node. */
type Ballots = ReadonlyMap<string, Answered>;

export class RememberingMajority implements Quorum, Startable {
  readonly voting: Voting;
  readonly #init: RememberingInit;
  readonly #peers: Peers;
  readonly #ballotStore: BallotStore;
  readonly #majority: Majority;
  #seenAll = false;
  /** The nodes that were present at the last grant, and since when these nodes have not changed. */
  #stable: { readonly side: string; readonly sinceMs: number } | undefined;
  #isTrying = false;
  #ended = false;
  #cancelCheck: (() => void) | undefined;

  constructor(init: RememberingInit) {
    this.#init = init;
    const { cluster, clock, store, log, tieBreaker, device, config } = init;
    const { weights, windowMs } = config;
    this.#peers = new Peers(cluster, clock);
    this.#ballotStore = new BallotStore({ store, clock, log, windowMs });
    this.#majority = new Majority({ weights, tieBreaker, ...(device && { device }) });
    this.voting = { ...this.#majority.voting, ...(config.lastManStanding && { shrinks: true }) };
  }

  /** Throws `STORE_FAILED`. */
  async start(): Promise<void> {
    if (this.#init.config.lastManStanding) await this.#ballotStore.load();
    this.#peers.open((from, message) => void this.#heard(from, message));
    this.#checkLater();
  }

  async stop(): Promise<void> {
    this.#ended = true;
    this.#cancelCheck?.();
    this.#peers.close();
    await this.#ballotStore.close();
  }

  async ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    const cancelled: QuorumAnswer = { kind: "unreachable", reason: "the question was cancelled" };
    if (signal.aborted) return cancelled;
    const { waitForAll, lastManStanding, windowMs } = this.#init.config;
    const { self, nodes, alive, believedForMs = windowMs } = question;
    const askedAtMs = this.#init.clock.nowMs();
    const others = nodes.filter((name) => name !== self && alive.includes(name));
    let ballots: Ballots = new Map();
    if (lastManStanding || !this.#seenAll) {
      const limitMs = Math.min(Math.max(believedForMs * ANSWER_PART, SHORTEST_ANSWER_MS), LONGEST_ANSWER_MS);
      ballots = await this.#ballotsOf(others, lastManStanding ? believedForMs : 0, limitMs, signal);
      if (signal.aborted) return cancelled;
      if (nodes.every((name) => ballots.has(name))) this.#seenAll = true;
    }
    if (waitForAll && !this.#seenAll) return { kind: "denied" };
    if (!lastManStanding) return this.#majority.ask(question, signal);
    const answer = this.#decide([self, ...others], ballots);
    if (answer.kind === "granted") {
      this.#ballotStore.granted(askedAtMs + believedForMs, ballots.keys());
      this.#reconsider([self, ...others], ballots, believedForMs);
    } else this.#stable = undefined;
    return answer;
  }

  get isLocal(): boolean {
    return this.#majority.isLocal;
  }

  check(signal: AbortSignal): Promise<string | undefined> {
    return this.#majority.check(signal);
  }

  #decide(side: readonly string[], ballots: Ballots): QuorumAnswer {
    const known = union(ballots.values());
    const voters = side.filter((name) => !isBlank(ballots.get(name) ?? BLANK));
    if (wins(known, voters, this.#init.tieBreaker)) return { kind: "granted" };
    const silent = side.filter((name) => !ballots.has(name));
    if (silent.length === 0 || !wins(known, [...voters, ...silent], this.#init.tieBreaker))
      return { kind: "denied" };
    return {
      kind: "unreachable",
      reason: `${silent.join(", ")} did not answer in time, and may have a deciding vote`,
    };
  }

  /** If the present nodes have differed from the electorate for long enough, one of them tries to change it. */
  #reconsider(side: readonly string[], ballots: Ballots, believedForMs: number): void {
    const nowMs = this.#init.clock.nowMs();
    const name = side.toSorted().join(" ");
    if (side.some((one) => !ballots.has(one))) return;
    if (this.#stable?.side !== name) this.#stable = { side: name, sinceMs: nowMs };
    const known = union(ballots.values());
    const isNodeMissing = [...(known.settled?.votes.keys() ?? [])].some((one) => !side.includes(one));
    if (isNodeMissing && nowMs < this.#stable.sinceMs + this.#init.config.windowMs) return;
    if (known.open.length >= MAX_OPEN) return;
    const withVote = side.filter((one) => !isBlank(ballots.get(one) ?? BLANK));
    this.#tryIfFirst(withVote, side, ballots, believedForMs);
  }

  /** Tries to change the electorate if this node has the lowest name of `candidates`, so that only one node tries. */
  #tryIfFirst(
    candidates: readonly string[],
    side: readonly string[],
    ballots: Ballots,
    believedForMs: number,
  ): void {
    const known = union(ballots.values());
    const votes = this.#votesOf(side);
    const isCurrent = known.open.length === 0 && known.settled && sameVotes(known.settled.votes, votes);
    const allHaveVotes = !side.some((name) => isBlank(ballots.get(name) ?? BLANK));
    if (
      (isCurrent && allHaveVotes) ||
      lowest(candidates) !== this.#init.cluster.view().node ||
      this.#isTrying
    )
      return;
    this.#isTrying = true;
    const lives = [...ballots.values()].map(({ life }) => life);
    void this.#try({ ...attemptOf(votes, known), lives }, believedForMs).finally(
      () => (this.#isTrying = false),
    );
  }

  /** First all members must accept the new electorate. After that it is settled, and all nodes are informed. */
  async #try(attempt: Attempt, believedForMs: number): Promise<void> {
    if (!(await this.#accept(attempt, believedForMs)) || this.#ended) return;
    const { node } = this.#init.cluster.view();
    const others = [...attempt.electorate.votes.keys()].filter((name) => name !== node);
    const message: MajorityMessage = { op: "try", id: crypto.randomUUID(), believedForMs, attempt };
    const replies = await this.#peers.ask(message, others, AGREE_MS);
    if (replies.size < others.length || this.#ended) return;
    this.#settled(attempt.electorate);
    this.#peers.send({ op: "settled", electorate: attempt.electorate });
  }

  #settled(electorate: Electorate): void {
    this.#ballotStore.learn(electorate);
    const { settled } = this.#ballotStore.ballot;
    if (settled === undefined || !same(settled, electorate)) return;
    const { number, votes } = electorate;
    this.#init.log.info("quorum.electorate", { number, nodes: [...votes.keys()] });
  }

  async #accept(attempt: Attempt, believedForMs: number): Promise<boolean> {
    const { lastManStanding } = this.#init.config;
    const { node, nodes } = this.#init.cluster.view();
    const { votes } = attempt.electorate;
    if (!lastManStanding || !votes.has(node)) return false;
    const ours = this.#votesOf(nodes.filter(({ kind }) => kind !== "ping").map(({ name }) => name));
    const differing = [...votes].filter(([name, weight]) => ours.get(name) !== weight).map(([name]) => name);
    if (differing.length === 0) return this.#ballotStore.accept(attempt, believedForMs);
    this.#init.log.warn("quorum.other-weights", { nodes: differing });
    return false;
  }

  async #heard(from: string, message: MajorityMessage): Promise<void> {
    if (this.#ended) return;
    if (message.op === "settled") return this.#settled(message.electorate);
    if (message.op === "ask") {
      if (!message.side.includes(this.#init.cluster.view().node)) return;
      this.#ballotStore.answered(from, message.believedForMs);
      const { ballot, life } = this.#ballotStore;
      this.#peers.send({ op: "answer", id: message.id, ballot, seenAll: this.#seenAll, life }, from);
    }
    if (message.op !== "try" || !(await this.#accept(message.attempt, message.believedForMs)) || this.#ended)
      return;
    this.#peers.send({ op: "accepted", id: message.id }, from);
  }

  async #ballotsOf(
    others: readonly string[],
    believedForMs: number,
    limitMs: number,
    signal?: AbortSignal,
  ): Promise<Ballots> {
    const id = crypto.randomUUID();
    const replies = await this.#peers.ask(
      { op: "ask", id, side: others, believedForMs },
      others,
      limitMs,
      signal,
    );
    const ballots = new Map<string, Answered>();
    for (const [name, reply] of replies) {
      if (reply.op !== "answer") continue;
      ballots.set(name, { ...reply.ballot, life: reply.life });
      if (reply.seenAll) this.#seenAll = true;
      this.#ballotStore.learn(reply.ballot.settled);
    }
    // This node's ballot is read last, because it may have changed while the others answered.
    const { ballot, life } = this.#ballotStore;
    return ballots.set(this.#init.cluster.view().node, { ...ballot, life });
  }

  #votesOf(nodes: readonly string[]): Votes {
    return votesOf(nodes, this.#init.config.weights, WEIGHT);
  }

  #checkLater(): void {
    const { clock } = this.#init;
    this.#cancelCheck = clock.wakeAt(clock.nowMs() + CHECK_EVERY_MS, () => {
      void this.#checkPresence().finally(() => {
        if (!this.#ended) this.#checkLater();
      });
    });
  }

  /** Checks whether all nodes are present. The cluster does not ask its quorum while all nodes hear each other, so this must happen here. */
  async #checkPresence(): Promise<void> {
    const { cluster, config } = this.#init;
    const { node, nodes } = cluster.view();
    const normal = nodes.filter(({ kind }) => kind !== "ping");
    const names = normal.map(({ name }) => name);
    const { settled, open } = this.#ballotStore.ballot;
    const isCurrent =
      open.length === 0 && settled !== undefined && sameVotes(settled.votes, this.#votesOf(names));
    const wanted = (config.waitForAll && !this.#seenAll) || (config.lastManStanding && !isCurrent);
    if (!wanted || !normal.every(({ state }) => state === "up" || state === "active")) return;
    const others = names.filter((name) => name !== node);
    const ballots = await this.#ballotsOf(others, 0, LONGEST_ANSWER_MS);
    if (this.#ended || !names.every((name) => ballots.has(name))) return;
    this.#seenAll = true;
    if (!config.lastManStanding) return;
    const known = union(ballots.values());
    const counted = [known.settled, ...known.open].flatMap((one) => [...(one?.votes.keys() ?? [])]);
    const voters = names.filter((name) => !isBlank(ballots.get(name) ?? BLANK));
    // A node that has a vote but is no longer configured may still run, together with others that count its vote.
    if (!counted.every((name) => names.includes(name)) && !wins(known, voters, this.#init.tieBreaker)) return;
    // Nodes without a vote try first, because only they detect that they have none.
    const blank = names.filter((name) => !voters.includes(name));
    this.#tryIfFirst(blank.length > 0 ? blank : voters, names, ballots, config.windowMs);
  }
}
