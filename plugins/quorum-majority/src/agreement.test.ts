// The agreement on the electorate in random orders of events: any node may hear any others, messages arrive late or never, and nodes restart or lose
// their disks. Grants that are valid at the same time must always have a node in common.
import { MemoryStore, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type Attempt, attemptOf, isBlank, BallotStore, union, wins } from "./electorate.js";
import type { TieBreaker } from "@systole/sdk/internal/votes";
import type { Ballot, Electorate } from "./majority-messages.js";

const NAMES = ["alpha", "bravo", "charlie", "delta", "echo"];
const BELIEVED_MS = 1000;
const RUNS = Number(process.env["QUORUM_RUNS"] ?? 900);

type Step =
  /** `side`: the nodes that are asked, one bit for each. The node decides at once, or after `ask slowly` with a later `judge`. */
  | { readonly kind: "ask" | "ask slowly" | "try"; readonly node: number; readonly side: number }
  | { readonly kind: "accept"; readonly node: number; readonly which: number }
  | { readonly kind: "learn"; readonly node: number; readonly which: number }
  | { readonly kind: "judge"; readonly which: number }
  | { readonly kind: "accept all"; readonly which: number }
  | { readonly kind: "start anew"; readonly node: number }
  | { readonly kind: "lose disk"; readonly node: number }
  | { readonly kind: "pass"; readonly ms: number };

interface OpenQuestion {
  readonly node: string;
  readonly life: number;
  readonly atMs: number;
  readonly replies: ReadonlyMap<string, Ballot>;
}

interface OpenAttempt {
  readonly attempt: Attempt;
  readonly by: string;
  readonly accepted: Set<string>;
}

/** All nodes, with the open questions and attempts between them. */
class Nodes {
  readonly clock = new VirtualClock();
  readonly agreed: Electorate[] = [];
  granted = 0;
  readonly #stores = new Map<string, BallotStore>();
  readonly #disks = new Map<string, Map<string, Uint8Array>>();
  readonly #lives = new Map<string, number>();
  readonly #asked: OpenQuestion[] = [];
  readonly #tried: OpenAttempt[] = [];
  #grants: { readonly to: string; readonly by: readonly string[]; readonly untilMs: number }[] = [];

  constructor(
    readonly names: readonly string[],
    readonly tieBreaker: TieBreaker,
  ) {}

