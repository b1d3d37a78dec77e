// The regular work beside a running server.
import { timeLimit } from "@systole/sdk";
import { ifRefused } from "./account.js";
import type { Archive } from "./archive.js";
import { keepId } from "./identity.js";
import { besideControlFile, loadCopies, type Postmaster, raisedSettings } from "./postmaster.js";
import { verifierOf } from "./roles.js";
import type { Server } from "./server.js";
import { REPLICATION_ROLE, writeRole } from "./settings.js";
import { Stall } from "./stall.js";

/** A slot only marks the log that a node still needs. No standby uses one, so none fails for lack of it. */
const SLOT = "'systole_' || left(regexp_replace(lower(node), '[^a-z0-9]', '_', 'g'), 54)";
const DROP_SLOTS = `select pg_drop_replication_slot(slot_name) from pg_replication_slots
  where slot_name like 'systole\\_%' and slot_type = 'physical' and not active
  and (restart_lsn is null or wal_status = 'lost' or slot_name not in (select ${SLOT} from unnest($1::text[]) as node))`;
const CREATE_SLOTS = `select pg_create_physical_replication_slot(name, true) from (select distinct ${SLOT} as name from unnest($1::text[]) as node) as wanted
  where name not in (select slot_name from pg_replication_slots)`;
const ADVANCE_SLOTS = `select pg_replication_slot_advance(slot_name, flush_lsn)
  from (select split_part(application_name, '/', 1) as node, min(flush_lsn) as flush_lsn from pg_stat_replication
    where usename = '${REPLICATION_ROLE}' group by 1) as standby
  join pg_replication_slots on slot_name = ${SLOT} where flush_lsn > restart_lsn`;

const CHECKPOINT_MS = 3_600_000;

export class Upkeep {
  readonly stall: Stall;
  private receiver: number | null = null;
  private passwordSetIn: number | undefined;

  constructor(
    private readonly server: Server,
    private readonly archive: Archive,
  ) {
    this.stall = new Stall(server.here);
  }

  async run(others: readonly string[], signal: AbortSignal): Promise<void> {
    const { server } = this;
    const postmaster = await server.running();
    // The server keeps its rules while the operator's file cannot be read, and `test` reports that.
    await loadCopies(server.here, postmaster).catch(ifRefused);
    if (!postmaster.isOpen) return this.stall.watchClosed(server.source);
    await keepId(server.here).catch(ifRefused);
    const isStandby = server.observer.last?.isStandby !== false;
    await this.noteSettings(postmaster, signal);
    await server.rows(DROP_SLOTS, signal, [isStandby ? [] : others]);
    if (isStandby) return this.ofStandby(postmaster, signal);
    this.stall.forget();
    // The one that a promotion begins is spread over minutes, in which a former primary cannot be rewound.
    if (server.needsCheckpoint) void server.checkpoint(timeLimit(CHECKPOINT_MS)).catch(() => undefined);
    server.needsCheckpoint = false;
    if (this.passwordSetIn !== postmaster.pid) await this.setPassword(signal);
    this.passwordSetIn = postmaster.pid;
    await server.rows(ADVANCE_SLOTS, signal);
    await server.rows(CREATE_SLOTS, signal, [others]);
  }

  private async ofStandby(postmaster: Postmaster, signal: AbortSignal): Promise<void> {
    const { server } = this;
    const { role, observer, here } = server;
    void this.archive.flush(signal);
    // ALTER SYSTEM may have changed the role.
    if (
      role !== undefined &&
      observer.last?.connection !== role["primary_conninfo"] &&
      (await writeRole(here, role))
    )
      await server.reload(signal);
    const [{ isPaused = false } = {}] = await server.rows<{ isPaused: boolean }>(
      `select pg_is_wal_replay_paused() as "isPaused"`,
      signal,
    );
    // It has paused because the primary has higher limits. Going on ends the server, and the next one starts with those.
    if (isPaused && (await this.besideControlFile(1, signal)).length > 0)
      await server.rows("select pg_wal_replay_resume()", signal);
    const { position, receiver = null } = observer.last ?? {};
    this.stall.watch(
      server.source,
      [postmaster.pid, position],
      receiver === null || receiver !== this.receiver,
    );
    this.receiver = receiver;
  }

  private async noteSettings(postmaster: Postmaster, signal: AbortSignal): Promise<void> {
    const pending = await this.server.rows<{ name: string }>(
      "select name from pg_settings where pending_restart",
      signal,
    );
    const raised = raisedSettings(postmaster);
    const lowered =
      raised.length === 0
        ? []
        : (await this.besideControlFile(-1, signal)).filter((name) => raised.includes(name));
    this.server.observer.pendingSettings = [...new Set([...pending.map(({ name }) => name), ...lowered])];
  }

  private async besideControlFile(sign: 1 | -1, signal: AbortSignal): Promise<readonly string[]> {
    const { server } = this;
    const valueOf = async (name: string): Promise<string | undefined> =>
      (await server.rows<{ value: string }>("select current_setting($1) as value", signal, [name]))[0]?.value;
    return (await besideControlFile(server.here, sign, valueOf, signal)).map(([name]) => name);
  }

  private async setPassword(signal: AbortSignal): Promise<void> {
    const { server } = this;
    const verifier = await verifierOf(server.here);
    const same = await server.rows("select from pg_authid where rolname = $1 and rolpassword = $2", signal, [
      REPLICATION_ROLE,
      verifier,
    ]);
    if (same.length === 0) await server.rows(`alter role ${REPLICATION_ROLE} password '${verifier}'`, signal);
  }
}
