// The unmodified agents of Debian's package resource-agents with their real programs: each starts, is monitored and stops on a lab host.
// @module-tag soak
import { existsSync, readdirSync } from "node:fs";
import { NodeProcesses } from "@systole/core/node";
import type { Processes, ProcessRequest, ProcessResult } from "@systole/core/ports";
import { afterAll, beforeAll, expect, it } from "vitest";
import { composeAgents } from "../agents/composed-agents.js";
import { Host } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { labAbility } from "../lab-kit/requirements.js";
import { OWN_TMP } from "../lab-kit/systemd-host.js";
import { LabError } from "../lab-kit/wait.js";

const REHEARSAL_TIMEOUT_MS = 110_000;
const PACKAGE = "/usr/lib/ocf/resource.d/heartbeat";
const POSTGRES = "/usr/lib/postgresql";
const PG_CTL = existsSync(POSTGRES)
  ? readdirSync(POSTGRES).map((version) => `${POSTGRES}/${version}/bin/pg_ctl`)[0]
  : undefined;

/** A host on which nothing that agents write reaches the machine. */
async function openHost(): Promise<Host> {
  if (!existsSync(`${PACKAGE}/Dummy`)) throw new LabError("missing: apt-get install resource-agents");
  const own = ["/run", "/mnt", "/var/lib", "/var/log"].map(
    (directory) => `mount -t tmpfs tmpfs ${directory}`,
  );
  const mounts = [...own, OWN_TMP].join("\n");
  const asUser = labAbility().kind === "user-namespace";
  const host = await Host.start({ name: "agents", asUser, mounts });
  await host.must(["ip", "link", "add", "eth9", "type", "bridge"]);
  await host.must(["ip", "link", "set", "eth9", "up"]);
  return host;
}

interface AgentReport {
  readonly keepsItsPromises: boolean;
}