  async start(name: string, diskLost = false): Promise<void> {
    const disk = (diskLost ? undefined : this.#disks.get(name)) ?? new Map<string, Uint8Array>();
    this.#disks.set(name, disk);
    this.#lives.set(name, this.#life(name) + 1);
    this.#grants = this.#grants.filter(({ to }) => to !== name);
    const services = { store: new MemoryStore(disk), clock: this.clock, log: new RecordingLogger() };
    const store = new BallotStore({ ...services, windowMs: BELIEVED_MS });
    await store.load();
    this.#stores.set(name, store);
  }

  async do(step: Step): Promise<void> {
    if (step.kind === "pass") return this.clock.advance(step.ms);
    if (step.kind === "judge")
      return this.#judge(this.#asked.splice(step.which % (this.#asked.length || 1), 1)[0]);
    if (step.kind === "accept all") {
      const tried = this.#tried.at(-1 - (step.which % 2));
      for (const name of tried?.attempt.electorate.votes.keys() ?? []) await this.#accept(name, tried);
      return;
    }
    const name = this.names[step.node % this.names.length] ?? "";
    if (step.kind === "start anew" || step.kind === "lose disk")
      return this.start(name, step.kind === "lose disk");
    if (step.kind === "accept") return this.#accept(name, this.#tried.at(-1 - (step.which % 3)));
    if (step.kind === "learn") return this.#of(name).learn(this.agreed.at(-1 - (step.which % 3)));
    const side = this.names.filter((one, index) => one === name || ((step.side >> index) & 1) === 1);
    if (step.kind === "try") return this.#try(name, side);
    const asked = this.#ask(name, side);
    if (step.kind === "ask") this.#judge(asked);
    else this.#asked.push(asked);
  }

  #ask(node: string, side: readonly string[]): OpenQuestion {
    const replies = new Map<string, Ballot>();
    for (const one of side) {
      if (one === node) continue;
      this.#of(one).answered(node, BELIEVED_MS);
      replies.set(one, this.#of(one).ballot);
    }
    return { node, life: this.#life(node), atMs: this.clock.nowMs(), replies };
  }

  #judge(asked: OpenQuestion | undefined): void {
    if (asked === undefined || this.#life(asked.node) !== asked.life) return;
    const { node, replies, atMs } = asked;
    for (const { settled } of replies.values()) this.#of(node).learn(settled);
    const ballots = new Map([...replies, [node, this.#of(node).ballot]]);
    if (!wins(union(ballots.values()), votersIn(ballots), this.tieBreaker)) return;
    const untilMs = atMs + BELIEVED_MS;
    this.#of(node).granted(untilMs, ballots.keys());
    this.#grants.push({ to: node, by: [...ballots.keys()], untilMs });
    this.granted += 1;
    this.#check();
  }

  /** Only a side with quorum, or all nodes together, may try to change the electorate. */
  #try(node: string, side: readonly string[]): void {
    const asked = this.#ask(node, side);
    const isWhole = side.length === this.names.length;
    const ballots = new Map([...asked.replies, [node, this.#of(node).ballot]]);
    const known = union(ballots.values());
    if (!isWhole && !wins(known, votersIn(ballots), this.tieBreaker)) return;
    const votes = new Map(side.toSorted().map((name) => [name, 1]));
    this.#tried.push({
      attempt: { ...attemptOf(votes, known), lives: side.map((name) => this.#of(name).life) },
      by: node,
      accepted: new Set(),
    });
  }

  async #accept(name: string, tried: OpenAttempt | undefined): Promise<void> {
    const members = tried?.attempt.electorate.votes;
    if (tried === undefined || members?.has(name) !== true) return;
    if (await this.#of(name).accept(tried.attempt, BELIEVED_MS)) tried.accepted.add(name);
    if (tried.accepted.size < members.size || this.agreed.includes(tried.attempt.electorate)) return;
    this.agreed.push(tried.attempt.electorate);
    this.#of(tried.by).learn(tried.attempt.electorate);
  }

  #check(): void {
    const nowMs = this.clock.nowMs();
    this.#grants = this.#grants.filter(({ untilMs }) => untilMs > nowMs);
    for (const one of this.#grants)
      for (const other of this.#grants)
        if (!one.by.some((name) => other.by.includes(name)))
          throw new Error(`${one.to} by ${one.by.join()} and ${other.to} by ${other.by.join()}`);
  }

  #of(name: string): BallotStore {
    const store = this.#stores.get(name);
    if (store === undefined) throw new Error(`${name} was not started`);
    return store;
  }

  #life(name: string): number {
    return this.#lives.get(name) ?? 0;
  }
}

function votersIn(ballots: ReadonlyMap<string, Ballot>): readonly string[] {
  return [...ballots].filter(([, ballot]) => !isBlank(ballot)).map(([name]) => name);
}

const node = fc.nat(4);
const side = fc.nat(31);
const which = fc.nat(5);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("ask" as const), node, side }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("ask slowly" as const), node, side }) },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("try" as const), node, side }) },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("accept" as const), node, which }) },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("accept all" as const), which }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("learn" as const), node, which }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("judge" as const), which }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("start anew" as const), node }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("lose disk" as const), node }) },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant("pass" as const), ms: fc.constantFrom(1, 400, 1001) }),
  },
);
const histories = fc.record({
  nodes: fc.constantFrom(3, 4, 5),
  tieBreaker: fc.constantFrom<TieBreaker>([], "lowest", ["charlie", "alpha"]),
  steps: fc.array(step, { minLength: 10, maxLength: 60, size: "max" }),
});

describe("the agreement on the electorate", () => {
  it("never grants two sides without a common node", { timeout: 600_000 }, async () => {
    const all = { granted: 0, agreed: 0, smaller: 0 };
    const beganMs = performance.now();
    const property = fc.property(histories, async ({ nodes: count, tieBreaker, steps }) => {
      const nodes = new Nodes(NAMES.slice(0, count), tieBreaker);
      for (const name of nodes.names) await nodes.start(name);
      // At first all nodes agree on an electorate with all of them.
      nodes.clock.advance(BELIEVED_MS + 1);
      await nodes.do({ kind: "try", node: 0, side: 31 });
      await nodes.do({ kind: "accept all", which: 0 });
      expect(nodes.agreed).toHaveLength(1);
      for (const one of steps) await nodes.do(one);
      all.granted += nodes.granted;
      all.agreed += nodes.agreed.length;
      all.smaller += nodes.agreed.filter(({ votes }) => votes.size < count).length;
    });
    await fc.assert(property, { numRuns: RUNS });
    const tookMs = Math.round(performance.now() - beganMs);
    process.stdout.write(`${RUNS} histories, ${JSON.stringify(all)}, ${tookMs} ms\n`);
    expect(all.granted).toBeGreaterThan(RUNS);
    expect(all.smaller).toBeGreaterThan(RUNS / 10);
  });
});

it("a node that has lost its disk accepts no attempt that was made before, however late it comes", async () => {
  const nodes = new Nodes(NAMES.slice(0, 3), []);
  for (const name of nodes.names) await nodes.start(name);
  await nodes.do({ kind: "try", node: 0, side: 7 });
  await nodes.start("charlie", true);
  nodes.clock.advance(BELIEVED_MS + 1);
  await nodes.do({ kind: "accept all", which: 0 });
  expect(nodes.agreed).toEqual([]);
});
