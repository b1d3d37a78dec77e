// Today's program on the PostgreSQL clusters that 1.1.0 and 1.2.0 left on disk.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ADDRESS } from "../databases/database.js";
import { NativeLab } from "../databases/native-lab.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { hasProgram, labParent } from "../lab-kit/requirements.js";
import { waitFor } from "../lab-kit/wait.js";
import { programAt, releasedLauncher } from "./released-program.js";
import { ROOT } from "./surface.js";

const PSQL = "/usr/lib/postgresql/15/bin/psql";
const CAN_RUN = hasProgram("pg_ctlcluster") && process.getuid?.() === 0;
const WAITED_FOR = "select count(*) from pg_stat_replication where sync_priority > 0";
const SOON = { timeout: 60_000, interval: 1000 };
const NODES = { alpha: "10.10.180.221", bravo: "10.10.180.222", charlie: "10.10.180.223" };
const PLACES = {
  "ha.d": "/etc/ha.d",
  state: "/var/lib/systole",
  "etc-postgresql": "/etc/postgresql",
  "var-lib-postgresql": "/var/lib/postgresql",
};

/** Three hosts with the stored files. No daemon runs yet. */
async function openStored(version: string): Promise<Lab> {
  const data = mkdtempSync(join(labParent(), "systole-released-"));
  onTestFinished(() => rmSync(data, { recursive: true, force: true }));
  execFileSync("tar", ["-xJf", join(ROOT, `test/released/postgresql-${version}.tar.xz`), "-C", data]);
  const lab = await Lab.withFiles({ nodes: NODES, directories: ["/etc/postgresql", "/var/lib/postgresql"] });
  onTestFinished(() => lab.close());
  for (const node of lab.nodes) {
    node.remove("/etc/ha.d");
    // Without the old times, which would make the state count as restored from a backup.
    for (const [part, to] of Object.entries(PLACES))
      execFileSync("cp", ["-rT", "--preserve=mode,ownership", join(data, node.name, part), node.outside(to)]);
    await node.shell(
      "mount -t tmpfs none /dev/shm; install -d -o postgres /var/log/postgresql /run/postgresql",
    );
  }
  return lab;
}

function clientOf(lab: Lab) {
  const sql = (statement: string, more = ""): Promise<string> =>
    lab.client
      .must([PSQL, "-XAtqwc", statement, `host=${ADDRESS} user=postgres connect_timeout=2 ${more}`])
      .then((text) => text.trim(), String);
  const answers = (statement: string, wanted: string): Promise<unknown> =>
    waitFor(`${wanted} from \`${statement}\``, async () => (await sql(statement)) === wanted, {
      timeoutMs: 120_000,
      everyMs: 500,
      describe: () => lab.logs(),
    });
  return { sql, answers };
}

describeInLab("the PostgreSQL cluster of an earlier release", () => {
  it.runIf(CAN_RUN)("serves the rows of 1.1.0, and fails over", { timeout: 1_000_000 }, async () => {
    const lab = await openStored("1.1.0");
    const { sql, answers } = clientOf(lab);
    await lab.start();
    await answers("select count(*) from rows", "101");
    await answers(WAITED_FOR, "2");
    expect(await sql("create table upgraded as select * from rows")).toBe("");

    const [primary = ""] = lab.holdersOf(ADDRESS);
    await lab.inject({ kind: "power-off", node: primary });
    await answers("select count(*) from upgraded", "101");
    expect(await sql("delete from upgraded")).toBe("");
    expect(lab.holdersOf(ADDRESS).filter((name) => name !== primary)).toHaveLength(1);
  });

  it.runIf(CAN_RUN)(
    "is upgraded from 1.2.0 under writes, and loses no row",
    { timeout: 1_000_000 },
    async () => {
      const released = programAt(await releasedLauncher("1.2.0"));
      const lab = await openStored("1.2.0");
      const { sql, answers } = clientOf(lab);
      const native = new NativeLab(lab, dirname(PSQL), "/var/lib/postgresql/15/main");
      const isWhole = async (): Promise<void> => {
        await native.whole();
        await native.writesAgain();
      };
      for (const node of lab.nodes) node.become(released);
      await lab.start();
      await answers(WAITED_FOR, "2");
      expect(await sql("create table numbers (n int primary key)")).toBe("");
      native.write();
      await isWhole();
      const [primary = ""] = lab.holdersOf(ADDRESS);
      const [first = "", last = ""] = lab.names.filter((name) => name !== primary);
      const copiesMade = () => lab.nodes.map((node) => node.logTail(1e6).split("replica.copied").length);
      const before = copiesMade();
      const started = await sql("select pg_postmaster_start_time()");
      // The first gets a new server too. The others go on with that of 1.2.0.
      for (const name of [first, primary, last]) {
        await lab.inject({ kind: name === first ? "stop" : "kill", node: name });
        lab.node(name).become("systole");
        await lab.start([name]);
        await isWhole();
      }
      await expect
        .poll(() => sql("select", "user=systole_replication"), SOON)
        .toContain("pg_hba.conf rejects");
      for (const node of lab.nodes) {
        await expect
          .poll(() => node.read("/etc/postgresql/15/main/pg_hba.conf"), SOON)
          .toContain("all reject");
        const settings = `-c 'show listen_addresses' -c 'show max_slot_wal_keep_size'`;
        await expect
          .poll(() => node.shell(`runuser -u postgres -- ${PSQL} -XAt ${settings}`), SOON)
          .toMatch(/^\*\n-1/);
      }
      await expect.poll(() => lab.run(primary, "status", "--check"), SOON).toMatchObject({ code: 0 });
      expect(copiesMade()).toEqual(before);
      expect(await sql("select pg_postmaster_start_time()")).toBe(started);

      await lab.inject({ kind: "power-off", node: primary });
      await native.whole([first, last]);
      await native.writesAgain();
      expect(await native.lostRows()).toEqual([]);
      expect(await sql("select count(*) from rows")).toBe("101");
    },
  );
});
