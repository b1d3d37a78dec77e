// The commands that take PostgreSQL into a cluster and give it back, on machines with Debian's layout and without systemd.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, YAML_FILE } from "../lab-kit/machine-files.js";
import { ADDRESS, ask, type Machine, sh } from "./database.js";

const STANDBY = "10.10.180.219";
const CONFIGURATION = "/etc/postgresql/15/main";
const INIT = ["--preset", "vm", "--address", ADDRESS, "--service", "postgresql"];
const BOOT = `mount -t tmpfs none /dev/shm; chown postgres: /etc/postgresql /var/lib/postgresql
install -d -o postgres /run/postgresql /var/log/postgresql`;
const CREATE = `pg_createcluster --locale C -o ssl=off -o shared_buffers=16MB 15 main -- --no-sync
echo 'host all all 10.10.180.0/24 trust' >> ${CONFIGURATION}/pg_hba.conf; pg_ctlcluster 15 main start`;
const TEST_MS = 900_000;

/** By machine: `empty` has only the packages, `untouched` a fresh database, and `used` a row with the machine's name. */
async function openLab(...kinds: readonly ("empty" | "untouched" | "used")[]): Promise<Lab> {
  const directories = ["/etc/postgresql", "/var/lib/postgresql"];
  const lab = await Lab.withFiles({ nodes: THREE.slice(0, kinds.length), directories });
  onTestFinished(() => lab.close());
  for (const [index, machine] of lab.nodes.entries()) {
    await sh(machine, kinds[index] === "empty" ? BOOT : `${BOOT}\n${CREATE}`);
    if (kinds[index] === "used") await local(machine, `create table rows as select '${machine.name}'::text`);
  }
  return lab;
}

function local(machine: Machine, statement: string): Promise<string> {
  return ask(machine, `runuser -u postgres -- psql -XAtqc "${statement}"`);
}

async function query(lab: Lab, address: string, statement: string): Promise<string> {
  const psql = ["psql", "-XAtq", `host=${address} user=postgres connect_timeout=2`, "-c", statement];
  return (await lab.client.run(psql)).stdout.trim();
}

function answers(lab: Lab, address: string, statement: string, expected: string): Promise<boolean> {
  const isSo = async (): Promise<boolean> => (await query(lab, address, statement)) === expected;
  return lab.until(`${address} to answer ${statement} with ${expected}`, isSo);
}

const streams = (lab: Lab, names: string): Promise<boolean> =>
  answers(
    lab,
    ADDRESS,
    "select string_agg(split_part(application_name, '/', 1), ' ' order by application_name) from pg_stat_replication where state = 'streaming'",
    names,
  );

/** The exit code and the output, in one line. */
async function said(lab: Lab, name: string, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lab.run(name, ...words);
  return `${code}: ${stdout}${stderr}`.replaceAll(/\s+/g, " ");
}

async function join(lab: Lab, name: string, ...options: readonly string[]): Promise<string> {
  const { address, token } = JSON.parse(await lab.systole("alpha", "invite", "--json")) as Record<
    string,
    string
  >;
  return said(lab, name, "join", address ?? "", token ?? "", ...options);
}

const filesOf = (machine: Machine): Promise<string> =>
  sh(
    machine,
    `cat ${CONFIGURATION}/*.conf /var/lib/postgresql/15/main/postgresql.auto.conf | md5sum; ls /etc/ha.d`,
  );