describeInLab("an agent of the package resource-agents", () => {
  let host: Host;
  beforeAll(async () => void (host = await openHost()));
  afterAll(() => host.close());

  const write = (path: string, text: string): Promise<string> =>
    host.must(["sh", "-c", `mkdir -p "$(dirname ${path})" && cat > ${path}`], text);
  /** The result of `systole agents test`, or its output when it fails. */
  async function tested(...words: readonly string[]): Promise<AgentReport | string> {
    const command = [process.execPath, LAUNCHER, "agents", "test", ...words, "--json"];
    const { code, stdout, stderr } = await host.run(command, "", REHEARSAL_TIMEOUT_MS);
    return code === 0 ? (JSON.parse(stdout) as AgentReport) : `exit ${String(code)}: ${stdout}${stderr}`;
  }
  const PASSED = { keepsItsPromises: true };

  it("Dummy passes the test and the whole contract", async () => {
    expect(await tested("ocf:heartbeat:Dummy", "--contract")).toMatchObject(PASSED);
  });

  it("Delay passes the test, slowly", async () => {
    const waits = ["startdelay=1", "stopdelay=1", "mondelay=0"];
    expect(await tested("ocf:heartbeat:Delay", ...waits)).toMatchObject(PASSED);
  });

  it.each(["heartbeat", "pacemaker"])("Stateful of %s is promoted and demoted", async (provider) => {
    const words = [`ocf:${provider}:Stateful`, "state=/run/stateful", "--promote", "--contract"];
    expect(await tested(...words)).toMatchObject(PASSED);
  });

  it("IPaddr2 passes the test", async () => {
    const address = ["ip=192.0.2.10", "cidr_netmask=24", "nic=eth9"];
    expect(await tested("ocf:heartbeat:IPaddr2", ...address)).toMatchObject(PASSED);
    expect(await host.must(["ip", "-o", "addr", "show", "dev", "eth9"])).not.toContain("192.0.2.10");
  });

  it("Filesystem passes the test", async () => {
    const mount = ["device=tmpfs", "directory=/mnt/data", "fstype=tmpfs"];
    expect(await tested("ocf:heartbeat:Filesystem", ...mount)).toMatchObject(PASSED);
    expect(await host.must(["cat", "/proc/mounts"])).not.toContain("/mnt/data");
  });

  it("nginx passes the test", async () => {
    await host.must(["mkdir", "-p", "/var/lib/nginx", "/var/log/nginx"]);
    const server = "server { listen 127.0.0.1:8080; location / { return 200 here; } }";
    const text = `error_log /run/e.log;\npid /run/n.pid;\nevents {}\nhttp { access_log off; ${server} }\n`;
    await write("/run/n.conf", text);
    const words = ["configfile=/run/n.conf", "httpd=/usr/sbin/nginx", "status10url=http://127.0.0.1:8080/"];
    expect(await tested("ocf:heartbeat:nginx", ...words)).toMatchObject(PASSED);
  });

  it("apache passes the test", async () => {
    const modules = ["mpm_event", "authz_core", "status"].map(
      (name) => `LoadModule ${name}_module /usr/lib/apache2/modules/mod_${name}.so`,
    );
    const status = "<Location /server-status>\nSetHandler server-status\n</Location>";
    const places = "ServerRoot /run\nServerName localhost\nListen 127.0.0.1:8081\nPidFile /run/a.pid";
    await write("/run/a.conf", `${modules.join("\n")}\n${places}\nErrorLog /run/a.log\n${status}\n`);
    const url = "statusurl=http://127.0.0.1:8081/server-status";
    const words = ["configfile=/run/a.conf", "httpd=/usr/sbin/apache2", url];
    expect(await tested("ocf:heartbeat:apache", ...words)).toMatchObject(PASSED);
  });

  it.skipIf(PG_CTL === undefined)("pgsql passes the test", { timeout: 240_000 }, async () => {
    const data = "/var/lib/pg";
    await host.must(["install", "-d", "-o", "postgres", "/run/postgresql", "/var/lib/postgresql", data]);
    const initdb = `${PG_CTL?.replace(/pg_ctl$/, "initdb")} -D ${data} -A trust`;
    const made = await host.run(["su", "postgres", "-c", initdb], "", REHEARSAL_TIMEOUT_MS);
    expect(made.code).toBe(0);
    const words = [`pgctl=${PG_CTL}`, `pgdata=${data}`, "psql=/usr/bin/psql", "pghost=localhost"];
    expect(await tested("ocf:heartbeat:pgsql", ...words)).toMatchObject(PASSED);
  });
});

/** Runs every program of the plugin on a lab host. */
class ProcessesIn implements Processes {
  readonly #inner = new NodeProcesses();
  constructor(private readonly host: Host) {}
  run(request: ProcessRequest, signal: AbortSignal): Promise<ProcessResult> {
    const [command = "", ...args] = this.host.enter([request.command, ...request.args]);
    return this.#inner.run({ ...request, command, args }, signal);
  }
}

describeInLab("every agent of the package resource-agents", () => {
  let host: Host;
  beforeAll(async () => void (host = await openHost()));
  afterAll(() => host.close());

  it("validates a resource without parameters in time", { timeout: 600_000 }, async () => {
    const { agent, catalogue } = await composeAgents({ processes: new ProcessesIn(host) });
    const names = await catalogue.list(new AbortController().signal);
    expect(names.length).toBeGreaterThan(100);
    const late: string[] = [];
    let withProblems = 0;
    for (const name of names) {
      const [, ...args] = name.split(":");
      const problems = await agent.validate({ name, args, parameters: {} }, AbortSignal.timeout(30_000));
      if (problems.some((problem) => problem.includes("was ended after"))) late.push(...problems);
      if (problems.length > 0) withProblems += 1;
    }
    expect(late).toEqual([]);
    expect(withProblems).toBeGreaterThan(50);
  });
});
