// `systole web` on two real nodes, asked with a password by Prometheus, whose alerts fire when no node serves the group and when none answers.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { NODE_NAMES } from "../lab-kit/cluster-files.js";
import { describeInLab, openStarted, settledOn } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { WEB } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { waitFor } from "../lab-kit/wait.js";

const RULES = fileURLToPath(new URL("../../../packaging/monitoring/systole.rules.yml", import.meta.url));
const TARGETS = ["10.10.180.221:9664", "10.10.180.222:9664"];
/** Of the password "secret". */
const HASH = "$2b$04$u87AKBzuoZkfNrF99Dws6.yAFNTpuL8Oggycsq5KRS2CJYUE7uVEW";
const PROMETHEUS = `global: { scrape_interval: 1s, evaluation_interval: 1s }
rule_files: [${RULES}]
scrape_configs:
  - job_name: systole
    basic_auth: { username: prometheus, password: secret }
    static_configs: [{ targets: [${TARGETS.join(", ")}], labels: { cluster: prod } }]
`;
const BOARD = new URL("../../../packaging/monitoring/grafana-dashboard.json", import.meta.url);
/** The values of the board's variables. */
const CHOSEN: Readonly<Record<string, string>> = {
  job: "systole",
  cluster: "prod",
  instance: TARGETS.join("|"),
};
const NGINX_CONF = "/etc/nginx/nginx.conf";

