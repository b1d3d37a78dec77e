// docs/recipes/postgresql-paf.md. The fence agent is Debian's; the ipmitool that it runs asks the site, which cuts the power of the machine.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { type Machine, Site } from "./site.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const IPMITOOL = `#!/bin/bash
[[ $* =~ -H\\ 198.51.100.([1-3]) ]] && exec 3<>/dev/tcp/192.0.2.100/623 && echo "\${BASH_REMATCH[1]} \${@: -1}" >&3 && cat <&3
`;
/** Its arguments are the control groups of the machines. */
const CONTROLLERS = `net.createServer((client) => client.once("data", (line) => {
  const [number, action] = String(line).trim().split(" ");
  const cgroup = process.argv[number];
  if (action === "off") fs.writeFileSync(cgroup + "/cgroup.kill", "1");
  client.end("Chassis Power is " + (fs.existsSync(cgroup) ? "on" : "off") + "\\n");
})).listen(623)`;
const PATIENCE = { timeout: 120_000, interval: 1000 } as const;

let site: Site;
let all: Three;
let guide: Guide;

async function query(statement: string, password = "SECRET"): Promise<string> {
  const psql = `PGPASSWORD=${password} PGCONNECT_TIMEOUT=2 psql -h ${ADDRESS} -U postgres -XAtqc "${statement}"`;
  const { stdout, stderr } = await all[2].run(psql);
  return (stdout + stderr).trim();
}

async function expectStandbys(...standbys: readonly Machine[]): Promise<void> {
  const names = "select application_name from pg_stat_replication where sync_state = 'quorum' order by 1";
  await expect.poll(() => query(names), PATIENCE).toBe(standbys.map(({ name }) => name).join("\n"));
}

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
  guide = new Guide("recipes/postgresql-paf.md", all);
  site.host.spawn([process.execPath, "-e", CONTROLLERS, ...all.map(({ cgroup }) => cgroup)], "ignore");
  await guide.type("cluster");
  await guide.type("data");
  for (const machine of all) await machine.must("cat > /usr/bin/ipmitool", IPMITOOL);
  await all[0].must("umask 077 && echo password-of-ipmi > /etc/ha.d/ipmi.password");
  await guide.edit("fencing", all[0]);
  await guide.type("restart");
  await guide.edit("database", all[0]);
  await guide.type("apply");
});
afterAll(() => site.close());
explainFailures(() => all);

it("replicates, asks for the password, and switches over", async () => {
  const [alpha, bravo, charlie] = all;
  await expectStandbys(bravo, charlie);
  expect(await query("select 1", "wrong")).toContain("password authentication failed");
  expect(await query("create table numbers as select generate_series(1, 1000) n")).toBe("");
  await Promise.all(all.map(healthy));
  await guide.type("try");
  await expectStandbys(alpha, charlie);
});

it("keeps the unit disabled when a play repeats init and join", async () => {
  const [alpha, bravo] = all;
  expect(await alpha.must(`systole init --address ${ADDRESS} --json`)).toContain('"changed":false');
  expect(await bravo.must(`systole join ${alpha.address} --json`)).toContain('"changed":false');
  for (const machine of all)
    expect((await machine.run("systemctl is-enabled systole")).stdout).toBe("disabled\n");
});

it("asks for the start of Systole when an update reboots a node", async () => {
  const [alpha, bravo, charlie] = all;
  await Promise.all(all.map(healthy));
  const bootId = await charlie.must("cat /proc/sys/kernel/random/boot_id");
  const update = alpha.must("systole update --nodes charlie --reboot always -- true");
  await charlie.booted(bootId);
  await charlie.must("systemctl start systole");
  expect(await update).toMatch(/run\s+`systemctl\s+start\s+systole.service`.*the update is done/s);
  await healthy(bravo);
  await expectStandbys(alpha, charlie);
});

it("switches a primary off whose cable is pulled, keeps every row, and takes the machine back", async () => {
  const [, bravo] = all;
  await Promise.all(all.map(healthy));
  expect(await query("insert into numbers values (0)")).toBe("");
  await site.host.must(["ip", "link", "set", "to-bravo", "down"]);
  await expect.poll(() => query("select count(*) from numbers"), PATIENCE).toBe("1001");
  expect((await site.host.run(["test", "-e", bravo.cgroup])).code).toBe(1);
  expect(await query("insert into numbers values (-1)")).toBe("");

  await bravo.powerOn();
  await guide.type("repair", [bravo]);
  await expect.poll(() => query("select count(*) from pg_stat_replication"), PATIENCE).toBe("2");
  await Promise.all(all.map(healthy));
});
