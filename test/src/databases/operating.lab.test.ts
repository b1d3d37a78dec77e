// What operators do with a running PostgreSQL, while a client writes. Only a promotion by force may lose an acknowledged row.
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from "vitest";
import { findingsOf, resultOf } from "../lab-kit/cluster-commands.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration, joinCluster } from "../lab-kit/init-and-join.js";
import { THREE, TWO, YAML_FILE } from "../lab-kit/machine-files.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ADDRESS, type Machine, sh } from "./database.js";
import { DISK, NativeLab, type NativeOptions } from "./native-lab.js";

const LONG = { timeout: 400_000 };
const UPDATE = ["update", "--reboot", "never", "--", "true"] as const;

let native: NativeLab;

/** The tests of a cluster build on each other. */
function useCluster(options: NativeOptions): void {
  beforeAll(async () => {
    native = await NativeLab.open(options);
    native.write();
    await native.writesAgain();
  }, LONG.timeout);
  afterEach(async () => {
    await native.writesAgain();
    expect(await native.lostRows()).toEqual([]);
  }, LONG.timeout);
  afterAll(() => native?.lab.close());
}

const primary = (): Machine => native.primary() as Machine;
const standby = (): string => native.lab.names.find((name) => name !== primary().name) ?? "";
const systole = (...args: readonly string[]): Promise<string> => native.lab.systole("alpha", ...args);
const result = (...args: readonly string[]) => resultOf(native.lab.node("alpha"), args);
const wishes = async (): Promise<unknown> => (await native.lab.status("alpha"))?.record?.wishes;
const alter = async (change: string): Promise<void> => {
  for (const statement of [`alter system ${change}`, "select pg_reload_conf()"])
    await native.sql(primary(), statement);
};
const passesCheck = (): Promise<unknown> =>
  native.until("a status without problems", async () => (await result("status", "--check")).code === 0);