describeInLab("systole web", () => {
  let lab: Lab;
  let directory: string;

  beforeAll(async () => {
    if (!existsSync("/usr/bin/prometheus"))
      throw new Error("prometheus is not installed: run `npm run setup -- --comparison`");
    directory = mkdtempSync(join(tmpdir(), "systole-prometheus-"));
    writeFileSync(join(directory, "prometheus.yml"), PROMETHEUS);
    lab = await openStarted();
    for (const name of NODE_NAMES) {
      const node = lab.node(name);
      node.write([{ path: "/etc/ha.d/web.yml", text: `basic_auth_users: { prometheus: "${HASH}" }\n` }]);
      const options = ["--listen", ":9664", "--web-config", "/etc/ha.d/web.yml"];
      node.host.spawn([process.execPath, LAUNCHER, "web", ...options], ["ignore", "ignore", "inherit"]);
    }
    const options = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`];
    lab.client.spawn(["prometheus", ...options, "--log.level=error"], ["ignore", "inherit", "inherit"]);
  });
  afterAll(async () => {
    await lab.close();
    rmSync(directory, { recursive: true, force: true });
  });

  const ask = async (path: string): Promise<string> => {
    const script = `fetch("http://127.0.0.1:9090/api/v1/${path}").then((one) => one.text()).then(console.log, () => console.log(""))`;
    return (await lab.client.run([process.execPath, "-e", script])).stdout;
  };
  let shown = "";
  const until = (what: string, path: string, expected: RegExp): Promise<unknown> =>
    waitFor(what, async () => expected.test((shown = await ask(path))) || undefined, {
      timeoutMs: 120_000,
      everyMs: 500,
      describe: () => shown,
    });

  it("tells Prometheus which node serves the group", async () => {
    const query = encodeURIComponent("sum by (group) (systole_group_serving)");
    await until("one node serves", `query?query=${query}`, /"value":\[[\d.]+,"1"\]/);
    await until(
      "both nodes answer",
      `query?query=${encodeURIComponent("sum(systole_up)")}`,
      /"value":\[[\d.]+,"2"\]/,
    );
    expect(await ask("rules")).not.toContain('"health":"err"');
  });

  it("has the same digest of the configuration on both nodes, although their ha.cf differ in an address", async () => {
    const query = encodeURIComponent("count by (digest) (systole_config_info)");
    expect(await ask(`query?query=${query}`)).toMatch(/"value":\[[\d.]+,"2"\]/);
  });

  it("makes its alert fire when no node can serve the group", async () => {
    await lab.systole("master", "standby");
    await settledOn(lab, "cluster1");
    for (const name of NODE_NAMES) lab.node(name).write([{ path: NGINX_CONF, text: "broken\n" }]);
    // The nginx of master may still drain, and could serve again.
    for (const name of NODE_NAMES) await lab.node(name).host.run(["sh", "-c", "kill $(cat /run/nginx.pid)"]);
    const firing = /"SystoleGroupUnserved"[^}]*}[^]*"state":"firing"/;
    await until("the alert", "alerts", firing);
    expect(await ask("alerts")).toContain("systole explain");
  });

  it("has data for every query of the Grafana board, after a move and a failure", async () => {
    const { panels } = JSON.parse(readFileSync(BOARD, "utf8")) as {
      panels: { targets?: { expr: string }[] }[];
    };
    const queries = panels.flatMap(({ targets = [] }) =>
      targets.map(({ expr }) =>
        expr.replace(/\$__\w+/, "5m").replace(/\$(\w+)/g, (_, name: string) => CHOSEN[name] ?? name),
      ),
    );
    expect(queries.length).toBeGreaterThan(10);
    expect(queries.filter((query) => !query.includes('{job="systole", cluster="prod", instance=~'))).toEqual(
      [],
    );
    for (const query of queries) await until(query, `query?query=${encodeURIComponent(query)}`, /"value":/);
  });

  it("has every metric that the alert rules use, except for the witness, fence device and database that this cluster lacks", async () => {
    const known = await ask("metadata");
    const used = readFileSync(RULES, "utf8").match(/systole_(?!cluster\b)\w+/g) ?? [];
    expect(used.filter((name) => !known.includes(`"${name}"`))).toEqual([
      "systole_witness_up",
      "systole_fence_device_up",
      "systole_replica_lag_bytes",
    ]);
  });

  it("gives Prometheus no series twice, and no rule an error", async () => {
    const own = await lab.client.must(["curl", "-fs", "127.0.0.1:9090/metrics"]);
    expect(own).toContain("prometheus_target_scrapes_sample_duplicate_timestamp_total 0\n");
    expect(own).toMatch(/^prometheus_rule_evaluation_failures_total\S* 0$/m);
  });

  it(
    "makes an alert name the cluster when one daemon and the other machine are gone",
    { tags: "soak" },
    async () => {
      await lab.node("master").killHard();
      await lab.inject({ kind: "pull-cable", node: "cluster1" });
      const query =
        'ALERTS{alertname="SystoleClusterDown",alertstate="firing",cluster="prod",systole_cluster="cluster1+master"}';
      await until("the alert", `query?query=${encodeURIComponent(query)}`, /"value":/);
      expect(await ask("alerts")).toContain("No daemon of the cluster cluster1+master answers.");
    },
  );
});

describeInLab("systole web on a cluster with copies", { tags: "soak" }, () => {
  const apply = `groups: { db: { resources: [store], clone: { max: 2 }, promotable: {} } }
resources: { store: { agent: "ocf:pacemaker:Stateful", monitor: { every: 1s } } }
`;

  it("has the labels of ha_cluster_exporter, and each series once", async () => {
    const cluster = await Lab.open({
      nodes: ["a", "b", "c", "d"],
      init: ["--address", WEB, "--cluster", "shop"],
      apply,
    });
    onTestFinished(() => cluster.close());

    const { host } = cluster.node("a");
    host.spawn([process.execPath, LAUNCHER, "web"], "ignore");
    let metrics = "";
    const copies = async (): Promise<readonly string[]> => {
      metrics = (await host.run(["curl", "-s", "127.0.0.1:9664/metrics"])).stdout;
      return (metrics.match(/agent=.*status="active"/g) ?? []).toSorted();
    };
    await expect
      .poll(copies, { timeout: 90_000, interval: 500 })
      .toEqual(
        ["master", "slave", "stopped"].map(
          (role) =>
            `agent="ocf::pacemaker:Stateful",group="db",clone="db",role="${role}",managed="true",status="active"`,
        ),
      );
    expect(metrics).toContain('systole_cluster_info{systole_cluster="shop"} 1');
    expect(await host.run(["promtool", "check", "metrics"], metrics)).toMatchObject({ code: 0, stderr: "" });
  });
});
