// Tests the alerts at the beginning of a status: outages first, then missing protection, and none for a healthy cluster.
import { EMPTY_RECORD, type GroupView } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { placedStatus, sampleStatus } from "../../testkit/sample-status.js";
import { alertsOf, MOVE_MS } from "./alerts.js";
import { type ClusterStatus, statusDocument } from "./status-document.js";

const GROUP = "10.10.180.220/24/eth0:0";

const said = (status: ClusterStatus) => alertsOf(statusDocument(status));
const names = (status: ClusterStatus) => said(status).map(({ level, name }) => `${level} ${name}`);

/** A status in which no node runs the group. */
function down(
  changes: Partial<GroupView> = {},
  policy: Partial<ClusterStatus["policy"]> = {},
): ClusterStatus {
  const sample = sampleStatus();
  const groups = sample.policy.groups.map((group) => ({
    ...group,
    owner: undefined,
    state: "stopped" as const,
    why: "it failed on cluster1, and no node can take it",
    ...changes,
  }));
  return { ...sample, policy: { ...sample.policy, groups, ...policy } };
}

function without(name: string, reason: string): ClusterStatus {
  const sample = sampleStatus();
  const dead = { state: "dead", reason } as const;
  return {
    ...sample,
    nodes: sample.nodes.map((node) => (node.name === name ? { ...node, ...dead } : node)),
  };
}

it("a healthy cluster has no alerts", () => {
  expect(said(sampleStatus())).toEqual([]);
});

describe("a group that no node serves", () => {
  it("is an outage, which comes before all other alerts and has advice", () => {
    const [first, ...others] = said({ ...down({ state: "failed" }), problems: ["two nodes have one uuid"] });
    expect(first).toMatchObject({ level: "outage", name: "group-unserved", about: [GROUP] });
    expect(first?.text).toBe(`${GROUP} is down. Reason: it failed on cluster1, and no node can take it.`);
    expect(first?.advice).toContain(`systole cleanup ${GROUP}`);
    expect(others.map(({ name }) => name)).toEqual(["node-problem"]);
  });

  it("counts as moving for a minute, and then as an outage, even if the cluster is still in transition", () => {
    const moving = (ms: number) => ({ ...down({}, { stable: false }), unserved: new Map([[GROUP, ms]]) });
    expect(names(moving(MOVE_MS - 1))).toEqual(["outage group-moving"]);
    expect(names(moving(MOVE_MS))).toEqual(["outage group-unserved"]);
    expect(said(moving(MOVE_MS))[0]?.forMs).toBe(MOVE_MS);
  });

  it("is an outage at once if it has failed, even if it is about to be started again", () => {
    expect(names(down({ state: "failed" }, { stable: false }))).toEqual(["outage group-unserved"]);
    const failures = [{ node: "cluster1", count: 3, exhausted: true }];
    expect(names(down({ state: "starting", failures }, { stable: false }))).toEqual([
      "outage group-unserved",
    ]);
  });

  it("is no outage while it is left with a node that only another member hears", () => {
    const { policy } = down({ cause: "unheard", about: ["arbiter", "cluster1"] });
    expect(names({ ...without("cluster1", "silent"), policy })).toContain("degraded group-unseen");
    expect(names({ ...sampleStatus(), policy })).toEqual(["outage group-unserved"]);
  });

  it("shares one alert with all groups that have the same reason", () => {
    const status = down();
    const groups = Array.from({ length: 250 }, (_, at) =>
      status.policy.groups.map((group) => ({ ...group, key: `g${at}` })),
    ).flat();
    const [alert, ...others] = said({ ...status, policy: { ...status.policy, groups } });
    expect(others).toEqual([]);
    expect(alert?.about).toHaveLength(250);
    expect(alert?.text).toContain("g0, g1, g2, g3, g4 and 245 more");
  });

  it("is down only as far as a node without a quorum can see, because it may run on an unreachable one", () => {
    const isolation = {
      policy: "release",
      rule: "denied",
      serves: false,
      why: "no quorum",
      quorum: [],
    } as const;
    const status = { ...down({}, { isolation }), nodes: without("cluster1", "silent").nodes };
    expect(statusDocument(status).summary?.text).toBe(`${GROUP} is down, as far as master can see.`);
    expect(said(status).map(({ text }) => text)).toContain(
      "cluster1 is offline. Its heartbeats have stopped.",
    );
  });

  it("does not count as moving while it waits for a package manager, and can be moved", () => {
    const [alert] = said(down({ owner: "master", state: "starting", paused: true }, { stable: false }));
    expect(alert).toMatchObject({ name: "group-unserved", advice: expect.stringContaining("systole move") });
  });

  it("is no outage if the quorum names another node that has it", () => {
    const isolation = {
      policy: "release",
      rule: "denied",
      serves: false,
      why: "no other node is heard",
      quorum: [{ name: "witness", answer: { kind: "denied", holder: "cluster1" } }],
    } as const;
    const alerts = said(down({}, { isolation }));
    expect(alerts.map(({ name }) => name)).toEqual(["may-not-serve"]);
    expect(alerts[0]?.text).toContain("witness says that cluster1 holds it");
    const unknown = [{ name: "majority", answer: { kind: "denied" } }] as const;
    expect(names(down({}, { isolation: { ...isolation, quorum: unknown } }))).toContain(
      "outage group-unserved",
    );
  });

  it("is no outage in maintenance", () => {
    const record = { ...EMPTY_RECORD, maintenance: [GROUP] };
    expect(names(down({}, { record, coordinator: "master" }))).toEqual([
      "outage group-left-alone",
      "degraded maintenance",
    ]);
  });
});

