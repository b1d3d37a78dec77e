// The shipped alert rules under `promtool test rules`. Clusters are healthy for ten minutes, then something happens; each case lists every alert
// that fires at any time. web.lab.test.ts shows that real nodes export such series.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

const RULES = fileURLToPath(new URL("../../../packaging/monitoring/systole.rules.yml", import.meta.url));
/** Samples are 15 s apart. */
const BEFORE = 40;
const AFTER = 80;

/** What Prometheus has of a target at one time: values by series. */
type Scrape = Readonly<Record<string, number>>;
/** The labels of a target, and its scrape at each step; steps before the fault are negative. */
type Target = readonly [labels: string, scrapeAt: (step: number) => Scrape];

const UNREACHABLE: Scrape = { "up{}": 0 };
const NO_DAEMON: Scrape = { "up{}": 1, "systole_up{}": 0 };
const DROPPED: Scrape = {};
const BRAVO_DEAD: Scrape = {
  'systole_node_state{node="bravo",state="dead"}': 1,
  'systole_link_up{node="bravo"}': 0,
};

/** A node of `cluster`, with the group `web` on this node, on another one, or on none. */
function node(cluster: string, web: "here" | "there" | "nowhere" | "disabled", more: Scrape = {}): Scrape {
  return {
    "up{}": 1,
    "systole_up{}": 1,
    [`systole_cluster_info{systole_cluster="${cluster}"}`]: 1,
    [`systole_config_info{digest="${cluster}"}`]: 1,
    'systole_group_serving{group="cache",copies="yes"}': 1,
    'systole_group_served{group="cache"}': 1,
    ...(web !== "disabled" && {
      'systole_group_serving{group="web"}': Number(web === "here"),
      'systole_group_served{group="web"}': Number(web !== "nowhere"),
    }),
    ...more,
  };
}

type Later = Scrape | ((step: number) => Scrape);

/** Two nodes, of which the first serves `web` until step 0. */
function pair(
  name: string,
  first: Later = node(name, "here"),
  second: Later = node(name, "there"),
  labels = 'job="ha"',
  host = name,
): readonly Target[] {
  return [first, second].map((later, index) => [
    `${labels},instance="${host}${index + 1}"`,
    (step) =>
      step < 0
        ? node(name, index === 0 ? "here" : "there")
        : typeof later === "function"
          ? later(step)
          : later,
  ]);
}

const always = (labels: string, scrape: Scrape): Target => [labels, () => scrape];

function seriesOf([labels, scrapeAt]: Target): readonly object[] {
  const scrapes = Array.from({ length: BEFORE + AFTER + 1 }, (_, index) => scrapeAt(index - BEFORE));
  return [...new Set(scrapes.flatMap((scrape) => Object.keys(scrape)))].map((name) => ({
    series: name.replace("{", `{${labels},`),
    values: scrapes
      .map((scrape, index) => scrape[name] ?? (name in (scrapes[index - 1] ?? {}) ? "stale" : "_"))
      .join(" "),
  }));
}

/** `alerts`: each as `NAME JOB CLUSTER COUNT`, with `-` for no label. They must all still fire at the end. */
function expectAlerts(targets: readonly Target[], ...alerts: readonly string[]): void {
  const samples = alerts.map((alert) => {
    const [name, ...rest] = alert.split(" ");
    const labels = ["job", "systole_cluster"].flatMap((label, index) =>
      rest[index] === "-" ? [] : `,${label}="${rest[index]}"`,
    );
    return { labels: `{alertname="Systole${name}"${labels.join("")}}`, value: Number(rest[2] ?? 1) };
  });
  const checks = ['ALERTS{alertstate="firing"}', 'last_over_time(ALERTS{alertstate="firing"}[1h])'].map(
    (fired) => ({
      expr: `count by (alertname, job, systole_cluster) (${fired})`,
      eval_time: `${(BEFORE + AFTER) * 15}s`,
      exp_samples: samples,
    }),
  );
  const test = { interval: "15s", input_series: targets.flatMap(seriesOf), promql_expr_test: checks };
  const input = JSON.stringify({ rule_files: [RULES], evaluation_interval: "15s", tests: [test] });
  const { stdout, stderr } = spawnSync("sh", ["-c", "cat | promtool test rules /dev/stdin"], {
    input,
    encoding: "utf8",
  });
  expect(stdout + stderr).toContain("SUCCESS");
}

it("all daemons are down", () => {
  expectAlerts(pair("shop", NO_DAEMON, NO_DAEMON), "ClusterDown ha shop", "DaemonDown ha shop 2");
});

it("all machines are down", () => {
  expectAlerts(pair("shop", UNREACHABLE, UNREACHABLE), "ClusterDown ha shop", "ScrapeFails ha shop 2");
});

it("all machines have been down since Prometheus started", () => {
  const targets = ["a", "b"].map((host) => always(`job="systole",instance="${host}"`, UNREACHABLE));
  const foreign = always('job="node",instance="a"', UNREACHABLE);
  expectAlerts([...targets, foreign], "ClusterDown systole -", "ScrapeFails systole - 2");
});

