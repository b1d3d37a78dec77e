// Random histories of a cluster with cuts, crashes, lost disks and late messages. Two sides without a common node must never have a grant at the same
// time.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { QuorumAnswer, QuorumQuestion } from "@systole/sdk";
import { RememberingMajority } from "./remembering-majority.js";
import { DividedCluster, type NodeServices, type TestQuorum } from "./testing/divided-cluster.js";
import { countVotes, votesOf, type TieBreaker } from "@systole/sdk/internal/votes";

const WINDOW_MS = 1000;
const RUNS = Number(process.env["QUORUM_RUNS"] ?? 40);
const NAMES = ["alpha", "bravo", "charlie", "delta", "echo"];

type Fault =
  | { readonly kind: "cut"; readonly groups: readonly number[] }
  /** Some pairs of nodes do not reach each other. */
  | { readonly kind: "lose paths"; readonly lost: readonly number[] }
  /** The network is divided in two, and one node reaches both sides until it crashes. */
  | {
      readonly kind: "bridge";
      readonly node: number;
      readonly groups: readonly number[];
      readonly forMs: number;
    }
  | { readonly kind: "crash" | "start" | "start afresh"; readonly node: number };

interface History {
  readonly nodes: number;
  readonly weights: readonly number[];
  readonly tieBreaker: TieBreaker;
  readonly waitForAll: boolean;
  readonly noticeMs: number;
  readonly late: NonNullable<ConstructorParameters<typeof DividedCluster>[0]["late"]>;
  readonly seed: number;
  readonly faults: readonly { readonly fault: Fault; readonly thenMs: number }[];
}

const node = fc.nat(4);
const fault: fc.Arbitrary<Fault> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("cut" as const), groups: fc.array(fc.nat(2), { minLength: 5, maxLength: 5 }) }) }, // prettier-ignore
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("cut" as const), groups: fc.constant([0, 0, 0, 0, 0]) }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("lose paths" as const), lost: fc.uniqueArray(fc.nat(24), { maxLength: 8 }) }) }, // prettier-ignore
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("bridge" as const), node, groups: fc.array(fc.nat(1), { minLength: 5, maxLength: 5 }), forMs: fc.integer({ min: 500, max: 3000 }) }) }, // prettier-ignore
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("crash" as const), node }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("start" as const), node }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("start afresh" as const), node }) },
);
const pause = fc.oneof(fc.integer({ min: 1, max: 600 }), fc.integer({ min: 1200, max: 2600 }));
const histories: fc.Arbitrary<History> = fc.record({
  nodes: fc.oneof(fc.constant(5), fc.integer({ min: 2, max: 5 })),
  weights: fc.oneof(
    fc.constant([1, 1, 1, 1, 1]),
    fc.constant([1, 1, 1, 1, 1]),
    fc.array(fc.nat(3), { minLength: 5, maxLength: 5 }),
  ),
  tieBreaker: fc.oneof(
    fc.constant<TieBreaker>("lowest"),
    fc.constant<TieBreaker>([]),
    fc.shuffledSubarray(NAMES),
  ),
  waitForAll: fc.boolean(),
  noticeMs: fc.constantFrom(100, 300, 2500),
  late: fc.record({
    part: fc.constantFrom(0, 0.2, 0.6),
    ops: fc.constantFrom(["settled"], ["settled", "accepted"], ["try", "settled"], ["ask", "answer"]),
  }),
  seed: fc.integer(),
  faults: fc.array(fc.record({ fault, thenMs: pause }), { minLength: 4, maxLength: 16 }),
});

interface Result {
  /** Number of checks at which a node had a grant. */
  readonly moments: number;
  /** Number of electorates on which nodes have agreed, and how many of them lack a node. */
  readonly agreed: number;
  readonly smaller: number;
}

