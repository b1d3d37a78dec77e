// Behaviour of PostgreSQL that has cost other cluster managers rows or availability.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { freezeDisk } from "../lab-kit/frozen-disk.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { TWO } from "../lab-kit/machine-files.js";
import { powerFiles } from "../lab-kit/power.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { soakUnless } from "../soak.js";
import { ADDRESS, ask, type Machine, sh } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";

const SOON = { timeout: 60_000, interval: 500 };
/** Of the preset `vm`, which the lab gives to `systole init`. */
const DEADTIME_MS = 5000;

describeInLab("PostgreSQL", () => {
  describe("on three nodes", () => {
    let native: NativeLab;
    const others = (primary: Machine) => native.lab.nodes.filter((one) => one !== primary);
    const other = (primary: Machine) => others(primary)[0] as Machine;
    const set = (machine: Machine, setting: string) =>
      native
        .sql(machine, `alter system set ${setting}`)
        .then(() => native.sql(machine, "select pg_reload_conf()"));
    const writeLog = (primary: Machine, segments: number) =>
      native.sql(
        primary,
        `select count(pg_logical_emit_message(false, '', repeat('x', 16000000))) from generate_series(1, ${segments}); checkpoint; checkpoint`,
      );

    async function expectWhole(): Promise<Machine> {
      await native.writesAgain();
      const primary = await native.whole();
      expect(await native.lostRows()).toEqual([]);
      return primary;
    }

    async function killServer(primary: Machine): Promise<void> {
      for (const pid of native.serverOf(primary)) sendSignal(pid, "SIGKILL");
      await native.until("another primary", () => (native.primary() ?? primary) !== primary);
    }

    beforeAll(async () => {
      native = await NativeLab.open();
      native.write();
    }, 400_000);
    afterAll(() => native.lab.close());

    it("replicates with TLS, and admits its roles only from the nodes, with the password", async () => {
      const primary = await expectWhole();
      expect(
        await native.sql(
          primary,
          "select bool_and(ssl), count(*) from pg_stat_ssl join pg_stat_replication using (pid)",
        ),
      ).toBe("t|2");
      const psql = (words: string) => ["psql", `host=${ADDRESS} password=wrong dbname=postgres ${words}`];
      const { stderr } = await other(primary).host.run(psql("user=systole_replication"));
      expect(stderr).toContain("password authentication failed");
      for (const words of [
        "user=systole",
        "user=systole_replication",
        "user=systole_replication replication=true",
      ])
        expect((await native.lab.client.run(psql(words))).stderr).toContain("pg_hba.conf rejects");
    });

    it("promotes a standby whose replay was paused, with all that it had received", async () => {
      const primary = await expectWhole();
      for (const standby of others(primary)) await native.sql(standby, "select pg_wal_replay_pause()");
      await pause(1000);
      await killServer(primary);
      expect(await expectWhole()).not.toBe(primary);
    });

    it(
      "follows a new primary without a new copy, although it has the beginning of a record that was never finished",
      { tags: "soak" },
      async () => {
        const primary = await expectWhole();
        const copies = () => native.lab.nodes.map((one) => one.logTail(5000).split("replica.copied").length);
        const before = copies();
        const segmentOf = (machine: Machine) =>
          native.sql(machine, "select floor((pg_last_wal_receive_lsn() - '0/0') / 2^24)");
        await native.sql(primary, "select pg_switch_wal()");
        await pause(500);
        const first = await segmentOf(other(primary));
        await sh(primary, "tc qdisc add dev eth0 root tbf rate 60mbit burst 64k latency 20ms");
        void native
          .sql(primary, "select pg_logical_emit_message(true, '', repeat('x', 48000000))")
          .catch(String);
        for (const standby of others(primary))
          await expect.poll(() => segmentOf(standby), { timeout: 60_000, interval: 50 }).not.toBe(first);
        await killServer(primary);
        await sh(primary, "tc qdisc del dev eth0 root");
        await expectWhole();
        expect(copies()).toEqual(before);
      },
    );

    it(
      "serves again after a cut of all nodes, although the node of the primary is in maintenance",
      { tags: "soak" },
      async () => {
        const { name } = await expectWhole();
        await native.lab.systole(name, "node", "maintenance", name);
        const cuts = native.lab.names.map((node) => ({ kind: "isolate", node }) as const);
        for (const cut of cuts) await native.lab.inject(cut);
        await native.until("no primary", () => native.primary() === undefined);
        await pause(3000);
        for (const cut of cuts) await native.lab.end(cut);
        await native.writesAgain();
        expect(await native.lostRows()).toEqual([]);
        await native.lab.systole(name, "node", "online", name);
        await expectWhole();
      },
    );

    it.each([0, 0.6, 3])(
      "serves in maintenance after the primary was without a daemon for %f deadtimes",
      { tags: "soak" },
      async (part) => {
        const { name } = await expectWhole();
        await native.lab.systole(name, "node", "maintenance", name);
        await native.lab.inject({ kind: "kill", node: name });
        await pause(part * DEADTIME_MS);
        await native.lab.start([name]);
        await pause(3000);
        await native.writesAgain();
        expect(await native.lostRows()).toEqual([]);
        await native.lab.systole(name, "node", "online", name);
        await expectWhole();
      },
    );

    it("has another primary after a quick reset of a machine in maintenance", { tags: "soak" }, async () => {
      const { name } = await expectWhole();
      await native.lab.systole(name, "node", "maintenance", name);
      await native.lab.power.switchOff(name);
      await native.lab.power.switchOn(name);
      await native.writesAgain();
      expect(native.primary()?.name).not.toBe(name);
      await native.lab.systole(name, "node", "online", name);
      await expectWhole();
    });

    it.each(["primary", "standby"])(
      "stops a %s with its daemon, also in maintenance",
      { tags: "soak" },
      async (role) => {
        const primary = await expectWhole();
        const machine = role === "primary" ? primary : other(primary);
        await native.lab.systole(machine.name, "node", "maintenance", machine.name);
        await native.lab.systole(machine.name, "stop");
        expect(native.serverOf(machine)).toEqual([]);
        await native.writesAgain();
        await native.lab.systole(other(machine).name, "node", "online", machine.name);
        await native.lab.start([machine.name]);
        await expectWhole();
      },
    );

    it("puts its settings back after ALTER SYSTEM", async () => {
      const primary = await expectWhole();
      await set(primary, "synchronous_standby_names = ''");
      await set(other(primary), "primary_conninfo = ''");
      await expect
        .poll(() => native.sql(primary, "show synchronous_standby_names"), SOON)
        .toMatch(/^ANY 1 \("\w+\/\w+", "\w+\/\w+"\)$/);
      await pause(6000);
      await expectWhole();
    });

    it.each([
      ["pg_hba.conf", "host all all 10.0.0.0/8 scram-sha256", "invalid authentication method"],
      ["postgresql.conf", "shared_preload_libraries = 'auto_explain, typo'", "typo, which is not installed"],
      ["postgresql.conf", "port = 5433", "the port cannot change"],
      ["postgresql.conf", "ssl_ca_file = 'typo.crt'", "typo.crt, which does not exist"],
    ])(
      "does not copy a %s with which no server would start: %s",
      { tags: "soak" },
      async (name, line, reason) => {
        const primary = await expectWhole();
        const path = `/etc/postgresql/15/main/${name}`;
        await sh(primary, `echo "${line}" >> ${path}`);
        const { stdout, stderr } = await native.lab.run(primary.name, "sync", "db");
        const copied = other(primary).read(path);
        await sh(primary, `sed -i '$d' ${path}`);
        expect(stdout + stderr).toContain(reason);
        expect(copied).not.toContain(line);
        await native.lab.systole(primary.name, "sync", "db");
      },
    );

    it("ends a primary whose data directory was deleted, and copies it anew", async () => {
      const primary = await expectWhole();
      const [postmaster] = native.serverOf(primary);
      await ask(primary, `rm -rf ${DISK}/15/main`);
      await expect.poll(() => native.serverOf(primary), { timeout: 20_000 }).not.toContain(postmaster);
      expect(await expectWhole()).not.toBe(primary);
    });

    it(
      "keeps the log for a standby that is away, but only up to a bound, and then copies it with its tablespace",
      { tags: "soak" },
      async () => {
        const primary = await expectWhole();
        for (const machine of native.lab.nodes) await sh(machine, `install -d -o postgres ${DISK}/space`);
        await native.sql(primary, `create tablespace space location '${DISK}/space'`);
        await native.sql(primary, "create table spaced tablespace space as select 42");
        const away = other(primary);
        await expect.poll(() => native.sql(away, "table spaced").catch(String), SOON).toBe("42");
        const slot = () =>
          native.sql(
            primary,
            `select wal_status from pg_replication_slots where slot_name = 'systole_${away.name}'`,
          );
        // A new primary makes the slots at its next upkeep.
        await expect.poll(slot, SOON).toBe("reserved");
        await native.lab.power.switchOff(away.name);
        await writeLog(primary, 9);
        expect(await slot()).toBe("extended");
        // The bound does not apply to a slot of the operator, whatever its name.
        await native.sql(primary, "select pg_create_physical_replication_slot('systole_backup', true)");
        for (let round = 0; round < 3; round += 1) await writeLog(primary, 8);
        await expect
          .poll(async () => JSON.stringify(await native.view(primary.name)), SOON)
          .toContain("slot systole_backup holds");
        expect(
          await native.sql(
            primary,
            "select wal_status from pg_replication_slots where slot_name = 'systole_backup'",
          ),
        ).toBe("extended");
        await native.sql(primary, "select pg_drop_replication_slot('systole_backup')");
        await writeLog(primary, 8);
        expect(Number(await native.sql(primary, "select sum(size) from pg_ls_waldir()"))).toBeLessThan(480e6);
        const copies = () => away.logTail(Infinity).split("replica.copied").length;
        const before = copies();
        await native.lab.power.switchOn(away.name);
        // Until the primary has missed the standby, the cluster seems whole.
        await native.until("a new copy", () => copies() > before);
        await expectWhole();
        expect(await native.sql(away, "table spaced")).toBe("42");
      },
    );

    it(
      "copies a former primary anew if the log that its rewind needs is gone",
      { tags: "soak" },
      async () => {
        const former = await expectWhole();
        const cable = { kind: "isolate", node: former.name } as const;
        await native.lab.inject(cable);
        await native.sql(former, "set synchronous_commit = local; create table diverged (); checkpoint");
        await native.lab.power.switchOff(former.name);
        await native.lab.end(cable);
        await native.writesAgain();
        for (let round = 0; round < 4; round += 1) await writeLog(native.primary() as Machine, 8);
        await native.lab.power.switchOn(former.name);
        await expectWhole();
        expect(former.logTail(200)).toMatch(/rewind-failed .*does not have the WAL that it needs/);
      },
    );

    it("keeps the data of a former primary whose commits have not waited for a standby", async () => {
      const former = await expectWhole();
      await native.sql(former, "create role hasty; alter role hasty set synchronous_commit = off");
      const cable = { kind: "isolate", node: former.name } as const;
      await native.lab.inject(cable);
      await native.sql(
        former,
        "set synchronous_commit = local; create table hasty as select 'only-here'::text; checkpoint",
      );
      await native.lab.power.switchOff(former.name);
      await native.lab.end(cable);
      await native.writesAgain();
      await native.lab.power.switchOn(former.name);
      await native.sql(await expectWhole(), "drop role hasty");
      expect(
        await sh(former, `grep -rl only-here ${native.data}.kept-*/base; rm -r ${native.data}.kept-*`),
      ).not.toBe("");
    });

    it(
      "switches over although the archiver hangs, and archives the rest afterwards",
      { tags: "soak" },
      async () => {
        const first = await expectWhole();
        const command = `until [ -d ${DISK}/archive ]; do sleep 0.2; done; cp %p ${DISK}/archive/`;
        await sh(
          first,
          `printf "archive_mode = on\\narchive_command = '%s'\\n" '${command}' >> /etc/postgresql/15/main/postgresql.conf`,
        );
        await native.lab.systole(first.name, "sync", "db");
        await native.lab.systole(first.name, "restart", "db");
        const primary = await expectWhole();
        const segment = await native.sql(primary, "select pg_walfile_name(pg_switch_wal())");
        const sinceMs = monotonicMs();
        await native.lab.systole(primary.name, "move", "db", other(primary).name);
        await native.lab.systole(primary.name, "clear", "db");
        await expectWhole();
        expect(native.longestGapMs(sinceMs)).toBeLessThan(20_000);
        for (const machine of native.lab.nodes) await sh(machine, `install -d -o postgres ${DISK}/archive`);
        await expect.poll(() => ask(primary, `ls ${DISK}/archive`), SOON).toContain(segment);
      },
    );

    it(
      "serves again after a power failure during a transaction with many subtransactions",
      { tags: "soak" },
      async () => {
        const primary = await expectWhole();
        const many =
          "do $$ begin for n in 1..100 loop begin insert into numbers values (-n); exception when others then null; end; end loop; perform pg_sleep(600); end $$";
        void native.sql(primary, many).catch(() => undefined);
        await pause(1000);
        for (const machine of [primary, ...others(primary)])
          await native.sql(machine, "checkpoint").then(() => pause(500));
        await Promise.all(native.lab.names.map((name) => native.lab.power.switchOff(name)));
        await Promise.all(native.lab.names.map((name) => native.lab.power.switchOn(name)));
        const log = await sh(await expectWhole(), "cat /var/log/postgresql/*.log");
        expect(log.split("starting PostgreSQL").at(-1)).not.toContain(
          "ready to accept read-only connections",
        );
      },
    );
  });

  async function openPair(
    options: Parameters<typeof NativeLab.open>[0],
  ): Promise<readonly [NativeLab, Machine, Machine]> {
    const native = await NativeLab.open({ nodes: TWO, ...options });
    onTestFinished(() => native.lab.close());
    native.write();
    await native.writesAgain();
    return [native, ...(native.lab.nodes as [Machine, Machine])];
  }

  it(
    "fails over with a configuration and a data directory in directories of root, which stay root's",
    { timeout: 600_000, tags: "soak" },
    async () => {
      const native = await NativeLab.withMachines({ nodes: TWO });
      onTestFinished(() => native.lab.close());
      const [alpha, bravo] = native.lab.nodes as [Machine, Machine];
      const own = "/etc/postgresql/15/main";
      await sh(
        alpha,
        `cd ${own}; echo postgres >admins; sed -i 's/^host all postgres /host all @admins /' pg_hba.conf`,
      );
      for (const machine of [alpha, bravo]) await sh(machine, `chown -R root ${own}; chown root ${DISK}/15`);
      const files = `cd ${own}; stat -c %U *; cat *.conf`;
      const before = await sh(alpha, files);
      await formCluster(native.lab, { init: ["--address", ADDRESS, "--service", "postgresql"] });
      await native.whole();
      native.write();
      await native.writesAgain();
      for (const pid of native.serverOf(alpha)) sendSignal(pid, "SIGKILL");
      await native.until("the failover", () => native.primary() === bravo);
      await native.whole();
      expect(await native.lostRows()).toEqual([]);
      expect([await sh(alpha, files), await sh(bravo, files)]).toEqual([before, before]);

      await sh(bravo, `sed -i '1i host template1 all all reject' ${own}/pg_hba.conf`);
      const refusal = async (): Promise<string> =>
        (await native.lab.client.run(["psql", `host=${ADDRESS} user=postgres dbname=template1`, "-c", ""]))
          .stderr;
      await expect.poll(refusal, SOON).toContain("rejects connection");
    },
  );

  it(
    "reports a disk that hangs, and moves away from it or fails over",
    { timeout: 600_000, tags: "soak" },
    async () => {
      const [native, alpha, bravo] = await openPair({ hasLoopDisks: true });
      for (const [primary, standby] of [
        [alpha, bravo],
        [bravo, alpha],
      ] as const) {
        const thaw = await freezeDisk(native.lab, primary.name, DISK);
        await expect
          .poll(async () => (await native.lab.run(standby.name, "status")).stdout, SOON)
          .toMatch(/Commits hang on [^]*Reason: the disk of/);
        if (primary === bravo) await native.lab.systole(standby.name, "move", "db", "--timeout", "20");
        await native.writesAgain();
        expect(native.primary()).toBe(standby);
        await thaw();
        await native.whole();
        expect(await native.lostRows()).toEqual([]);
      }
    },
  );

  const FENCED = {
    files: powerFiles(TWO),
    apply: "plugins: [{ use: ./power }]\nfence: [power]\nfencing: { action: 'off' }",
  };

  for (const { name, options } of [
    { name: "a witness", options: { hasWitness: true } },
    { name: "fence devices", options: FENCED },
  ])
    it(
      `with ${name}, fails over, but never to a standby that has missed writes`,
      { timeout: 600_000, ...soakUnless(options !== FENCED) },
      async () => {
        const [native, alpha, bravo] = await openPair(options);
        const { power } = native.lab;
        await expect
          .poll(() => native.view("bravo"), SOON)
          .toMatchObject({ primary: "alpha", isFailoverSafe: true });
        await power.switchOff("alpha");
        await native.writesAgain();
        expect(native.primary()).toBe(bravo);
        await power.switchOff("bravo");
        await power.switchOn("alpha");
        await expect.poll(async () => (await native.view("alpha"))?.why, SOON).toContain("bravo");
        await pause(30_000);
        expect(native.primary()).toBeUndefined();
        expect(await native.sql(alpha, "select pg_is_in_recovery()").catch(() => "t")).toBe("t");
        await power.switchOn("bravo");
        await native.writesAgain();
        await native.whole();
        expect(await native.lostRows()).toEqual([]);
      },
    );
});
