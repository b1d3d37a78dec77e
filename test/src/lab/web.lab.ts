// `systole web` on two real nodes, asked with a password by Prometheus, whose alert fires when no node serves the group.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { NODE_NAMES } from "./cluster-files.js";
import { closeLab, describeInLab, openStarted, settledOn, systole } from "./in-lab.js";
import type { Lab } from "./lab.js";
import { LAUNCHER } from "./programs.js";
import { waitFor } from "./wait.js";

const RULES = fileURLToPath(new URL("../../../packaging/monitoring/systole.rules.yml", import.meta.url));
const TARGETS = ["10.10.180.221:9664", "10.10.180.222:9664"];
/** Of the password "secret". */
const HASH = "$2b$04$u87AKBzuoZkfNrF99Dws6.yAFNTpuL8Oggycsq5KRS2CJYUE7uVEW";
const PROMETHEUS = `global: { scrape_interval: 1s, evaluation_interval: 1s }
rule_files: [${RULES}]
scrape_configs:
  - job_name: systole
    basic_auth: { username: prometheus, password: secret }
    static_configs: [{ targets: [${TARGETS.join(", ")}] }]
`;
const BOARD = new URL("../../../packaging/monitoring/grafana-dashboard.json", import.meta.url);
const NGINX_CONF = "/etc/nginx/nginx.conf";

describeInLab("systole web", () => {
  let lab: Lab;
  let directory: string;

  beforeAll(async () => {
    if (!existsSync("/usr/bin/prometheus"))
      throw new Error("prometheus is not installed: run `npm run setup -- --comparison`");
    directory = mkdtempSync(join(tmpdir(), "systole-prometheus-"));
    writeFileSync(join(directory, "prometheus.yml"), PROMETHEUS);
    lab = await openStarted({ implementation: "systole" });
    for (const name of NODE_NAMES) {
      const node = lab.node(name);
      node.write([{ path: "/etc/ha.d/web.yml", text: `basic_auth_users: { prometheus: "${HASH}" }\n` }]);
      const options = ["--listen", ":9664", "--web-config", "/etc/ha.d/web.yml"];
      node.host.spawn([process.execPath, LAUNCHER, "web", ...options], ["ignore", "ignore", "inherit"]);
    }
    const options = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`];
    lab.clientHost.spawn(["prometheus", ...options, "--log.level=error"], ["ignore", "inherit", "inherit"]);
  });
  afterAll(async () => {
    await closeLab(lab);
    rmSync(directory, { recursive: true, force: true });
  });

  const ask = async (path: string): Promise<string> => {
    const script = `fetch("http://127.0.0.1:9090/api/v1/${path}").then((one) => one.text()).then(console.log, () => console.log(""))`;
    return (await lab.clientHost.run([process.execPath, "-e", script])).stdout;
  };
  let shown = "";
  const until = (what: string, path: string, expected: RegExp): Promise<unknown> =>
    waitFor(what, async () => expected.test((shown = await ask(path))) || undefined, {
      timeoutMs: 90_000,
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
    await systole(lab, "master", "standby");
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
      targets.map(({ expr }) => expr.replace(/\$__\w+/, "5m")),
    );
    expect(queries.length).toBeGreaterThan(10);
    for (const query of queries) await until(query, `query?query=${encodeURIComponent(query)}`, /"value":/);
  });

  it("has every metric that the alert rules use, except for the witness and fence device that this cluster lacks", async () => {
    const known = await ask("metadata");
    const used = readFileSync(RULES, "utf8").match(/systole_\w+/g) ?? [];
    expect(used.filter((name) => !known.includes(`"${name}"`))).toEqual([
      "systole_witness_up",
      "systole_fence_device_up",
    ]);
  });

  it("has alert rules that fire for their faults, and not for a healthy cluster", async () => {
    const tests = fileURLToPath(new URL("alert-rules.yml", import.meta.url));
    expect(await lab.clientHost.must(["promtool", "test", "rules", tests])).toContain("SUCCESS");
    expect(await lab.clientHost.must(["promtool", "check", "rules", RULES])).toContain("SUCCESS");
  });
});
