// The contract of resource policies: each group runs on one node, its resources start in order, and it moves when it must.
import type { OperationResult, PolicyInit, ResourcePolicy } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectThat } from "./expectations.js";
import { expectVersionedJson } from "./plain-data.js";
import { GROUP, PolicyCluster, REST_MS } from "./policy-cluster.js";

export interface ResourcePolicySubject {
  readonly policy: ResourcePolicy;
}

/** All cases apply to every policy. */
export function resourcePolicyOffers(): readonly string[] {
  return [];
}

const ALL_RESOURCES = GROUP.resources.map(({ name }) => name);
const FAILED: OperationResult = { ok: false, kind: "error", reason: "it does not work" };

/** Starts two nodes, and waits until the group runs on `master`. */
function startCluster(policy: ResourcePolicy, init?: Partial<PolicyInit>): PolicyCluster {
  const cluster = new PolicyCluster(policy, init);
  cluster.run(REST_MS);
  expectRuns(cluster, { master: ALL_RESOURCES, cluster1: [] }, "at the start");
  return cluster;
}

function expectRuns(
  cluster: PolicyCluster,
  wanted: Readonly<Record<string, readonly string[]>>,
  when: string,
): void {
  for (const [node, resources] of Object.entries(wanted))
    expectEqual(cluster.runs(node), resources, `resources on ${node} ${when}`);
}

