// Tests the lease through signed calls: its holder, length and epoch, wrong clocks, and a witness that has lost its data.
import { HttpClient } from "@systole/sdk/functions/node";
import { VirtualClock } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { clusterKey } from "./witness.js";
import type { WitnessClient } from "./client.js";
import type { Answer } from "./question.js";
import { live, SECRET, WitnessNetwork } from "./testing/witness-and-nodes.js";

const TTL_MS = 10_000;
const HOUR_MS = 3_600_000;
let network: WitnessNetwork;
let alpha: WitnessClient;
let bravo: WitnessClient;

async function connect(init: ConstructorParameters<typeof WitnessNetwork>[0] = {}): Promise<void> {
  network = new WitnessNetwork(init);
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation(network.fetch);
  await network.registerCluster();
  alpha = await network.node();
  bravo = await network.node();
}
beforeEach(() => connect());
afterEach(() => void vi.restoreAllMocks());

async function acquire(node: WitnessClient, holder: string, ttlMs = TTL_MS): Promise<Answer> {
  const asked = await node.acquire(holder, ttlMs, live());
  if (asked.kind === "unreachable") throw new Error(asked.reason);
  return asked.answer;
}

describe("a lease", () => {
  it("is granted to one node, which can renew it in the same epoch", async () => {
    expect(await acquire(alpha, "alpha")).toEqual({ result: "granted", epoch: 1, ttlMs: TTL_MS });
    network.advance(4000);
    expect(await acquire(alpha, "alpha")).toEqual({ result: "granted", epoch: 1, ttlMs: TTL_MS });
    network.advance(4000);
    const held = { result: "held", holder: "alpha", epoch: 1, forMs: 6000 };
    expect(await acquire(bravo, "bravo")).toEqual(held);
  });

  it("is granted to another node after its end, with a higher epoch", async () => {
    await acquire(alpha, "alpha");
    network.advance(TTL_MS - 1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", forMs: 1 });
    network.advance(1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted", epoch: 2 });
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "held", holder: "bravo" });
    network.advance(TTL_MS);
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "granted", epoch: 3 });
  });

  it("is granted to another node later if the clocks of several instances may differ", async () => {
    network = new WitnessNetwork();
    vi.spyOn(HttpClient.prototype, "fetch").mockImplementation(network.fetch);
    Object.assign(network.store, { clock: { ...network.leaseClock("wall"), spreadMs: 1000 } });
    await network.registerCluster("web", 61_000);
    await acquire(alpha, "alpha");
    network.advance(TTL_MS + 999);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", forMs: 0 });
    network.advance(1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted" });
  });

  it("is not shortened by a shorter renewal", async () => {
    await acquire(alpha, "alpha");
    expect(await acquire(alpha, "alpha", 500)).toMatchObject({ ttlMs: 500 });
    network.advance(TTL_MS - 1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held" });
  });

  it("is never longer than longestTtlMs", async () => {
    expect(await acquire(alpha, "alpha", 600_000)).toMatchObject({ ttlMs: 60_000 });
  });

  it("is granted to another node at once after its release, with a higher epoch", async () => {
    const { epoch } = await acquire(alpha, "alpha");
    await alpha.release("alpha", epoch, live());
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted", epoch: 2 });
  });

  it.each([
    ["the name of another node", "bravo", 1],
    ["an earlier epoch", "alpha", 0],
  ])("is not released by a question with %s", async (_what, holder, epoch) => {
    await acquire(alpha, "alpha");
    await bravo.release(holder, epoch, live());
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", holder: "alpha" });
  });

  it("does not affect another cluster whose nodes have the same names", async () => {
    await network.registerCluster("mail");
    await acquire(alpha, "alpha");
    const other = await network.node("mail");
    expect(await acquire(other, "bravo")).toMatchObject({ result: "granted", epoch: 1 });
    await other.release("alpha", 1, live());
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", holder: "alpha" });
  });
});

