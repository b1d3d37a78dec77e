// The electorate: the nodes that have a vote, with their weights. It changes by joint consensus, as Raft's configuration does (Ongaro's thesis,
// section 4.3). A new electorate is first open, and becomes settled when all its members have accepted it.
//
// Invariant: a side wins only with a majority in the settled electorate and in every open one. So two sides without a common node never both win,
// whatever each has heard of a change. docs/explanation/quorum.md gives the reasons. `BallotStore` keeps this node's part on disk.
import { type Clock, type Logger, type Store, Mutex } from "@systole/sdk";
import { countVotes, sameVotes, type TieBreaker, type Votes } from "@systole/sdk/internal/votes";
import { MAX_OPEN } from "./majority-config.js";
import { parseBallot, textOf, type Ballot, type Electorate } from "./majority-messages.js";

/** An attempt to change the electorate. `over` has all electorates that the nodes of this side knew before. */
export interface Attempt {
  readonly electorate: Electorate;
  readonly over: Ballot;
  /** The `life` of each node whose ballot is in `over`. */
  readonly lives: readonly string[];
}

/** The ballot of a new node, or of a node that has lost its data. Such a node has no vote until it has accepted an electorate. */
export const BLANK: Ballot = { settled: undefined, open: [] };

export function isBlank({ settled, open }: Ballot): boolean {
  return settled === undefined && open.length === 0;
}

/** Combines ballots: the newest settled electorate, and all open ones with a higher number. */
export function union(ballots: Iterable<Ballot>): Ballot {
  let settled: Electorate | undefined;
  const open: Electorate[] = [];
  for (const ballot of ballots) {
    if (ballot.settled !== undefined && ballot.settled.number > (settled?.number ?? 0))
      settled = ballot.settled;
    for (const one of ballot.open) if (!open.some((other) => same(one, other))) open.push(one);
  }
  const after = settled?.number ?? 0;
  return {
    settled,
    open: open.filter(({ number }) => number > after).toSorted((a, b) => a.number - b.number),
  };
}

/** Whether `voters` win in the settled electorate and in each open one, because any of the open ones may be valid already. */
export function wins({ settled, open }: Ballot, voters: Iterable<string>, tieBreaker: TieBreaker): boolean {
  if (settled === undefined) return false;
  const side = new Set(voters);
  return [settled, ...open].every(({ votes }) => countVotes(votes, side, tieBreaker) === "won");
}

/** Returns the ballot after accepting an attempt, or undefined if the node must not accept it. */
export function accept(ballot: Ballot, { electorate, over }: Attempt): Ballot | undefined {
  if (ballot.open.some((one) => same(one, electorate))) return ballot;
  const { settled, open } = ballot;
  const known = over.settled?.number ?? 0;
  const isIncomplete = open.some((one) => one.number > known && !over.open.some((other) => same(one, other)));
  // The attempt must take into account all electorates that this node has accepted.
  if (isIncomplete || (settled?.number ?? 0) > known || electorate.number <= highest(union([ballot, over])))
    return undefined;
  const { open: others, settled: base } = union([over]);
  // Of several attempts with the same votes only the last one is kept.
  const next = [...others.filter(({ votes }) => !sameVotes(votes, electorate.votes)), electorate];
  return next.length > MAX_OPEN + 1 ? undefined : { settled: base, open: next };
}

/** Accepts a settled electorate. A node without data ignores it, because it may have forgotten a newer one that it had accepted. */
export function learn(ballot: Ballot, settled: Electorate | undefined): Ballot {
  if (settled === undefined || settled.number <= (ballot.settled?.number ?? 0)) return ballot;
  if (ballot.settled === undefined && !ballot.open.some((one) => same(one, settled))) return ballot;
  return { settled, open: ballot.open.filter(({ number }) => number > settled.number) };
}

/** Returns the next attempt of this side: a new one, or the last one again if it was not finished. */
export function attemptOf(votes: Votes, known: Ballot): Omit<Attempt, "lives"> {
  const last = known.open.at(-1);
  if (last !== undefined && sameVotes(last.votes, votes))
    return { electorate: last, over: { ...known, open: known.open.slice(0, -1) } };
  return { electorate: { number: highest(known) + 1, votes }, over: known };
}

export function highest({ settled, open }: Ballot): number {
  return Math.max(settled?.number ?? 0, ...open.map(({ number }) => number));
}

