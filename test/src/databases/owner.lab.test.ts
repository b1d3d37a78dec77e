// A database with years of settings, an archive and subscribers, as its owner has set it up.
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { pause } from "../lab-kit/wait.js";
import { soakUnless } from "../soak.js";
import { ADDRESS, type Machine, sh } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";

const SOON = { timeout: 90_000, interval: 1000 };

describeInLab("PostgreSQL as its owner has set it up", () => {
  for (const build of ["debian", "conda-forge"] as const)
    describe(`with ${build}`, { timeout: 400_000, ...soakUnless(build === "debian") }, () => {
      let native: NativeLab;
      /** All machines see it. */
      let shared: string;
      const isDebian = build === "debian";
      const others = (primary: Machine) =>
        native.lab.nodes.filter((one) => one !== primary) as [Machine, Machine];
      const fileOf = (name: string) => `${isDebian ? "/etc/postgresql/15/main" : native.data}/${name}`;
      const shown = (machine: Machine, name: string) =>
        native.sql(machine, `begin isolation level read committed; show ${name}`).catch(String);
      const asOwner = (program: string, ...words: string[]) =>
        native.lab.client.must([
          "runuser",
          "-u",
          "postgres",
          "--",
          `${native.programs}/${program}`,
          ...words,
        ]);
      const subscriber = async (statement: string) =>
        (await asOwner("psql", "-XAtq", "-h", shared, "-c", statement)).trim();

      async function said({ name }: Machine, ...words: string[]): Promise<string> {
        const { code, stdout, stderr } = await native.lab.run(name, ...words);
        return `${code}: ${stdout}${stderr}`.replaceAll(/\s+/g, " ");
      }

      async function healthy(): Promise<Machine> {
        await native.writesAgain();
        const primary = await native.whole();
        await expect.poll(() => said(primary, "status", "--check"), SOON).toMatch(/^0/);
        expect(await native.lostRows()).toEqual([]);
        return primary;
      }

      async function alter(machine: Machine, ...changes: string[]): Promise<void> {
        for (const change of changes) await native.sql(machine, `alter system ${change}`);
        await native.sql(machine, "select pg_reload_conf()");
      }

      async function expectSubscribed(): Promise<void> {
        await native.writesAgain();
        const query = `select count(*), sum(n) from numbers where n <= ${native.acknowledged.at(-1)?.n}`;
        await expect
          .poll(() => subscriber(query), SOON)
          .toBe(await native.sql(native.primary() as Machine, query));
      }

      const nextSegment = (primary: Machine) =>
        native.sql(
          primary,
          "select pg_walfile_name(pg_switch_wal() - 1) from pg_logical_emit_message(false, '', '')",
        );

      async function expectWholeArchive(primary: Machine): Promise<void> {
        const numberOf = (name: string) => Number.parseInt(name.slice(16), 16);
        const last = numberOf(await nextSegment(primary));
        const missing = () => {
          const numbers = readdirSync(shared)
            .filter((name) => name.length === 24)
            .map(numberOf);
          return Array.from({ length: last }, (_, index) => index + 1).filter(
            (number) => !numbers.includes(number),
          );
        };
        await expect.poll(missing, SOON).toEqual([]);
      }

      beforeAll(async () => {
        chmodSync((shared = mkdtempSync("/tmp/systole-archive-")), 0o777);
        native = await NativeLab.withMachines({ build });
        const alpha = native.lab.node("alpha");
        await native.sql(
          alpha,
          "create unlogged table staged as select 42; create publication feed for table numbers",
        );
        await alter(
          alpha,
          "set wal_level = logical",
          "set archive_mode = on",
          `set archive_command = 'test ! -e ${shared}/down && test ! -f ${shared}/%f && cp %p ${shared}/%f'`,
          "set default_transaction_isolation = serializable",
          "set restart_after_crash = on",
          "set max_standby_streaming_delay = '10min'",
          "set max_connections = 20",
        );
        const sockets = isDebian ? "'..,/run/postgresql'" : "'..'";
        await sh(
          alpha,
          `printf '%s\\n' "recovery_target_time = '2020-01-01'" "unix_socket_directories = ${sockets}" >> ${fileOf("postgresql.conf")}`,
        );
        await formCluster(native.lab, { init: ["--address", ADDRESS, "--service", "postgresql"] });
        native.write();
        await asOwner("initdb", "--no-sync", "--locale=C", `${shared}/subscriber`);
        const options = `-k ${shared} -c wal_retrieve_retry_interval=1s -c wal_receiver_timeout=10s -c dynamic_shared_memory_type=mmap`;
        await asOwner("pg_ctl", "-D", `${shared}/subscriber`, "-l", `${shared}/log`, "-o", options, "start");
        await subscriber("create table numbers (n int primary key)");
        await subscriber(
          `create subscription feed connection 'host=${ADDRESS} connect_timeout=2' publication feed ${isDebian ? "" : "with (failover)"}`,
        );
      }, 400_000);

      afterEach(async ({ task }) => {
        if (task.result?.state === "fail") console.log(await native.describe().catch(String));
      });

      afterAll(async () => {
        await asOwner("pg_ctl", "-D", `${shared}/subscriber`, "-m", "immediate", "stop").catch(String);
        await native.lab.close();
        rmSync(shared, { recursive: true });
      });

      it("keeps unlogged rows, subscribers and ALTER SYSTEM through init, a restart and a stop", async () => {
        const primary = await healthy();
        expect(await shown(primary, "restart_after_crash")).toBe("off");
        expect(await said(primary, "doctor")).toContain("unlogged table postgres.public.staged");
        await alter(primary, "set shared_buffers = '20MB'", "reset default_transaction_isolation");
        await native.lab.systole(primary.name, "restart", "db");
        for (const machine of native.lab.nodes) expect(await shown(machine, "shared_buffers")).toBe("20MB");
        for (const word of ["disable", "enable"]) await native.lab.systole(primary.name, word, "db");
        expect(await native.sql(await healthy(), "table staged")).toBe("42");
        expect(await shown(others(primary)[0], "max_standby_streaming_delay")).toBe("10min");
        await expectSubscribed();
      });

      it(
        isDebian ? "asks before a move cuts a subscriber off" : "takes a subscriber along in a switchover",
        { tags: "soak" },
        async () => {
          const primary = await healthy();
          await alter(primary, "set work_mem = '7MB'");
          const answer = await said(primary, "move", "db");
          expect(answer).toMatch(isDebian ? /^1: .*slot feed.*--yes/ : /^0: .*unlogged/);
          await expectSubscribed();
          if (isDebian) await subscriber("drop subscription feed");
          if (isDebian) await native.lab.systole(primary.name, "move", "db", "--yes");
          await native.lab.systole(primary.name, "clear", "db");
          const next = await healthy();
          expect([next === primary, await shown(next, "work_mem")]).toEqual([false, "7MB"]);
          await expectWholeArchive(next);
        },
      );

      it(
        "names what a standby lacks, fails over to the other, and archives what the lost primary has not",
        { tags: "soak" },
        async () => {
          const primary = await healthy();
          const [lacking, ready] = others(primary);
          for (const machine of [primary, ready])
            await sh(machine, `cp ${native.programs}/../lib/tcn.so ${DISK}/own.so`);
          await native.sql(
            primary,
            `create function triggered_change_notification() returns trigger as '${DISK}/own' language c`,
          );
          await sh(primary, `echo 'lock_timeout = 9s' >> ${fileOf("postgresql.conf")}`);
          await alter(lacking, "set work_mem = '9MB'");
          writeFileSync(`${shared}/down`, "");
          for (let count = 0; count < 3; count += 1) await nextSegment(primary);
          const status = () => said(primary, "status");
          await expect
            .poll(status, SOON)
            .toMatch(/archiver is stuck at \w+: archive command failed with exit code 1/);
          await expect.poll(status, SOON).toContain(`${lacking.name} lacks ${DISK}/own.so`);
          await expect.poll(() => shown(lacking, "work_mem"), SOON).toBe(await shown(primary, "work_mem"));
          expect(await said(lacking, "events")).toContain("replaced its own change of work_mem");
          await expect.poll(() => shown(ready, "lock_timeout"), SOON).toBe("9s");
          // A restore on another machine has taken the next timeline.
          const timeline = Number.parseInt((await nextSegment(primary)).slice(0, 8), 16);
          writeFileSync(
            `${shared}/0000000${timeline + 1}.history`,
            `${timeline}\t9/0\tno recovery target specified\n`,
          );

          await native.lab.power.switchOff(primary.name);
          await native.writesAgain();
          expect(native.primary()).toBe(ready);
          rmSync(`${shared}/down`);
          await expectWholeArchive(ready);
          expect(await nextSegment(ready)).toMatch(new RegExp(`^0000000${timeline + 2}`));
          if (!isDebian) await expectSubscribed();
          await native.sql(ready, "drop function triggered_change_notification");
          await native.lab.power.switchOn(primary.name);
          await healthy();
        },
      );

      it("gives a standby that does not start the corrected setting", { tags: "soak" }, async () => {
        const primary = await healthy();
        await alter(primary, "set huge_pages = on");
        expect(await said(primary, "restart", "db")).toMatch(/^1.*could not map anonymous shared memory/);
        await alter(primary, "reset huge_pages");
        expect(await healthy()).toBe(primary);
      });

      it("keeps a standby whose stream breaks while a report holds it up", { tags: "soak" }, async () => {
        const primary = await healthy();
        const [standby] = others(primary);
        void native
          .sql(standby, "begin; lock numbers in access share mode; select pg_sleep(100)")
          .catch(String);
        await pause(1500);
        await native.sql(primary, "begin; lock numbers; commit");
        await native.sql(
          primary,
          `select pg_terminate_backend(pid) from pg_stat_replication where application_name like '${standby.name}/%'`,
        );
        await pause(35_000);
        expect(
          await native.sql(
            standby,
            "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'",
          ),
        ).toBe("t");
      });

      it("rewinds a former primary while clients have taken all connections", { tags: "soak" }, async () => {
        const former = await healthy();
        await native.sql(former, "create role app login");
        await sh(former, `echo 'host all app all trust' >> ${fileOf("pg_hba.conf")}`);
        for (const standby of others(former))
          await expect.poll(() => sh(standby, `cat ${fileOf("pg_hba.conf")}`), SOON).toContain("all app");
        const cable = { kind: "isolate", node: former.name } as const;
        await native.lab.inject(cable);
        await native.sql(former, "set synchronous_commit = local; create table diverged (); checkpoint");
        await native.lab.power.switchOff(former.name);
        await native.lab.end(cable);
        await native.writesAgain();
        const clients = Array.from({ length: 20 }, () =>
          asOwner("psql", `host=${ADDRESS} user=app dbname=postgres`, "-c", "select pg_sleep(200)").catch(
            String,
          ),
        );
        expect(await Promise.race(clients)).toMatch(/reserved|too many/);
        await native.lab.power.switchOn(former.name);
        const primary = await native.whole();
        expect(former.logTail(100)).toContain("replica.rewound");
        await expect
          .poll(
            () => native.sql(primary, "select rolsuper from pg_roles where rolname = 'systole_replication'"),
            SOON,
          )
          .toBe("f");
        // Two of the 20 stay free, although the standbys want one each to synchronize slots.
        const taken =
          "select count(*) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()";
        await expect.poll(() => native.sql(primary, taken).then(Number), SOON).toBeLessThanOrEqual(18);
        await native.sql(
          primary,
          "select pg_terminate_backend(pid) from pg_stat_activity where usename = 'app'",
        );
        if (!isDebian) await expectSubscribed();
      });

      // Debian's version has no failover slots.
      if (!isDebian)
        it(
          "has the process that synchronizes slots started again while one is missing",
          { tags: "soak" },
          async () => {
            const primary = await healthy();
            const [standby] = others(primary);
            // Without a query, because a connection wakes the postmaster.
            const worker = async () =>
              (await standby.shell("pgrep -f '^postgres: .*slotsync' || true")).trim();
            const endWorker = async () => {
              await expect.poll(() => shown(standby, "port").then(worker), SOON).not.toBe("");
              const pid = await worker();
              await sh(standby, `kill ${pid}`);
              await expect.poll(worker, SOON).not.toBe(pid);
            };
            // PostgreSQL leaves one that ends soon after its start for a minute.
            await endWorker();
            await endWorker();
            await native.sql(
              primary,
              "select pg_create_logical_replication_slot('late', 'pgoutput', failover => true)",
            );
            await expect.poll(worker, { ...SOON, timeout: 40_000 }).not.toBe("");
            await native.sql(primary, "select pg_drop_replication_slot('late')");
          },
        );

      it(
        "takes no timeline twice in a forced promotion that cannot read the archive",
        { tags: "soak" },
        async () => {
          const { name } = await healthy();
          const histories = () => readdirSync(shared).filter((file) => file.endsWith(".history"));
          const last = histories().length + 1;
          const taken = `${shared}/${(last + 1).toString(16).toUpperCase().padStart(8, "0")}.history`;
          writeFileSync(taken, `${last}\t9/0\tlost\n`);
          if (!isDebian) await subscriber("drop subscription feed");
          await native.lab.systole(name, "disable", "db");
          await sh(native.lab.node(name), `mount -t tmpfs -o mode=755 none ${shared}`);
          await native.lab.systole(name, "promote", "db", name, "--accept-loss");
          await native.lab.systole(name, "enable", "db");
          await native.writesAgain();
          await sh(native.lab.node(name), `umount ${shared}`);
          await expectWholeArchive(await native.whole());
          await expect.poll(histories, SOON).toHaveLength(last + 16);
        },
      );

      it(
        "tests the primary's settings before it restarts that, and says if it does not come back",
        { tags: "soak" },
        async () => {
          const primary = await healthy();
          await native.sql(primary, "alter system set shared_preload_libraries = nope");
          expect(await said(primary, "restart", "db", "--node", primary.name)).toMatch(/^1.*first: .*nope/);
          await alter(primary, "reset shared_preload_libraries");
          expect(await healthy()).toBe(primary);
          await alter(primary, "set huge_pages = on");
          expect(await said(primary, "restart", "db", "--node", primary.name)).toMatch(/^1.*could not map/);
          await native.writesAgain();
          await alter(native.primary() as Machine, "reset huge_pages");
          await healthy();
        },
      );

      // Debian's files are copied by `sync`.
      if (!isDebian)
        it(
          "replaces a standby's edit of a file with the primary's, and leaves it its own values",
          { tags: "soak" },
          async () => {
            const primary = await healthy();
            const [standby] = others(primary);
            const append = (machine: Machine, size: string) =>
              sh(machine, `echo 'maintenance_work_mem = ${size}' >> ${fileOf("postgresql.conf")}`);
            await append(standby, "70MB");
            await expect.poll(() => said(standby, "events"), SOON).toContain("has replaced its own edit");
            await sh(standby, `grep 70MB ${native.data}.systole/postgresql.conf.former`);
            await append(primary, "80MB");
            await expect.poll(() => shown(standby, "maintenance_work_mem"), SOON).toBe("80MB");
            // The way of the manual to a node's own size.
            await sh(standby, `echo 'maintenance_work_mem = 90MB' >> ${native.data}.systole/local.conf`);
            await alter(primary, "set maintenance_work_mem = '85MB'");
            await expect.poll(() => shown(standby, "maintenance_work_mem"), SOON).toBe("90MB");
            await healthy();
          },
        );

      it(
        "takes each setting along in switchovers that follow each other at once",
        { tags: "soak" },
        async () => {
          // The primary asks its standbys what they have seen, and they refuse this level.
          await alter(await healthy(), "set default_transaction_isolation = serializable");
          for (const value of ["11MB", "12MB", "13MB", "7MB"]) {
            const primary = native.primary() as Machine;
            await alter(primary, `set work_mem = '${value}'`);
            await expect
              .poll(() => said(primary, "move", "db", others(primary)[0].name, "--yes"), SOON)
              .toMatch(/^0/);
            await native.until("another primary", () => ![primary, undefined].includes(native.primary()));
            expect(await shown(native.primary() as Machine, "work_mem")).toBe(value);
            expect(primary.logTail(40)).not.toContain("settings-not-seen");
          }
          await alter(native.primary() as Machine, "reset default_transaction_isolation");
          await native.lab.systole("alpha", "clear", "db");
          // An earlier profile would give a standby that does not start the settings of that time.
          for (const standby of others(await healthy()))
            expect(await sh(standby, `ls ${native.data}`)).not.toContain("systole.profile");
        },
      );

      it(
        "undoes changes of its roles that would lock it out, and follows a new password",
        { tags: "soak" },
        async () => {
          const roles = `select string_agg(concat(rolname, rolcanlogin, rolsuper, rolreplication, rolconnlimit, rolvaliduntil, rolpassword), '' order by rolname)
        from pg_authid where rolname ~ '^systole'`;
          const primary = await healthy();
          const intact = await native.sql(primary, roles);
          for (const change of [
            "alter role systole nologin",
            "alter role systole nosuperuser",
            "alter role systole_replication nologin noreplication",
            "alter role systole_replication password 'other'",
            "alter role systole_replication connection limit 0 valid until '2020-01-01'",
            "drop role systole",
          ]) {
            await native.sql(primary, change);
            await expect.poll(() => native.sql(primary, roles), { ...SOON, message: change }).toBe(intact);
          }
          expect(primary.logTail(10)).toContain("postgresql.roles-restored");
          await sh(primary, "openssl rand -hex 32 > /etc/ha.d/postgresql.password");
          await native.lab.systole(primary.name, "apply");
          await expect.poll(() => native.sql(primary, roles), SOON).not.toBe(intact);
          await native.sql(primary, "select pg_terminate_backend(pid) from pg_stat_replication");
          expect(await healthy()).toBe(primary);

          // All servers start anew as standbys, before the next upkeep.
          await native.sql(primary, "alter role systole nologin nosuperuser");
          for (const word of ["disable", "enable"]) await native.lab.systole(primary.name, word, "db");
          await healthy();
        },
      );

      it("gives up the log for a standby that is away, and stays where it is", { tags: "soak" }, async () => {
        const primary = await healthy();
        const [away] = others(primary);
        await alter(primary, "set archive_command = 'true'", "set max_wal_size = '32MB'");
        await native.lab.power.switchOff(away.name);
        await sh(
          primary,
          `fallocate -l $(($(df -m --output=avail ${DISK} | tail -n 1) - 170))M ${DISK}/filler`,
        );
        for (let count = 0; count < 20; count += 1) {
          await nextSegment(primary);
          await native.sql(primary, "checkpoint").then(() => pause(1000));
        }
        await native.lab.power.switchOn(away.name);
        expect(await healthy()).toBe(primary);
      });

      it("leaves no slot of its own in a database that is removed", { tags: "soak" }, async () => {
        await native.lab.systole("alpha", "remove", "db", "--yes");
        for (const machine of native.lab.nodes)
          await expect
            .poll(() => sh(machine, `ls ${native.data}/pg_replslot`), SOON)
            .not.toContain("systole_");
      });
    });
});
