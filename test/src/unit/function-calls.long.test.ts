// How often two machines call a node in a function, and how often it writes its state: the figures in plugins/transport-http/README.md.
import { HttpClient } from "@systole/sdk/functions/node";
import { readFileSync } from "node:fs";
import authClassic from "@systole/auth-classic";
import { createCluster, OPERATION_TIMEOUT_MS, type ClusterModel } from "@systole/core";
import { clusterFunction, MemoryCell } from "@systole/core/lambda";
import { Mutex, Transport, type Plugin } from "@systole/core/ports";
import { definePlugin } from "@systole/sdk";
import { MemoryHub, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { HttpTransport } from "@systole/transport-http/transport";
import { afterEach, expect, it, vi } from "vitest";
import { memoryHost, modelWith } from "../memory-nodes.js";

const KEEPALIVE_MS = 5000;
const COUNTED_MS = 200_000;
const MONTH_MS = 30 * 86_400_000;
const KEY = "k".repeat(32);
const FRAMES_KEY = { sign: 1, keys: [{ index: 1, method: "sha1", key: "shared" }] };
const NODES = ["alpha", "bravo", "cloud"];

afterEach(() => void vi.restoreAllMocks());

function modelOf(self: string): ClusterModel {
  const deadMs = 12 * KEEPALIVE_MS;
  const silence = { warnMs: deadMs / 2, deadMs, initialDeadMs: deadMs, pingDeadMs: deadMs };
  return modelWith(self, {
    nodes: NODES,
    timings: { keepaliveMs: KEEPALIVE_MS, ...silence, maxRetransmitDelayMs: 250 },
    innerSignature: false,
    groups: [],
    resources: [],
    operationTimeoutMs: OPERATION_TIMEOUT_MS,
    plugins: [{ use: "auth-classic", with: FRAMES_KEY }, { use: "machine" }],
    providers: { transports: ["cable", "http"] },
  });
}

function machine(self: string, hub: MemoryHub, clock: VirtualClock): Plugin {
  const link = { url: "https://cloud.example/frames", cluster: "shop", everyMs: 500, timeoutMs: 5000 };
  return definePlugin({
    name: "machine",
    runtimes: ["node"],
    register(host) {
      host.provide(Transport, "cable", { inject: [], create: () => hub.transport(self, "eth0") });
      host.provide(Transport, "http", {
        inject: [],
        create: () =>
          new HttpTransport({ medium: "http", link, clock, readKey: async () => KEY, self: () => self }),
      });
    },
  });
}

it("calls and writes are as frequent as plugins/transport-http/README.md says", async () => {
  const [clock, hub, cell] = [new VirtualClock(), new MemoryHub(), new MemoryCell()];
  const counted = { calls: 0, writes: 0 };
  let underWay = 0;
  const whole = <Result>(work: Promise<Result>): Promise<Result> => {
    underWay += 1;
    return work.finally(() => (underWay -= 1));
  };
  const save = cell.save.bind(cell);
  cell.save = (...state) => {
    counted.writes += 1;
    return save(...state);
  };
  let cancel = (): void => undefined;
  const cloud = clusterFunction({
    node: "cloud",
    nodes: NODES,
    cluster: "shop",
    key: KEY,
    plugins: [{ plugin: authClassic, with: FRAMES_KEY }],
    keepaliveMs: KEEPALIVE_MS,
    deadMs: 12 * KEEPALIVE_MS,
    cell,
    runtime: "node",
    clock,
    logger: new RecordingLogger(),
    wakeIn: async (delayMs) => {
      cancel();
      cancel = clock.wakeAt(clock.nowMs() + delayMs, () => void whole(cloud.alarm()));
    },
  });
  // Calls that arrive at the same moment would share a write, and on this clock the machines fall into step.
  const inTurn = new Mutex();
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation((url, init = {}) => {
    counted.calls += 1;
    return whole(inTurn.run(() => cloud.fetch(new Request(url, init))));
  });
  const pass = async (forMs: number): Promise<void> => {
    const untilMs = clock.nowMs() + forMs;
    while (clock.nowMs() < untilMs) {
      clock.advance(Math.min(untilMs, clock.nextAlarmMs ?? untilMs) - clock.nowMs());
      // Signatures are computed in other threads, so a turn of the event loop is not enough.
      for (let rest = 10; rest > 0; rest = underWay > 0 ? 10 : rest - 1)
        await new Promise((resolve) => setImmediate(resolve));
    }
  };
  for (const self of NODES.slice(0, 2)) {
    const host = memoryHost(clock, self.length);
    const cluster = await createCluster(modelOf(self), [authClassic, machine(self, hub, clock)], host);
    await cluster.start(new AbortController().signal);
    // Real machines send their heartbeats at different times.
    await pass(0.35 * KEEPALIVE_MS);
  }
  await pass(30 * KEEPALIVE_MS);
  const before = { ...counted };
  await pass(COUNTED_MS);
  const page = readFileSync(new URL("../../../plugins/transport-http/README.md", import.meta.url), "utf8");
  const [, calls, writes] = /^\| 5 s \| ([\d.]+) million \| ([\d.]+) million/m.exec(page) ?? [];
  const aMonth = (count: number): number => (count * MONTH_MS) / COUNTED_MS / 1e6;
  // When machines send at the same time, some acknowledgements need no call of their own.
  for (const [said, seen] of [
    [Number(calls), aMonth(counted.calls - before.calls)],
    [Number(writes), aMonth(counted.writes - before.writes)],
  ] as const) {
    expect(said).toBeGreaterThan(0.99 * seen);
    expect(said).toBeLessThan(1.12 * seen);
  }
}, 60_000);
