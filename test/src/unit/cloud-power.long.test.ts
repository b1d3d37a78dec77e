// Power of cloud servers, end to end: the daemon's fence device, signed HTTP, the example function, and a mock of the provider's API that
// can be slow or fail.
import aws from "@systole/example-cloud-functions/aws";
import hetzner from "@systole/example-cloud-functions/hetzner";
import type { FenceDevice } from "@systole/sdk";
import type { ServedFunction } from "@systole/sdk/functions";
import { listen, type ListeningFunction } from "@systole/sdk/functions/node";
import { contractFor, runContract } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { agentAt, deviceAt, keysOf, onNode } from "../clouds/function-plugins.js";
import { openEc2, type Ec2 } from "../clouds/ec2.js";
import { openHetzner, type Hetzner } from "../clouds/hetzner.js";

const live = (): AbortSignal => new AbortController().signal;
const lookEveryMs = 20;
const NODES = ["alpha", "bravo"];

let listening: ListeningFunction;
let cluster: string;
let stopCloud: () => Promise<void>;

async function serveFor(
  served: ServedFunction,
  environment: Readonly<Record<string, string>>,
): Promise<void> {
  cluster = crypto.randomUUID();
  const env = { ...keysOf(cluster), ...environment };
  listening = await listen({ fetch: (request) => served.fetch(request, env) }, { port: 0 });
}

async function startHetzner(): Promise<Hetzner> {
  const cloud = await openHetzner();
  stopCloud = () => cloud.close();
  const config = { api: cloud.url, nodes: { alpha: 42, bravo: 43 }, floatingIps: [4711], lookEveryMs };
  await serveFor(hetzner, { SYSTOLE_CONFIG: JSON.stringify(config), HCLOUD_TOKEN: cloud.token });
  return cloud;
}

async function startEc2(): Promise<Ec2> {
  const cloud = await openEc2();
  stopCloud = () => cloud.close();
  const { region, accessKeyId, secretAccessKey } = cloud.credentials;
  vi.stubEnv("AWS_ACCESS_KEY_ID", accessKeyId);
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", secretAccessKey);
  const nodes = {
    alpha: { instance: "i-0a", interface: "eni-0a" },
    bravo: { instance: "i-0b", interface: "eni-0b" },
  };
  const config = { region, endpoint: cloud.url, nodes, privateAddresses: ["10.0.0.100"], lookEveryMs };
  await serveFor(aws, { SYSTOLE_CONFIG: JSON.stringify(config) });
  return cloud;
}

async function stop(): Promise<void> {
  await listening.close();
  await stopCloud();
  vi.unstubAllEnvs();
}

const device = (): Promise<FenceDevice> => deviceAt(listening.url, cluster, NODES);

interface Power {
  readonly power: () => string;
  readonly boots: () => number;
}

const CLOUDS = [
  {
    what: "a server of Hetzner",
    async start() {
      const { state } = await startHetzner();
      const of = (node: string) => state.servers.get(node === "alpha" ? 42 : 43);
      return {
        state,
        of: (node: string): Power => ({
          power: () => of(node)?.status ?? "",
          boots: () => of(node)?.boots ?? 0,
        }),
      };
    },
  },
  {
    what: "an instance of EC2",
    async start() {
      const { state } = await startEc2();
      const of = (node: string) => state.instances.get(node === "alpha" ? "i-0a" : "i-0b");
      return {
        state,
        of: (node: string): Power => ({
          power: () => of(node)?.state ?? "",
          boots: () => of(node)?.boots ?? 0,
        }),
      };
    },
  },
];

describe.each(CLOUDS)("$what", ({ what, start }) => {
  let cloud: Awaited<ReturnType<typeof start>>;
  beforeEach(async () => {
    cloud = await start();
  });
  afterEach(stop);

  // One provider is enough: both use the same device, and the tests below cover the differences.
  if (what === "an instance of EC2")
    it("passes the contract of fence devices", async () => {
      const results = await runContract(contractFor("fence-device"), {
        open: async () => {
          await stop();
          cloud = await start();
          return {
            device: await device(),
            node: "alpha",
            bystander: "bravo",
            observe: async (node: string) => (cloud.of(node).power() === "running" ? "on" : "off"),
            boots: async (node: string) => cloud.of(node).boots(),
          };
        },
      });
      expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
    });

  it("is off when the fence device reports success, and not before, however long it takes", async () => {
    cloud.state.slowMs = 150;
    const fence = await device();
    const fencing = fence.execute("off", "bravo", live());
    const first = await Promise.race([fencing, new Promise((go) => setTimeout(() => go("still"), 100))]);
    expect(first).toBe("still");
    expect(await fencing).toEqual({ ok: true });
    expect(["off", "stopped"]).toContain(cloud.of("bravo").power());
    expect(cloud.of("alpha").power()).toBe("running");
    expect(await fence.status("bravo", live())).toBe("off");
  });

  it("is not reported as fenced when it is not off in time", async () => {
    cloud.state.slowMs = 10_000;
    const fence = await device();
    expect(await fence.execute("off", "bravo", AbortSignal.timeout(200))).toMatchObject({ kind: "timeout" });
  });
});

