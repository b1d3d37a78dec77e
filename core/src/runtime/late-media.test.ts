// Tests the start of a node of which some media do not start.
import { expect, it } from "vitest";
import { pause } from "../ports/index.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { untilSettled } from "../testing/test-fixtures.js";
import { Lifecycle } from "./compose-plugins.js";
import { withLateMedia } from "./late-media.js";

const works = async (): Promise<void> => undefined;
const waits = (): Promise<void> => new Promise(() => undefined);
const fails = (): Promise<void> => Promise.reject(new Error("no device"));

/** A medium whose name begins with `ping` only probes a host. */
async function lived(media: readonly (readonly [string, () => Promise<void>])[]) {
  const [clock, heard] = [new VirtualClock(), [] as (string | undefined)[]];
  const parts = media.map(([medium, start]) => {
    const supports = { probe: medium.startsWith("ping") ? "gateway" : undefined };
    return {
      plugin: "demo",
      port: "transport",
      name: medium,
      part: { medium, supports, start, stop: works },
    };
  });
  const lifecycle = new Lifecycle(
    withLateMedia(parts, clock, (_plugin, problem) => void heard.push(problem)),
    clock,
  );
  const { signal } = new AbortController();
  /** Starts the node, and stops it after a minute. */
  const life = async (): Promise<void> => {
    await lifecycle.start(signal);
    await pause(clock, 60_000, signal);
    await lifecycle.stop(signal);
  };
  return { heard, clock, result: await untilSettled(clock, life()) };
}

it.each([
  [
    [
      ["broker", waits],
      ["eth0", works],
    ],
    "broker has not started: it is still waiting",
  ],
  [
    [
      ["eth0", works],
      ["broker", waits],
    ],
    "broker has not started: it is still waiting",
  ],
  [
    [
      ["eth0", works],
      ["eth1", fails],
    ],
    "eth1 has not started: no device",
  ],
] as const)("starts with one medium of two, and names the other (%#)", async (media, words) => {
  const { heard, clock, result } = await lived(media);
  expect([result.status, clock.pending]).toEqual(["fulfilled", 0]);
  expect(clock.nowMs()).toBeLessThan(61_000);
  expect(heard.at(-1)).toContain(words);
});

it("starts a medium again until it works", async () => {
  const attempts = [fails, fails, works];
  const { heard } = await lived([
    ["eth0", works],
    ["eth1", async () => attempts.shift()?.()],
  ]);
  expect(heard.map((problem) => problem !== undefined)).toEqual([true, true, false]);
});

it.each([
  [
    [
      ["eth0", fails],
      ["eth1", fails],
    ],
  ],
  [
    [
      ["eth0", fails],
      ["eth1", waits],
    ],
  ],
  [
    [
      ["eth0", fails],
      ["ping", works],
    ],
  ],
] as const)("does not start without a medium that reaches peers (%#)", async (media) => {
  expect((await lived(media)).result).toMatchObject({ reason: { code: "PLUGIN_START_FAILED" } });
});
