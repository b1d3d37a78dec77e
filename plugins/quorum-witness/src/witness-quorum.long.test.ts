// The quorum with witnesses on the loopback interface: grants, failures of witnesses, and the return of leases.
import type { QuorumAnswer, QuorumQuestion } from "@systole/sdk";
import { contractFor, runCase, TestHost, type QuorumSubject, type SubjectSource } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import plugin from "./index.js";
import {
  KEY_VARIABLE,
  newQuorum,
  openNode,
  settled,
  TestWitness,
  type TestNode,
} from "./testing/test-witness.js";

const NODES = ["alpha", "bravo"];
const alone = (self: string): QuorumQuestion => ({ self, nodes: NODES, alive: [self] });
let opened: { close(): Promise<unknown> }[];

beforeEach(() => {
  opened = [];
});
afterEach(async () => {
  for (const one of opened.splice(0)) await one.close();
});

async function witnesses(count: number): Promise<TestWitness[]> {
  const all = Array.from({ length: count }, () => new TestWitness());
  for (const one of all) {
    await one.open();
    // At the end of a test the witnesses must accept returned leases.
    opened.unshift({ close: async () => void (one.condition = "working") });
    opened.push(one);
  }
  return all;
}

async function node(
  of: readonly TestWitness[],
  config?: Readonly<Record<string, unknown>>,
): Promise<TestNode> {
  const one = await openNode(of, config);
  opened.splice(-of.length, 0, one);
  return one;
}

const live = (): AbortSignal => new AbortController().signal;

/** For questions without an answer, which last until their signal aborts. */
const soon = (): AbortSignal => AbortSignal.timeout(400);

function ask({ quorum }: TestNode, self: string, signal = AbortSignal.timeout(5000)): Promise<QuorumAnswer> {
  return quorum.ask(alone(self), signal);
}

async function pair(count = 1, config?: Readonly<Record<string, unknown>>) {
  const all = await witnesses(count);
  const nodes = { alpha: await node(all, config), bravo: await node(all, config) };
  await settled(all, 2);
  return { all, ...nodes, first: all[0] ?? new TestWitness() };
}

