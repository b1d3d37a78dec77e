// Keys are replaced, modes are changed and keys are revoked while nodes exchange messages.
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { SealMode } from "@systole/sdk";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { rotationState } from "./key-rotation.js";
import { SealedCluster, twoNodes } from "./testing/sealed-cluster.js";

let cluster: SealedCluster;
beforeEach(() => (cluster = new SealedCluster()));
afterEach(() => cluster.close());

const keysOn = (node: string, of: string) =>
  cluster
    .node(node)
    .keys()
    .peers.find((peer) => peer.node === of)?.keys;
const ownKeys = (node: string) => cluster.node(node).keys().own;

/** Both nodes send messages in turn. Returns the messages that were not accepted. */
async function talk(rounds: number, advanceMs: number): Promise<readonly string[]> {
  const lost: string[] = [];
  for (let round = 0; round < rounds; round += 1) {
    for (const [from, to] of [
      ["master", "cluster1"],
      ["cluster1", "master"],
    ] as const) {
      const word = `${round} at ${cluster.clock.nowMs()}`;
      cluster.say(from, word);
      if (cluster.taken.get(to)?.at(-1) !== `${from}: ${word}`) lost.push(`${from} to ${to}: ${word}`);
    }
    await cluster.settle(advanceMs);
  }
  return lost;
}

describe("the steps of a key rotation", () => {
  const facts = {
    keys: 2,
    peers: ["a", "b"],
    acknowledged: new Set<string>(),
    activatedAtMs: undefined,
    nowMs: 0,
  };

  it("there is no rotation with one key", () => {
    expect(rotationState({ ...facts, keys: 1 })).toMatchObject({ step: "steady", sealsWith: 0 });
  });

  it("the new key is announced first, and peers without it are named", () => {
    const state = rotationState({ ...facts, acknowledged: new Set(["a"]) });
    expect(state).toEqual({ step: "add", sealsWith: 0, waitsFor: ["b"], canRetire: false });
  });

  it("the old key is kept for frames that are still on their way", () => {
    expect(rotationState({ ...facts, activatedAtMs: 0, nowMs: 9999 })).toMatchObject({
      sealsWith: 1,
      canRetire: false,
    });
    expect(rotationState({ ...facts, activatedAtMs: 0, nowMs: 10_000 }).canRetire).toBe(true);
  });
});

describe("rotating a key", () => {
  beforeEach(async () => {
    cluster = await twoNodes(cluster);
  });

  it("replaces the old key on all nodes without losing a message, also after a restart", async () => {
    const [before] = ownKeys("master").keys;
    expect(await cluster.node("master").change({ kind: "rotate" })).toMatchObject({ ok: true });
    expect(await talk(4, 1000)).toEqual([]);
    expect(ownKeys("master")).toMatchObject({ step: "activate", waitsFor: [] });
    expect(keysOn("cluster1", "master")).toHaveLength(2);
    expect(await talk(12, 1000)).toEqual([]);
    const { step, keys } = ownKeys("master");
    expect(step).toBe("steady");
    expect(keys).toHaveLength(1);
    expect(keys).not.toContain(before);
    expect(keysOn("cluster1", "master")).toEqual(keys);
    expect([...cluster.refused.values()].flat()).toEqual([]);
    await cluster.start("master");
    await cluster.start("cluster1");
    cluster.meet();
    expect(await talk(2, 100)).toEqual([]);
  });

  it("waits for a node that is down, and continues when it is back", async () => {
    cluster.cut.add("cluster1");
    await cluster.node("master").change({ kind: "rotate" });
    await cluster.settle(60_000);
    expect(ownKeys("master")).toMatchObject({ step: "add", waitsFor: ["cluster1"] });
    expect(await cluster.node("master").change({ kind: "rotate" })).toMatchObject({
      ok: false,
      reason: expect.stringContaining("waiting for cluster1"),
    });
    cluster.cut.delete("cluster1");
    expect(await talk(30, 1000)).toEqual([]);
    expect(ownKeys("master")).toMatchObject({ step: "steady" });
  });

  it("works if both nodes rotate at once and restart meanwhile", async () => {
    await cluster.node("master").change({ kind: "rotate" });
    await cluster.node("cluster1").change({ kind: "rotate" });
    await talk(2, 500);
    await cluster.start("master");
    await talk(2, 500);
    await cluster.start("cluster1");
    await talk(40, 1000);
    for (const name of ["master", "cluster1"]) expect(ownKeys(name)).toMatchObject({ step: "steady" });
    expect(keysOn("cluster1", "master")).toEqual(ownKeys("master").keys);
    expect(keysOn("master", "cluster1")).toEqual(ownKeys("cluster1").keys);
    expect(await talk(2, 100)).toEqual([]);
  });

  it("is refused if the present key is a systemd credential", async () => {
    const directory = cluster.directory("master");
    const [key = SecretKey.generate()] = directory.readSecret();
    await cluster.directory("credentials").writeSecret("master", [key]);
    const node = await cluster.start("master", "permissive", `${cluster.root}/credentials/node.key`);
    const answer = await node.change({ kind: "rotate" });
    expect(answer).toMatchObject({ ok: false, reason: expect.stringContaining("credential") });
    cluster.meet();
    expect(await talk(1, 100)).toEqual([]);
  });
});

