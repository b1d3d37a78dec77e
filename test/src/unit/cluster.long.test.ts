// Two whole nodes in one process: the runtime with its plugins, real frames and signatures, and a network in memory.
import { checkCluster, createCluster, type Cluster, type ClusterModel } from "@systole/core";
import { Pulse, ResourceAgent, Transport, type Plugin } from "@systole/core/ports";
import authClassic from "@systole/auth-classic";
import membershipSwim from "@systole/membership-swim";
import { definePlugin } from "@systole/sdk";
import { MemoryHub, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import { memoryAgent, memoryHost, modelWith, pass, signedWith } from "../memory-nodes.js";

interface TestNode {
  readonly cluster: Cluster;
  readonly log: RecordingLogger;
  readonly running: Set<string>;
  /** When the engine called the plugin's pulse listener. */
  readonly pulsesMs: number[];
}

let clock: VirtualClock;
let hub: MemoryHub;

/** A medium that delivers frames at once, and needs `startMs` to finish its start. */
function medium(node: string, startMs: number): ReturnType<MemoryHub["transport"]> {
  const transport = hub.transport(node, "eth0");
  const open = transport.start.bind(transport);
  transport.start = async (signal) => {
    await open(signal);
    if (startMs > 0) await new Promise<void>((resolve) => clock.wakeAt(clock.nowMs() + startMs, resolve));
  };
  return transport;
}

function memoryPlugin(node: string, running: Set<string>, pulsesMs: number[], mediumStartMs: number): Plugin {
  return definePlugin({
    name: "memory",
    runtimes: ["node"],
    register(host) {
      host.provide(Transport, "memory", { inject: [], create: () => medium(node, mediumStartMs) });
      host.provide(ResourceAgent, "memory", {
        inject: [Pulse],
        create: (pulse) => {
          pulse.onPulse(() => pulsesMs.push(clock.nowMs()));
          return memoryAgent(running);
        },
      });
    },
  });
}

async function start(
  self: string,
  key?: string,
  changes: Partial<ClusterModel> = {},
  mediumStartMs = 0,
): Promise<TestNode> {
  const running = new Set<string>();
  const pulsesMs: number[] = [];
  const log = new RecordingLogger();
  const host = { ...memoryHost(clock, self.length), logger: log };
  const plugins = [authClassic, membershipSwim, memoryPlugin(self, running, pulsesMs, mediumStartMs)];
  const model = modelWith(self, { plugins: [signedWith(key), { use: "memory" }], ...changes });
  const cluster = await createCluster(model, plugins, host);
  await cluster.start(new AbortController().signal);
  return { cluster, log, running, pulsesMs };
}

beforeEach(() => {
  clock = new VirtualClock();
  hub = new MemoryHub();
});

describe("a cluster of two nodes", () => {
  it("starts the group on its home node, and moves it on request", async () => {
    const master = await start("master");
    const cluster1 = await start("cluster1");
    await pass(clock, 500);
    expect([...master.running]).toEqual(["address"]);
    expect(cluster1.cluster.view()).toMatchObject({
      stable: true,
      groups: [{ owner: "master", state: "started" }],
    });
    const answer = master.cluster.request({ kind: "standby", set: "all" });
    await pass(clock, 500);
    expect(await answer).toEqual({ ok: true, reason: "address runs on cluster1", changed: true });
    expect([...cluster1.running]).toEqual(["address"]);
    expect([...master.running]).toEqual([]);
  });

  it("does not take a node for heartbeat that hears its peer before its plugins have started", async () => {
    const master = await start("master");
    await pass(clock, 2500);
    const starting = start("cluster1", undefined, {}, 300);
    await pass(clock, 1000);
    await starting;
    expect(master.log.of("protocol.chosen")).toEqual([]);
    expect(master.cluster.view()).toMatchObject({ stable: true, groups: [{ owner: "master", epoch: 1 }] });
    expect(master.cluster.view().nodes[1]).toMatchObject({ state: "active", dialect: "systole" });
  });

  it("starts and hands over 200 groups with a few heartbeats, not one for each group", async () => {
    const names = Array.from({ length: 200 }, (_, index) => `service${index}`);
    const many = {
      groups: names.map((name) => ({ key: name, home: "master", resources: [{ name, agent: "memory" }] })),
      resources: names.map((name) => ({ name, args: [], parameters: {} })),
    };
    const master = await start("master", undefined, many);
    const cluster1 = await start("cluster1", undefined, many);
    await pass(clock, 1500);
    expect(master.running.size).toBe(200);
    const answer = master.cluster.request({ kind: "standby", set: "all" });
    await pass(clock, 1500);
    expect(await answer).toMatchObject({ ok: true });
    expect([master.running.size, cluster1.running.size]).toEqual([0, 200]);
    expect(master.pulsesMs.length).toBeLessThan(100);
  });

  it("calls the pulse listeners of plugins at every keepalive, until the node stops", async () => {
    const master = await start("master");
    await start("cluster1");
    await pass(clock, 1000);
    const pauses = master.pulsesMs.slice(1).map((atMs, index) => atMs - (master.pulsesMs[index] ?? 0));
    expect(master.pulsesMs.length).toBeGreaterThanOrEqual(10);
    expect(Math.max(...pauses)).toBeLessThanOrEqual(100);
    void master.cluster.request({ kind: "stop" });
    await pass(clock, 500);
    const said = master.pulsesMs.length;
    await pass(clock, 1000);
    expect(master.pulsesMs).toHaveLength(said);
  });

  it("stops in order: moves its groups, announces that it leaves, and closes everything", async () => {
    const master = await start("master");
    const cluster1 = await start("cluster1");
    await pass(clock, 500);
    const stopped = master.cluster.request({ kind: "stop" });
    await pass(clock, 300);
    expect(await stopped).toMatchObject({ ok: true });
    expect(await master.cluster.ended).toMatchObject({ kind: "left" });
    expect(master.cluster.view().groups[0]).toMatchObject({
      owner: undefined,
      why: "cluster1 takes it over",
    });
    expect(cluster1.cluster.view().nodes[1]).toMatchObject({
      name: "master",
      state: "dead",
      reason: "stopped",
    });
    expect([...cluster1.running]).toEqual(["address"]);
    const alone = clock.pending;
    await pass(clock, 1000);
    expect(clock.pending).toBeLessThanOrEqual(alone);
  });

  it.each(["heartbeat", "swim"])("hears a goodbye although frames are lost, with %s", async (membership) => {
    const plugins = [signedWith(), { use: "memory" }, { use: "membership-swim" }];
    const changes = { plugins, providers: { ...modelWith("master").providers, membership } };
    const master = await start("master", undefined, changes);
    const cluster1 = await start("cluster1", undefined, changes);
    await pass(clock, 3000);
    hub.cut("cluster1", "master");
    void cluster1.cluster.request({ kind: "stop" });
    await pass(clock, 70);
    expect(master.cluster.view().nodes[1]).toMatchObject({ state: "active" });
    hub.heal();
    await pass(clock, 3000);
    expect(master.cluster.view().nodes[1]).toMatchObject({ state: "dead", reason: "stopped" });
  });

  it("refuses packets that are not signed with its key, counts them, and logs them at a bounded rate", async () => {
    const master = await start("master");
    await start("cluster1", "another key");
    await pass(clock, 6000);
    const { framesRefused, framesReceived } = master.cluster.view().counters;
    expect(framesReceived).toBe(0);
    expect(framesRefused["mismatch"]).toBeGreaterThan(50);
    expect(master.log.of("frame.refused").length).toBeLessThanOrEqual(20);
    expect(master.cluster.view().nodes[1]).toMatchObject({ state: "dead" });
  });

  it("changes keys while it runs, one node after the other, without losing a node", async () => {
    const nodes = [await start("master"), await start("cluster1")];
    await pass(clock, 500);
    const entry = (index: number, key: string) => ({ index, method: "md5", key });
    const both = [entry(3, "Hello!"), entry(4, "new key")];
    const renew = async (sign: number, keys: readonly unknown[]) => {
      for (const { cluster } of nodes) {
        await cluster.renewAuthenticator({ use: "auth-classic", with: { sign, keys } });
        await pass(clock, 1500);
      }
    };
    await renew(3, both);
    await renew(4, both);
    await renew(4, [entry(4, "new key")]);
    const [master, cluster1] = nodes;
    expect(cluster1?.cluster.view()).toMatchObject({ stable: true, groups: [{ owner: "master" }] });
    expect(nodes.map(({ cluster }) => cluster.view().counters.framesRefused)).toEqual([{}, {}]);
    const broken = { use: "auth-classic", with: { sign: 5, keys: both } };
    await expect(master?.cluster.renewAuthenticator(broken)).rejects.toMatchObject({
      code: "PLUGIN_CONFIG_INVALID",
    });
    await pass(clock, 1500);
    expect(cluster1?.cluster.view().counters.framesRefused).toEqual({});
  });

  it("is not changed by invalid, repeated and foreign frames", async () => {
    const captured: Uint8Array[] = [];
    hub.fate = ({ from, frame }) => {
      if (from === "cluster1") captured.push(frame);
      return "deliver";
    };
    const master = await start("master");
    await start("cluster1");
    await pass(clock, 1000);
    const before = JSON.stringify(master.cluster.view().groups);
    const stranger = hub.transport("stranger", "eth0");
    await stranger.start(new AbortController().signal);
    const hostile = [
      new Uint8Array(0),
      new Uint8Array(60_000),
      new TextEncoder().encode("###\n99999999:"),
      ...captured,
    ];
    for (const frame of hostile) await stranger.send(frame);
    for (const frame of captured) await stranger.send(frame.slice(0, frame.length / 2));
    await pass(clock, 50);
    expect(JSON.stringify(master.cluster.view().groups)).toBe(before);
    const { framesRefused } = master.cluster.view().counters;
    expect(framesRefused["duplicate"]).toBeGreaterThanOrEqual(captured.length / 2);
    expect(framesRefused["truncated"]).toBeGreaterThan(0);
    expect(framesRefused["not-a-frame"]).toBeGreaterThan(0);
  });

  it("reports every problem of its configuration at once, and opens nothing", async () => {
    const broken = modelWith("master", { plugins: [{ use: "auth-classic", with: { sign: 9, keys: [] } }] });
    const made = createCluster(broken, [authClassic], memoryHost(clock));
    await expect(made).rejects.toMatchObject({
      name: "SystoleError",
      details: { problems: expect.any(Array) },
    });
    expect(clock.pending).toBe(0);
  });

  it("can be checked without being started: missing plugins, invalid configuration, missing providers", async () => {
    const plugins = [{ use: "auth-classic", with: { sign: 9, keys: [] } }, { use: "transport-pigeon" }];
    const problems = await checkCluster(modelWith("master", { plugins }), [authClassic], "node");
    const codes = problems.map(({ code, plugin }) => `${code} ${plugin}`);
    expect(codes).toContain("PLUGIN_MISSING transport-pigeon");
    expect(codes).toContain("PLUGIN_CONFIG_INVALID auth-classic");
    expect(codes.some((code) => code.startsWith("PLUGIN_UNRESOLVED"))).toBe(true);
  });
});
