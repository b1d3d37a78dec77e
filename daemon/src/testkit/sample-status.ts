// Samples of what a cluster reports.
import type { FenceDesk } from "@systole/core";
import type { GroupView, NodeView } from "@systole/core/ports";
import type { ClusterStatus } from "../node/status/status-document.js";

function node(name: string, changes: Partial<NodeView> = {}): NodeView {
  return {
    name,
    kind: "normal",
    state: "active",
    reason: "started",
    generation: 12,
    dialect: "systole",
    links: [{ name: "eth0", state: "up" }],
    heardAtMs: 1000,
    ...changes,
  };
}

/** Two nodes, a gateway, and the group of the seed files, which runs on its home node. */
export function sampleStatus(changes: { owner?: string | undefined; stable?: boolean } = {}): ClusterStatus {
  const owner = "owner" in changes ? changes.owner : "master";
  return {
    self: "master",
    nodes: [
      node("master"),
      node("cluster1", { dialect: "heartbeat", generation: 7 }),
      node("10.10.180.1", { kind: "ping", state: "ping", dialect: "unknown", generation: 0 }),
    ],
    policy: {
      stable: changes.stable ?? true,
      why: "every group is at home",
      groups: [
        {
          key: "10.10.180.220/24/eth0:0",
          home: "master",
          owner,
          state: "started",
          epoch: 3,
          why: "master is its home and is active",
          resources: [
            { name: "10.10.180.220/24/eth0:0", agent: "ipaddr", state: "started" },
            { name: "nginx", agent: "nginx", state: "started" },
          ],
        },
      ],
    },
    counters: { framesSent: 120, framesReceived: 240, framesRefused: { mismatch: 2 } },
  };
}

/** Groups with placement: `web` with one owner, and `db` with copies on three of four nodes, of which one is promoted. */
export function placedStatus(): ClusterStatus {
  const { policy, ...status } = sampleStatus();
  const site = { key: "web", home: "alpha", owner: "bravo", state: "started", epoch: 4 } as const;
  const copy = (home: string, changes: Partial<GroupView> = {}): GroupView => ({
    key: `db@${home}`,
    copyOf: "db",
    home,
    owner: home,
    state: "started",
    epoch: 1,
    why: "one of its instances runs on each node that it may run on",
    resources: home === "master" ? [{ name: "store", agent: "ocf", state: "started" }] : [],
    ...changes,
  });
  return {
    ...status,
    policy: {
      ...policy,
      coordinator: "alpha",
      groups: [
        { ...site, why: "alpha is offline; bravo was the only node that could run it", resources: [] },
        copy("master", { role: "promoted" }),
        copy("bravo"),
        copy("charlie", { state: "starting", why: "its start takes longer than usual" }),
        copy("delta", { owner: undefined, state: "stopped", why: "delta is in standby" }),
      ],
    },
  };
}

/** Fence devices of which one can fence cluster1, and a history with one entry. */
export function sampleFencing(): FenceDesk {
  const levels = [["rack"], ["left", "right"]];
  return {
    action: "reset",
    nodes: () => [{ node: "cluster1", levels, delayMs: 3000 }],
    devices: () =>
      Promise.resolve([
        { name: "rack", nodes: ["master", "cluster1"] },
        { name: "left", nodes: [], problem: "the list of its nodes took longer than 10000 ms" },
      ]),
    test: (node) =>
      Promise.resolve({
        node,
        ok: true,
        devices: [
          { device: "rack", level: 1, lists: true, status: "on" },
          { device: "left", level: 2, lists: false, status: "unknown", problem: "no route" },
        ],
      }),
    questions: () => ["cluster1"],
    history: () => [
      {
        atWallMs: Date.UTC(2026, 0, 2, 3, 4, 5),
        node: "cluster1",
        by: "master",
        ok: true,
        how: "off by rack, whose status says so",
        why: "cluster1 is offline, and may still run its groups",
        tookMs: 2300,
        steps: [{ device: "rack", action: "off", ok: true, verified: true, tookMs: 2100 }],
      },
    ],
  };
}
