// The quorum with a real etcd: grants and their duration, and answers while etcd is killed, suspended, restarted or has lost its data.
import type { QuorumAnswer, QuorumQuestion } from "@systole/sdk";
import { contractFor, runCase, type QuorumSubject, type SubjectSource } from "@systole/sdk/testkit";
import { toBase64 } from "@systole/witness/etcd-gateway";
import { HAS_ETCD, startEtcd, type EtcdServer } from "@systole/witness/testing";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { etcdctl, openNode, type TestNode } from "./testing/etcd-nodes.js";

const NODES = ["alpha", "bravo"];
const NOWHERE = "http://127.0.0.1:9";
const DENIED = { kind: "denied", holder: "alpha" };
const KEY = toBase64("/systole/quorum/web");
let etcd: EtcdServer;
let opened: TestNode[] = [];

function ask({ quorum }: TestNode, self: string, alive: readonly string[] = [self]): Promise<QuorumAnswer> {
  const question: QuorumQuestion = { self, nodes: [...NODES, "charlie"], alive };
  return quorum.ask(question, AbortSignal.timeout(5000));
}

async function node(settings?: Readonly<Record<string, unknown>>, endpoints = [etcd.url]): Promise<TestNode> {
  const one = await openNode(endpoints, settings);
  opened.push(one);
  return one;
}

async function pair(settings?: Readonly<Record<string, unknown>>) {
  return { alpha: await node(settings), bravo: await node(settings) };
}

