// The contract of `ClusterValues`, as a plugin gets them in a cluster of three composed nodes on a virtual clock.
import { randomBytes } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import authClassic from "@systole/auth-classic";
import { type Cluster, type ClusterModel, createCluster, OPERATION_TIMEOUT_MS } from "@systole/core";
import quorumMajority from "@systole/quorum-majority";
import { ClusterValues, definePlugin, pause, Transport } from "@systole/sdk";
import { type ClusterValuesSubject, contractFor, MemoryHub, VirtualClock } from "@systole/sdk/testkit";
import { describe, expect, it } from "vitest";
import { memoryHost, modelWith, signedWith } from "../memory-nodes.js";

const SETTLE_MS = 6000;
const LONGEST_MS = 120_000;
const { signal } = new AbortController();

function model(self: string, nodes: readonly string[]): ClusterModel {
  return modelWith(self, {
    nodes,
    timings: {
      keepaliveMs: 500,
      warnMs: 1000,
      deadMs: 2000,
      initialDeadMs: 4000,
      pingDeadMs: 2000,
      maxRetransmitDelayMs: 250,
    },
    groups: [],
    resources: [],
    operationTimeoutMs: OPERATION_TIMEOUT_MS,
    requestTimeoutMs: 15_000,
    plugins: [signedWith(), { use: "quorum-majority" }, { use: "medium" }],
    providers: { quorums: ["majority"] },
  });
}

class ComposedNodes {
  readonly clock = new VirtualClock();
  readonly hub = new MemoryHub();
  readonly values = new Map<string, ClusterValues>();
  readonly clusters: Cluster[] = [];

  constructor(readonly names: readonly string[]) {}

  /** Starts the nodes, and advances the clock until `test` has ended. */
  async run(test: () => Promise<void>): Promise<void> {
    for (const name of this.names) await this.start(name);
    const ended = pause(this.clock, SETTLE_MS, signal)
      .then(test)
      .then(() => true);
    for (let passedMs = 0; !(await Promise.race([ended, turn(false)])); passedMs += 20) {
      if (passedMs > LONGEST_MS) throw new Error("the test has not ended");
      this.clock.advance(20);
    }
  }

  subject(role: "leader" | "follower"): ClusterValuesSubject {
    const leader = this.clusters[0]?.view().agreement?.leader;
    const self = this.names.find((name) => (name === leader) === (role === "leader")) ?? "";
    const [one, other] = [self, this.names.findLast((name) => name !== self) ?? ""].map((name) =>
      this.values.get(name),
    );
    if (one === undefined || other === undefined) throw new Error(`the cluster has no ${role}`);
    const cutOff = () => {
      for (const name of this.names) {
        this.hub.cut(self, name);
        this.hub.cut(name, self);
      }
      return async () => {
        this.hub.heal();
        await pause(this.clock, SETTLE_MS, signal);
      };
    };
    return { one, other, cutOff };
  }

  private async start(name: string): Promise<void> {
    const create = (values: ClusterValues): Transport => {
      this.values.set(name, values);
      return this.hub.transport(name, "eth0");
    };
    const medium = definePlugin({
      name: "medium",
      runtimes: ["node"],
      register: (host) => host.provide(Transport, "memory", { inject: [ClusterValues], create }),
    });
    const host = { ...memoryHost(this.clock), randomBytes };
    const cluster = await createCluster(model(name, this.names), [authClassic, quorumMajority, medium], host);
    this.clusters.push(cluster);
    await cluster.start(signal);
  }
}

describe.each(["leader", "follower"] as const)("ClusterValues on a %s of three nodes", (role) => {
  it.each(contractFor("cluster-values").cases)("$name", async ({ run }) => {
    const nodes = new ComposedNodes(["alpha", "bravo", "charlie"]);
    await expect(nodes.run(() => run(nodes.subject(role)))).resolves.toBeUndefined();
  });
});

it("two nodes alone say that they cannot give the guarantee", async () => {
  const nodes = new ComposedNodes(["alpha", "bravo"]);
  await nodes.run(async () => {
    const { one } = nodes.subject("follower");
    const reason = one.whyUnavailable();
    expect(await one.compareAndSet("key", 0, "a", signal)).toEqual({ outcome: "not-done", reason });
    await expect(one.read("key", signal)).rejects.toThrow(reason);
  });
});