export function same(one: Electorate, other: Electorate): boolean {
  return one.number === other.number && sameVotes(one.votes, other.votes);
}

const NAME = "quorum-majority";

interface BallotStoreInit {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  readonly windowMs: number;
}

/**
 * Stores this node's ballot on disk. A grant is a lease: a node may go on serving until it expires. So a change that leaves a node out is accepted
 * only after every lease has expired that this node holds or has voted for.
 */
export class BallotStore {
  /** Differs at each start. A node may have lost its disk since it was asked, and could then not tell that an attempt is out of date. */
  readonly life: string = crypto.randomUUID();
  readonly #init: BallotStoreInit;
  #ballot: Ballot = BLANK;
  #startedAtMs = 0;
  /** For each node the time until which it may use a grant that an answer of this node has made possible. */
  readonly #answeredUntilMs = new Map<string, number>();
  /** Grants that this node may still use, each with the nodes that had answered. */
  #grants: { readonly untilMs: number; readonly by: ReadonlySet<string> }[] = [];
  readonly #writes = new Mutex();

  constructor(init: BallotStoreInit) {
    this.#init = init;
  }

  get ballot(): Ballot {
    return this.#ballot;
  }

  /** Throws `STORE_FAILED`. Invalid data is treated as lost. */
  async load(): Promise<void> {
    const { store, clock, log } = this.#init;
    this.#startedAtMs = clock.nowMs();
    const bytes = await store.read(NAME);
    if (bytes === undefined) return;
    const ballot = parseBallot(new TextDecoder().decode(bytes));
    if (ballot === undefined) log.warn("quorum.memory-lost", { bytes: bytes.length });
    else this.#ballot = ballot;
  }

  answered(name: string, believedForMs: number): void {
    if (believedForMs <= 0) return;
    const untilMs = this.#init.clock.nowMs() + believedForMs;
    this.#answeredUntilMs.set(name, Math.max(untilMs, this.#answeredUntilMs.get(name) ?? 0));
  }

  granted(untilMs: number, by: Iterable<string>): void {
    const nowMs = this.#init.clock.nowMs();
    this.#grants = [...this.#grants.filter((grant) => grant.untilMs >= nowMs), { untilMs, by: new Set(by) }];
  }

  /** Called when another node reports a settled electorate. */
  learn(settled: Electorate | undefined): void {
    const next = learn(this.#ballot, settled);
    if (next === this.#ballot) return;
    this.#ballot = next;
    void this.#save();
  }

  /** Resolves to true if the attempt is accepted and written to disk. */
  async accept(attempt: Attempt, believedForMs: number): Promise<boolean> {
    const next = accept(this.#ballot, attempt);
    if (next === undefined || !attempt.lives.includes(this.life)) return false;
    if (next !== this.#ballot && this.#isTooEarly(attempt.electorate.votes, believedForMs)) return false;
    const wasBlank = isBlank(this.#ballot);
    this.#ballot = next;
    const saved = await this.#save();
    if (saved && wasBlank) this.#init.log.info("quorum.joined", { number: attempt.electorate.number });
    return saved;
  }

  /** Resolves when everything is written. */
  async close(): Promise<void> {
    await this.#writes.idle();
  }

  #isTooEarly(votes: Votes, believedForMs: number): boolean {
    const nowMs = this.#init.clock.nowMs();
    // After a restart this node does not know its earlier answers, so it waits until no grant can depend on them.
    if (nowMs <= this.#startedAtMs + Math.max(this.#init.windowMs, believedForMs)) return true;
    for (const [name, untilMs] of this.#answeredUntilMs) {
      if (untilMs < nowMs) this.#answeredUntilMs.delete(name);
      else if (!votes.has(name)) return true;
    }
    return this.#grants.some(
      ({ untilMs, by }) => untilMs >= nowMs && [...votes.keys()].some((name) => !by.has(name)),
    );
  }

  /** Writes the ballot after all earlier writes, so that the newest one remains. */
  #save(): Promise<boolean> {
    return this.#writes.run(() => this.#write());
  }

  async #write(): Promise<boolean> {
    try {
      await this.#init.store.write(NAME, new TextEncoder().encode(textOf(this.#ballot)));
      return true;
    } catch (error) {
      this.#init.log.error("quorum.not-saved", { reason: String(error) });
      return false;
    }
  }
}
