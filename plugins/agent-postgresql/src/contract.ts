// All that the agent relies on in PostgreSQL. The agent takes its values and checks from here, and the plugin's page is made from this table.

export type Settings = Readonly<Record<string, string>>;

/** The rules, each with its meaning. */
export const RULES = {
  server: "Pinned on the server's command line, where no file and no `ALTER SYSTEM` overrides it",
  session: "Pinned in Systole's own sessions, whatever is set for the server, a database or a role",
  connection:
    "Pinned in the connections between the nodes, whatever libpq finds in `~/.postgresql`, a service file or its environment",
  role: "Set in `postgresql.auto.conf`, because it changes while the server runs, and put back within seconds",
  default: "Set only if you have not",
  checked: "Checked by `init`, `sync` and `doctor`",
  compared: "Compared between each standby and its primary, all the time",
  local: "Yours, and may differ between the files of the nodes",
  standby: "Yours, and may also differ by `ALTER SYSTEM`",
  owner: "Yours to provide on each node",
} as const;

export interface Term {
  /** Of settings. A `*` stands for any text. */
  readonly names?: readonly string[];
  /** Describes a term that is not a setting, and so has no `names`. */
  readonly subject?: string;
  readonly value?: string;
  /** The first and the last major version that has it. */
  readonly versions?: readonly [number, number];
  readonly why: string;
  /** The value names something without which no server starts, or no session. */
  readonly refers?: "libraries" | "file";
  /** A value for which `init` and `sync` refuse, and one of which they only warn. `why` is their reason. */
  readonly refuses?: Condition;
  readonly warns?: Condition;
}

/** `all`: the checked settings. `altered`: those that `ALTER SYSTEM` has set. */
type Condition = (value: string, all: Settings, altered: Settings) => boolean;

const is =
  (...values: readonly string[]): Condition =>
  (value) =>
    values.includes(value);
const TARGETS = ["", "_lsn", "_name", "_time", "_xid"].map((kind) => `recovery_target${kind}`);
const TIMEOUTS = ["statement", "lock", "idle_session", "idle_in_transaction_session"].map(
  (kind) => `${kind}_timeout`,
);