/** Simulates a history. Throws as soon as two sides without a common node have a grant. */
async function simulate(
  history: History,
  make: (history: History, services: NodeServices) => TestQuorum,
): Promise<Result> {
  const names = NAMES.slice(0, history.nodes);
  const world = new DividedCluster({
    names,
    random: randomFrom(history.seed),
    noticeMs: history.noticeMs,
    late: history.late,
    make: (services) => make(history, services),
  });
  let moments = 0;
  const check = (): void => {
    world.check();
    if (world.granted().length > 0) moments += 1;
  };
  world.cut(names);
  for (const name of names) await world.start(name);
  await world.pass(5000, check);
  for (const { fault, thenMs } of history.faults) {
    if (fault.kind === "cut")
      world.cut(...[0, 1, 2].map((side) => names.filter((_, index) => fault.groups[index] === side)));
    else if (fault.kind === "lose paths")
      world.connect(
        (one, other) => !fault.lost.includes(NAMES.indexOf(one) * NAMES.length + NAMES.indexOf(other)),
      );
    else if (fault.kind === "bridge") {
      const bridge = names[fault.node % names.length] ?? "";
      const group = (name: string): number => fault.groups[NAMES.indexOf(name)] ?? 0;
      world.connect((one, other) => one === bridge || other === bridge || group(one) === group(other));
      await world.pass(fault.forMs, check);
      world.crash(bridge);
    } else {
      const name = names[fault.node % names.length] ?? "";
      if (fault.kind === "crash") world.crash(name);
      else await world.start(name, fault.kind === "start afresh");
    }
    await world.pass(thenMs, check);
  }
  for (const name of names) world.crash(name);
  const agreed = world.nodes.flatMap(({ log }) =>
    log.entries.flatMap(({ event, fields }) => (event === "quorum.electorate" ? [fields?.["nodes"]] : [])),
  );
  const smaller = agreed.filter((nodes) => Array.isArray(nodes) && nodes.length < names.length);
  return { moments, agreed: agreed.length, smaller: smaller.length };
}

const remembering = (history: History, { cluster, clock, store, log }: NodeServices): TestQuorum => {
  const weights = Object.fromEntries(NAMES.map((name, index) => [name, history.weights[index] ?? 1]));
  const { waitForAll, tieBreaker } = history;
  const config = { weights, waitForAll, lastManStanding: true, windowMs: WINDOW_MS };
  return new RememberingMajority({ config, tieBreaker, cluster, clock, store, log });
};

/** A faulty quorum for comparison: each node removes votes by itself, without asking other nodes. */
class UncoordinatedQuorum implements TestQuorum {
  #votes: ReadonlyMap<string, number> = new Map();
  #stable = { side: "", sinceMs: 0 };
  constructor(
    private readonly history: History,
    private readonly services: NodeServices,
  ) {}

  async ask({ nodes, alive }: QuorumQuestion): Promise<QuorumAnswer> {
    if (this.#votes.size === 0) this.#votes = votesOf(nodes, {}, 1);
    if (countVotes(this.#votes, alive, this.history.tieBreaker) !== "won") return { kind: "denied" };
    const nowMs = this.services.clock.nowMs();
    if (this.#stable.side !== alive.join()) this.#stable = { side: alive.join(), sinceMs: nowMs };
    if (nowMs >= this.#stable.sinceMs + WINDOW_MS) this.#votes = votesOf(alive, {}, 1);
    return { kind: "granted" };
  }
}

describe("in random histories of a cluster with lastManStanding", () => {
  it("no two sides are granted at the same time", { timeout: 600_000 }, async () => {
    const beganMs = performance.now();
    const all = { moments: 0, agreed: 0, smaller: 0 };
    const property = fc.property(histories, async (history) => {
      const result = await simulate(history, remembering);
      for (const what of ["moments", "agreed", "smaller"] as const) all[what] += result[what];
    });
    await fc.assert(property, { numRuns: RUNS, endOnFailure: process.env["QUORUM_RUNS"] !== undefined });
    const tookMs = Math.round(performance.now() - beganMs);
    process.stdout.write(`${RUNS} histories, ${JSON.stringify(all)}, ${tookMs} ms\n`);
    expect(all.moments).toBeGreaterThan(RUNS);
    expect(all.agreed).toBeGreaterThan(RUNS);
    expect(all.smaller).toBeGreaterThan(RUNS / 10);
  });

  it(
    "the test finds two granted sides if nodes change the electorate without agreement",
    { timeout: 60_000 },
    async () => {
      const property = fc.property(histories, async (history) => {
        await simulate(history, (one, services) => new UncoordinatedQuorum(one, services));
      });
      await expect(fc.assert(property, { numRuns: 200, seed: 1, endOnFailure: true })).rejects.toHaveProperty(
        "cause.message",
        expect.stringMatching(/ for .* and .* for /),
      );
    },
  );
});

function randomFrom(seed: number): () => number {
  let state = seed | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}