describeInLab("PostgreSQL in two commands", () => {
  it(
    "keeps the rows, copies them to untouched and empty machines, and gives each machine back",
    async () => {
      const lab = await openLab("used", "untouched", "empty");
      const [alpha, bravo, charlie] = [lab.node("alpha"), lab.node("bravo"), lab.node("charlie")];
      // Autovacuum does the same after a minute, which takes OIDs.
      await local(bravo, "analyze");
      await local(bravo, "checkpoint");
      const init = ["init", ...INIT, "--standby-address", STANDBY];
      const before = await filesOf(alpha);
      await sh(alpha, `echo 'host all all 0.0.0.0/0 trust' >> ${CONFIGURATION}/pg_hba.conf`);
      expect(await said(lab, "alpha", ...init)).toMatch(/^1: .*admits 0.0.0.0\/0 without a password/);
      await sh(alpha, `sed -i '$d' ${CONFIGURATION}/pg_hba.conf`);
      expect(await said(lab, "alpha", ...init)).toMatch(/^0: .*restarted once.*nothing can take over/);
      expect(await query(lab, ADDRESS, "table rows")).toBe("alpha");
      expect(lab.holdersOf(STANDBY)).toEqual(["alpha"]);
      expect(await sh(alpha, "stat -c '%a %s' /etc/ha.d/postgresql.password")).toBe("600 65");
      expect(await said(lab, "alpha", ...init, "--json")).toContain('"changed":false');

      await sh(bravo, `echo 'host all all all trust' >> ${CONFIGURATION}/pg_hba.conf`);
      expect(await join(lab, "bravo", "--keep-files")).toMatch(/^1: .*admits all without a password/);
      expect(await join(lab, "bravo")).toMatch(
        /^0: (?!.*cannot be asked).*has joined.*follows the primary.*do not fail over/,
      );
      expect(await local(bravo, "table rows")).toBe("alpha");
      await answers(lab, STANDBY, "select pg_is_in_recovery()", "t");
      expect(await join(lab, "charlie")).toMatch(/^0: .*follows the primary.*takes over automatically/);
      await streams(lab, "bravo charlie");
      for (const machine of lab.nodes) {
        const sockets = await sh(machine, "ss -Hltn4 sport = :5432 | grep -o '[0-9.]*:5432' | sort");
        const addresses = [STANDBY, ADDRESS, machine.address, "127.0.0.1"].toSorted();
        expect(sockets).toBe(addresses.map((address) => `${address}:5432`).join("\n"));
        expect(await sh(machine, "cat /proc/sys/net/ipv4/ip_nonlocal_bind")).toBe("0");
      }

      await sh(alpha, `echo "work_mem = 7MB" >> ${CONFIGURATION}/postgresql.conf`);
      for (const machine of lab.nodes)
        await lab.until(
          `the setting on ${machine.name}`,
          async () => (await local(machine, "show work_mem")) === "7MB",
        );
      await sh(alpha, `sed -i '$d' ${CONFIGURATION}/postgresql.conf`);

      expect(await said(lab, "charlie", "leave")).toMatch(/^0: .*still holds the database.*has left/);
      expect(charlie.has(`${CONFIGURATION}/postgresql.conf`)).toBe(false);
      await lab.until("charlie to be deleted", async () => (await lab.status("alpha"))?.nodes.length === 2);
      await lab.until(
        "its rule to go",
        () => !bravo.read(`${CONFIGURATION}/pg_hba.conf`).includes(`${charlie.address}/32`),
      );
      await lab.systole("bravo", "node", "standby", "bravo");
      await answers(lab, STANDBY, "select pg_is_in_recovery()", "f");
      expect(await said(lab, "alpha", "leave")).toMatch(/^1: .*nothing was changed/);
      await lab.systole("bravo", "node", "online", "bravo");
      await answers(lab, STANDBY, "select pg_is_in_recovery()", "t");

      await query(lab, ADDRESS, "insert into rows values ('last')");
      expect(await said(lab, "alpha", "leave")).toMatch(/^0: .*opens it for reading/);
      expect((await filesOf(alpha)).split("\n").slice(1)).toEqual(before.split("\n").slice(1));
      await sh(alpha, "pg_ctlcluster 15 main start");
      expect(await local(alpha, "select pg_is_in_recovery()")).toBe("t");
      await answers(lab, ADDRESS, "select pg_is_in_recovery(), count(*) from rows", "f|2");
      await lab.until("alpha to be deleted", async () => (await lab.status("bravo"))?.nodes.length === 1);
      expect(await said(lab, "bravo", "leave", "--force")).toMatch(/^0: .*runs with the data/);
      expect(await local(bravo, "insert into rows values ('alone'); select count(*) from rows")).toBe("3");
    },
    TEST_MS,
  );

  it(
    "needs no restart after a reload if pg_hba.conf and pg_ident.conf are root's",
    { timeout: TEST_MS, tags: "soak" },
    async () => {
      const lab = await openLab("used");
      const alpha = lab.node("alpha");
      await sh(alpha, `chown root ${CONFIGURATION}/pg_*.conf`);
      await lab.systole("alpha", "init", ...INIT);
      await sh(alpha, `echo "work_mem = 7MB" >> ${CONFIGURATION}/postgresql.conf`);
      await local(alpha, "select pg_reload_conf()");
      await answers(lab, ADDRESS, "show work_mem", "7MB");
      expect(await local(alpha, "select count(*) from pg_settings where pending_restart")).toBe("0");
      expect(await local(alpha, "select count(error) from pg_file_settings")).toBe("0");
      await lab.systole("alpha", "status", "--check");
    },
  );

  it(
    "undoes a failed init and a refused join, and replaces used data only on request",
    async () => {
      const lab = await openLab("used", "untouched");
      const [alpha, bravo] = [lab.node("alpha"), lab.node("bravo")];
      await local(bravo, "create role shop; checkpoint");
      const before = [await filesOf(alpha), await filesOf(bravo)];
      expect(await said(lab, "alpha", "init", ...INIT, "--node", "bravo=10.10.180.222")).toMatch(
        /^1: .*leave out --node/,
      );
      // Only the server that Systole starts needs a certificate.
      await sh(alpha, "mount --bind /bin/false /usr/bin/openssl");
      expect(await said(lab, "alpha", "init", ...INIT)).toMatch(/^1: .*postgresql does not start: .*openssl/);
      expect(await local(alpha, "insert into rows values ('again'); select count(*) from rows")).toBe("2");
      expect(await filesOf(alpha)).toBe(before[0]);
      await sh(alpha, "umount /usr/bin/openssl");
      await lab.systole("alpha", "init", ...INIT);

      const started = await local(bravo, "select pg_postmaster_start_time()");
      expect(await join(lab, "bravo", "--yes")).toMatch(/^1: .*has been used.*--replace-data/);
      await sh(
        alpha,
        "nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c udp dport 694 drop'",
      );
      expect(await join(lab, "bravo", "--replace-data")).toMatch(/^1: .*cannot reach each other/);
      await sh(alpha, "nft delete table inet t");
      expect(await local(bravo, "select pg_postmaster_start_time()")).toBe(started);
      expect(await filesOf(bravo)).toBe(before[1]);

      expect(await join(lab, "bravo", "--replace-data")).toMatch(/^0: .*follows the primary/);
      expect(await local(bravo, "select count(*) from rows")).toBe("2");
      expect(await sh(bravo, "ls /var/lib/postgresql/15")).toContain("main.kept-");

      const checked = async (from: RegExp, to: string): Promise<string> => {
        const text = alpha.read(YAML_FILE);
        alpha.write([{ path: YAML_FILE, text: text.replace(from, to) }]);
        return said(lab, "alpha", "check").finally(() => alpha.write([{ path: YAML_FILE, text }]));
      };
      expect(await checked(/^$/, "")).toMatch(/^0: (?!.*fenc)/);
      expect(await checked(/.*use: agent-postgresql.*\n/, "")).toContain("use: agent-postgresql");
      expect(await checked(/, promotable: \{\}([^]*)constraints:\n.*\n.*\n/, "$1")).toContain(
        "promotable: {}",
      );
    },
    TEST_MS,
  );

  it(
    "adds the database to a running cluster, and removes it with its addresses",
    { timeout: TEST_MS, tags: "soak" },
    async () => {
      const lab = await openLab("used", "used", "empty");
      const [alpha, bravo] = [lab.node("alpha"), lab.node("bravo")];
      await formCluster(lab, { init: ["--address", "10.10.180.218"] });
      const [add, before] = [["add", ...INIT.slice(2)], alpha.read(YAML_FILE)];
      expect(await said(lab, "alpha", ...add)).toMatch(/^1: .*alpha and bravo each have data/);
      await sh(alpha, `pg_dropcluster --stop 15 main; ${CREATE}`);
      expect(await said(lab, "alpha", ...add)).toMatch(/^1: .*bravo has the data/);
      expect([alpha.read(YAML_FILE), alpha.has("/etc/ha.d/postgresql.password")]).toEqual([before, false]);

      expect(await said(lab, "bravo", ...add)).toMatch(/^0: /);
      await answers(lab, ADDRESS, "table rows", "bravo");
      await streams(lab, "alpha charlie");
      expect(await said(lab, "alpha", ...add, "--json")).toContain('"changed":false');
      expect(await said(lab, "alpha", "add", "--standby-address", STANDBY)).toMatch(/^0: /);
      await answers(lab, STANDBY, "select pg_is_in_recovery(), * from rows", "t|bravo");
      await lab.systole("alpha", "disable", "db");
      await expect
        .poll(() => said(lab, "alpha", "status"), { timeout: 30_000 })
        .toMatch(/db-standby.*it needs db/s);
      expect(await said(lab, "alpha", "status")).not.toMatch(/outage|replica\./);
      await lab.systole("alpha", "enable", "db");
      await lab.systole("alpha", "move", "db", "bravo");
      await lab.systole("alpha", "clear", "db");
      await streams(lab, "alpha charlie");

      alpha.write([{ path: "/run/former.yaml", text: alpha.read(YAML_FILE) }]);
      expect(await said(lab, "alpha", "remove", "db")).toMatch(/^0: .*start it on bravo/);
      expect((await lab.status("alpha"))?.groups.map(({ key }) => key)).toEqual(["web"]);
      await lab.until("the release", () => /^auto/m.test(bravo.read(`${CONFIGURATION}/start.conf`)));
      await sh(bravo, "pg_ctlcluster 15 main start");
      expect(await local(bravo, "insert into rows values ('alone'); select count(*) from rows")).toBe("2");

      expect(await said(lab, "bravo", ...add)).toMatch(/^1: .*each have data/);
      // The former standbys must not elect one of their own.
      await sh(alpha, `cp /run/former.yaml ${YAML_FILE}`);
      // It does not wait for the election.
      expect(await said(lab, "alpha", "apply")).toContain("every node uses the new configuration");
      await answers(lab, ADDRESS, "select count(*) from rows", "2");
      for (const node of ["alpha", "charlie"])
        expect(await said(lab, "bravo", "recopy", "db", node, "--yes")).toMatch(/^0: /);
      await streams(lab, "alpha charlie");
      await lab.until("the row", async () => (await local(alpha, "select count(*) from rows")) === "2");
    },
  );
});
