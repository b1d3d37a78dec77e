// The one query by which a running server is observed. It reads only memory, except on a standby that does not stream. That one takes its timeline from
// the names of its WAL segments, because the control file can be several failovers behind.
import { REPLICATION_ROLE } from "./settings.js";
import { FAILS_OVER, HELD, IS_OWN, IS_SUBSCRIBED, IS_SYNCED } from "./slots.js";

export const STATE = `select pg_is_in_recovery() as "isStandby", position::float8, (pg_last_wal_receive_lsn() - '0/0')::float8 as received,
  (extract(epoch from pg_last_xact_replay_timestamp()) * 1000)::int8::float8 as "latestWriteMs",
  case when pg_is_in_recovery() then coalesce((select nullif(received_tli, 0) from pg_stat_wal_receiver),
    (select ('x' || left(max(name), 8))::bit(32)::int from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$'),
    (select timeline_id from pg_control_checkpoint()))
    else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int end as timeline,
  current_setting('primary_conninfo') as connection, current_setting('synchronous_standby_names') as names,
  current_setting('archive_mode') <> 'off' as archives, processes.*, slots.*, senders.*
  from (select case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end - '0/0' as position) as log,
  (select min(pid) filter (where backend_type = 'walreceiver') as receiver, min(pid) filter (where backend_type = 'startup') as startup,
    bool_or(backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval') is true as "isIdle",
    bool_or(backend_type = 'startup' and (wait_event_type ~ '^(Lock|Buffer)' or wait_event ~ '^RecoveryConflict')) is true as "awaitsQuery",
    bool_or(wait_event_type in ('IO', 'LWLock') and wait_event ~* '^wal(write|sync|init|insert|buf)') is true as "awaitsLog",
    min(backend_xid::text) filter (where wait_event = 'SyncRep') as unconfirmed from pg_stat_activity) as processes,
  (select array_agg(slot_name::text order by slot_name) filter (where ${IS_SUBSCRIBED} and (${IS_SYNCED} or slot_type = 'physical' or not pg_is_in_recovery())) as subscribers,
    bool_or(${FAILS_OVER}) is true as "hasFailoverSlots", max(${HELD}) filter (where ${IS_OWN}) as "heldBytes" from pg_replication_slots as slot) as slots,
  lateral (select json_object_agg(application_name, greatest(position - (replay_lsn - '0/0'), 0)) as followers,
    json_object_agg(application_name, flush_lsn - '0/0') as flushed from pg_stat_replication
    where usename = '${REPLICATION_ROLE}' and state = 'streaming' and replay_lsn is not null) as senders`;

export interface ServerState {
  readonly isStandby: boolean;
  readonly position: number;
  readonly timeline: number;
  readonly received: number | null;
  readonly latestWriteMs: number | null;
  readonly connection: string;
  readonly names: string;
  readonly archives: boolean;
  /** The slots of others that it could serve as the primary. */
  readonly subscribers: readonly string[] | null;
  readonly hasFailoverSlots: boolean;
  /** The most WAL that one of the agent's slots holds. */
  readonly heldBytes: number | null;
  /** The processes that receive and apply the log. */
  readonly receiver: number | null;
  readonly startup: number | null;
  /** It has found no further log, and waits before it looks again. */
  readonly isIdle: boolean;
  /** It applies no log until a query has ended. */
  readonly awaitsQuery: boolean;
  /** A process writes the log, or waits to. */
  readonly awaitsLog: boolean;
  /** A transaction whose commit waits for standbys. */
  readonly unconfirmed: string | null;
  /** By standby: the bytes that it has not applied, and the position that it has confirmed. */
  readonly followers: Readonly<Record<string, number>> | null;
  readonly flushed: Readonly<Record<string, number>> | null;
}