describe("a node with one witness", () => {
  it("gets the answer `unreachable` before its quorum has started, and a grant after that", async () => {
    const all = await witnesses(1);
    const quorum = await newQuorum(all);
    expect((await quorum.ask(alone("alpha"), live())).kind).toBe("unreachable");
    await quorum.start();
    opened.unshift({ close: () => quorum.stop(live()) });
    await settled(all, 1);
    expect((await quorum.ask(alone("alpha"), live())).kind).toBe("granted");
  });

  it("leaves no connection open, over which it could win a lease when it receives nothing any more", async () => {
    const { alpha, first } = await pair();
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    expect(first.keptAlive).toBe(0);
  });

  it("is granted the time of the lease minus the margin, and is named to the other node", async () => {
    const { alpha, bravo } = await pair(1, { ttlMs: 8000, marginMs: 500 });
    const askedAtMs = performance.now();
    const answer = await ask(alpha, "alpha");
    const answeredAfterMs = performance.now() - askedAtMs;
    expect(answer).toEqual({ kind: "granted", forMs: expect.any(Number) as number });
    expect(answer.kind === "granted" && answer.forMs).toBeGreaterThan(7000);
    expect(answer.kind === "granted" && answer.forMs).toBeLessThanOrEqual(7500 + answeredAfterMs);
    expect(await ask(bravo, "bravo")).toEqual({ kind: "denied", holder: "alpha" });
    expect(alpha.log.entries.map(({ event }) => event)).toContain("witness.granted");
    expect(bravo.log.entries.map(({ event }) => event)).toContain("witness.denied");
  });

  it("loses the lease by its own clock before another node can get it", async () => {
    const { alpha, bravo, first } = await pair(1, { ttlMs: 8000, marginMs: 500 });
    const answer = await ask(alpha, "alpha");
    const forMs = answer.kind === "granted" ? (answer.forMs ?? Infinity) : Infinity;
    first.pass(forMs);
    expect((await ask(bravo, "bravo")).kind).toBe("denied");
    first.pass(8000 - forMs);
    expect((await ask(bravo, "bravo")).kind).toBe("granted");
  });

  it.each(["broken", "stalled", "unsigned", "other-key"] as const)(
    "gets the answer `unreachable` if the witness is %s",
    async (condition) => {
      const { alpha, bravo, first } = await pair();
      await ask(alpha, "alpha");
      first.condition = condition;
      expect((await ask(alpha, "alpha", soon())).kind).toBe("unreachable");
      expect((await ask(bravo, "bravo", soon())).kind).toBe("unreachable");
    },
  );

  it("keeps its lease if the witness has lost its data, while the other node gets `unreachable`", async () => {
    const { alpha, bravo, first } = await pair();
    await ask(alpha, "alpha");
    first.store.clear();
    const reason = expect.stringContaining("it has not known this cluster for long enough") as string;
    expect(await ask(bravo, "bravo")).toEqual({ kind: "unreachable", reason });
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    expect((await ask(bravo, "bravo")).kind).toBe("denied");
  });

  it("logs once that the witness cannot be reached", async () => {
    const { alpha, first } = await pair();
    await first.close();
    for (let count = 0; count < 2; count += 1)
      expect((await ask(alpha, "alpha", soon())).kind).toBe("unreachable");
    expect(alpha.log.entries.filter(({ event }) => event === "witness.unreachable")).toHaveLength(1);
  });

  it("returns the lease when it stops, so that the other node need not wait", async () => {
    const { alpha, bravo } = await pair();
    await ask(alpha, "alpha");
    await alpha.close();
    expect((await ask(bravo, "bravo")).kind).toBe("granted");
  });

  it("returns the lease when all nodes are heard again", async () => {
    const { alpha, bravo, first } = await pair();
    await ask(alpha, "alpha");
    const question = { self: "alpha", nodes: NODES, alive: NODES };
    expect(await alpha.quorum.ask(question, AbortSignal.timeout(1000))).toEqual({ kind: "granted" });
    await expect.poll(() => first.questions("release")).toBe(1);
    expect((await ask(bravo, "bravo")).kind).toBe("granted");
  });

  it("checks whether the witness would grant a lease, without requesting one", async () => {
    const { alpha, bravo, first } = await pair();
    const check = () => alpha.quorum.check?.(soon());
    expect(await check()).toBeUndefined();
    expect((await ask(bravo, "bravo")).kind).toBe("granted");
    first.condition = "broken";
    expect(await check()).toContain(first.url);
    first.condition = "working";
    first.store.clear();
    expect(await check()).toContain("has not known this cluster for long enough");
  });

  it("greets the witness at the start, and then every `checkEveryMs`", async () => {
    const [one] = await witnesses(1);
    if (one === undefined) return;
    const alpha = await node([one], { checkEveryMs: 1000 });
    await settled([one], 1);
    expect(one.requests).toBe(1);
    await expect.poll(() => one.questions("hello"), { timeout: 3000 }).toBe(2);
    expect(alpha.log.entries.filter(({ event }) => event === "witness.reached")).toHaveLength(1);
  });
});

describe("a witness that grants shorter leases than configured", () => {
  it("is reported in the log, and its shorter lease is valid", async () => {
    const { alpha } = await pair(1, { ttlMs: 120_000, marginMs: 1000 });
    const cut = () => alpha.log.entries.find(({ event }) => event === "witness.lease-cut")?.fields;
    await expect.poll(cut).toMatchObject({ longestTtlMs: 60_000, ttlMs: 120_000 });
    const askedAtMs = performance.now();
    const answer = await ask(alpha, "alpha");
    const answeredAfterMs = performance.now() - askedAtMs;
    expect(answer.kind === "granted" && answer.forMs).toBeLessThanOrEqual(59_000 + answeredAfterMs);
  });
});

