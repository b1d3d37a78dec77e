// The metrics of a sample status, and the counters after failures of a simulated cluster.
import { EMPTY_RECORD } from "@systole/core/ports";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { alertsOf } from "../../../daemon/src/node/status/alerts.js";
import { statusDocument } from "../../../daemon/src/node/status/status-document.js";
import type { StatusDocument } from "../../../daemon/src/node/status/status-schema.js";
import { placedStatus, sampleStatus } from "../../../daemon/src/testkit/sample-status.js";
import { SimulatedJournals } from "../../../test/src/sim/journaled-clusters.js";
import { exposition } from "./exposition.js";
import { nodeMetrics } from "./metrics.js";
import { MoveCounters } from "./move-counters.js";
import { pacemakerAgents, pacemakerMetrics } from "./pacemaker-metrics.js";

type Group = StatusDocument["groups"][number];

function linesOf(
  status: ReturnType<typeof sampleStatus>,
  changes: Partial<StatusDocument> = {},
): readonly string[] {
  const document = { ...statusDocument(status), ...changes };
  const seen = { status: { ...document, alerts: alertsOf(document) }, version: "1.2.3", pid: 7 };
  return exposition([...nodeMetrics(seen), ...pacemakerMetrics(document, true)]).split("\n");
}

it("values of labels are escaped, and infinite values have Prometheus' names", () => {
  const samples = [{ labels: { a: 'x"\\\n', b: undefined }, value: Number.NEGATIVE_INFINITY }];
  expect(exposition([{ name: "m", type: "gauge", help: "h", samples }])).toBe(
    String.raw`# HELP m h
# TYPE m gauge
m{a="x\"\\\n"} -Inf
`,
  );
});

it("a status becomes metrics of Systole and of ha_cluster_exporter", () => {
  expect(linesOf(sampleStatus())).toEqual(
    expect.arrayContaining([
      'systole_build_info{node="master",version="1.2.3"} 1',
      'systole_group_serving{group="10.10.180.220/24/eth0:0"} 1',
      'systole_node_state{node="cluster1",state="active"} 1',
      'systole_node_state{node="cluster1",state="dead"} 0',
      'systole_link_up{node="cluster1",medium="eth0"} 1',
      "systole_quorate 1",
      'systole_cluster_info{systole_cluster="cluster1+master"} 1',
      'ha_cluster_corosync_member_votes{node_id="2",node="master",local="true"} 1',
      'ha_cluster_pacemaker_nodes{node="cluster1",type="member",status="dc"} 1',
      'ha_cluster_pacemaker_nodes{node="master",type="member",status="dc"} 0',
      'ha_cluster_pacemaker_nodes{node="10.10.180.1",type="ping",status="online"} 1',
      'ha_cluster_pacemaker_resources{node="master",resource="nginx",agent="nginx",group="10.10.180.220/24/eth0:0",role="started",managed="true",status="active"} 1',
      "ha_cluster_pacemaker_stonith_enabled 1",
      "ha_cluster_corosync_quorate 1",
    ]),
  );
});

it("a group with copies is one group, and its promoted copy counts", () => {
  const lines = linesOf(placedStatus());
  expect(lines).toContain('systole_group_serving{group="db",copies="yes"} 1');
  expect(lines).toContain('systole_group_serving{group="web"} 0');
});

it("a group counts as served on the node that answers while it is changed or handed over", () => {
  const status = sampleStatus({ owner: "cluster1" });
  const groups = status.policy.groups.map((group) => ({
    ...group,
    state: "starting" as const,
    servedBy: status.self,
  }));
  const lines = linesOf({ ...status, policy: { ...status.policy, groups } });
  expect(lines).toContain('systole_group_served{group="10.10.180.220/24/eth0:0"} 1');
  expect(lines).toContain('systole_group_serving{group="10.10.180.220/24/eth0:0"} 1');
});

it("a group that a peer has started is served, until that peer is dead", () => {
  const status = sampleStatus({ owner: "cluster1" });
  const served = 'systole_group_served{group="10.10.180.220/24/eth0:0"}';
  expect(linesOf(status)).toContain(`${served} 1`);
  const nodes = status.nodes.map((node) =>
    node.name === "cluster1" ? { ...node, state: "dead" as const } : node,
  );
  expect(linesOf({ ...status, nodes })).not.toContain(`${served} 1`);
  const summary = { state: "outage" as const, text: "", down: ["10.10.180.220/24/eth0:0"], unmonitored: [] };
  expect(linesOf({ ...status, nodes }, { summary })).toContain(`${served} 0`);
});

it("a group that runs is not served in an outage, and has no sample while it is not monitored", () => {
  const group = "10.10.180.220/24/eth0:0";
  const samples = (down: string[], unmonitored: string[]) =>
    linesOf(sampleStatus(), { summary: { state: "outage", text: "", down, unmonitored } }).filter((line) =>
      line.startsWith("systole_group_served{"),
    );
  expect(samples([group], [])).toEqual([`systole_group_served{group="${group}"} 0`]);
  expect(samples([], [group])).toEqual([]);
});