describe("a group that runs on many nodes", () => {
  const copies = (change: (copy: GroupView) => Partial<GroupView>): ClusterStatus => {
    const { policy, ...status } = placedStatus();
    const groups = policy.groups.map((one) => (one.copyOf === "db" ? { ...one, ...change(one) } : one));
    return { ...status, policy: { ...policy, groups } };
  };

  it("is served as long as one copy runs", () => {
    expect(said(placedStatus())).toEqual([]);
    expect(names(copies(() => ({ state: "stopped", owner: undefined })))).toEqual(["outage group-unserved"]);
  });

  it("is degraded when one of its copies has failed", () => {
    const failed = ({ home }: GroupView) =>
      home === "bravo" ? { state: "failed" as const, why: "no licence" } : {};
    expect(said(copies(failed)).map(({ text }) => text)).toEqual([
      "db@bravo has failed. Reason: no licence.",
    ]);
  });

  it("needs a promoted copy if it is promotable", () => {
    const promotable = true as const;
    expect(said(copies(() => ({ promotable })))).toEqual([]);
    const [alert] = said(
      copies(({ role: _role, ...copy }) => ({ ...copy, role: undefined, promotable }) as never),
    );
    expect(alert).toMatchObject({ level: "outage", name: "group-unpromoted", about: ["db"] });
  });
});

