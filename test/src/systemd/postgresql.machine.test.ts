// `init` and `join` on machines where Debian's unit runs PostgreSQL.
// @module-tag soak
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { type Machine, Site } from "./site.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const UNIT = "postgresql@15-main";
const PATIENCE = { timeout: 120_000, interval: 500 } as const;
const PSQL = `psql -XAtq 'host=${ADDRESS} user=postgres connect_timeout=2' -c`;
/** Notes each row that was acknowledged. */
const WRITER = `for ((n = 1; ; n++)); do ${PSQL} "insert into numbers values ($n)" 2>&1 | grep -q . || echo $n >> /root/written; sleep 0.05; done`;

let site: Site;
let alpha: Machine;
let bravo: Machine;

const query = async (statement: string): Promise<string> =>
  (await bravo.run(`${PSQL} "${statement}"`)).stdout.trim();
const stateOfUnit = async (machine: Machine): Promise<string> =>
  (await machine.run(`systemctl is-active ${UNIT}`)).stdout.trim();
/** Each has one checkpointer. The agent also runs `postgres` to read settings, and that is no server. */
const servers = async (machine: Machine): Promise<string> =>
  machine.must("ps -o ppid= -p $(pgrep -d, -f '^postgres: .*checkpointer')");

async function expectStandby({ name }: Machine): Promise<void> {
  const names =
    "select split_part(application_name, '/', 1) from pg_stat_replication where state = 'streaming'";
  await expect.poll(() => query(names), PATIENCE).toBe(name);
}

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo] = await Promise.all([site.boot("alpha"), site.boot("bravo")]);
  await Promise.all([alpha, bravo].map((machine) => machine.install("postgresql")));
  await alpha.must(`echo 'host all postgres 192.0.2.0/24 trust' >> /etc/postgresql/15/main/pg_hba.conf
cd /; runuser -u postgres -- psql -c 'create table numbers as select 0 as n'`);
});
afterAll(() => site.close());
afterEach(async ({ task }) => {
  for (const machine of task.result?.state === "fail" ? [alpha, bravo] : [])
    process.stderr.write((await machine.run("systole status || true; journalctl -n 40 -o cat")).stdout);
});

it("takes the database from its unit, and copies it", async () => {
  expect([await stateOfUnit(alpha), await stateOfUnit(bravo)]).toEqual(["active", "active"]);
  const said = await alpha.must(`systole init --preset vm --address ${ADDRESS} --service postgresql`);
  expect(await bravo.must(/systole join \S+ \w+$/m.exec(said)?.[0] ?? said)).toContain("follows the primary");
  expect(await query("table numbers")).toBe("0");
  await expectStandby(bravo);
  expect([await stateOfUnit(alpha), await stateOfUnit(bravo)]).toEqual(["inactive", "inactive"]);
  await Promise.all([alpha, bravo].map(healthy));
});

it("gets no second server from the package or its unit", async () => {
  for (const machine of [bravo, alpha]) {
    const before = await servers(machine);
    await machine.install("postgresql-15");
    await machine.must("systemctl restart postgresql");
    expect([await servers(machine), await stateOfUnit(machine)]).toEqual([before, "inactive"]);
  }
  await expectStandby(bravo);
});

it("loses no row when the machine of the primary reboots", async () => {
  const written = async (): Promise<string[]> => (await bravo.must("touch written; cat written")).split("\n");
  const moreRows = async (): Promise<void> => {
    const { length } = await written();
    await expect.poll(async () => (await written()).length, PATIENCE).toBeGreaterThan(length + 10);
  };
  await bravo.write("/root/writer", WRITER);
  await bravo.must("systemd-run --unit writer bash /root/writer");
  await moreRows();
  await alpha.reboot();
  await expectStandby(alpha);
  await moreRows();
  await bravo.must("systemctl stop writer");
  expect((await query("table numbers")).split("\n")).toEqual(expect.arrayContaining(await written()));
  expect(await stateOfUnit(alpha)).toBe("inactive");
});

it("gives the database back to the unit of the last node", async () => {
  await alpha.must("systole leave");
  await expect.poll(() => bravo.must("systole status || true"), PATIENCE).toContain("on 1 of 1 nodes");
  await bravo.must("systole leave --force");
  await bravo.reboot();
  expect([await stateOfUnit(alpha), await stateOfUnit(bravo)]).toEqual(["inactive", "active"]);
  await bravo.must("cd /; runuser -u postgres -- psql -c 'insert into numbers values (-1)'");
});