export const CONTRACT: Readonly<Record<keyof typeof RULES, readonly Term[]>> = {
  server: [
    {
      names: ["listen_addresses"],
      why: "it lists your addresses, the node's addresses, and the database's VIPs",
    },
    {
      names: ["ssl"],
      value: "on",
      why: "replication uses TLS, with a certificate of its own if you have `ssl` off",
    },
    { names: ["hot_standby"], value: "on", why: "an election asks the standbys" },
    { names: ["wal_log_hints"], value: "on", why: "pg_rewind needs it" },
    { names: ["restart_after_crash"], value: "off", why: "a restart would show commits that no standby has" },
    { names: TARGETS, value: "", why: "a standby would stop at the target of an earlier restore" },
    { names: ["recovery_target_timeline"], value: "latest", why: "a standby follows each new primary" },
    { names: ["recovery_min_apply_delay"], value: "0", why: "a failover would wait for so long" },
    {
      names: ["restore_command"],
      value: "",
      why: "the archive may have WAL from a former primary. Systole runs your command only to look into the archive",
    },
    {
      names: ["archive_cleanup_command", "recovery_end_command"],
      value: "",
      why: "each standby would run them, and delete from the archive",
    },
    { names: ["promote_trigger_file"], value: "", versions: [15, 15], why: "only an election promotes" },
    { names: ["wal_receiver_status_interval"], value: "10s", why: "with 0 a standby confirms nothing" },
    { names: ["update_process_title"], value: "on", why: "it shows how far a recovery is" },
  ],
  session: [
    {
      names: ["default_transaction_isolation"],
      value: "read committed",
      why: "a standby refuses `serializable`",
    },
    { names: ["default_transaction_read_only"], value: "off", why: "Systole changes its own role" },
    { names: ["synchronous_commit"], value: "local", why: "it must work without a standby" },
    { names: TIMEOUTS, value: "0", why: "it has time limits of its own" },
    { names: ["transaction_timeout"], value: "0", versions: [17, Infinity], why: "the same" },
    { names: ["role"], value: "none", why: "it needs its own permissions" },
    { names: ["search_path"], value: "pg_catalog", why: "no code of users runs in it" },
    { names: ["session_preload_libraries", "local_preload_libraries"], value: "", why: "the same" },
    { names: ["event_triggers"], value: "off", versions: [17, Infinity], why: "the same" },
    { names: ["standard_conforming_strings"], value: "on", why: "its queries are written so" },
    { names: ["extra_float_digits"], value: "1", why: "WAL positions must be exact" },
    { names: ["jit", "exit_on_error", "log_duration"], value: "off", why: "it asks every second" },
    { names: ["log_statement"], value: "none", why: "the same" },
    { names: ["log_min_duration_statement"], value: "-1", why: "the same" },
  ],
  connection: [
    {
      names: ["sslmode", "channel_binding"],
      value: "require",
      why: "the password proves who the other side is",
    },
    { names: ["sslrootcert", "sslcert"], value: "/dev/null/none", why: "so no certificate of yours counts" },
    { names: ["gssencmode"], value: "disable", why: "it would replace TLS" },
    { names: ["password", "hostaddr"], value: "", why: "they would replace Systole's `passfile` and `host`" },
    { names: ["dbname"], value: "postgres", why: "Systole's roles have their permissions there" },
    { names: ["target_session_attrs"], value: "any", why: "a standby may stream from another" },
    { names: ["connect_timeout"], value: "3", why: "a machine may be off" },
    { names: ["tcp_user_timeout"], value: "20000", why: "the same" },
    { names: ["keepalives_idle"], value: "10", why: "the same" },
  ],
  role: [
    { names: ["synchronous_standby_names", "primary_conninfo"], why: "the election decides them" },
    {
      names: ["primary_slot_name", "sync_replication_slots", "synchronized_standby_slots"],
      why: "for failover slots. While there is one, standbys also have `hot_standby_feedback`",
    },
    {
      subject:
        "a standby's `wal_retrieve_retry_interval` and `wal_receiver_timeout`; in an election also `max_standby_*_delay`",
      why: "no failover should wait for them. Your own lines stay in the file",
    },
  ],
  default: [
    {
      subject: "a limit for Systole's own slots",
      why: "a quarter of the disk, unless you set `max_slot_wal_keep_size`. A standby that falls further behind needs a full copy",
    },
    { names: ["wal_keep_size"], why: "4 % of the disk, at most 512 MB, for a rewind" },
  ],
  checked: [
    {
      names: ["shared_preload_libraries", "session_preload_libraries", "archive_library"],
      refers: "libraries",
      why: "they must be installed",
    },
    { names: ["dynamic_library_path"], why: "they are looked for there" },
    {
      names: [
        "hba_file",
        "ssl_cert_file",
        "ssl_key_file",
        "ssl_ca_file",
        "ssl_crl_file",
        "ssl_dh_params_file",
      ],
      refers: "file",
      why: "they must exist",
    },
    { names: ["port"], why: "it is the same on all nodes, and cannot change while the database runs" },
    {
      names: ["wal_level"],
      refuses: (value, _, altered) =>
        value === "minimal" && ("wal_level" in altered || "max_wal_senders" in altered),
      why: "standbys need `replica`, to which Systole raises it, unless `ALTER SYSTEM` has set it or `max_wal_senders`",
    },
    {
      names: ["max_wal_senders"],
      refuses: (value, all) => Number(value) < 2 && all["wal_level"] !== "minimal",
      why: "a copy needs two, and each standby one",
    },
    {
      names: ["db_user_namespace"],
      versions: [15, 16],
      refuses: is("on"),
      why: "Systole's roles can connect only if it is off",
    },
    {
      names: ["max_replication_slots"],
      warns: (value) => Number(value) < 2,
      why: "a standby that was away needs a full copy, unless there is a slot for each node",
    },
    {
      names: ["synchronous_commit"],
      warns: is("off", "local", "remote_write"),
      why: "a failure can lose acknowledged commits unless it is on, also for each role, database and subscription",
    },
    { names: ["fsync"], warns: is("off"), why: "a power failure can destroy the data unless it is on" },
    {
      names: ["data_sync_retry"],
      warns: is("on"),
      why: "an error of the disk can go unnoticed unless it is off",
    },
    {
      names: ["full_page_writes"],
      warns: is("off"),
      why: "a former primary needs a full copy instead of a rewind unless it is on",
    },
    {
      subject: "`pg_hba.conf`",
      why: "the server must be able to load it. `init` refuses a rule without a password that only `listen_addresses` or `ssl` keeps narrow",
    },
    { subject: "tablespaces", why: "pg_basebackup cannot copy one inside the data directory" },
    { subject: "the database `postgres`", why: "it must exist" },
    { subject: "options of a server that runs before `init`", why: "they must be in its files too" },
    {
      subject: "unlogged tables, and replication slots without `failover`",
      why: "they are named, because another primary does not have them",
    },
  ],
  compared: [
    {
      subject: "`ALTER SYSTEM`, and configuration files in the data directory",
      why: "a standby takes each change over, unless it has made another itself, or could not start with it",
    },
    {
      subject: "all settings that are not named on this page, and the rules of `pg_hba.conf`",
      why: "a standby must have the same, and be restarted for them if the primary was",
    },
    {
      subject: "extensions, libraries of functions and of slots, dictionaries for text search, certificates",
      why: "a standby must have the files that the primary uses",
    },
    { subject: "the program and the directory of `archive_command`", why: "the same" },
    {
      subject: "locales, and the versions of the C library and ICU",
      why: "with another order of text, queries miss rows of an index",
    },
    { subject: "failover slots", why: "a standby must have synchronized them" },
  ],
  local: [
    {
      names: ["*_buffers", "*_mem", "effective_*", "huge_page*", "*_cost", "max_parallel_*", "m*_wal_size"],
      why: "machines differ in size",
    },
    {
      names: ["cluster_name", "log_*", "syslog_*", "*_file", "data_directory", "unix_socket_*"],
      why: "clients do not notice them",
    },
  ],
  standby: [{ names: ["hot_standby_feedback", "max_standby_*"], why: "a primary does not use them" }],
  owner: [
    {
      subject: "variables of the server",
      why: "it gets those in Debian's `environment`, or else in `systole.environment` among the data. `init` fills that with the running server's, as far as the loader and usual tools read them",
    },
    {
      subject: "the directories of tablespaces",
      why: "a standby stops until a new one exists, and the status names it",
    },
    {
      subject: "files that only queries name, as those of file_fdw; modules of procedural languages; keytabs",
      why: "no catalog lists them",
    },
    { subject: "the configuration of your archiving tool", why: "add it to `sync`" },
  ],
};

/** Each setting of the rule that this major version has. */
export function termsOf(rule: keyof typeof RULES, version = 0): readonly (readonly [string, Term])[] {
  return CONTRACT[rule]
    .filter(({ versions }) => versions === undefined || (version >= versions[0] && version <= versions[1]))
    .flatMap((term) => (term.names ?? []).map((name) => [name, term] as const));
}

/** Without the settings whose value depends on the cluster. */
export function pinned(rule: "server" | "session" | "connection", version?: number): Settings {
  return Object.fromEntries(
    termsOf(rule, version).flatMap(([name, { value }]) => (value === undefined ? [] : [[name, value]])),
  );
}

export function isUnder(rule: keyof typeof RULES, name: string): boolean {
  const names = CONTRACT[rule].flatMap((term) => term.names ?? []);
  return names.some((pattern) => {
    const [start = "", end] = pattern.split("*");
    return end === undefined ? name === start : name.startsWith(start) && name.endsWith(end);
  });
}
