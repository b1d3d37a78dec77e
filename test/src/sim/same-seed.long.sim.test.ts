// A seed decides everything: its life is the same each time, to the byte, in this thread and in others.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { live } from "@systole/sim";
import { type LifeKind, lifeOfSeed } from "./lives/life-of-seed.js";
import { expect, it } from "vitest";
import { bundled } from "./from-source.js";
import type { LivedSeed } from "./many/lived-seed.js";
import { AUTHENTICATOR } from "./simulated-cluster.js";

type Asked = { readonly seed: number; readonly kind: LifeKind | undefined };

/** Short lives of two and three nodes, one of a mixed pair, and one with placement rules. */
const LIVES: readonly Asked[] = [
  ...[7, 9].map((seed) => ({ seed, kind: undefined })),
  { seed: 4, kind: "mixed" },
  { seed: 1, kind: "placed" },
];

const fingerprintOf = ({ seed, kind }: Asked): string =>
  live(lifeOfSeed(seed, AUTHENTICATOR, kind)).fingerprint;

it("the same seed gives the same fingerprint, also in another thread, and no other seed has it", async () => {
  const first = LIVES.map(fingerprintOf);
  expect(first.every((text) => /^[0-9a-f]{8}-\d{5,}$/.test(text))).toBe(true);
  expect(LIVES.map(fingerprintOf)).toEqual(first);
  expect(new Set(first).size).toBe(LIVES.length);
  expect(await inThread(LIVES)).toEqual(first);
});

it("any difference gives another fingerprint", () => {
  const init = lifeOfSeed(7, AUTHENTICATOR);
  const { fingerprint } = live(init);
  expect(live({ ...init, seed: init.seed + 1 }).fingerprint).not.toBe(fingerprint);
  expect(live({ ...init, schedule: init.schedule.slice(1) }).fingerprint).not.toBe(fingerprint);
  const slower = { ...init.scene, operationMs: init.scene.operationMs + 1 };
  expect(live({ ...init, scene: slower }).fingerprint).not.toBe(fingerprint);
});

async function inThread(lives: readonly Asked[]): Promise<readonly string[]> {
  const directory = mkdtempSync(join(tmpdir(), "systole-thread-"));
  const path = join(directory, "worker.mjs");
  writeFileSync(path, await bundled("test/src/sim/many/worker.ts"));
  const worker = new Worker(path);
  try {
    const fingerprints: string[] = [];
    for (const asked of lives) fingerprints.push((await told(worker, asked)).fingerprint);
    return fingerprints;
  } finally {
    await worker.terminate();
    rmSync(directory, { recursive: true });
  }
}

function told(worker: Worker, asked: Asked): Promise<LivedSeed> {
  return new Promise((resolve, reject) => {
    worker.once("message", resolve);
    worker.once("error", reject);
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- not a window
    worker.postMessage(asked);
  });
}