describe("the labels of ha_cluster_exporter", () => {
  const copy = (home: string, state: Group["state"], more: Partial<Group> = {}): Group => ({
    key: `db@${home}`,
    copyOf: "db",
    promotable: true,
    home,
    owner: home,
    state,
    epoch: 1,
    why: "",
    resources: [{ name: "store", agent: "ocf", state }],
    ...more,
  });

  it("name the clone and the roles of its copies, and have one series for all stopped copies", () => {
    const groups = [
      copy("a", "started", { role: "promoted" }),
      copy("b", "started"),
      copy("c", "stopped"),
      copy("d", "stopped", { owner: null }),
    ];
    const line = (node: string, role: string, value: number): string =>
      `ha_cluster_pacemaker_resources{node="${node}",resource="store",agent="ocf",group="db",clone="db",role="${role}",managed="true",status="active"} ${value}`;
    expect(linesOf(sampleStatus(), { groups }).filter((one) => one.includes('status="active"'))).toEqual([
      line("a", "master", 1),
      line("b", "slave", 1),
      line("", "stopped", 0),
    ]);
  });

  it("name agents by class, and tell none of their arguments", () => {
    const given = {
      ocf: ["heartbeat", "pgsql"],
      systemd: ["cron.service"],
      lsb: ["exim4", "secret"],
      nginx: ["secret"],
    };
    const members = Object.keys(given).map((agent) => ({ name: `of-${agent}`, agent }));
    const resources = Object.entries(given).map(([agent, args]) => ({
      name: `of-${agent}`,
      args,
      parameters: {},
    }));
    const agents = pacemakerAgents({ groups: [{ key: "all", home: "a", resources: members }], resources });
    const groups = [
      copy("a", "started", { resources: [{ name: "of-ocf#2", agent: "ocf", state: "started" }] }),
    ];
    const settings = {
      cluster: "shop",
      peers: [],
      digest: "",
      keepaliveMs: 1,
      warnMs: 1,
      deadMs: 1,
      quorums: [],
      migrationThresholds: {},
      agents,
    };
    const families = pacemakerMetrics({ ...statusDocument(sampleStatus()), groups }, true, settings);
    expect(exposition(families)).toContain('resource="of-ocf#2",agent="ocf::heartbeat:pgsql"');
    expect(agents).toEqual({
      "of-ocf": "ocf::heartbeat:pgsql",
      "of-systemd": "systemd:cron",
      "of-lsb": "lsb:exim4",
    });
  });

  it("are never the same for two series, whatever the status", async () => {
    const name = fc.constantFrom("master", "cluster1", 'a"b');
    const state = fc.constantFrom("stopped", "starting", "started", "stopping", "failed", "unknown");
    const resources = fc.array(fc.record({ name, agent: name, state }), { maxLength: 2 });
    const group = fc
      .tuple(
        name,
        state,
        fc.record(
          { copyOf: name, owner: fc.option(name), role: fc.constant("promoted" as const), resources },
          { requiredKeys: [] },
        ),
      )
      .map((parts) => copy(...parts));
    const wish = fc.record({ kind: fc.constantFrom("move", "ban"), group: name, node: name });
    const record = fc.array(wish).map((wishes) => ({
      ...EMPTY_RECORD,
      wishes,
      maintenance: [],
      disabled: [],
      conflicts: [],
      agreedConfiguration: false,
    }));
    const quorums = fc.array(fc.record({ name, answers: fc.boolean() }));
    await fc.assert(
      fc.property(
        fc.array(group),
        fc.option(record, { nil: undefined }),
        quorums,
        (groups, record, quorums) => {
          // For Prometheus, an empty label is no label.
          const series = linesOf(sampleStatus(), { groups, record, quorums }).map((line) =>
            line.replace(/ \S+$|\w+="",?/g, ""),
          );
          expect(new Set(series).size).toBe(series.length);
        },
      ),
    );
  });
});

describe("the counters", () => {
  const SCENE = "cluster alpha bravo, around nothing, deadtime 1s, keepalive 100ms, auto_failback on";

  function countersAfter(fault: (journals: SimulatedJournals) => void, node: string): readonly string[] {
    const journals = SimulatedJournals.ofScene(SCENE);
    for (const name of journals.cluster.names) journals.cluster.start(name);
    journals.cluster.run(5000);
    const before = [...journals.of(node)].length;
    fault(journals);
    journals.cluster.run(3000);
    const counters = new MoveCounters();
    for (const entry of journals.of(node).slice(before)) counters.take(entry);
    return exposition(counters.families(["web"])).split("\n");
  }

  it("tell a failover, its cause and how long no node served the group", () => {
    const lines = countersAfter(({ cluster }) => cluster.kill("alpha", true), "bravo");
    expect(lines).toContain('systole_moves_total{group="web",reason="node-lost"} 1');
    expect(lines).toContain('systole_move_duration_seconds_bucket{kind="failover",le="0.5"} 0');
    expect(lines).toContain('systole_move_duration_seconds_bucket{kind="failover",le="2.5"} 1');
    const [, seconds] = /unserved_seconds_total\{group="web"\} (\S+)/.exec(lines.join("\n")) ?? [];
    expect(Number(seconds)).toBeGreaterThan(0.8);
  });

  it("do not count the first start, before `systole web` ran", () => {
    const lines = countersAfter(() => undefined, "alpha");
    expect(lines).toContain('systole_group_unserved_seconds_total{group="web"} 0');
    expect(lines.filter((line) => line.startsWith("systole_moves_total"))).toEqual([]);
  });
});
