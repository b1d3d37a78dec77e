// Finds out the state of the copy on this machine.
import { join } from "node:path";
import { type CopyState, errorText, timeLimit } from "@systole/sdk";
import { ClosedStandby } from "./closed-standby.js";
import { identityOf, isStandby, isUsed, spaceAt } from "./data-directory.js";
import type { Installation } from "./installation.js";
import {
  findPostmaster,
  isReplaced,
  lastComplaint,
  type Postmaster,
  recoveryOf,
  send,
} from "./postmaster.js";
import { NoAnswer, Session } from "./session.js";
import { confirmersIn, REPLICATION_ROLE } from "./settings.js";

const ANSWER_MS = 2000;
/** Part of a record may remain that is never applied. A signal makes the standby try again, which it has done after this time. */
const RETRIED_MS = 300;
/** @limit Databases: Free space below which a primary gives way to a standby that has more. On a small disk it is a twentieth of its size. */
const LOW_SPACE_BYTES = 256 * 1024 * 1024;
const USED_EVERY_MS = 5000;

const STATE = `select pg_is_in_recovery() as "isStandby", position::float8, (pg_last_wal_receive_lsn() - '0/0')::float8 as received,
  current_setting('primary_conninfo') as connection, current_setting('synchronous_standby_names') as names,
  (select pid from pg_stat_activity where backend_type = 'walreceiver' limit 1) as receiver,
  exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval') as "isIdle",
  (select json_object_agg(application_name, greatest(position - (replay_lsn - '0/0'), 0)) from pg_stat_replication
    where usename = '${REPLICATION_ROLE}' and state = 'streaming' and replay_lsn is not null) as followers
  from (select case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end - '0/0' as position) as log`;

export interface ServerState {
  readonly isStandby: boolean;
  readonly position: number;
  readonly received: number | null;
  readonly connection: string;
  readonly names: string;
  /** The process that receives the log. */
  readonly receiver: number | null;
  /** It has found no further log, and waits before it looks again. */
  readonly isIdle: boolean;
  readonly followers: Readonly<Record<string, number>> | null;
}

export class Observer {
  readonly session: Session;
  /** What the server has said last. */
  last: ServerState | undefined;
  /** The last postmaster that the agent has seen as its own. */
  postmaster: Postmaster | undefined;
  /** Found out by the upkeep. */
  pendingSettings: readonly string[] = [];
  private idle: { readonly position: number; readonly sinceMs: number } | undefined;
  private used: { readonly identity: string; readonly isUsed: boolean; readonly atMs: number } | undefined;
  private recovery: { readonly pid: number; readonly first: number; readonly last: number } | undefined;

  private readonly closed: ClosedStandby;

  constructor(private readonly here: Installation) {
    this.session = new Session(here.account);
    this.closed = new ClosedStandby(here);
  }

  async inspect(signal: AbortSignal): Promise<CopyState> {
    const { here } = this;
    const [postmaster, identity, hasSignal] = await Promise.all([
      findPostmaster(here),
      identityOf(here),
      isStandby(here),
    ]);
    const ofData = identity === undefined ? {} : { identity, isPrimary: !hasSignal };
    if (postmaster?.isOwn === true) {
      this.postmaster = postmaster;
      return { ...ofData, pid: postmaster.pid, ...(await this.ofServer(postmaster, signal)) };
    }
    this.session.close();
    [this.last, this.idle, this.pendingSettings] = [undefined, undefined, []];
    const rest = {
      ...ofData,
      ...(identity !== undefined && { isUsed: await this.isUsed(identity, signal) }),
    };
    return postmaster === undefined
      ? { ...rest, server: "stopped", reason: await lastComplaint(here) }
      : { ...rest, server: "unmanaged", pid: postmaster.pid };
  }

  async ask(postmaster: Postmaster, signal: AbortSignal): Promise<ServerState> {
    const [state] = await this.session.rows<ServerState>(postmaster, STATE, signal);
    return (this.last = state as ServerState);
  }

