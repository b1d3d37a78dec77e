// The metrics of a sample status, and the counters after failures of a simulated cluster.
import { describe, expect, it } from "vitest";
import { alertsOf } from "../../node/status/alerts.js";
import { statusDocument } from "../../node/status/status-document.js";
import { placedStatus, sampleStatus } from "../../testkit/fake-cluster.js";
import { SimulatedJournals } from "../../testkit/simulated-clusters.js";
import { exposition } from "./exposition.js";
import { nodeMetrics } from "./metrics.js";
import { MoveCounters } from "./move-counters.js";
import { pacemakerMetrics } from "./pacemaker-metrics.js";

function linesOf(status: ReturnType<typeof sampleStatus>): readonly string[] {
  const document = statusDocument(status);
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
    for (const [index, entry] of [...journals.of(node)].entries()) counters.take(entry, index >= before);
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