describeInLab("operating PostgreSQL on three nodes", () => {
  useCluster({ nodes: THREE });

  it("shows every copy, and nothing of their reports", { ...LONG, tags: "soak" }, async () => {
    await passesCheck();
    const text = await systole("status");
    expect(text).toMatch(/postgresql on alpha +primary/);
    expect(text).toMatch(/postgresql on bravo +following +synchronous, lag \d+/);
    expect(text).toContain("a failover would be safe now");
    expect(text + (await systole("attributes", "list")) + (await systole("events"))).not.toContain(
      "replica-report",
    );
  });

  it("switches over for a move of either group, and for a standby", { ...LONG, tags: "soak" }, async () => {
    for (const [group, to] of [
      ["db", "bravo"],
      ["db-address", "charlie"],
    ] as const) {
      await systole("move", group, to);
      expect(primary().name).toBe(to);
      await native.whole();
    }
    expect(await wishes()).toEqual([]);
    await systole("node", "standby", "charlie");
    await native.whole(TWO);
    expect((await native.lab.run("alpha", "node", "standby", standby())).stderr).toContain(
      `the commits of ${primary().name} would wait for a standby`,
    );
    await native.until("the outage", async () => (await systole("status")).includes("Commits hang on"));
    expect((await result("node", "standby", primary().name)).reason).toContain("no replica can take db over");
    for (const name of THREE) await systole("node", "online", name);
    await native.whole();
  });

  it.each([150, 60])(
    "restarts in turn for max_connections = %i",
    { ...LONG, tags: "soak" },
    async (limit) => {
      await primary().shell(`echo max_connections = ${limit} >> /etc/postgresql/15/main/postgresql.conf`);
      await native.lab.systole(primary().name, "sync", "db");
      await native.until("the advice to restart", async () =>
        (await systole("status")).includes("db needs a restart on alpha, bravo, charlie"),
      );
      await systole("restart", "db");
      for (const machine of native.lab.nodes)
        expect(await native.sql(machine, "show max_connections")).toBe(String(limit));
      expect(await wishes()).toEqual([]);
      await passesCheck();
    },
  );

  it(
    "serves on with a limit that PostgreSQL does not start with, also after a failover",
    { ...LONG, tags: "soak" },
    async () => {
      const first = primary();
      await alter("set max_connections = 3");
      expect(await result("restart", "db")).toMatchObject({
        ok: false,
        reason: expect.stringMatching(/kept its former max_connections.*superuser_reserved_connections/),
      });
      expect(await native.whole()).toBe(first);
      expect(await systole("status")).toContain("kept its former max_connections");
      expect(await native.view(first.name)).toMatchObject({ isFailoverSafe: true });
      const servers = native.lab.nodes.map((machine) => native.serverOf(machine)[0]);
      await native.lab.power.switchOff(first.name);
      await native.writesAgain();
      expect(servers).toContain(native.serverOf(primary())[0]);
      await native.lab.power.switchOn(first.name);
      await native.whole();
      await alter("reset max_connections");
      await passesCheck();
    },
  );

  // The standbys pause their replay for some seconds, and PostgreSQL does not promote one that has paused for this.
  it(
    "fails over just after a node with a higher limit has become the primary",
    { ...LONG, tags: "soak" },
    async () => {
      const higher = native.lab.node(standby());
      const setLocal = (line: string) => higher.shell(`echo ${line} > ${native.data}.systole/local.conf`);
      await setLocal("max_locks_per_transaction = 128");
      await systole("restart", "db", "--node", higher.name);
      await native.whole();
      await systole("move", "db", higher.name, "--for", "1h");
      await native.writesAgain();
      await native.lab.power.switchOff(higher.name);
      await native.writesAgain();
      expect(await native.sql(primary(), "show max_locks_per_transaction")).toBe("128");
      await native.lab.power.switchOn(higher.name);
      await native.until("its return", async () => (await native.whole()) === higher);
      await systole("clear", "db");
      await setLocal("");
      await systole("restart", "db");
      await passesCheck();
    },
  );

  it(
    "names and replaces a setting that a lost primary had not published",
    { ...LONG, tags: "soak" },
    async () => {
      const former = primary();
      const cable = { kind: "isolate", node: former.name } as const;
      await native.lab.inject(cable);
      await native.sql(former, "alter system set work_mem = '7MB'");
      await native.sql(former, "set synchronous_commit = local; create table diverged (); checkpoint");
      await native.lab.power.switchOff(former.name);
      await native.lab.end(cable);
      await native.writesAgain();
      await native.lab.power.switchOn(former.name);
      await native.whole();
      expect(former.logTail(100)).toMatch(/replica.settings-replaced .*work_mem[^]*replica.rewound/);
      expect(await native.sql(former, "show work_mem")).toBe("4MB");
      await passesCheck();
    },
  );

  it(
    "does not restart into a limit with which no standby could follow",
    { ...LONG, tags: "soak" },
    async () => {
      await alter("set max_wal_senders = 0");
      expect((await result("restart", "db")).reason).toMatch(/^nothing was changed.*max_wal_senders is 0/);
      for (const word of ["disable", "enable"]) await systole(word, "db");
      expect(await native.sql(await native.whole(), "show max_wal_senders")).toBe("10");
      await alter("reset max_wal_senders");
      await passesCheck();
    },
  );

  it.each(["", "unlogged"])(
    "restarts only the primary, with a table that is %j",
    { ...LONG, tags: "soak" },
    async (kind) => {
      await native.sql(primary(), `create ${kind} table staged as select 42`);
      if (kind !== "")
        await native.until("the survey", async () =>
          JSON.stringify(await native.view("alpha")).includes(kind),
        );
      const sinceMs = monotonicMs();
      await systole("restart", "db", "--node", primary().name);
      await native.writesAgain();
      // For so long a stop would wait for an election, which does not begin before the copy is back.
      expect(native.longestGapMs(sinceMs)).toBeLessThan(10_000);
      expect(await native.sql(await native.whole(), "table staged; drop table staged")).toBe("42");
      await native.until(
        "the survey",
        async () => !JSON.stringify(await native.view("alpha")).includes("unlogged"),
      );
      await passesCheck();
    },
  );

  it(
    "does not stop the primary for a restart with files that it refuses",
    { ...LONG, tags: "soak" },
    async () => {
      const [first, file] = [primary(), "/etc/postgresql/15/main/postgresql.conf"];
      const [pid] = native.serverOf(first);
      await sh(first, `echo shared_bufers = 1MB >> ${file}`);
      expect((await result("restart", "db", "--node", first.name)).reason).toMatch(
        /^nothing was changed.*shared_bufers/,
      );
      expect(native.serverOf(first)[0]).toBe(pid);
      await sh(first, `sed -i /shared_bufers/d ${file}`);
      await passesCheck();
    },
  );

  it(
    "waits for the copy of an edit, and restarts nothing if that fails",
    { ...LONG, tags: "soak" },
    async () => {
      const [first, file] = [primary(), "/etc/postgresql/15/main/postgresql.conf"];
      const servers = () => native.lab.nodes.map((machine) => native.serverOf(machine)[0]);
      const [before, included] = [servers(), `${native.data}.conf`];
      await sh(first, `echo shared_buffers = 24MB > ${included}; echo "include '${included}'" >> ${file}`);
      expect((await result("restart", "db")).reason).toMatch(/^nothing was changed.*not on all replicas/);
      expect(servers()).toEqual(before);
      await sh(first, `sed -i '$s/.*/shared_buffers = 24MB/' ${file}; rm ${included}`);
      await systole("restart", "db");
      for (const machine of native.lab.nodes)
        expect(await native.sql(machine, "show shared_buffers")).toBe("24MB");
      await passesCheck();
    },
  );

  it("restarts nothing while an edit awaits a manual copy", { ...LONG, tags: "soak" }, async () => {
    const useCopy = async (copy: string) => {
      await native.lab.node("alpha").shell(`sed -i 's/copy: [a-z]*/copy: ${copy}/' ${YAML_FILE}`);
      await systole("apply");
    };
    await useCopy("manual");
    await sh(primary(), "echo shared_buffers = 32MB >> /etc/postgresql/15/main/postgresql.conf");
    expect((await result("restart", "db")).reason).toMatch(/^nothing was changed.*postgresql\.conf/);
    await systole("sync", "db");
    await systole("restart", "db");
    expect(await native.sql(primary(), "show shared_buffers")).toBe("32MB");
    await useCopy("auto");
    await passesCheck();
  });

  // PostgreSQL itself would go on with the other family.
  it.each(["0.0.0.0", "127.0.0.1", "::1"])(
    "fails a standby whose port is taken on %s",
    { ...LONG, tags: "soak" },
    async (host) => {
      const machine = native.lab.node(standby());
      const listen = `const server = net.createServer().on("error", () => setTimeout(listen, 5));
      const listen = () => server.listen(5432, "${host}"); listen()`;
      const rival = machine.host.spawn([process.execPath, "-e", listen], ["ignore", "ignore", "ignore"]);
      const endRival = () => void sendSignal(-Number(rival.pid), "SIGKILL");
      onTestFinished(endRival);
      await pause(1000);
      const { code, stderr } = await native.lab.run("alpha", "restart", "db", "--node", machine.name);
      expect([code, stderr]).toEqual([1, expect.stringContaining(`listens on port 5432 of ${host};`)]);
      const { copies = [] } = (await native.view("alpha")) ?? {};
      expect(copies.find(({ node }) => node === machine.name)).toMatchObject({ mayLead: false });
      expect(await systole("explain", "db")).toContain("listens on port 5432");
      endRival();
      await native.whole();
      await passesCheck();
    },
  );

  it("updates the primary last", { ...LONG, tags: "soak" }, async () => {
    const { name } = primary();
    const { state, updated, problem } = await resultOf(native.lab.node(standby()), UPDATE);
    expect([state, problem, (updated as string[]).at(-1)]).toEqual(["done", undefined, name]);
    expect(await native.view(name)).toMatchObject({ primary: name, isFailoverSafe: true });
  });

  it.each([[[]], [["--kill-daemon"]]])(
    "passes a drill with %j on the port of the database",
    { ...LONG, tags: "soak" },
    async (fault) => {
      expect(await result("drill", ...fault)).toMatchObject({
        result: "passed",
        measured: { url: `tcp://${ADDRESS}:5432` },
      });
      await passesCheck();
    },
  );

  it("replaces the daemon of the primary unnoticed", { ...LONG, tags: "soak" }, async () => {
    const [machine, sinceMs] = [primary(), monotonicMs()];
    const [postmaster] = native.serverOf(machine);
    native.lastRefusal = "";
    await native.lab.systole(machine.name, "restart-daemon");
    await native.whole();
    await native.writesAgain();
    expect([primary().name, native.serverOf(machine)[0], native.lastRefusal]).toEqual([
      machine.name,
      postmaster,
      "",
    ]);
    expect(native.longestGapMs(sinceMs)).toBeLessThan(1000);
  });

  it("copies a standby anew, and records the operator", { ...LONG, tags: "soak" }, async () => {
    const name = standby();
    expect((await result("recopy", "db", primary().name)).reason).toContain("is the primary");
    expect(await result("recopy", "postgresql", name)).toMatchObject({ ok: true, changed: true });
    expect(await systole("events")).toContain(`(root): recopy postgresql ${name}`);
    await native.whole();
  });
});

