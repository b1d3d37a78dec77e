// Random sequences of restarts and messages of two nodes, with an attacker who records, replays and drops frames. No message is accepted twice, none
// from before its receiver's start is accepted, and afterwards the two nodes accept each other's messages again.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SealedCluster } from "./testing/sealed-cluster.js";

const NAMES = ["master", "cluster1"] as const;
type Name = (typeof NAMES)[number];

type Step =
  | { readonly kind: "say"; readonly from: Name }
  | { readonly kind: "restart"; readonly node: Name }
  | { readonly kind: "cut" | "mend"; readonly node: Name }
  | { readonly kind: "replay"; readonly to: Name; readonly which: number }
  | { readonly kind: "wait"; readonly forMs: number };

const name = fc.constantFrom(...NAMES);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("say" as const), from: name }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("restart" as const), node: name }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("cut" as const, "mend" as const), node: name }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("replay" as const), to: name, which: fc.nat(500) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("wait" as const), forMs: fc.nat(300) }) },
);

/** The messages that each node has accepted in all its runs, and when its present run started. */
class Ledger {
  said = 0;
  private readonly bornAt = new Map<string, number>();
  private readonly counted = new Map<string, Set<string>>();

  born(node: string): void {
    this.bornAt.set(node, this.said);
  }

  /** Checks the messages that a node has accepted since the last check. */
  check(node: string, taken: string[]): void {
    const before = this.counted.get(node) ?? new Set();
    this.counted.set(node, before);
    for (const word of taken.splice(0)) {
      if (before.has(word)) throw new Error(`${node} accepted ${word} twice`);
      before.add(word);
      const saidAt = Number(word.split(" ").at(-1));
      if (saidAt < (this.bornAt.get(node) ?? 0))
        throw new Error(`${node} accepted ${word}, which was sent before it started`);
    }
  }
}

/** Returns whether each node accepts messages of the other one at the end. Throws if a message is accepted that must not be. */
async function live(steps: readonly Step[]): Promise<Readonly<Record<Name, boolean>>> {
  const cluster = new SealedCluster();
  const ledger = new Ledger();
  const look = () => NAMES.forEach((node) => ledger.check(node, cluster.taken.get(node) ?? []));
  const say = (from: Name): string => {
    const word = String(ledger.said);
    ledger.said += 1;
    cluster.say(from, word);
    return word;
  };
  try {
    await cluster.prepare(...NAMES);
    for (const node of NAMES) await cluster.start(node);
    for (const one of steps) {
      if (one.kind === "say") say(one.from);
      if (one.kind === "cut") cluster.cut.add(one.node);
      if (one.kind === "mend") cluster.cut.delete(one.node);
      if (one.kind === "wait") cluster.clock.advance(one.forMs);
      if (one.kind === "replay") {
        const frame = cluster.captured[one.which % Math.max(1, cluster.captured.length)];
        if (frame !== undefined) cluster.give(one.to, frame.bytes);
      }
      if (one.kind === "restart") {
        await cluster.start(one.node);
        ledger.born(one.node);
      }
      look();
    }
    cluster.cut.clear();
    for (let round = 0; round < 4; round += 1) {
      for (const node of NAMES) say(node);
      cluster.clock.advance(500);
      look();
    }
    const last = { master: say("master"), cluster1: say("cluster1") };
    return {
      cluster1: cluster.taken.get("cluster1")?.includes(`master: ${last.master}`) === true,
      master: cluster.taken.get("master")?.includes(`cluster1: ${last.cluster1}`) === true,
    };
  } finally {
    await cluster.close();
  }
}

it("an attacker between two nodes cannot make a message count twice, or an old one count", async () => {
  const lives = fc.property(fc.array(step, { minLength: 5, maxLength: 80 }), async (steps) => {
    expect(await live(steps)).toEqual({ master: true, cluster1: true });
  });
  await fc.assert(lives, { numRuns: 60 });
});
