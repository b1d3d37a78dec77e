// MariaDB, with semi-synchronous replication and with Galera.
import { ADDRESS, ask, type Database, type Machine, sh } from "./database.js";

const DATA = "/var/lib/mysql";
const CONFIGURATION = "/etc/mysql/my.cnf";
const SOCKET = "/run/mysqld/mysqld.sock";
const PASSWORD = "a-password-of-this-test";

/** `--bootstrap` takes one statement a line. */
const SCHEMA = `flush privileges;
create database lab;
create table lab.numbers (n int primary key);
create user writer;
grant insert, select on lab.* to writer;
create user agent identified by '${PASSWORD}', agent@localhost identified by '${PASSWORD}';
grant all on *.* to agent, agent@localhost;`;

function sql(machine: Machine, statement: string): Promise<string> {
  return ask(machine, `timeout 5 mariadb -NBe "${statement}"`);
}

async function statusOf(machine: Machine, variable: string): Promise<string> {
  return (await sql(machine, `show global status like '${variable}'`)).split("\t")[1] ?? "";
}

async function create(machines: readonly Machine[], settings: (name: string) => string): Promise<void> {
  const install = async (machine: Machine, index: number): Promise<void> => {
    const text = `[client]\nsocket=${SOCKET}\n[mysqld]\nuser=mysql\ndatadir=${DATA}\nsocket=${SOCKET}\nserver_id=${index + 1}
skip_name_resolve\ninnodb_buffer_pool_size=16M\ninnodb_log_file_size=8M\nbinlog_format=row\ntmpdir=/dev/shm\n`;
    machine.write([{ path: CONFIGURATION, text }]);
    await sh(
      machine,
      `install -d -o mysql ${DATA} /var/log/mysql; mariadb-install-db --skip-test-db; echo "${SCHEMA}" | mariadbd --bootstrap`,
    );
    machine.write([{ path: CONFIGURATION, text: text + settings(machine.name) }]);
  };
  await Promise.all(machines.map(install));
}

/** Runs a script while a server runs that no other machine can reach. */
function withServer(machine: Machine, script: string): Promise<string> {
  const start = `install -d -o mysql /run/mysqld; mariadbd --skip-networking --skip-slave-start >/dev/null 2>&1 &
for _ in $(seq 300); do mariadb-admin ping && break; sleep 0.2; done`;
  return sh(machine, `${start}\n${script}\nmariadb-admin shutdown; wait`);
}

const COMMON = {
  protocol: "mysql",
  server: /^(mariadbd|mysqld)(.safe)?$/,
  isAsynchronous: () => false,
} as const;
const PATHS = {
  config: CONFIGURATION,
  datadir: DATA,
  socket: SOCKET,
  pid: "/run/mysqld/mysqld.pid",
  log: "/var/log/mysql/server.log",
};

export const MARIADB: Database = {
  ...COMMON,
  name: "MariaDB with replication",
  agent: "mariadb",
  parameters: (nodes) => ({
    ...PATHS,
    node_list: nodes.join(" "),
    replication_user: "agent",
    replication_passwd: PASSWORD,
    test_user: "agent",
    test_passwd: PASSWORD,
    test_table: "mysql.user",
  }),
  async create(machines) {
    await create(machines, () => "log_bin=binary\nrelay_log=relay\nread_only\nslave_net_timeout=4\n");
    // The agent chooses the first primary by GTID, and there is none before the first transaction.
    const first = `mariadb -e "set server_id = 99; create database first; set global gtid_slave_pos = '0-99-1'"`;
    await Promise.all(machines.map((machine) => withServer(machine, first)));
  },
  /** A crashed primary may have a transaction that no replica has received. */
  async repair(machine, after) {
    if (after === "switchover") return;
    const dump = `mariadb-dump -h ${ADDRESS} -u agent -p${PASSWORD} --single-transaction --gtid --master-data --databases lab`;
    await withServer(
      machine,
      `mariadb -e "reset master"; ${dump} | mariadb --init-command="set sql_log_bin = 0"`,
    );
  },
  isPrimary: async (machine) => (await sql(machine, "select @@read_only")) === "0",
  followers: async (primary) =>
    (await statusOf(primary, "Rpl_semi_sync_master_status")) === "ON"
      ? Number(await statusOf(primary, "Rpl_semi_sync_master_clients"))
      : 0,
};

export const GALERA: Database = {
  ...COMMON,
  name: "MariaDB with Galera",
  agent: "galera",
  promotesAll: true,
  parameters: (nodes) => ({
    ...PATHS,
    wsrep_cluster_address: `gcomm://${nodes.join(",")}`,
    check_user: "agent",
    check_passwd: PASSWORD,
    two_node_mode: String(nodes.length === 2),
  }),
  create: (machines) =>
    create(
      machines,
      (
        name,
      ) => `wsrep_on=ON\nwsrep_provider=/usr/lib/galera/libgalera_smm.so\nwsrep_provider_options="gcache.size=16M;pc.recovery=false;pc.wait_prim_timeout=PT10S"
wsrep_node_address=${name}\nwsrep_cluster_address=gcomm://${machines.map((one) => one.name).join(",")}\nwsrep_sst_method=rsync\ninnodb_autoinc_lock_mode=2\n`,
    ),
  isPrimary: async (machine) => (await statusOf(machine, "wsrep_local_state_comment")) === "Synced",
  followers: async (primary) => Number(await statusOf(primary, "wsrep_cluster_size")) - 1,
};
