// Finds out the state of the replica on this machine.
import { join } from "node:path";
import { type CopyState, errorText, timeLimit } from "@systole/sdk";
import { confirmersIn } from "./auto-conf.js";
import { Chore } from "./chore.js";
import { ClosedStandby } from "./closed-standby.js";
import { isStandby, isUsed, spaceAt } from "./data-directory.js";
import { identityOf } from "./identity.js";
import type { Installation } from "./installation.js";
import { findPostmaster, type Postmaster, recoveryOf, send, replacedCode } from "./postmaster.js";
import { Progress } from "./progress.js";
import { lastComplaint } from "./server-log.js";
import { type ServerState, STATE } from "./server-state.js";
import { type Ask, NoAnswer, Session } from "./session.js";
import { giveUpLog, SLOT_SHARE } from "./slots.js";
import { isSegment, walPath } from "./wal.js";

const ANSWER_MS = 2000;
/** Part of a record may remain that is never applied. A signal makes the standby try again, which it has done after this time. */
const RETRIED_MS = 300;
/** @limit Databases: Free space below which a primary gives way to a standby that has more. On a small disk it is a twentieth of its size. */
const LOW_SPACE_BYTES = 256 * 1024 * 1024;
/** @limit Databases: Free space below which no log is kept for a standby that is away. On a small disk it is a tenth of its size. */
const TIGHT_SPACE_BYTES = 2 * 1024 * 1024 * 1024;
/** @limit Databases: Replication slots of others that the status names. With more, each switchover asks. */
const MOST_SUBSCRIBERS = 16;
const USED_EVERY_MS = 5000;

/** A startup process that waits for a query does not notice a shorter max_standby_streaming_delay, nor tell which query it is. */
const END_QUERIES = `select pg_terminate_backend(pid) from pg_stat_activity
  where backend_type = 'client backend' and pid <> pg_backend_pid() and (state <> 'idle' or backend_xmin is not null)`;

export class Observer {
  readonly session: Session;
  /** What the server has said last. */
  last: ServerState | undefined;
  /** The last postmaster that the agent has seen as its own. */
  postmaster: Postmaster | undefined;
  /** The server that was launched last has been seen open. It may end before it is seen at all. */
  wasOpen = false;
  /** Found out by the upkeep. */
  pendingSettings: readonly string[] = [];
  private idle: { readonly position: number; readonly sinceMs: number } | undefined;
  /** The position at which the standby was first seen without a source. */
  private detachedAt: number | undefined;
  private used: { readonly identity: string; readonly isUsed: boolean; readonly atMs: number } | undefined;
  private recovery: { readonly pid: number; readonly first: number; readonly last: number } | undefined;

  private readonly freeing = new Chore();
  private readonly closed: ClosedStandby;
  private readonly progress: Progress;

  constructor(private readonly here: Installation) {
    this.session = new Session(here);
    this.closed = new ClosedStandby(here);
    this.progress = new Progress(here);
  }

  async inspect(signal: AbortSignal): Promise<CopyState> {
    const { here } = this;
    const [postmaster, found, hasSignal] = await Promise.all([
      findPostmaster(here),
      identityOf(here),
      isStandby(here),
    ]);
    const ofData = found && { ...found, isPrimary: !hasSignal };
    if (postmaster?.isOwn === true) {
      [this.postmaster, this.wasOpen] = [postmaster, postmaster.isOpen];
      const { pid, port } = postmaster;
      return {
        ...ofData,
        pid,
        ...(port > 0 && { port }),
        ...(await this.ofServer(postmaster, hasSignal, signal)),
      };
    }
    this.session.close();
    [this.last, this.idle, this.detachedAt, this.pendingSettings] = [undefined, undefined, undefined, []];
    const rest = {
      ...ofData,
      ...(found && { isUsed: await this.isUsed(found.identity + found.copyId, signal) }),
    };
    return postmaster === undefined
      ? { ...rest, server: "stopped", reason: await lastComplaint(here, this.wasOpen) }
      : { ...rest, server: "unmanaged", pid: postmaster.pid };
  }

  async ask(postmaster: Postmaster, signal: AbortSignal): Promise<ServerState> {
    const [state] = await this.session.rows<ServerState>(postmaster, STATE, signal);
    return (this.last = state as ServerState);
  }