describe("a revoked key", () => {
  beforeEach(async () => {
    cluster = await twoNodes(cluster);
  });

  it("is refused from that moment on", async () => {
    const stolen = cluster.node("cluster1");
    await cluster.directory("master").revoke("cluster1");
    expect(await cluster.node("master").change({ kind: "reload", mode: "permissive" })).toMatchObject({
      ok: true,
    });
    const frame = stolen.seal(Buffer.from("I am cluster1"), "peers");
    const refusal = cluster.give("master", frame);
    const reply = (refusal.ok ? undefined : refusal.reply) ?? new Uint8Array();
    expect(refusal).toMatchObject({ ok: false, reason: "revoked-key" });
    // Its owner is told, at a limited rate, and the answer counts only for the daemon that has caused it.
    expect(stolen.open(reply, "eth0")).toEqual({ ok: false, reason: "own-key-revoked" });
    expect(cluster.give("master", frame)).toEqual({ ok: false, reason: "revoked-key" });
    expect((await cluster.start("cluster1")).open(reply, "eth0")).toEqual({ ok: false, reason: "replayed" });
    const toOthers = cluster.node("master").seal(Buffer.from("a secret"), "peers");
    expect(cluster.give("cluster1", toOthers)).toEqual({ ok: false, reason: "not-for-us" });
    const [{ key: revoked = "" } = {}] = cluster.node("master").keys().revoked;
    expect(ownKeys("cluster1").keys).toContain(revoked);
    // It is refused even if its file is copied back.
    const [key = SecretKey.generate()] = cluster.directory("cluster1").readSecret();
    await cluster.directory("master").writePublic("cluster1", [key.public]);
    await cluster.node("master").change({ kind: "reload", mode: "permissive" });
    expect(cluster.give("master", stolen.seal(Buffer.from("again"), "peers")).ok).toBe(false);
  });

  it("can be replaced by a new key of the same node", async () => {
    await cluster.directory("master").revoke("cluster1");
    const fresh = SecretKey.generate();
    await cluster.directory("cluster1").writeSecret("cluster1", [fresh]);
    await cluster.directory("cluster1").writePublic("cluster1", [fresh.public]);
    await cluster.directory("master").writePublic("cluster1", [fresh.public]);
    await cluster.node("master").change({ kind: "reload", mode: "permissive" });
    await cluster.start("cluster1");
    cluster.meet();
    expect(await talk(2, 100)).toEqual([]);
  });

  it("is reported as long as another node still trusts it", async () => {
    await cluster.prepare("master", "cluster1", "third");
    for (const name of ["master", "cluster1"]) await cluster.start(name);
    cluster.meet();
    await cluster.directory("master").revoke("third");
    await cluster.node("master").change({ kind: "reload", mode: "permissive" });
    cluster.say("cluster1", "hello");
    const trusts = () =>
      cluster
        .node("master")
        .keys()
        .peers.find(({ node }) => node === "cluster1")?.trusts;
    expect(trusts()).toEqual(["third"]);
    await cluster.directory("cluster1").revoke("third");
    await cluster.node("cluster1").change({ kind: "reload", mode: "permissive" });
    cluster.say("cluster1", "hello");
    expect(trusts()).toEqual([]);
  });
});