describe("while every group is served, an alert reports", () => {
  it("a node that is silent or was stopped, with the consequence", () => {
    expect(said(without("cluster1", "silent"))[0]).toMatchObject({
      level: "degraded",
      name: "node-silent",
      text: "cluster1 is offline. Its heartbeats have stopped. No node can take over if master fails.",
    });
    expect(names(without("cluster1", "stopped"))).toEqual(["degraded node-stopped"]);
    expect(names(without("10.10.180.1", "silent"))).toEqual(["degraded ping-node-silent"]);
  });

  it("the keys as the likely cause, if a node was never reachable and frames have an unknown key", () => {
    const adviceWith = (generation: number, framesRefused: Record<string, number>) => {
      const status = without("cluster1", "silent");
      const nodes = status.nodes.map((node) => ({ ...node, generation }));
      return said({ ...status, nodes, counters: { ...status.counters, framesRefused } })[0]?.advice;
    };
    expect(adviceWith(0, { "unknown-key": 60 })).toContain("compare `systole keys status`");
    expect(adviceWith(0, {})).toContain("Check the machine cluster1");
    expect(adviceWith(7, { "unknown-key": 60 })).toContain("Check the machine");
  });

  it("a dead link, a quorum that does not answer, and a full disk", () => {
    const sample = sampleStatus();
    const links = [
      { name: "eth0", state: "up" },
      { name: "eth1", state: "dead" },
    ] as const;
    const status: ClusterStatus = {
      ...sample,
      nodes: sample.nodes.map((node) => (node.name === "cluster1" ? { ...node, links } : node)),
      quorums: [{ name: "witness", answers: false, reason: "connection refused" }],
      disks: [
        { holds: "state", path: "/s", reason: "the disk is full" },
        { holds: "journal", path: "/s/journal", reason: "the disk is full" },
      ],
    };
    expect(said(status).map(({ name, text }) => `${name}: ${text}`)).toEqual([
      "disk-full: master cannot write its state (/s) and its journal (/s/journal). Reason: the disk is full.",
      "link-dead: cluster1 is unreachable over eth1. Its other links still work.",
      "quorum-silent: The quorum witness is unreachable. Reason: connection refused.",
    ]);
  });

  it("a resource that has failed, and a node on which the group has failed too often", () => {
    const sample = sampleStatus();
    const groups = sample.policy.groups.map((group) => ({
      ...group,
      failures: [{ node: "cluster1", count: 3, exhausted: true }],
      resources: group.resources.map((one) =>
        one.name === "nginx" ? { ...one, state: "failed" as const, reason: "port 80 is taken" } : one,
      ),
    }));
    expect(names({ ...sample, policy: { ...sample.policy, groups } })).toEqual([
      "degraded resource-failed",
      "degraded group-failed-elsewhere",
    ]);
  });

  it("a node in standby and a cluster in maintenance, each with the command that ends it", () => {
    const sample = sampleStatus();
    const record = {
      ...EMPTY_RECORD,
      modes: { cluster1: "standby" as const },
      maintenance: "cluster" as const,
    };
    const alerts = said({ ...sample, policy: { ...sample.policy, record, coordinator: "master" } });
    expect(alerts.map(({ advice }) => advice)).toEqual([
      "Run `systole node online cluster1` to end that.",
      "Run `systole maintenance off` to end that.",
    ]);
  });
});

it("a node that is cut off reports that, and does not report its peers as silent", () => {
  const carriers = [{ interface: "eth0", state: "lost" }] as const;
  const health = { lateMs: 0, lateTimes: 0, carriers, cutOff: true };
  const alerts = said({ ...without("cluster1", "silent"), health });
  expect(alerts.map(({ name }) => name)).toEqual(["cut-off"]);
});

describe("a group that no other node would take over", () => {
  function withCopies(changes: Partial<GroupView>): ClusterStatus {
    const { policy, ...status } = placedStatus();
    const groups = policy.groups.map((one) => (one.key === "db@bravo" ? { ...one, ...changes } : one));
    return { ...status, policy: { ...policy, groups } };
  }

  it("has no standby that may be promoted", () => {
    expect(names(withCopies({}))).toEqual([]);
    expect(said(withCopies({ unfitToPromote: true })).map(({ text }) => text)).toEqual([
      "No node can take over db. Reason: its agent does not permit a promotion on bravo.",
    ]);
  });
});

it("shows a feature's words for a standby that it has asked for, and only during that standby", () => {
  const sample = {
    ...sampleStatus(),
    alerts: [
      { level: "degraded" as const, name: "node-standby", about: ["cluster1"], text: "for an update" },
    ],
  };
  const record = { ...EMPTY_RECORD, modes: { cluster1: "standby" as const } };
  expect(statusDocument(sample).alerts).toEqual([]);
  const policy = { ...sample.policy, coordinator: "master", record };
  expect(statusDocument({ ...sample, policy }).alerts).toEqual(sample.alerts);
});
