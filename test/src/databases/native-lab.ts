// A cluster of PostgreSQL as `systole init` and `join` make it, with clients that note every acknowledged row.
import { execFileSync } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { ReplicationView } from "@systole/core/ports";
import { resultOf, startWitness } from "../lab-kit/cluster-commands.js";
import { type ClusterOptions, formCluster } from "../lab-kit/init-and-join.js";
import { Lab, type LabOptions } from "../lab-kit/lab.js";
import { THREE } from "../lab-kit/machine-files.js";
import { LabError, monotonicMs, waitFor } from "../lab-kit/wait.js";
import type { Acknowledged } from "./database-lab.js";
import { ADDRESS, type Machine, sh } from "./database.js";

const WRITER = fileURLToPath(new URL("../../dist/databases/writer.js", import.meta.url));
const CONDA = fileURLToPath(new URL("../../../scripts/conda-postgresql.mjs", import.meta.url));
/** Each machine has a disk of its own for this. */
export const DISK = "/var/lib/postgresql";
const SETTINGS = ["shared_buffers=16MB", "max_wal_size=96MB", "min_wal_size=32MB"];
const TRUST = `host all postgres ${ADDRESS.replace(/\d+$/, "0/24")} trust`;
const TABLE = "create table numbers (n int primary key)";
const PATIENCE_MS = 120_000;

export interface NativeOptions extends LabOptions, ClusterOptions {
  /** `conda-forge`: its newest version, with the configuration among the data. Default: Debian's. */
  readonly build?: "debian" | "conda-forge";
  readonly hasWitness?: boolean;
  /** The disks are loop devices, which can be frozen. */
  readonly hasLoopDisks?: boolean;
}

export class NativeLab {
  readonly acknowledged: Acknowledged[] = [];
  /** Why the last write through the cluster's address has failed. */
  lastRefusal = "";
  private writers = 0;

  constructor(
    readonly lab: Lab,
    /** The directories of the programs and of the data. */
    readonly programs: string,
    readonly data: string,
  ) {}

  /** Machines with an empty database each. That of the first runs, and has the table `numbers`. */
  static async withMachines({ build = "debian", ...options }: NativeOptions = {}): Promise<NativeLab> {
    const isDebian = build === "debian";
    const programs = isDebian
      ? "/usr/lib/postgresql/15/bin"
      : execFileSync(process.execPath, [CONDA], { encoding: "utf8" }).trim();
    const lab = await Lab.withFiles({ nodes: THREE, ...options, directories: ["/etc/postgresql", DISK] });
    const native = new NativeLab(lab, programs, isDebian ? `${DISK}/15/main` : `${DISK}/data`);
    const asOwner = `runuser -u postgres -- ${programs}`;
    const create = isDebian
      ? `pg_createcluster --locale C ${SETTINGS.map((one) => `-o ${one}`).join(" ")} 15 main -- --no-sync; echo '${TRUST}' >> /etc/postgresql/15/main/pg_hba.conf`
      : `${asOwner}/initdb --no-sync --locale C ${[...SETTINGS, "unix_socket_directories=/var/lib/postgresql"].map((one) => `-c ${one}`).join(" ")} ${native.data}; echo '${TRUST}' >> ${native.data}/pg_hba.conf`;
    const start = isDebian
      ? "pg_ctlcluster 15 main start"
      : `${asOwner}/pg_ctl -D ${native.data} -l ${DISK}/first.log start`;
    const disk = options.hasLoopDisks
      ? "truncate -s 1200M /dev/shm/disk; mkfs.ext4 -q /dev/shm/disk; mount -o loop /dev/shm/disk"
      : "mount -t tmpfs -o size=1200M none";
    const mount = `mount -t tmpfs none /dev/shm; ${disk} ${DISK}; chown postgres: ${DISK}; install -d -o postgres /var/log/postgresql /run/postgresql`;
    await lab.prepare(async () => {
      await Promise.all(lab.nodes.map((machine) => sh(machine, `${mount}\n${create}`)));
      const first = lab.nodes[0] as Machine;
      await sh(first, start);
      await native.sql(first, TABLE);
    });
    return native;
  }

  /** Every copy follows the primary. */
  static async open(options: NativeOptions = {}): Promise<NativeLab> {
    const native = await NativeLab.withMachines(options);
    const { lab } = native;
    await lab.prepare(async () => {
      await formCluster(lab, {
        ...options,
        init: ["--address", ADDRESS, "--service", "postgresql", ...(options.init ?? [])],
      });
      if (options.hasWitness === true) {
        const { url, key } = await startWitness(lab, 10);
        const { ok, reason } = await resultOf(
          lab.nodes[0] as Machine,
          ["witness", "add", url, "--cluster", "shop"],
          key,
        );
        if (!ok) throw new LabError(reason);
      }
      await native.whole(options.members);
    });
    return native;
  }

  /** Starts a client that writes a row every 20 ms, to the first of `hosts` that takes it. */
  write(...hosts: readonly string[]): void {
    const command = [
      process.execPath,
      WRITER,
      "postgresql",
      "write",
      String((this.writers += 1) * 10_000_000),
      ...hosts,
    ];
    const { stdout, stderr } = this.lab.client.spawn(command, ["ignore", "pipe", "pipe"]);
    if (stdout !== null)
      createInterface(stdout).on("line", (line) => {
        const [n = 0, atMs = 0] = line.split(" ").map(Number);
        this.acknowledged.push({ n, atMs });
      });
    stderr?.on("data", (text) => hosts.length === 0 && (this.lastRefusal = String(text)));
  }