describe("a change of mode", () => {
  beforeEach(async () => {
    await cluster.prepare("master", "cluster1");
  });

  const change = async (node: string, mode: SealMode) => {
    const wakeAt = vi.spyOn(cluster.clock, "wakeAt").mockClear();
    const answer = cluster.node(node).change({ kind: "reload", mode });
    let isAnswered = false;
    void answer.then(() => (isAnswered = true));
    // The virtual time stands still until the node has read its files and set a timer. Otherwise a slow disk would make its peers silent.
    for (let round = 0; round < 500; round += 1)
      if (!isAnswered) await cluster.settle(wakeAt.mock.calls.length > 0 ? 4000 : 0);
    return answer;
  };

  it("happens only if all peers can follow, and loses no message", async () => {
    for (const name of ["master", "cluster1"]) await cluster.start(name, "receive-only");
    cluster.node("master").heardSigned("cluster1");
    cluster.node("cluster1").heardSigned("master");
    expect(await change("master", "permissive")).toMatchObject({ ok: true });
    expect(cluster.node("master").mode).toBe("permissive");
    cluster.say("master", "sealed");
    expect(cluster.taken.get("cluster1")).toEqual(["master: sealed"]);
    expect(await change("cluster1", "permissive")).toMatchObject({ ok: true });
    cluster.say("cluster1", "sealed too");
    expect(cluster.taken.get("master")).toEqual(["cluster1: sealed too"]);
    expect(await change("master", "enforce")).toMatchObject({ ok: true });
    expect([...cluster.refused.values()].flat()).toEqual([]);
  });

  it("is refused while a running peer cannot open encrypted packets", async () => {
    await cluster.start("master", "receive-only");
    cluster.node("master").heardSigned("cluster1");
    expect(await change("master", "permissive")).toEqual({
      ok: false,
      reason: expect.stringMatching(/^the mode is still receive-only: cluster1 does not answer/),
    });
    expect(cluster.node("master").mode).toBe("receive-only");
  });

  it("is refused while the key of a running peer is missing", async () => {
    await cluster.start("master", "receive-only");
    cluster.node("master").heardSigned("stranger");
    expect((await change("master", "permissive")).reason).toContain("no public key of stranger");
  });

  it("to enforce is refused while a peer still signs its frames", async () => {
    for (const name of ["master", "cluster1"]) await cluster.start(name);
    cluster.meet();
    cluster.clock.advance(1);
    cluster.node("master").heardSigned("cluster1");
    expect((await change("master", "enforce")).reason).toContain("still sends signed packets");
  });

  it("back to signed packets is refused while a peer accepts only sealed ones", async () => {
    await cluster.start("master");
    await cluster.start("cluster1", "enforce");
    cluster.meet();
    expect((await change("master", "receive-only")).reason).toContain("accepts only encrypted packets");
  });

  it("changes nothing if the keys cannot be read", async () => {
    const node = await cluster.start("master", "receive-only");
    await cluster.directory("master").writePublic("cluster1", []);
    expect(await change("master", "permissive")).toMatchObject({
      ok: false,
      reason: expect.stringContaining("contains no key"),
    });
    expect(node.keys().peers.map((peer) => peer.node)).toEqual(["cluster1"]);
  });
});