  private async ofServer(postmaster: Postmaster, signal: AbortSignal): Promise<CopyState> {
    if (postmaster.frozen) return { server: "silent", reason: "its postmaster was stopped by a signal" };
    if (!postmaster.isOpen) return this.ofRecovery(postmaster, signal);
    try {
      const state = await this.ask(postmaster, timeLimit(ANSWER_MS, signal));
      const confirmers = confirmersIn(state.names);
      const ofRole = state.isStandby
        ? { isDrained: await this.isDrained(state, postmaster) }
        : { followers: state.followers ?? {}, ...(confirmers && { confirmers }) };
      const restartFor = [...(isReplaced(postmaster) ? ["a new version"] : []), ...this.pendingSettings].join(
        ", ",
      );
      return {
        server: "running",
        isPrimary: !state.isStandby,
        position: state.position,
        ...ofRole,
        ...(restartFor !== "" && { restartFor }),
        ...(await this.lowSpace()),
      };
    } catch (error) {
      // A refusal shows that it lives, and a restart would not end that.
      return { server: error instanceof NoAnswer ? "silent" : "starting", reason: errorText(error) };
    }
  }

  private async isDrained(
    { connection, receiver, isIdle, position, received }: ServerState,
    postmaster: Postmaster,
  ): Promise<boolean> {
    const nowMs = this.here.host.clock.nowMs();
    const isDetached = connection === "" && receiver === null;
    if (!isDetached || this.idle?.position !== position) this.idle = undefined;
    if (isDetached && isIdle && this.idle === undefined) {
      this.idle = { position, sinceMs: nowMs };
      if (position < (received ?? 0)) await send(this.here, postmaster, "SIGHUP");
    }
    return (
      this.idle !== undefined && (position >= (received ?? 0) || nowMs - this.idle.sinceMs >= RETRIED_MS)
    );
  }

  private async lowSpace(): Promise<Pick<CopyState, "obstacle">> {
    const { data } = this.here.paths;
    for (const path of [data, join(data, "pg_wal")]) {
      const { freeBytes, totalBytes } = await spaceAt(this.here, path);
      if (freeBytes < Math.min(LOW_SPACE_BYTES, totalBytes / 20))
        return { obstacle: `the disk of ${path} is nearly full` };
    }
    return {};
  }

  private async isUsed(identity: string, signal: AbortSignal): Promise<boolean> {
    const atMs = this.here.host.clock.nowMs();
    if (this.used?.identity !== identity || (!this.used.isUsed && atMs - this.used.atMs > USED_EVERY_MS))
      this.used = { identity, atMs, isUsed: await isUsed(this.here, signal).catch(() => true) };
    return this.used.isUsed;
  }

  private async ofRecovery(postmaster: Postmaster, signal: AbortSignal): Promise<CopyState> {
    const seen = await recoveryOf(this.here);
    const starting = { server: "starting", reason: "it recovers" } as const;
    if (seen === undefined) return starting;
    return (
      (await this.closed.inspect(postmaster, seen, signal)) ?? {
        ...starting,
        progress: await this.progressOf(postmaster, seen.segment),
      }
    );
  }

  /** The segment that was written last is the end. */
  private async progressOf({ pid }: Postmaster, segment: string): Promise<number> {
    const directory = join(this.here.paths.data, "pg_wal");
    const names = (await this.here.account.readdir(directory))
      .filter((name) => /^[\dA-F]{24}$/.test(name))
      .toSorted();
    const ordinal = (name = ""): number => names.indexOf(name);
    if (this.recovery?.pid !== pid) {
      const times = await Promise.all(
        names.map(async (name) => (await this.here.account.stat(join(directory, name)))?.mtimeMs ?? 0),
      );
      this.recovery = { pid, first: ordinal(segment), last: times.indexOf(Math.max(...times)) };
    }
    const { first, last } = this.recovery;
    return Math.min(Math.max((ordinal(segment) - first) / (last - first + 1), 0), 1) || 0;
  }
}
