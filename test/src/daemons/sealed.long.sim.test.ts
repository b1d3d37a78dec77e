// A running pair is changed by hand from signed to encrypted packets, one node after the other, and refuses packets that must change nothing.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { HEARTBEAT_PAIR, withFiles } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { copy, exchangeKeys, start, stop } from "./operator.js";
import { ask, saying } from "./results.js";
import { YAML } from "./simulated-daemons.js";

const setMode = (one: Machine, mode: string) => (
  one.write(YAML, `security: { mode: ${mode} }\n`),
  one.systole("keys reload")
);

/** The frames that the node broadcasts within a second. */
async function framesOf({ card, world }: Machine): Promise<Buffer[]> {
  const frames: Buffer[] = [];
  const hear = (frame: Buffer, from: string) => from.startsWith(`${card.address}:`) && frames.push(frame);
  card.on("udp/694", hear);
  await world.pass(1000);
  card.off("udp/694", hear);
  expect(frames.length).toBeGreaterThan(5);
  return frames;
}

async function expectRefused(by: Machine, reason: string, frames: readonly Buffer[]): Promise<void> {
  const count = async () => (await ask(by, "status")).counters.framesRefused[reason] ?? 0;
  const before = await count();
  for (const frame of frames) by.card.emit("udp/694", frame, "192.0.2.99:40000");
  expect((await count()) - before, `refused as ${reason}`).toBeGreaterThanOrEqual(frames.length);
}

async function sealed() {
  const site = await withFiles(2, HEARTBEAT_PAIR);
  const { cluster, alpha, all } = site;
  const marksOf = async (one: Machine) =>
    [...new Set((await framesOf(one)).map((frame) => frame.toString("latin1", 0, 4)))].join();
  const endRequests = expectNoLoss(cluster, "alpha");
  await exchangeKeys(all);
  expect(await setMode(alpha, "permissive")).toMatchObject({
    code: 1,
    err: saying("bravo does not answer encrypted packets; copy this node"),
  });
  expect(await marksOf(alpha)).toBe("###\n");
  for (const mode of ["receive-only", "permissive", "enforce"]) {
    for (const one of all) {
      expect(await setMode(one, mode)).toMatchObject({
        code: 0,
        out: saying(RegExp(`the mode is (now )?${mode}`)),
      });
      await cluster.pass(700);
    }
    for (const one of all) expect(await marksOf(one)).toBe(mode === "receive-only" ? "###\n" : "SEA1");
  }
  return { ...site, endRequests };
}

it("needs a secret key that only root reads and no TCP port, and shows each step to a new key", async () => {
  const { cluster, alpha, bravo, all, deaths } = await sealed();
  const before = (await ask(alpha, "keys status")).own.keys;
  expect(await alpha.must("keys rotate")).toMatch(/^(add: .*\n)*activate: .*\ndone: .*\n$/);
  const { own } = await ask(alpha, "keys status");
  expect(own).toMatchObject({ step: "steady", waitsFor: [], keys: [expect.not.stringContaining(before[0])] });
  await cluster.until(async () => expect((await ask(bravo, "keys status")).peers[0].keys).toEqual(own.keys));
  for (const one of all) {
    expect(await ask(one, "keys status")).toMatchObject({ mode: "enforce", peers: [{ sends: "sealed" }] });
    expect((await one.status()).counters.framesRefused).not.toHaveProperty("not-sealed");
    expect(one.files.info("/etc/ha.d/keys/node.key").mode & 0o777).toBe(0o600);
    expect(one.card.eventNames().join()).not.toMatch(/tcp\/(?!80@)/);
  }
  expect(deaths()).toEqual([]);
});

it("refuses packets that are changed, cut, of an unknown key, not sealed, or repeated, also after a restart", async () => {
  const { alpha, bravo, settled, deaths } = await sealed();
  const frames = await framesOf(alpha);
  const faults: Record<string, (frame: Buffer) => Buffer> = {
    replayed: (frame) => frame,
    // With a counter that has not been used.
    mismatch: (frame) => frame.fill(0x7f, 32, 36).fill(0, frame.length - 20, frame.length - 16),
    malformed: (frame) => frame.subarray(0, 60),
    "unknown-key": (frame) => frame.fill(0x5a, 4, 12),
    "not-sealed": () => Buffer.from("###\n11:(0)t=status,%%%\n5:1 abc,"),
  };
  for (const [reason, spoil] of Object.entries(faults))
    await expectRefused(
      bravo,
      reason,
      frames.map((frame) => spoil(Buffer.from(frame))),
    );
  expect(deaths()).toEqual([]);
  await stop(bravo);
  await start(bravo);
  await settled();
  const generation = (await bravo.status()).nodes[1]?.generation;
  await expectRefused(bravo, "replayed", frames);
  expect((await bravo.status()).nodes[1]).toMatchObject({ name: "alpha", state: "active", generation });
});

it("serves a takeover, and refuses the frames of a revoked node until it has a new key", async () => {
  const { cluster, alpha, bravo, settled, endRequests } = await sealed();
  endRequests();
  await stop(alpha);
  await settled(/ bravo$/, [bravo]);
  await start(alpha);
  await settled(/ alpha$/);
  expect(await alpha.systole("keys revoke bravo")).toMatchObject({
    code: 1,
    err: saying("stop its daemon first"),
  });
  const frames = await framesOf(bravo);
  await stop(bravo);
  await cluster.until(async () => (await ask(alpha, "keys status")).peers[0].sends === "nothing");
  expect(await alpha.must("keys revoke bravo")).toContain("Revoked: ");
  await expectRefused(alpha, "revoked-key", frames);
  await bravo.must("keys new --replace --node bravo");
  copy(bravo, alpha, "/etc/ha.d/keys/bravo.pub");
  await alpha.must("keys reload");
  await start(bravo);
  await settled();
  expect((await ask(alpha, "keys status")).revoked).toHaveLength(1);
});
