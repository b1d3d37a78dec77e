// The majority with a memory: grants after repeated losses of nodes, after a start of the whole cluster, and after a loss of data.
import { afterEach, describe, expect, it } from "vitest";
import { contractFor, runCase, type QuorumSubject, type SubjectSource } from "@systole/sdk/testkit";
import type { MajorityConfig } from "./majority-config.js";
import { RememberingMajority } from "./remembering-majority.js";
import { DividedCluster, type NodeServices } from "./testing/divided-cluster.js";
import type { TieBreaker } from "@systole/sdk/internal/votes";

const FIVE = ["alpha", "bravo", "charlie", "delta", "echo"];
const WINDOW_MS = 2000;
/** Long enough for a start, and until no grant from before the start is valid. */
const SETTLED_MS = 6000;
/** Long enough until `windowMs` has passed and no grant for more nodes is valid. */
const SHRUNK_MS = WINDOW_MS + 2500;
let opened: DividedCluster[] = [];

afterEach(() => {
  for (const world of opened.splice(0)) {
    for (const name of world.nodes.map((node) => node.name)) world.crash(name);
    world.clock.advance(60_000);
    if (world.clock.pending > 0) throw new Error(`${world.clock.pending} timers still run after the stop`);
  }
});

interface Settings extends Partial<Omit<MajorityConfig, "tieBreaker">> {
  readonly names?: readonly string[];
  readonly tieBreaker?: TieBreaker;
}

function build({ names = FIVE, tieBreaker = [], ...settings }: Settings): DividedCluster {
  const config = { weights: {}, waitForAll: false, lastManStanding: false, windowMs: WINDOW_MS, ...settings };
  const make = (services: NodeServices) => new RememberingMajority({ config, tieBreaker, ...services });
  const world = new DividedCluster({ names, random: () => 0.5, make });
  world.cut(names);
  opened.push(world);
  return world;
}

async function running(settings: Settings): Promise<DividedCluster> {
  const world = build(settings);
  for (const { name } of world.nodes) await world.start(name);
  await pass(world, SETTLED_MS);
  return world;
}

const pass = (world: DividedCluster, ms: number): Promise<void> => world.pass(ms, () => world.check());
const granted = (world: DividedCluster): string =>
  world
    .granted()
    .map(({ name }) => name)
    .join(" ");
const lastAnswer = (world: DividedCluster, name: string): string => world.node(name).lastAnswer;