describeInLab("operating PostgreSQL on one node, and on two without a witness", () => {
  useCluster({ nodes: TWO, members: ["alpha"] });

  it("simply restarts the only copy, also for a lower limit", { ...LONG, tags: "soak" }, async () => {
    const [before] = native.serverOf(primary());
    await alter("set max_connections = 30");
    await systole("restart", "db");
    await passesCheck();
    expect(native.serverOf(primary())[0]).not.toBe(before);
    expect(await native.sql(primary(), "show max_connections")).toBe("30");
  });

  it("leaves it to doctor that no standby takes over by itself", LONG, async () => {
    await joinCluster(native.lab, "bravo", "alpha");
    await native.whole();
    await passesCheck();
    expect(await systole("status")).toContain("a failover would not be safe now");
    expect((await findingsOf(primary())).map(({ name }) => name)).toContain("failover-manual");
    expect((await result("drill", "--kill-daemon"))["problem"]).toContain("[failover-unsafe]");
  });

  it("updates both", { ...LONG, tags: "soak" }, async () => {
    expect(await result(...UPDATE)).toMatchObject({
      state: "done",
      updated: ["bravo", "alpha"],
    });
  });

  it("keeps its primary while `apply` replaces the daemons", { ...LONG, tags: "soak" }, async () => {
    const [postmaster] = native.serverOf(primary());
    editConfiguration(native.lab.node("alpha"), "timings: { deadtime: 6s }");
    expect(await systole("apply")).toContain("bravo uses the new settings");
    expect(await result("status", "--check")).toMatchObject({ code: 0 });
    expect(native.serverOf(primary())[0]).toBe(postmaster);
  });

  it("promotes by force only when the loss is accepted", LONG, async () => {
    await systole("move", "db", "bravo");
    await native.whole();
    expect((await result("promote", "db", "alpha", "--accept-loss")).reason).toContain(
      "bravo is the primary",
    );
    await native.lab.inject({ kind: "power-off", node: "bravo" });
    await native.until("the outage", async () => (await systole("status")).includes("! db has no primary"));
    const refused = await native.lab.run("alpha", "promote", "db", "alpha");
    expect([refused.code, native.primary()]).toEqual([1, undefined]);
    expect(refused.stderr).toMatch(/may lose all that bravo[^]*Make sure that bravo is powered off/);
    await systole("promote", "db", "alpha", "--accept-loss");
    expect(primary().name).toBe("alpha");
    await systole("clear");
    await native.lab.power.switchOn("bravo");
    await native.whole();
  });

  it(
    "takes the data of a standby, and of a primary that was started by hand, while the group is disabled",
    LONG,
    async () => {
      const bravo = native.lab.node("bravo");
      await systole("disable", "db");
      await systole("promote", "db", "bravo", "--accept-loss");
      await systole("enable", "db");
      expect((await native.whole()).name).toBe("bravo");
      await systole("disable", "db");
      await sh(
        bravo,
        `rm -f ${DISK}/15/main/standby.signal; sed -i /synchronous_standby_names/d ${DISK}/15/main/postgresql.auto.conf; pg_ctlcluster 15 main start`,
      );
      await native.sql(bravo, "create table restored ()");
      await sh(bravo, "pg_ctlcluster 15 main stop");
      await systole("promote", "db", "bravo", "--accept-loss");
      await systole("enable", "db");
      expect((await native.whole()).name).toBe("bravo");
      expect(await native.sql(native.lab.node("alpha"), "select count(*) from restored")).toBe("0");
    },
  );
});