const forMs = (answer: QuorumAnswer): number =>
  answer.kind === "granted" ? (answer.forMs ?? Infinity) : NaN;
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe.runIf(HAS_ETCD)("a quorum in etcd", () => {
  beforeAll(async () => {
    etcd = await startEtcd();
  }, 30_000);
  afterAll(() => etcd.close());
  afterEach(async () => {
    etcd.goOn();
    for (const one of opened.splice(0)) await one.close();
    await etcdctl(etcd.url, "kv/deleterange", { key: KEY });
  });

  it("grants the first node the time of the lease minus the margin, and names it to the second", async () => {
    const { alpha, bravo } = await pair({ ttlSeconds: 8, marginMs: 500 });
    const beganMs = performance.now();
    const answer = await ask(alpha, "alpha");
    expect(forMs(answer)).toBeGreaterThan(7000);
    // The lease is counted from its request, which is sent after the question.
    expect(forMs(answer)).toBeLessThanOrEqual(7500 + performance.now() - beganMs);
    expect(await ask(bravo, "bravo")).toEqual(DENIED);
    expect(forMs(await ask(alpha, "alpha"))).toBeGreaterThan(7000);
    expect(alpha.log.entries.map(({ event }) => event)).toContain("etcd.granted");
    expect(bravo.log.entries.map(({ event }) => event)).toContain("etcd.denied");
  });

  it("keeps a register, of which no version matches after etcd has lost its data", async () => {
    const { witnesses: [register] = [], witnessRole } = (await node({ callMs: 5000 })).quorum.voting ?? {};
    expect([register?.name, witnessRole]).toEqual(["etcd /systole/quorum/web", "any"]);
    const signal = AbortSignal.timeout(30_000);
    const read = async () => (await register?.read(signal)) as { text?: string; version: string };
    const text = "x".repeat(300_000);
    const fillAnew = async (): Promise<string> => {
      await etcd.startAgain(true);
      expect(await register?.write(text, (await read()).version, signal)).toBe(true);
      return (await read()).version;
    };
    const before = await fillAnew();
    await fillAnew();
    expect(await register?.write("old", before, signal)).toBe(false);
    expect((await read()).text).toBe(text);
  }, 30_000);

  it("grants only one of two nodes that ask at the same time", async () => {
    const { alpha, bravo } = await pair();
    for (let race = 0; race < 25; race += 1) {
      const answers = await Promise.all([ask(alpha, "alpha"), ask(bravo, "bravo")]);
      expect(answers.map(({ kind }) => kind).toSorted()).toEqual(["denied", "granted"]);
      await etcdctl(etcd.url, "kv/deleterange", { key: KEY });
    }
  });

  it("grants a node whose side has the lease the remaining time of that lease", async () => {
    const { alpha, bravo } = await pair({ ttlSeconds: 8 });
    await ask(alpha, "alpha", NODES);
    const beganMs = performance.now();
    const answer = await ask(bravo, "bravo", NODES);
    expect(forMs(answer)).toBeGreaterThan(4000);
    expect(forMs(answer)).toBeLessThanOrEqual(7000 + performance.now() - beganMs);
    expect(await ask(await node(), "charlie")).toEqual(DENIED);
  });

  it("checks whether etcd answers without taking the key", async () => {
    const { alpha, bravo } = await pair();
    const check = (one: TestNode) => one.quorum.check?.(AbortSignal.timeout(5000));
    expect(await check(alpha)).toBeUndefined();
    expect((await ask(bravo, "bravo")).kind).toBe("granted");
    expect(await check(await node({}, [NOWHERE]))).toContain("127.0.0.1:9");
  });

  it("ends the grant by the owner's clock before it grants the other node", async () => {
    const { alpha, bravo } = await pair({ ttlSeconds: 1, marginMs: 300 });
    const beganMs = performance.now();
    const answer = await ask(alpha, "alpha");
    let other = await ask(bravo, "bravo");
    while (other.kind === "denied" && performance.now() < beganMs + 15_000) {
      await sleep(40);
      other = await ask(bravo, "bravo");
    }
    expect(other.kind).toBe("granted");
    expect(performance.now() - beganMs).toBeGreaterThan(forMs(answer) + 250);
    process.stdout.write(
      `etcd: granted to the other node after ${Math.round(performance.now() - beganMs)} ms\n`,
    );
    expect(await ask(alpha, "alpha")).toEqual({ kind: "denied", holder: "bravo" });
  });

  it("returns the lease when the node stops, and when all nodes are heard again", async () => {
    const { alpha, bravo } = await pair();
    await ask(alpha, "alpha");
    expect(await ask(alpha, "alpha", [...NODES, "charlie"])).toEqual({ kind: "granted" });
    await expect.poll(async () => (await ask(bravo, "bravo")).kind).toBe("granted");
    await bravo.close();
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
  });

  it("grants a restarted node its own key with a new lease", async () => {
    const { alpha, bravo } = await pair();
    await ask(alpha, "alpha");
    const again = await node();
    expect((await ask(again, "alpha")).kind).toBe("granted");
    await alpha.close();
    expect(await ask(bravo, "bravo")).toEqual(DENIED);
  });

  it("asks the next member if one does not answer", async () => {
    const alpha = await node({}, [NOWHERE, etcd.url]);
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
  });

  it("grants nothing if the key has no lease", async () => {
    const { alpha } = await pair();
    await etcdctl(etcd.url, "kv/put", { key: KEY, value: toBase64("bravo") });
    const reason = expect.stringContaining("has no lease") as string;
    expect(await ask(alpha, "alpha")).toEqual({ kind: "unreachable", reason });
  });

  it("answers `unreachable` in time while etcd is suspended", async () => {
    const { alpha, bravo } = await pair({ callMs: 150 });
    await ask(alpha, "alpha");
    await etcd.pause();
    const beganMs = performance.now();
    const answers = await Promise.all([ask(alpha, "alpha"), ask(bravo, "bravo")]);
    expect(answers.map(({ kind }) => kind)).toEqual(["unreachable", "unreachable"]);
    expect(performance.now() - beganMs).toBeLessThan(4000);
    etcd.goOn();
    await expect.poll(async () => (await ask(alpha, "alpha")).kind, { timeout: 5000 }).toBe("granted");
  });

  it("answers `unreachable` while etcd is down, and keeps the owner after its restart", async () => {
    const { alpha, bravo } = await pair();
    await ask(alpha, "alpha");
    await etcd.kill();
    for (const [one, self] of [
      [alpha, "alpha"],
      [bravo, "bravo"],
    ] as const)
      // prettier-ignore
      expect((await ask(one, self)).kind).toBe("unreachable");
    await etcd.startAgain();
    expect(await ask(bravo, "bravo")).toEqual(DENIED);
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
  });

  it("grants nothing after a loss of data until all earlier leases have ended", async () => {
    const { alpha, bravo } = await pair({ ttlSeconds: 1, marginMs: 100 });
    const answer = await ask(alpha, "alpha");
    const untilMs = performance.now() + forMs(answer);
    expect(await ask(bravo, "bravo")).toEqual(DENIED);
    await etcd.startAgain(true);
    const reason = expect.stringContaining("etcd has lost data") as string;
    expect(await ask(bravo, "bravo")).toEqual({ kind: "unreachable", reason });
    await expect.poll(async () => (await ask(bravo, "bravo")).kind, { timeout: 8000 }).toBe("granted");
    expect(performance.now()).toBeGreaterThan(untilMs);
    expect(bravo.log.entries.map(({ event }) => event)).toContain("etcd.lost");
  });

  it("does not take an answer that was overtaken for a loss of data", async () => {
    let deliver: (() => void) | undefined;
    // The first call is the one that a node makes when it starts.
    const alpha = await openNode([etcd.url], {}, {}, async () => {
      if (deliver === undefined) await new Promise<void>((resolve) => (deliver = resolve));
    });
    opened.push(alpha);
    await expect.poll(() => deliver).toBeDefined();
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    deliver?.();
    expect((await ask(alpha, "alpha")).kind).toBe("granted");
    expect(alpha.log.entries.map(({ event }) => event)).not.toContain("etcd.lost");
  });

  describe("passes the quorum contract", () => {
    const contract = contractFor("quorum");
    let isKilled = false;
    const source: SubjectSource<QuorumSubject> = {
      open: async () => {
        const { alpha, bravo } = await pair();
        const questionOf = (self: string) => ({ self, nodes: NODES, alive: [self] });
        return {
          quorum: alpha.quorum,
          question: questionOf("alpha"),
          rival: { quorum: bravo.quorum, question: questionOf("bravo") },
          break: async () => {
            isKilled = true;
            await etcd.kill();
          },
          stall: () => etcd.pause(),
        };
      },
    };
    afterEach(async () => {
      if (isKilled) await etcd.startAgain();
      isKilled = false;
    });
    it.each(contract.cases)("$id: $name", async (one) => {
      expect((await runCase(contract, one, source)).outcome).not.toBe("failed");
    });
  });
});
