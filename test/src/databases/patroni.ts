// Debian's Patroni with etcd on the machines of a lab, for the benchmark. Replication is synchronous, as Systole's.
import { ask, type Machine, sh } from "./database.js";
import { DISK, NativeLab } from "./native-lab.js";

/** Times are in seconds. */
export interface PatroniSettings {
  readonly ttl: number;
  readonly loop_wait: number;
  readonly retry_timeout: number;
  /** Without it a new primary acknowledges writes before a standby follows. Systole's does that only if no standby is left. */
  readonly synchronous_mode_strict: boolean;
}

export const DEFAULT_TIMINGS: PatroniSettings = {
  ttl: 30,
  loop_wait: 10,
  retry_timeout: 10,
  synchronous_mode_strict: true,
};
/** The lowest that its manual permits. */
export const LOWEST_TIMINGS: PatroniSettings = {
  ...DEFAULT_TIMINGS,
  ttl: 20,
  loop_wait: 1,
  retry_timeout: 3,
};

const FILE = "/etc/postgresql/patroni.yml";
const PASSWORD = "for-this-lab";

export class PatroniCluster {
  private constructor(readonly native: NativeLab) {}

  static async open(timings: PatroniSettings): Promise<PatroniCluster> {
    const cluster = new PatroniCluster(await NativeLab.withMachines());
    const { native } = cluster;
    await native.lab.prepare(async () => {
      for (const machine of native.lab.nodes) {
        await sh(machine, "pg_dropcluster --stop 15 main");
        machine.write([{ path: FILE, text: JSON.stringify(cluster.settingsOf(machine, timings)) }]);
        await cluster.boot(machine);
      }
      await native.sql(await cluster.whole(), "create table numbers (n int primary key)");
    });
    return cluster;
  }

  async boot(machine: Machine): Promise<void> {
    const { name, address } = machine;
    const members = this.native.lab.nodes.map((one) => `${one.name}=http://${one.address}:2380`).join();
    const urls = (kind: string, port: number, announce: string): string =>
      `--listen-${kind}-urls http://${address}:${port} --${announce}-${kind}-urls http://${address}:${port}`;
    const etcd = `etcd --name ${name} --data-dir ${DISK}/etcd ${urls("peer", 2380, "initial-advertise")} ${urls("client", 2379, "advertise")} --initial-cluster ${members}`;
    const start = (command: string): string =>
      `setsid runuser -u postgres -- ${command} >> /var/log/postgresql/patroni.log 2>&1 < /dev/null &`;
    // Patroni may end if its etcd is not ready when it starts.
    const patroni = `sh -c 'for attempt in $(seq 20); do patroni ${FILE}; sleep 1; done'`;
    await sh(machine, `install -d -o postgres /run/postgresql\n${start(etcd)}\n${start(patroni)}`);
  }

  /** Resolves to the primary when both standbys stream, and etcd names one as synchronous. */
  whole(): Promise<Machine> {
    const { native } = this;
    return native.until("Patroni's standbys to follow", async () => {
      for (const machine of native.lab.nodes) {
        const streaming = await native
          .sql(machine, "select count(*) from pg_stat_replication where state = 'streaming'")
          .catch(() => "");
        if (streaming === "2" && (await this.synchronousOf(machine)) !== undefined) return machine;
      }
      return false;
    });
  }

  async switchOver(primary: Machine): Promise<void> {
    const candidate = await this.synchronousOf(primary);
    await sh(
      primary,
      `curl -sf http://${primary.address}:8008/switchover -d '${JSON.stringify({ leader: primary.name, candidate })}'`,
    );
  }

  private async synchronousOf(machine: Machine): Promise<string | undefined> {
    const answer = await ask(machine, `curl -sf -m 2 http://${machine.address}:8008/cluster`);
    const { members = [] } = JSON.parse(answer || "{}") as {
      members?: readonly { name: string; role: string }[];
    };
    return members.find(({ role }) => role === "sync_standby")?.name;
  }

  private settingsOf({ name, address }: Machine, timings: PatroniSettings): object {
    const { lab, programs } = this.native;
    return {
      scope: "shop",
      name,
      restapi: { listen: `${address}:8008`, connect_address: `${address}:8008` },
      etcd3: { hosts: lab.nodes.map((one) => `${one.address}:2379`).join() },
      watchdog: { mode: "off" },
      bootstrap: {
        dcs: { ...timings, synchronous_mode: true, postgresql: { use_pg_rewind: true } },
        initdb: ["no-sync", { locale: "C" }],
      },
      postgresql: {
        listen: `${address}:5432`,
        connect_address: `${address}:5432`,
        data_dir: `${DISK}/patroni`,
        bin_dir: programs,
        pgpass: `${DISK}/pgpass`,
        authentication: {
          superuser: { username: "postgres", password: PASSWORD },
          replication: { username: "replicator", password: PASSWORD },
        },
        pg_hba: ["local all all trust", "host replication all all trust", "host all all all trust"],
        parameters: { shared_buffers: "16MB", unix_socket_directories: "/run/postgresql" },
      },
    };
  }
}
