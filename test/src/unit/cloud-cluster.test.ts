// Two whole nodes that share a floating IP, with the function plugins, the example function, and a mock of the provider's API. One node
// dies: its peer switches it off, takes the address, and reports it.
import agentFunction from "@systole/agent-function";
import authClassic from "@systole/auth-classic";
import { createCluster, fencingBy, type Cluster, type ClusterModel } from "@systole/core";
import { Notifier, Transport, type Plugin } from "@systole/core/ports";
import hetzner from "@systole/example-cloud-functions/hetzner";
import fenceFunction from "@systole/fence-function";
import notifierFunction from "@systole/notifier-function";
import { definePlugin } from "@systole/sdk";
import { serve } from "@systole/sdk/functions";
import { listen, type ListeningFunction } from "@systole/sdk/functions/node";
import { MemoryHub, RealClock } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { KEY, keysOf } from "../clouds/function-plugins.js";
import { openHetzner } from "../clouds/hetzner.js";
import { memoryHost, modelWith, signedWith, TIMINGS } from "../memory-nodes.js";

const CLUSTER = crypto.randomUUID();
const NODES = ["alpha", "bravo"];

async function open(fetch: (request: Request) => Promise<Response>): Promise<ListeningFunction> {
  const listening = await listen({ fetch }, { port: 0 });
  onTestFinished(() => listening.close());
  return listening;
}

function model(self: string, url: string, pager: string): ClusterModel {
  const place = { key: { env: "CLOUD_FUNCTIONS_TEST" }, cluster: CLUSTER };
  const agents = { "function:ip": { url, ...place, agent: "floating-ip" } };
  const rules = { delayMs: {}, priorityDelayMs: 0, retryMs: 5000, longestRetryMs: 60_000, attempts: 0 };
  return modelWith(self, {
    nodes: NODES,
    timings: { ...TIMINGS, initialDeadMs: 1500 },
    groups: [{ key: "ip", home: "alpha", resources: [{ name: "ip", agent: "function:ip" }] }],
    resources: [{ name: "ip", args: [], parameters: { id: "4711" } }],
    operationTimeoutMs: {
      start: 10_000,
      stop: 10_000,
      status: 5000,
      announce: 1000,
      warm: 1000,
      elsewhere: 5000,
      promote: 5000,
      demote: 5000,
    },
    plugins: [
      signedWith(),
      { use: "memory" },
      { use: "agent-function", with: { agents } },
      { use: "fence-function", with: { devices: { power: { url, ...place, hosts: NODES } } } },
      { use: "notifier-function", with: { functions: { pager: { url: pager, ...place } } } },
    ],
    providers: { notifiers: ["pager"], fenceDevices: ["power"] },
    fencing: { ...fencingBy(["power"], rules), action: "off" },
  });
}

async function startNode(self: string, hub: MemoryHub, of: ClusterModel): Promise<Cluster> {
  const memory: Plugin = definePlugin({
    name: "memory",
    runtimes: ["node"],
    register: (host) =>
      host.provide(Transport, "memory", { inject: [], create: () => hub.transport(self, "eth0") }),
  });
  const cluster = await createCluster(
    of,
    [authClassic, memory, agentFunction, fenceFunction, notifierFunction],
    memoryHost(new RealClock(), self.length),
  );
  await cluster.start(new AbortController().signal);
  return cluster;
}

it("an unreachable node is switched off by the function before its peer takes the address", async () => {
  const cloud = await openHetzner();
  onTestFinished(() => cloud.close());
  cloud.state.slowMs = 100;
  const config = { api: cloud.url, nodes: { alpha: 42, bravo: 43 }, floatingIps: [4711], lookEveryMs: 20 };
  const env = { ...keysOf(CLUSTER), SYSTOLE_CONFIG: JSON.stringify(config), HCLOUD_TOKEN: cloud.token };
  const told: string[] = [];
  const pager = definePlugin({
    name: "pager",
    runtimes: ["node"],
    register: (host) =>
      host.provide(Notifier, "pager", {
        inject: [],
        create: () => ({ notify: async ({ node, name }) => void told.push(`${node} ${name}`) }),
      }),
  });
  const served = serve(pager, { keyOf: () => KEY });
  const { url: pagerUrl } = await open((request) => served.fetch(request));
  const hub = new MemoryHub();
  let isAlphaThere = true;
  const forAlpha = await open(async (request) =>
    isAlphaThere ? hetzner.fetch(request, env) : new Response("", { status: 503 }),
  );
  const forBravo = await open((request) => hetzner.fetch(request, env));

  const alpha = await startNode("alpha", hub, model("alpha", forAlpha.url, pagerUrl));
  const bravo = await startNode("bravo", hub, model("bravo", forBravo.url, pagerUrl));
  await expect.poll(() => bravo.view().groups[0], { timeout: 10_000 }).toMatchObject({ owner: "alpha" });
  await expect.poll(() => cloud.state.floatingIps.get(4711), { timeout: 10_000 }).toBe(42);

  // alpha can no longer send or reach anything.
  isAlphaThere = false;
  hub.cut("alpha", "bravo");
  hub.cut("bravo", "alpha");
  await expect.poll(() => cloud.state.floatingIps.get(4711), { timeout: 15_000 }).toBe(43);
  expect(cloud.state.servers.get(42)?.status).toBe("off");
  expect(cloud.state.servers.get(43)?.status).toBe("running");
  const off = cloud.asked.indexOf("POST /servers/42/actions/poweroff");
  const taken = cloud.asked.lastIndexOf("POST /floating_ips/4711/actions/assign");
  expect(off).toBeGreaterThan(0);
  expect(taken).toBeGreaterThan(off);
  await expect
    .poll(() => bravo.view().groups[0], { timeout: 5000 })
    .toMatchObject({ owner: "bravo", state: "started" });
  await expect.poll(() => told.filter((line) => line.startsWith("bravo")).length).toBeGreaterThan(0);
  isAlphaThere = true;
  for (const node of [alpha, bravo]) {
    expect(await node.request({ kind: "stop" })).toMatchObject({ ok: true });
    await node.ended;
  }
  expect(cloud.state.floatingIps.get(4711)).toBe(null);
}, 40_000);
