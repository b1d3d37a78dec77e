// Behaviour of PostgreSQL that has cost other cluster managers rows or availability.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { TWO } from "../lab-kit/machine-files.js";
import { powerFiles } from "../lab-kit/power.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ADDRESS, ask, type Machine, sh } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";

const SOON = { timeout: 60_000, interval: 500 };

describeInLab("PostgreSQL", () => {
  describe("on three nodes", () => {
    let native: NativeLab;
    const others = (primary: Machine) => native.lab.nodes.filter((one) => one !== primary);
    const set = (machine: Machine, setting: string) =>
      native
        .sql(machine, `alter system set ${setting}`)
        .then(() => native.sql(machine, "select pg_reload_conf()"));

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

    it("replicates with TLS, and refuses a wrong password", async () => {
      const primary = await expectWhole();
      expect(
        await native.sql(
          primary,
          "select bool_and(ssl), count(*) from pg_stat_ssl join pg_stat_replication using (pid)",
        ),
      ).toBe("t|2");
      const { stderr } = await native.lab.client.run([
        "psql",
        `host=${ADDRESS} user=systole_replication password=wrong dbname=postgres`,
      ]);
      expect(stderr).toContain("password authentication failed");
    });

    it("promotes a standby whose replay was paused, with all that it had received", async () => {
      const primary = await expectWhole();
      for (const standby of others(primary)) await native.sql(standby, "select pg_wal_replay_pause()");
      await pause(1000);
      await killServer(primary);
      await expectWhole();
    });

    it("puts its settings back after ALTER SYSTEM", async () => {
      const primary = await expectWhole();
      await set(primary, "synchronous_standby_names = ''");
      await set(others(primary)[0]!, "primary_conninfo = ''");
      await expect
        .poll(() => native.sql(primary, "show synchronous_standby_names"), SOON)
        .toMatch(/^ANY 1 \("\w+", "\w+"\)$/);
      await pause(6000);
      await expectWhole();
    });

    it("keeps the log for a standby that is away, but only up to a bound, and then copies it with its tablespace", async () => {
      const primary = await expectWhole();
      for (const machine of native.lab.nodes) await sh(machine, `install -d -o postgres ${DISK}/space`);
      await native.sql(primary, `create tablespace space location '${DISK}/space'`);
      await native.sql(primary, "create table spaced tablespace space as select 42");
      const [away] = others(primary) as [Machine];
      await expect.poll(() => native.sql(away, "table spaced").catch(String), SOON).toBe("42");
      await native.lab.power.switchOff(away.name);
      const write = (times: number) =>
        native.sql(
          primary,
          `select count(pg_logical_emit_message(false, '', repeat('x', 16000000))) from generate_series(1, ${times}); checkpoint; checkpoint`,
        );
      const slot = () =>
        native.sql(
          primary,
          `select wal_status from pg_replication_slots where slot_name = 'systole_${away.name}'`,
        );
      await write(9);
      expect(await slot()).toBe("extended");
      for (let round = 0; round < 4; round += 1) await write(8);
      expect(Number(await native.sql(primary, "select sum(size) from pg_ls_waldir()"))).toBeLessThan(480e6);
      await native.lab.power.switchOn(away.name);
      await expectWhole();
      expect(away.logTail(200)).toContain("replica.copied");
      expect(await native.sql(away, "table spaced")).toBe("42");
    });

    it("switches over although the archiver hangs, and archives the rest afterwards", async () => {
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
      await native.lab.systole(primary.name, "move", "db", others(primary)[0]!.name);
      await native.lab.systole(primary.name, "clear", "db");
      await expectWhole();
      expect(native.longestGapMs(sinceMs)).toBeLessThan(20_000);
      for (const machine of native.lab.nodes) await sh(machine, `install -d -o postgres ${DISK}/archive`);
      await expect.poll(() => ask(primary, `ls ${DISK}/archive`), SOON).toContain(segment);
    });

    it("serves again after a power failure during a transaction with many subtransactions", async () => {
      const primary = await expectWhole();
      const many =
        "do $$ begin for n in 1..100 loop begin insert into numbers values (-n); exception when others then null; end; end loop; perform pg_sleep(600); end $$";
      void native.sql(primary, many).catch(() => undefined);
      await pause(1000);
      for (const machine of [primary, ...others(primary)])
        await native.sql(machine, "checkpoint").then(() => pause(500));
      await Promise.all(native.lab.names.map((name) => native.lab.power.switchOff(name)));
      await Promise.all(native.lab.names.map((name) => native.lab.power.switchOn(name)));
      await expectWhole();
    });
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

  const FENCED = {
    files: powerFiles(TWO),
    apply: "plugins: [{ use: ./power }]\nfence: [power]\nfencing: { action: 'off' }",
  };

  it.each([
    { name: "a witness", options: { hasWitness: true } },
    { name: "fence devices", options: FENCED },
  ])(
    "with $name, fails over, but never to a standby that has missed writes",
    { timeout: 600_000 },
    async ({ options }) => {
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