describe("two witnesses", () => {
  it("must both grant a lease", async () => {
    const { alpha, bravo, all } = await pair(2);
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    expect(await ask(bravo, "bravo")).toEqual({ kind: "denied", holder: "alpha" });
    await all[1]?.close();
    expect((await ask(alpha, "alpha", soon())).kind).toBe("unreachable");
  });

  it("that grant leases to different nodes get them back, until one node has both", async () => {
    const { alpha, bravo, all } = await pair(2);
    let rounds = 0;
    for (const granted = new Set<string>(); granted.size === 0; rounds += 1) {
      const answers = await Promise.all([ask(alpha, "alpha"), ask(bravo, "bravo")]);
      const kinds = answers.map(({ kind }) => kind);
      expect(kinds.filter((kind) => kind === "granted").length).toBeLessThan(2);
      if (kinds.includes("granted")) granted.add(kinds.indexOf("granted") === 0 ? "alpha" : "bravo");
      expect(rounds).toBeLessThan(30);
    }
    expect(all.every((one) => one.questions("acquire") > 0)).toBe(true);
  });
});

describe("three witnesses", () => {
  it("keep the owner if any one of them fails", async () => {
    const { alpha, bravo, all } = await pair(3);
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    for (const one of all) {
      one.condition = "stalled";
      expect((await ask(alpha, "alpha")).kind).toBe("granted");
      expect((await ask(bravo, "bravo")).kind).toBe("denied");
      one.condition = "working";
    }
  });

  it("decide as soon as two have answered", async () => {
    const { alpha, all } = await pair(3);
    if (all[2] !== undefined) all[2].condition = "stalled";
    const beganMs = performance.now();
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    expect(performance.now() - beganMs).toBeLessThan(4000);
  });

  it("grant nothing if two fail, and the lease of the third is returned for the other side", async () => {
    const { alpha, bravo, all } = await pair(3);
    for (const one of all.slice(1)) one.condition = "broken";
    expect((await ask(alpha, "alpha", soon())).kind).toBe("unreachable");
    for (const one of all.slice(1)) one.condition = "working";
    // The lease that alpha returns may still be on its way.
    await expect.poll(async () => (await ask(bravo, "bravo")).kind, { timeout: 10_000 }).toBe("granted");
  });
});

describe("the quorum contract", () => {
  const contract = contractFor("quorum");
  const source: SubjectSource<QuorumSubject> = {
    open: async () => {
      const { alpha, bravo, first } = await pair();
      return {
        quorum: alpha.quorum,
        question: alone("alpha"),
        rival: { quorum: bravo.quorum, question: alone("bravo") },
        break: async () => void (first.condition = "broken"),
        stall: async () => void (first.condition = "stalled"),
      };
    },
  };
  it.each(contract.cases)("$id: $name", async (one) => {
    expect((await runCase(contract, one, source)).outcome).not.toBe("failed");
  });
});

describe("the configuration", () => {
  const key = { env: KEY_VARIABLE };
  const good = { cluster: "web", witnesses: [{ url: "https://witness.example/", key }] };
  it.each([
    [{ ...good, cluster: "a/b" }],
    [{ ...good, witnesses: [] }],
    [{ ...good, witnesses: [{ url: "witness.example", key }] }],
    [{ ...good, witnesses: [{ url: "https://witness.example/", key: "in the open" }] }],
    [{ ...good, witnesses: [...good.witnesses, ...good.witnesses] }],
    [{ ...good, ttlMs: 1000, marginMs: 600 }],
    [{ ...good, ttlMs: 100 }],
    [{ ...good, witness: "typo" }],
  ])("refuses %j", async (config) => {
    await expect(TestHost.boot(plugin, { config })).rejects.toMatchObject({ code: "PLUGIN_CONFIG_INVALID" });
  });

  it("does not start without the configured key", async () => {
    const nowhere = { witnesses: [{ url: "https://witness.example/", key: { env: "NOT_SET_ANYWHERE" } }] };
    const host = await TestHost.boot(plugin, { config: { ...good, ...nowhere } });
    await expect(host.start()).rejects.toThrow("NOT_SET_ANYWHERE is not set");
  });
});
