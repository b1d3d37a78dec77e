// The regular work beside a running server.
import { errorText, timeLimit } from "@systole/sdk";
import type { Archive } from "./archive.js";
import { besideControlFile, type Postmaster, raisedSettings } from "./postmaster.js";
import { askPrimary, routeTo } from "./primary-facts.js";
import { verifierOf } from "./roles.js";
import type { Server } from "./server.js";
import { REPLICATION_ROLE, writeRole } from "./settings.js";

/** A slot only marks the log that a node still needs. No standby uses one, so none fails for lack of it. */
const SLOT = "'systole_' || left(regexp_replace(lower(node), '[^a-z0-9]', '_', 'g'), 55)";
const DROP_SLOTS = `select pg_drop_replication_slot(slot_name) from pg_replication_slots
  where slot_name like 'systole\\_%' and slot_type = 'physical' and not active
  and (restart_lsn is null or wal_status = 'lost' or slot_name not in (select ${SLOT} from unnest($1::text[]) as node))`;
const CREATE_SLOTS = `select pg_create_physical_replication_slot(name, true) from (select distinct ${SLOT} as name from unnest($1::text[]) as node) as wanted
  where name not in (select slot_name from pg_replication_slots)`;
const ADVANCE_SLOTS = `select pg_replication_slot_advance(slot_name, flush_lsn)
  from (select application_name as node, flush_lsn from pg_stat_replication where usename = '${REPLICATION_ROLE}') as standby
  join pg_replication_slots on slot_name = ${SLOT} where flush_lsn > restart_lsn`;

const CHECKPOINT_MS = 3_600_000;
const PROBE_MS = 10_000;
/** A standby that gets nowhere although its primary has answered so often in a row needs a new copy. */
const STALLED_PROBES = 3;

export class Upkeep {
  /** See `CopyState.cannotFollow`. */
  cannotFollow: string | undefined;
  /** Why the standby does not reach its source. */
  unreachable: string | undefined;
  private stall: { readonly at: string; answers: number; isAsking: boolean } | undefined;
  private receiver: number | undefined;
  private passwordSetIn: number | undefined;

  constructor(
    private readonly server: Server,
    private readonly archive: Archive,
  ) {}

  async run(others: readonly string[], signal: AbortSignal): Promise<void> {
    const { server } = this;
    const postmaster = await server.running();
    if (!postmaster.isOpen) return;
    const isStandby = server.observer.last?.isStandby !== false;
    await this.noteSettings(postmaster, signal);
    await server.rows(DROP_SLOTS, signal, [isStandby ? [] : others]);
    if (isStandby) return this.ofStandby(postmaster, signal);
    this.forgetStall();
    // The one that a promotion begins is spread over minutes, in which a former primary cannot be rewound.
    if (server.needsCheckpoint) void server.checkpoint(timeLimit(CHECKPOINT_MS)).catch(() => undefined);
    server.needsCheckpoint = false;
    if (this.passwordSetIn !== postmaster.pid) await this.setPassword(signal);
    this.passwordSetIn = postmaster.pid;
    await server.rows(ADVANCE_SLOTS, signal);
    await server.rows(CREATE_SLOTS, signal, [others]);
  }

  forgetStall(): void {
    this.stall = this.cannotFollow = this.unreachable = undefined;
  }

  private async ofStandby(postmaster: Postmaster, signal: AbortSignal): Promise<void> {
    const { server } = this;
    const { role, observer, here } = server;
    void this.archive.flush(signal);
    // ALTER SYSTEM may have changed the role.
    if (
      role !== undefined &&
      observer.last?.connection !== role["primary_conninfo"] &&
      (await writeRole(here, role, signal))
    )
      await server.reload(signal);
    const [{ isPaused = false } = {}] = await server.rows<{ isPaused: boolean }>(
      `select pg_is_wal_replay_paused() as "isPaused"`,
      signal,
    );
    // It has paused because the primary has higher limits. Going on ends the server, and the next one starts with those.
    if (isPaused && (await this.besideControlFile(1, signal)).length > 0)
      await server.rows("select pg_wal_replay_resume()", signal);
    this.watchForStall(postmaster);
  }

  private watchForStall({ pid }: Postmaster): void {
    const { source, observer, here } = this.server;
    const { position, receiver } = observer.last ?? {};
    const [wasReceiver, at] = [this.receiver, JSON.stringify([pid, position, source])];
    this.receiver = receiver ?? undefined;
    if (source === undefined || (this.receiver !== undefined && this.receiver === wasReceiver))
      return this.forgetStall();
    if (this.stall?.at !== at)
      return void (this.forgetStall(), (this.stall = { at, answers: 0, isAsking: false }));
    const { stall } = this;
    if (stall.isAsking) return;
    stall.isAsking = true;
    const signal = timeLimit(PROBE_MS);
    const hasRoom = "select count(*) < current_setting('max_wal_senders')::int from pg_stat_replication";
    void routeTo(here, source.addresses, signal)
      .then((route) => askPrimary(here, route, hasRoom, signal))
      .then(
        (answer) =>
          answer === "t" ? undefined : "it has no free connection for replication; raise max_wal_senders",
        errorText,
      )
      .then((problem) => {
        if (this.stall !== stall) return;
        [stall.isAsking, stall.answers] = [false, problem === undefined ? stall.answers + 1 : 0];
        this.unreachable = problem && `it cannot stream from ${source.node}: ${problem}`;
        this.cannotFollow =
          stall.answers >= STALLED_PROBES ? `${source.node} does not have the log that it needs` : undefined;
      });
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