describe("with lastManStanding", () => {
  it("a cluster of five nodes continues with three, then with two, and one of two is denied", async () => {
    const world = await running({ lastManStanding: true });
    for (const name of ["delta", "echo"]) world.crash(name);
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("alpha bravo charlie");
    world.crash("charlie");
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("alpha bravo");
    world.crash("alpha");
    await pass(world, SHRUNK_MS);
    expect(lastAnswer(world, "bravo")).toBe("denied");
  });

  it("the last node continues only with the tie breaker, and nodes that return have their votes again", async () => {
    const world = await running({ lastManStanding: true, tieBreaker: "lowest" });
    for (const name of ["delta", "echo", "charlie", "alpha"]) {
      world.crash(name);
      await pass(world, SHRUNK_MS);
    }
    // The tie breaker, which is the lowest name of the last two nodes, was lost.
    expect(lastAnswer(world, "bravo")).toBe("denied");
    await world.start("alpha");
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("alpha bravo");
    world.crash("bravo");
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("alpha");
    for (const name of ["bravo", "charlie", "delta", "echo"]) await world.start(name);
    await pass(world, SETTLED_MS);
    world.cut(["alpha", "bravo"], ["charlie", "delta", "echo"]);
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("charlie delta echo");
  });

  it("nodes without a vote have no quorum, even together with one that has a vote", async () => {
    const world = await running({ lastManStanding: true });
    world.cut(["alpha", "bravo", "charlie"], ["delta", "echo"]);
    await pass(world, SHRUNK_MS);
    world.cut(["alpha", "bravo"], ["charlie", "delta", "echo"]);
    await pass(world, 3000);
    expect(granted(world)).toBe("alpha bravo");
    expect(lastAnswer(world, "delta")).toBe("denied");
  });

  it("all nodes have a vote until windowMs has passed", async () => {
    const world = await running({ lastManStanding: true });
    world.cut(["alpha", "bravo", "charlie"], ["delta", "echo"]);
    await pass(world, WINDOW_MS / 2);
    world.cut(["alpha", "bravo"], ["charlie", "delta", "echo"]);
    await pass(world, 1500);
    expect(granted(world)).toBe("charlie delta echo");
  });

  it("the electorate survives a start of the whole cluster", async () => {
    const world = await running({ lastManStanding: true });
    world.cut(["alpha", "bravo", "charlie"]);
    await pass(world, SHRUNK_MS);
    for (const name of FIVE) world.crash(name);
    world.cut(["charlie", "delta", "echo"], ["alpha", "bravo"]);
    for (const name of FIVE) await world.start(name);
    await pass(world, 3000);
    expect(granted(world)).toBe("alpha bravo");
  });

  it("a node that has lost its data has no vote until all nodes have accepted it again", async () => {
    const world = await running({ lastManStanding: true, names: FIVE.slice(0, 3) });
    world.crash("alpha");
    world.cut(["alpha", "bravo"]);
    await world.start("alpha", true);
    await pass(world, SHRUNK_MS);
    expect(granted(world)).toBe("");
    world.cut(FIVE);
    await pass(world, SETTLED_MS);
    world.cut(["alpha", "bravo"]);
    await pass(world, 1500);
    expect(granted(world)).toBe("alpha bravo");
  });

  it("a node with invalid data logs that, and has no vote", async () => {
    const world = build({ lastManStanding: true });
    world.node("alpha").disk.set("quorum-majority", new TextEncoder().encode('{"v":9}'));
    await world.start("alpha");
    expect(world.node("alpha").log.entries.map(({ event }) => event)).toContain("quorum.memory-lost");
  });
});

describe("with waitForAll", () => {
  it("no node is granted until all nodes have been present at once", async () => {
    const world = build({ waitForAll: true });
    for (const name of FIVE.slice(0, 4)) await world.start(name);
    await pass(world, SETTLED_MS);
    expect(granted(world)).toBe("");
    expect(lastAnswer(world, "alpha")).toBe("denied");
    await world.start("echo");
    await pass(world, SETTLED_MS);
    for (const name of ["delta", "echo"]) world.crash(name);
    await pass(world, 1500);
    expect(granted(world)).toBe("alpha bravo charlie");
  });

  it("a restarted node learns from the others that all nodes have been present", async () => {
    const world = await running({ waitForAll: true });
    for (const name of ["charlie", "delta", "echo"]) world.crash(name);
    await world.start("charlie");
    await pass(world, 1500);
    expect(granted(world)).toBe("alpha bravo charlie");
    for (const name of FIVE) world.crash(name);
    for (const name of ["alpha", "bravo", "charlie"]) await world.start(name);
    await pass(world, SETTLED_MS);
    expect(granted(world)).toBe("");
  });
});

describe("the quorum contract", () => {
  const contract = contractFor("quorum");
  const source: SubjectSource<QuorumSubject> = {
    open: async () => {
      const world = await running({ lastManStanding: true, names: FIVE.slice(0, 3) });
      world.cut(["alpha", "bravo"]);
      await pass(world, 1500);
      const subjectOf = (self: string, alive: readonly string[]) => {
        const { quorum } = world.node(self);
        if (quorum === undefined) throw new Error(`${self} does not run`);
        const withClock: typeof quorum = {
          ask: async (question, signal) => {
            const answer = quorum.ask(question, signal);
            await world.pass(200);
            return answer;
          },
        };
        return { quorum: withClock, question: { self, nodes: FIVE.slice(0, 3), alive, believedForMs: 1000 } };
      };
      return { ...subjectOf("alpha", ["alpha", "bravo"]), rival: subjectOf("charlie", ["charlie"]) };
    },
  };
  it.each(contract.cases)("$id: $name", async (one) => {
    expect((await runCase(contract, one, source)).outcome).not.toBe("failed");
  });
});