  /** On the machine's own server, whatever its role. */
  sql(machine: Machine, statement: string): Promise<string> {
    const socket = this.data.endsWith("/main") ? "/run/postgresql" : DISK;
    return machine.host
      .must([
        "runuser",
        "-u",
        "postgres",
        "--",
        `${this.programs}/psql`,
        "-XAtq",
        "-h",
        socket,
        "-c",
        statement,
      ])
      .then((text) => text.trim());
  }

  /** Starts a report on the standby, and vacuums its rows. Resolves when the standby waits for it; `ended` has the report's error. */
  async holdUpReplay(primary: Machine, standby: Machine): Promise<{ readonly ended: Promise<string> }> {
    const answers = (query: string): Promise<unknown> =>
      this.until(query, () => this.sql(standby, query).then(Boolean, () => false));
    await this.sql(primary, "create table report as select 1");
    await answers("table report");
    const ended = this.sql(standby, "select pg_sleep(100) from report").catch(String);
    await answers("select pid from pg_stat_activity where wait_event = 'PgSleep'");
    for (const statement of ["delete from report", "vacuum (truncate off) report"])
      await this.sql(primary, statement);
    await answers("select pid from pg_stat_activity where wait_event = 'RecoveryConflictSnapshot'");
    return { ended };
  }

  /** The machine with the cluster's address. */
  primary(): Machine | undefined {
    const [name] = this.lab.holdersOf(ADDRESS);
    return name === undefined ? undefined : this.lab.node(name);
  }

  async view(name: string, options?: { readonly peers: true }): Promise<ReplicationView | undefined> {
    return (
      (await this.lab.status(name, options)) as { replication?: readonly ReplicationView[] } | undefined
    )?.replication?.[0];
  }

  /** Resolves when a write has been acknowledged after now. */
  async writesAgain(): Promise<void> {
    const sinceMs = monotonicMs() + 100;
    await this.until("a write", () => (this.acknowledged.at(-1)?.atMs ?? 0) > sinceMs);
  }

  /** Resolves to the primary when one of these nodes serves, and its commits wait for the others. */
  whole(names: readonly string[] = this.lab.names): Promise<Machine> {
    return this.until(`${names.join(", ")} to follow one primary`, async () => {
      const primary = this.primary();
      // This is far cheaper than the status.
      const streaming =
        primary &&
        (await this.sql(primary, "select count(*) from pg_stat_replication where sync_priority > 0").catch(
          () => 0,
        ));
      if (primary === undefined || Number(streaming) < names.length - 1) return false;
      const { copies = [], primary: said } = (await this.view(primary.name)) ?? {};
      const isInPlace = ({
        node,
        state,
        isSynchronous,
        mayLead,
      }: ReplicationView["copies"][number]): boolean =>
        !names.includes(node) || node === said || (state === "following" && isSynchronous && mayLead);
      return said === primary.name && copies.every(isInPlace) && primary;
    });
  }

  /** The acknowledged rows that the database does not have. */
  async lostRows(host: string = ADDRESS): Promise<readonly number[]> {
    const wanted = this.acknowledged.map(({ n }) => n);
    const read = await this.lab.client.must([process.execPath, WRITER, "postgresql", "read", "0", host]);
    const stored = new Set(read.split("\n").map(Number));
    return wanted.filter((n) => !stored.has(n));
  }

  /** The longest time without an acknowledged row from `sinceMs` on. */
  longestGapMs(sinceMs: number): number {
    const times = this.acknowledged.map(({ atMs }) => atMs).toSorted((one, other) => one - other);
    return times.reduce(
      (most, atMs, index) => (atMs < sinceMs ? most : Math.max(most, atMs - (times[index - 1] ?? atMs))),
      0,
    );
  }

  /** The processes of the machine's server, the postmaster first. */
  serverOf({ host }: Machine): readonly number[] {
    const all = host.processes().filter(({ program, state }) => program === "postgres" && state !== "Z");
    const isChild = (parentPid: number): number => Number(all.some(({ pid }) => pid === parentPid));
    return all
      .toSorted((one, other) => isChild(one.parentPid) - isChild(other.parentPid))
      .map(({ pid }) => pid);
  }

  async until<Value>(
    what: string,
    probe: () => Value | false | undefined | Promise<Value | false | undefined>,
  ): Promise<Value> {
    return waitFor(what, probe, { timeoutMs: PATIENCE_MS, everyMs: 300 }).catch(async (cause: unknown) => {
      throw new LabError(`${String(cause)}; last refusal: ${this.lastRefusal}\n${await this.describe()}`, {
        cause,
      });
    });
  }

  async describe(): Promise<string> {
    const parts = this.lab.nodes.map(async (machine) => {
      const log = await machine.shell(
        `tail -qn 15 /var/log/postgresql/*.log ${DISK}/*.systole/server.log 2>/dev/null || true; du -sm ${DISK}/* ${DISK}/*/* || true`,
      );
      return `--- ${machine.name}: ${JSON.stringify(await this.view(machine.name))}\n${machine.logTail(25)}\n${log}`;
    });
    return (await Promise.all(parts)).join("\n");
  }
}