describe("an action at Hetzner", () => {
  const resource = { name: "ip", args: [], parameters: { id: "4711" } };
  let cloud: Hetzner;
  beforeEach(async () => {
    cloud = await startHetzner();
  });
  afterEach(stop);

  it("that fails is a failed start, with the provider's error", async () => {
    cloud.state.failures = 1;
    const alpha = onNode(await agentAt(listening.url, cluster, "floating-ip"), "alpha", resource);
    expect(await alpha.start()).toEqual({
      ok: false,
      kind: "error",
      reason: "assign_floating_ip: Action failed (action_failed)",
    });
    expect(await alpha.status()).toEqual({ ok: true, state: "stopped" });
  });

  it("that is slow is waited for", async () => {
    cloud.state.slowMs = 150;
    const alpha = onNode(await agentAt(listening.url, cluster, "floating-ip"), "alpha", resource);
    expect(await alpha.start()).toEqual({ ok: true, state: "running" });
    expect(cloud.asked).toContain("GET /actions/1");
  });

  it("that succeeds after the time limit of the start is noticed by a monitor", async () => {
    cloud.state.slowMs = 60_000;
    const alpha = onNode(await agentAt(listening.url, cluster, "floating-ip"), "alpha", resource);
    const started = alpha.start(4000);
    const looks = (): number => cloud.asked.filter((one) => one === "GET /floating_ips/4711").length;
    await vi.waitFor(() => expect(looks()).toBeGreaterThan(0), { timeout: 10_000, interval: 5 });
    cloud.state.floatingIps.set(4711, 42);
    expect(await started).toMatchObject({ ok: true, state: "running" });
    expect(looks()).toBeGreaterThan(1);
  });

  it("that fails leaves the server on, and the fencing fails", async () => {
    cloud.state.failures = 1;
    const result = await (await device()).execute("off", "bravo", live());
    expect(result).toMatchObject({ ok: false, kind: "error" });
    expect(cloud.state.servers.get(43)?.status).toBe("running");
  });
});

describe("an instance of EC2 that has just started", () => {
  it("is stopped although the provider still shows it as stopped", async () => {
    const cloud = await startEc2();
    const bravo = cloud.state.instances.get("i-0b");
    if (bravo !== undefined) bravo.reportedState = "stopped";
    cloud.state.slowMs = 100;
    expect(await (await device()).execute("off", "bravo", live())).toEqual({ ok: true });
    expect(bravo?.state).toBe("stopped");
    await stop();
  });
});

describe("an instance of EC2 that is reset", () => {
  it("is started again although the provider still shows it as running", async () => {
    const cloud = await startEc2();
    const bravo = cloud.state.instances.get("i-0b");
    if (bravo !== undefined) bravo.reportedState = "running";
    expect(await (await device()).execute("reset", "bravo", live())).toEqual({ ok: true });
    expect(bravo).toMatchObject({ state: "running", boots: 2 });
    await stop();
  });
});

describe("a private address of EC2", () => {
  it("counts as started only when the provider shows it", async () => {
    const cloud = await startEc2();
    const resource = { name: "ip", args: [], parameters: { address: "10.0.0.100" } };
    const alpha = onNode(await agentAt(listening.url, cluster, "private-address"), "alpha", resource);
    await alpha.status();
    cloud.state.lag = 0;
    const starting = alpha.start();
    cloud.state.lag = 3;
    expect(await starting).toEqual({ ok: true, state: "running" });
    expect(cloud.asked.filter((name) => name === "DescribeNetworkInterfaces").length).toBeGreaterThan(3);
    await stop();
  });
});

it.each(["stop protection", "instance store"] as const)(
  "the test of an instance names its %s, with which a fence fails",
  async (obstacle) => {
    Object.assign((await startEc2()).state.instances.get("i-0b") ?? {}, { obstacle });
    const power = await device();
    expect(await power.status("bravo", live())).toBe("unknown");
    expect(await power.problem?.("bravo", live())).toContain(obstacle);
    expect(await power.execute("off", "bravo", live())).toMatchObject({ ok: false });
    await stop();
  },
);

it.each([
  ["was deleted", true, [43], true],
  ["was never seen", false, [43], false],
  ["is gone with all others, as for a token of another project", true, [42, 43], false],
])("a server that %s", async (_, wasSeen, gone, ok) => {
  const { servers } = (await startHetzner()).state;
  const power = await device();
  if (wasSeen) await power.status("bravo", live());
  for (const id of gone) servers.delete(id);
  expect(await power.execute("reset", "bravo", live())).toMatchObject({ ok });
  expect(await power.status("bravo", live())).toBe(ok ? "off" : "unknown");
  await stop();
});