describe("the witness", () => {
  it.each([HOUR_MS, -HOUR_MS])("ignores that a node's clock is %i ms off", async (offMs) => {
    const clock = new VirtualClock({ nowMs: network.clock.nowMs() });
    clock.stepWall(offMs);
    const wrong = await network.node("web", clock);
    expect(await acquire(wrong, "alpha")).toMatchObject({ result: "granted" });
    network.advance(TTL_MS - 1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held" });
    network.advance(1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted" });
    expect(await acquire(wrong, "alpha")).toMatchObject({ result: "held", holder: "bravo" });
  });

  it.each([HOUR_MS, -HOUR_MS])(
    "answers the first question of a node after its clock was set by %i ms",
    async (stepMs) => {
      const clock = new VirtualClock({ nowMs: network.clock.nowMs() });
      const node = await network.node("web", clock);
      await acquire(node, "alpha");
      clock.stepWall(stepMs);
      const before = network.requests.length;
      expect(await acquire(node, "alpha")).toMatchObject({ result: "granted", epoch: 1 });
      expect(network.requests).toHaveLength(before + 1);
    },
  );

  it("renews the lease of a node whose clock was ahead before its restart", async () => {
    const clock = new VirtualClock({ nowMs: network.clock.nowMs() });
    clock.stepWall(25_000);
    await acquire(await network.node("web", clock), "alpha");
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "granted", epoch: 1 });
  });

  it("does not end a lease early when its own clock is set forward", async () => {
    await acquire(alpha, "alpha");
    network.clock.stepWall(HOUR_MS);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held" });
  });

  it("lets each lease run its full length again after a restart", async () => {
    await acquire(alpha, "alpha");
    network.advance(TTL_MS - 1);
    Object.assign(network.store, {
      clock: { ...network.leaseClock("next"), sinceMs: network.clock.nowMs() },
    });
    network.advance(TTL_MS - 1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", holder: "alpha" });
    network.advance(1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted" });
  });
});

describe("a witness that has lost its data", () => {
  it("grants nothing to other nodes for the length of the longest lease", async () => {
    await acquire(alpha, "alpha", 60_000);
    network.store.clear();
    for (let passedMs = 0; passedMs < 60_000; passedMs += 1000) {
      expect(await acquire(bravo, "bravo")).toMatchObject({ result: "not-yet" });
      network.advance(1000);
    }
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted" });
  });

  it("never uses an epoch again that a node has received", async () => {
    for (let round = 0; round < 3; round += 1) {
      await acquire(alpha, "alpha", 500);
      network.advance(500);
      await acquire(bravo, "bravo", 500);
      network.advance(500);
    }
    expect(bravo.epoch).toBe(6);
    network.store.clear();
    await acquire(bravo, "bravo");
    network.advance(60_000);
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "granted", epoch: 7 });
  });

  it("and has older data now waits as well, as soon as a node reports a higher epoch", async () => {
    await acquire(alpha, "alpha", 500);
    const old = await network.store.read("web");
    network.advance(500);
    await acquire(bravo, "bravo", 60_000);
    await network.store.write("web", old?.text ?? "", (await network.store.read("web"))?.version);
    await bravo.hello("observer", live());
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "not-yet", epoch: 2 });
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted", epoch: 2 });
  });

  it("renews the lease of the node that has it, and grants it to no other node meanwhile", async () => {
    await acquire(alpha, "alpha");
    network.advance(5000);
    network.store.clear();
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "not-yet" });
    expect(await acquire(alpha, "alpha")).toEqual({ result: "granted", epoch: 1, ttlMs: TTL_MS });
    network.advance(TTL_MS - 1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", holder: "alpha" });
    network.advance(1);
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "granted", epoch: 2 });
  });

  it("grants nothing to a node whose lease has ended or was released", async () => {
    await acquire(alpha, "alpha");
    network.advance(TTL_MS);
    network.store.clear();
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "not-yet" });
    network.advance(60_000);
    const { epoch } = await acquire(alpha, "alpha");
    network.intercept = () => Promise.reject(new Error("lost"));
    await alpha.release("alpha", epoch, AbortSignal.timeout(20));
    network.intercept = (request, forward) => forward(request);
    network.store.clear();
    expect(await acquire(alpha, "alpha")).toMatchObject({ result: "not-yet" });
  });

  it("treats invalid data as missing, and reports that", async () => {
    await acquire(alpha, "alpha");
    for (const text of ["", "{", "null", `{"v":2}`, `{"v":1,"epoch":"1"}`]) {
      await network.store.write("web", text, (await network.store.read("web"))?.version);
      expect(await acquire(bravo, "bravo")).toMatchObject({ result: "not-yet" });
    }
    expect(network.events.filter(({ kind }) => kind === "unreadable")).toHaveLength(5);
  });
});