export const resourcePolicyContract: readonly ContractCase<ResourcePolicySubject>[] = [
  {
    id: "starts-at-home",
    name: "starts a group on its home node, each resource once and in order",
    async run({ policy }) {
      const cluster = startCluster(policy);
      expectEqual(cluster.log, ["+master 10.0.0.1", "+master nginx"], "starts");
    },
  },
  {
    id: "waits-for-agents",
    name: "reports a group as started only when its agents have started it, even if they are slow",
    async run({ policy }) {
      const cluster = new PolicyCluster(policy);
      cluster.operationMs = 3000;
      cluster.kill("cluster1");
      cluster.run(2 * REST_MS);
      expectRuns(cluster, { master: ALL_RESOURCES }, "with slow agents");
      expectEqual(cluster.view("master").groups[0]?.state, "started", "state of the group");
    },
  },
  {
    id: "rests",
    name: "neither starts nor stops anything while nothing changes, and reports that it is stable and why",
    async run({ policy }) {
      const cluster = startCluster(policy);
      const before = cluster.log.length;
      cluster.run(60_000);
      expectEqual(cluster.log.length, before, "starts and stops after a quiet minute");
      const { stable, why } = cluster.view("master");
      expectEqual(stable, true, "stable");
      expectThat(why !== "", "it does not report why it is stable");
    },
  },
  {
    id: "shows-who-holds",
    name: "shows the owner of every group on every node",
    async run({ policy }) {
      const cluster = startCluster(policy);
      for (const node of ["master", "cluster1"]) {
        const shown = cluster.view(node).groups.map(({ key, owner, state }) => ({ key, owner, state }));
        expectEqual(
          shown,
          [{ key: GROUP.key, owner: "master", state: "started" }],
          `groups as ${node} shows them`,
        );
      }
    },
  },
  {
    id: "takes-over",
    name: "takes over the group of a failed node",
    async run({ policy }) {
      const cluster = startCluster(policy);
      cluster.kill("master");
      cluster.run(REST_MS);
      expectRuns(cluster, { cluster1: ALL_RESOURCES }, "after its peer has failed");
    },
  },
  {
    id: "fails-back",
    name: "returns a group to its home node with failback on, after the other node has stopped it",
    async run({ policy }) {
      const cluster = startCluster(policy);
      cluster.kill("master");
      cluster.run(REST_MS);
      cluster.join("master");
      cluster.run(REST_MS);
      expectRuns(cluster, { master: ALL_RESOURCES, cluster1: [] }, "when the home node is back");
    },
  },
  {
    id: "stays",
    name: "leaves a group on its current node with failback off",
    async run({ policy }) {
      const cluster = startCluster(policy, { failback: "off" });
      cluster.kill("master");
      cluster.run(REST_MS);
      cluster.join("master");
      cluster.run(REST_MS);
      expectRuns(cluster, { master: [], cluster1: ALL_RESOURCES }, "when the home node is back");
    },
  },
  {
    id: "stands-by",
    name: "moves a group on standby: stops it in reverse order, starts it on the peer, then answers the operator",
    async run({ policy }) {
      const cluster = startCluster(policy);
      cluster.log.length = 0;
      cluster.request("master", { kind: "standby", set: "all" });
      cluster.run(REST_MS);
      const moves = ["-master nginx", "-master 10.0.0.1", "+cluster1 10.0.0.1", "+cluster1 nginx"];
      expectEqual(cluster.log, moves, "starts and stops");
      expectEqual(cluster.answer("master")?.ok, true, "the operator's answer");
    },
  },
  {
    id: "takes-on-request",
    name: "moves a group to the node on which an operator requests a takeover",
    async run({ policy }) {
      const cluster = startCluster(policy);
      cluster.request("cluster1", { kind: "takeover", set: "all" });
      cluster.run(REST_MS);
      expectRuns(cluster, { master: [], cluster1: ALL_RESOURCES }, "after the takeover");
      expectEqual(cluster.answer("cluster1")?.ok, true, "the operator's answer");
    },
  },
  {
    id: "releases",
    name: "stops its groups when the node is stopped, reports that once, and the peer takes them over",
    async run({ policy }) {
      const cluster = startCluster(policy);
      cluster.request("master", { kind: "stop" });
      cluster.run(REST_MS);
      expectEqual(
        cluster.outputs("master", "released").map(({ clean }) => clean),
        [true],
        "released",
      );
      expectRuns(cluster, { master: [], cluster1: ALL_RESOURCES }, "after the stop");
    },
  },
  {
    id: "keeps-what-does-not-stop",
    name: "does not start a group on the peer if it could not be stopped, and reports that it was not released cleanly",
    async run({ policy }) {
      const cluster = startCluster(policy);
      for (const name of ALL_RESOURCES) cluster.failures.set(`master stop ${name}`, FAILED);
      cluster.request("master", { kind: "stop" });
      cluster.run(REST_MS);
      expectEqual(cluster.runs("cluster1"), [], "resources on the peer");
      const clean = cluster.outputs("master", "released").some((released) => released.clean);
      expectEqual(clean, false, "released clean");
    },
  },
  {
    id: "moves-what-does-not-start",
    name: "runs a group on the peer when its home node cannot start it, and stops the part that was started",
    async run({ policy }) {
      const cluster = new PolicyCluster(policy);
      cluster.failures.set("master start nginx", FAILED);
      cluster.run(REST_MS);
      expectRuns(cluster, { master: [], cluster1: ALL_RESOURCES }, "after the failed start");
    },
  },
  {
    id: "gives-up",
    name: "gives up a group that no node can start, and stops the part that was started",
    async run({ policy }) {
      const cluster = new PolicyCluster(policy);
      for (const node of ["master", "cluster1"]) cluster.failures.set(`${node} start nginx`, FAILED);
      cluster.run(5 * REST_MS);
      expectThat(
        cluster.starts <= 100,
        `${cluster.starts} starts were tried within ${(5 * REST_MS) / 1000} s`,
      );
      expectRuns(cluster, { master: [], cluster1: [] }, "when no node can start the group");
    },
  },
  {
    id: "fences-first",
    name: "does not take over from an unreachable node until the fence device has reported success",
    async run({ policy }) {
      const cluster = startCluster(policy, { fencing: true });
      cluster.fence = undefined;
      cluster.kill("master");
      cluster.run(REST_MS);
      expectThat(cluster.fenced.includes("master"), "fencing of the silent node was not requested");
      expectRuns(cluster, { cluster1: [] }, "while the fence device has not answered");
    },
  },
  {
    id: "believes-the-fence",
    name: "takes over when fencing succeeds, and not when it fails",
    async run({ policy }) {
      const outcomes = [
        { fence: { ok: true }, runs: ALL_RESOURCES },
        { fence: { ok: false, kind: "error", reason: "no power switch" }, runs: [] },
      ] as const;
      for (const { fence, runs } of outcomes) {
        const cluster = startCluster(policy, { fencing: true });
        cluster.fence = fence;
        cluster.kill("master");
        cluster.run(REST_MS);
        expectRuns(cluster, { cluster1: runs }, `when fencing has ${fence.ok ? "succeeded" : "failed"}`);
      }
    },
  },
  {
    id: "survives-garbage",
    name: "survives unexpected reports, invalid messages and an invalid saved state",
    async run({ policy }) {
      for (const restored of [null, 7, "x", [], { epochs: "all" }, { version: 99 }])
        startCluster(policy, { restored });
      const cluster = startCluster(policy);
      const message = { fields: [] };
      cluster.step("master", { kind: "agent.reported", id: 4711, result: FAILED });
      cluster.step("master", { kind: "fence.reported", id: 4711, result: { ok: true } });
      cluster.step("master", { kind: "message.delivered", from: "cluster1", message });
      cluster.step("master", { kind: "status.heard", from: "nobody", message });
      cluster.run(REST_MS);
      expectRuns(cluster, { master: ALL_RESOURCES, cluster1: [] }, "after invalid input");
    },
  },
  {
    id: "same-in-same-out",
    name: "returns the same outputs for the same inputs",
    async run({ policy }) {
      const transcript = () => {
        const cluster = startCluster(policy);
        cluster.request("master", { kind: "standby", set: "all" });
        cluster.run(REST_MS);
        return JSON.stringify(cluster.node("master").outputs);
      };
      expectThat(transcript() === transcript(), "two runs with the same inputs gave different outputs");
    },
  },
  {
    id: "snapshot-is-json",
    name: "returns a snapshot that is JSON with a version",
    async run({ policy }) {
      expectVersionedJson(startCluster(policy).node("master").machine.snapshot(), "the snapshot");
    },
  },
];