  private async ofServer(
    postmaster: Postmaster,
    isStandbyByFile: boolean,
    signal: AbortSignal,
  ): Promise<CopyState> {
    if (postmaster.frozen) return { server: "silent", reason: "its postmaster was stopped by a signal" };
    // The disk of a primary may also hang in its shutdown.
    if (!postmaster.isOpen)
      return {
        ...(await this.ofRecovery(postmaster, signal)),
        ...(!isStandbyByFile && this.progress.observe(undefined)),
      };
    try {
      const state = await this.ask(postmaster, timeLimit(ANSWER_MS, signal));
      const confirmers = confirmersIn(state.names);
      const ofRole = state.isStandby
        ? await this.ofStandby(state, postmaster, signal)
        : { followers: state.followers ?? {}, ...(confirmers && { confirmers }) };
      const restartFor = [replacedCode(postmaster) ?? [], this.pendingSettings].flat().join(", ");
      return {
        server: "running",
        isPrimary: !state.isStandby,
        position: state.position,
        timeline: state.timeline,
        ...ofRole,
        ...(state.subscribers && { subscribers: namedAmong(state.subscribers, state.isStandby) }),
        ...this.progress.observe(state),
        ...(restartFor !== "" && { restartFor }),
        ...(await this.lowSpace(postmaster, signal)),
      };
    } catch (error) {
      // A refusal shows that it lives, and a restart would not end that. But such a standby cannot be sealed.
      return {
        server: error instanceof NoAnswer ? "silent" : "starting",
        reason: errorText(error),
        ...(isStandbyByFile && { stall: errorText(error) }),
        ...this.progress.observe(undefined),
      };
    }
  }

  private async ofStandby(
    state: ServerState,
    postmaster: Postmaster,
    signal: AbortSignal,
  ): Promise<Partial<CopyState>> {
    const { connection, receiver, position, received, latestWriteMs, awaitsQuery } = state;
    const isDetached = connection === "" && receiver === null;
    this.detachedAt = isDetached ? (this.detachedAt ?? position) : undefined;
    if (isDetached && awaitsQuery)
      await this.session.rows(postmaster, END_QUERIES, timeLimit(ANSWER_MS, signal));
    // A receiver is asked for only at the end of the log. So none is about to start if more was applied since.
    const hasEnd = received !== null && position > (this.detachedAt ?? Infinity);
    return {
      isDrained: await this.isDrained(state, postmaster),
      ...(hasEnd && { receivedUpTo: Math.max(received, position) }),
      ...(latestWriteMs !== null && { latestWriteMs }),
    };
  }

  private async isDrained(
    { isIdle, position, received }: ServerState,
    postmaster: Postmaster,
  ): Promise<boolean> {
    const nowMs = this.here.host.clock.nowMs();
    const isDetached = this.detachedAt !== undefined;
    if (!isDetached || this.idle?.position !== position) this.idle = undefined;
    if (isDetached && isIdle && this.idle === undefined) {
      this.idle = { position, sinceMs: nowMs };
      if (position < (received ?? 0)) await send(this.here, postmaster, "SIGHUP");
    }
    return (
      this.idle !== undefined && (position >= (received ?? 0) || nowMs - this.idle.sinceMs >= RETRIED_MS)
    );
  }

  /** The log that is kept for others is given up first. */
  private async lowSpace(postmaster: Postmaster, signal: AbortSignal): Promise<Pick<CopyState, "obstacle">> {
    const { here, session, freeing } = this;
    for (const path of [walPath(here.paths), here.paths.data]) {
      const { freeBytes, totalBytes } = await spaceAt(here, path);
      const isTight = freeBytes < Math.min(TIGHT_SPACE_BYTES, totalBytes / 10) && path !== here.paths.data;
      const isOverLimit = (this.last?.heldBytes ?? 0) > totalBytes * SLOT_SHARE && path !== here.paths.data;
      const ask: Ask = (text, values) => session.rows(postmaster, text, timeLimit(ANSWER_MS, signal), values);
      const gives = (mostBytes?: number): Promise<boolean> =>
        giveUpLog(here, ask, mostBytes).catch(() => false);
      if ((isTight && (await gives())) || (isOverLimit && (await gives(totalBytes * SLOT_SHARE))))
        void freeing.run((limit) => Session.once(here, postmaster, "postgres", limit)("checkpoint"));
      if (freeBytes < Math.min(LOW_SPACE_BYTES, totalBytes / 20) && !freeing.isRunning())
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
    const starting = { server: "starting", reason: "its server takes no connection yet" } as const;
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
    const names = (await this.here.account.readdir(directory)).filter(isSegment).toSorted();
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

function namedAmong(slots: readonly string[], isOfStandby: boolean): readonly string[] {
  return [
    ...slots.slice(0, MOST_SUBSCRIBERS),
    ...(slots.length > MOST_SUBSCRIBERS && !isOfStandby ? ["(further ones)"] : []),
  ];
}