it("service discovery drops all machines", () => {
  expectAlerts(pair("shop", DROPPED, DROPPED), "ClusterDown ha shop", "NotScraped - -");
});

it("one machine is down, and the other takes over", () => {
  const takesOver = (step: number): Scrape => node("shop", step === 0 ? "nowhere" : "here", BRAVO_DEAD);
  expectAlerts(pair("shop", UNREACHABLE, takesOver), "ScrapeFails ha shop", "NodeDead ha shop");
});

it("one machine has been down since Prometheus started", () => {
  const targets = [
    always('job="systole",instance="a"', node("shop", "here")),
    always('job="systole",instance="b"', UNREACHABLE),
  ];
  expectAlerts(targets, "ScrapeFails systole -");
});

it("the node that serves cannot be scraped", () => {
  expectAlerts(pair("shop", UNREACHABLE), "ScrapeFails ha shop");
});

it("one scrape of all nodes fails", () => {
  const once = (web: "here" | "there") => (step: number) => (step === 0 ? UNREACHABLE : node("shop", web));
  expectAlerts(pair("shop", once("here"), once("there")));
});

it.each(["former", "new"])("a switchover, whose %s node is scraped 45 s later than the other", (late) => {
  const former = (step: number): Scrape => node("shop", late === "former" && step < 3 ? "here" : "there");
  const next = (step: number): Scrape => ({
    ...node("shop", late === "new" && step < 3 ? "there" : "here"),
    'systole_moves_total{group="web"}': 1,
  });
  expectAlerts(pair("shop", former, next));
});

it("a group is disabled", () => {
  expectAlerts(pair("shop", node("shop", "disabled"), node("shop", "disabled")));
});

it("a group with copies loses one, and then the last", () => {
  const without = (served: number): Scrape => ({
    'systole_group_serving{group="cache",copies="yes"}': 0,
    'systole_group_served{group="cache"}': served,
  });
  expectAlerts(pair("shop", node("shop", "here", without(1))));
  expectAlerts(
    pair("shop", node("shop", "here", without(0)), node("shop", "there", without(0))),
    "GroupUnserved ha shop",
  );
});

it("a cluster is renamed, a node is removed, and a port goes back to ha_cluster_exporter", () => {
  expectAlerts(pair("shop", node("store", "here"), node("store", "there")));
  expectAlerts(pair("shop", undefined, DROPPED));
  expectAlerts([...pair("shop", { "up{}": 1 }, { "up{}": 1 }), ...pair("mail")]);
});

it.each([
  { apart: "their names, in one job", other: "mail", labels: 'job="ha"', host: "mail" },
  { apart: "their jobs alone", other: "shop", labels: 'job="other"', host: "shop" },
  { apart: "a label `cluster` alone", other: "shop", labels: 'job="ha",cluster="west"', host: "shop" },
])("two clusters with the same groups and nodes differ in $apart", ({ other, labels, host }) => {
  const beside = (first?: Scrape, second?: Scrape): readonly Target[] => [
    ...pair("shop", first, second),
    ...pair(other, undefined, undefined, labels, host),
  ];
  expectAlerts(beside());
  expectAlerts(beside(node("shop", "nowhere"), node("shop", "nowhere")), "GroupUnserved ha shop");
  expectAlerts(beside(undefined, node("shop", "here")), "GroupServedTwice ha shop");
  expectAlerts(
    beside(NO_DAEMON, UNREACHABLE),
    "ClusterDown ha shop",
    "DaemonDown ha shop",
    "ScrapeFails ha shop",
  );
  expectAlerts(beside(DROPPED, DROPPED), "ClusterDown ha shop");
});

it("two clusters have the same label `cluster`, and the same dead node", () => {
  const targets = ["shop", "mail"].flatMap((name) =>
    pair(name, node(name, "here", BRAVO_DEAD), UNREACHABLE, 'job="ha",cluster="prod"'),
  );
  expectAlerts(targets, "NodeDead ha shop", "NodeDead ha mail", "ScrapeFails ha shop", "ScrapeFails ha mail");
});

it("each lesser fault has its alert", () => {
  const faulty = (step: number): Scrape =>
    node("shop", "here", {
      'systole_link_up{node="bravo"}': 0,
      "systole_witness_up{}": 0,
      "systole_fence_device_up{}": 0,
      'systole_replica_lag_bytes{group="db",node="bravo"}': 2 ** 27,
      "systole_heartbeats_late_total{}": step,
      'systole_moves_total{group="web"}': step,
      'systole_config_info{digest="other"}': 1,
      'systole_attention{code="node-silent"}': 1,
    });
  const names =
    "LinkDown WitnessDown FenceDeviceDown StandbyLags HeartbeatsLate Flapping ConfigurationsDiffer Attention";
  expectAlerts(
    [...pair("shop", faulty), ...pair("mail")],
    ...names.split(" ").map((name) => `${name} ha shop`),
  );
});