describe("two nodes that ask in the same millisecond", () => {
  it("through signed calls get one lease each time", async () => {
    for (let race = 0; race < 200; race += 1) {
      const both = [acquire(alpha, "alpha", 500), acquire(bravo, "bravo", 500)];
      const results = (await Promise.all(race % 2 === 0 ? both : both.toReversed())).map(
        ({ result }) => result,
      );
      expect(results.toSorted()).toEqual(["granted", "held"]);
      network.advance(500);
    }
  });
});

describe("a store", () => {
  it("that fails after it has written costs the node no lease and no epoch", async () => {
    const write = network.store.write.bind(network.store);
    let failures = 0;
    network.store.write = async (cluster, text, over) => {
      await write(cluster, text, over);
      failures += 1;
      if (failures < 3) throw new Error("timed out");
      return true;
    };
    const asked = alpha.acquire("alpha", TTL_MS, live());
    await vi.waitFor(() => {
      network.advance(100);
      expect(failures).toBe(3);
    });
    expect(await asked).toMatchObject({ kind: "answered", answer: { result: "granted", epoch: 1 } });
    network.store.write = write;
    expect(await acquire(bravo, "bravo")).toMatchObject({ result: "held", holder: "alpha", epoch: 1 });
    expect(network.events.filter(({ kind }) => kind === "store-failed")).toHaveLength(2);
  });

  it("that cannot be read makes the witness unreachable", async () => {
    network.store.read = () => Promise.reject(new Error("gone"));
    const asked = alpha.acquire("alpha", TTL_MS, AbortSignal.timeout(50));
    expect(await asked).toEqual({ kind: "unreachable", reason: "it answers with HTTP 500" });
  });

  it("that changes before each write makes the witness give up after 32 attempts", async () => {
    let reads = 0;
    const read = network.store.read.bind(network.store);
    network.store.read = async (cluster) => {
      reads += 1;
      const stored = await read(cluster);
      return stored && { ...stored, version: "older" };
    };
    expect((await alpha.acquire("alpha", TTL_MS, AbortSignal.timeout(50))).kind).toBe("unreachable");
    expect(reads).toBe(32);
  });
});

describe("clusterKey", () => {
  it("returns the same key for the same cluster, and different keys for others", async () => {
    const keys = await Promise.all(["web", "mail", "web", "Web"].map((name) => clusterKey(SECRET, name)));
    expect(keys.every((key) => /^[0-9a-f]{64}$/.test(key))).toBe(true);
    expect(new Set(keys).size).toBe(3);
  });

  it.each(["", ".web", "a/b", "a b", "x".repeat(101), "wéb"])("refuses the name %j", async (name) => {
    await expect(clusterKey(SECRET, name)).rejects.toThrow("not a valid cluster name");
  });

  it("refuses a secret that is too short", async () => {
    await expect(clusterKey("short", "web")).rejects.toThrow("openssl rand -hex 32");
  });
});
