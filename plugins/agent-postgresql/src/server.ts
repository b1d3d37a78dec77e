// The server on this machine, and the changes of its role.
import { join } from "node:path";
import { type Confirmers, type CopySource, timeLimit, waitFor } from "@systole/sdk";
import { processAt } from "@systole/sdk/node";
import { accessSettings, prepareAccess } from "./access.js";
import { isStandby } from "./data-directory.js";
import { setStartedAtBoot, stopUnit, unitOf } from "./debian.js";
import { markComplete } from "./identity.js";
import type { Installation } from "./installation.js";
import { Observer } from "./observer.js";
import { findPostmaster, launch, type Postmaster, raisedSettings, send, shutDown } from "./postmaster.js";
import { createRoles } from "./roles.js";
import { Session } from "./session.js";
import {
  configured,
  preparePassword,
  prepareSettings,
  REPLICATION_ROLE,
  type Settings,
  standbyNames,
  standbySettings,
  writeRole,
} from "./settings.js";

/** How long a primary that is about to stop goes on serving while it writes a checkpoint. */
const CHECKPOINT_MS = 30_000;
const RELOAD_MS = 10_000;

/** A shutdown waits for every sender, also for one whose receiver is silent or does not care. */
const END_OTHER_SENDERS = `select pg_terminate_backend(pid) from pg_stat_replication
  where usename <> '${REPLICATION_ROLE}' or state <> 'streaming' or coalesce(flush_lsn < $1, true)`;
const CONFIRMED = `select count(distinct application_name)::int as count from pg_stat_replication
  where usename = '${REPLICATION_ROLE}' and sync_priority > 0 and flush_lsn >= $1`;

export class Server {
  readonly observer: Observer;
  /** Undefined: an earlier daemon has set it. */
  role: Settings | undefined;
  source: CopySource | undefined;
  /** It was promoted, and has not been asked for a checkpoint since. */
  needsCheckpoint = false;
  /** Whether commits wait at all is a flag that only the checkpointer sets. This is the process in which it is known to be set. */
  private waitsIn: number | undefined;

  constructor(
    readonly here: Installation,
    private readonly resource: string,
  ) {
    this.observer = new Observer(here);
  }

  async running(): Promise<Postmaster> {
    const postmaster = await findPostmaster(this.here);
    if (postmaster?.isOwn !== true) throw new Error("PostgreSQL does not run");
    return postmaster;
  }

  async rows<Row>(text: string, signal: AbortSignal, values?: readonly unknown[]): Promise<readonly Row[]> {
    return this.observer.session.rows(await this.running(), text, signal, values);
  }

  /** On a connection of its own, because it may take minutes. */
  async checkpoint(signal: AbortSignal): Promise<void> {
    const session = new Session(this.here.account);
    await session.rows(await this.running(), "checkpoint", signal).finally(() => session.close());
  }

  async found(signal: AbortSignal): Promise<void> {
    await this.prepareFiles(signal);
    if (!(await isStandby(this.here))) await createRoles(this.here, signal);
    await markComplete(this.here);
  }

  async start(source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    const { here } = this;
    if ((await findPostmaster(here)) !== undefined) return this.follow(source, signal);
    await Promise.all([this.prepareFiles(signal), setStartedAtBoot(here, false, signal)]);
    await here.account.write(join(here.paths.data, "standby.signal"), "");
    await here.account.remove(join(here.paths.data, "recovery.signal"));
    await this.setSource(source, signal);
    await launch(here, true, this.resource, signal);
    this.waitsIn = (await findPostmaster(here))?.pid;
  }

  /** `checkpoints`: also on a standby. */
  async stop(urgent: boolean, signal: AbortSignal, checkpoints = false): Promise<void> {
    const { here } = this;
    const postmaster = await findPostmaster(here);
    const unit = postmaster?.isOwn === false ? await unitOf(here, postmaster.pid, signal) : undefined;
    if (unit !== undefined) await stopUnit(here, unit, signal);
    const answers = postmaster?.isOwn === true && postmaster.isOpen && !postmaster.frozen;
    if (answers && !urgent && (checkpoints || !(await isStandby(here))))
      await this.prepareStop(timeLimit(CHECKPOINT_MS, signal)).catch(() => signal.throwIfAborted());
    await shutDown(here, urgent, signal);
    // One whose files were deleted is not found any more, and would hold the port for a minute.
    if (this.observer.postmaster !== undefined) await send(this.here, this.observer.postmaster, "SIGQUIT");
    this.observer.session.close();
  }

  async follow(source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    const hasChanged = await this.setSource(source, signal);
    const postmaster = await this.running();
    if (!postmaster.isOpen) return send(this.here, postmaster, "SIGHUP");
    const limit = timeLimit(RELOAD_MS, signal);
    if (
      hasChanged ||
      (await this.observer.ask(postmaster, limit)).connection !== this.role?.["primary_conninfo"]
    )
      await this.reload(limit);
    if (source !== undefined) return;
    // The startup process ends the receiver only when it gets round to it.
    const { receiver } = await this.observer.ask(postmaster, limit);
    const found = processAt(receiver ?? 0, ([title = ""]) => title.includes("walreceiver"));
    if (found !== undefined) await send(this.here, found, found.frozen ? "SIGKILL" : "SIGTERM");
    await this.rows("select pg_wal_replay_resume() where pg_is_wal_replay_paused()", limit);
  }

  async lead(confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    const { here } = this;
    const postmaster = await this.running();
    // Until the role changes, it waits for a standby that does not exist.
    const role = standbySettings(undefined, here.paths);
    if (
      postmaster.isOpen &&
      (await this.observer.ask(postmaster, signal)).names !== role["synchronous_standby_names"]
    )
      await this.setRole(role, signal);
    await here.account.write(join(here.paths.data, "promote"), "");
    await send(this.here, postmaster, "SIGUSR1");
    await here.until(
      async () => (await this.running()).isOpen && !(await this.observer.ask(postmaster, signal)).isStandby,
      signal,
    );
    this.needsCheckpoint = true;
    await this.setRole({ synchronous_standby_names: standbyNames(confirmers) }, signal);
    if (raisedSettings(postmaster).length === 0) return;
    // Only a primary can start with lower limits than its control file has.
    await this.stop(false, signal);
    await launch(here, false, this.resource, signal);
    await here.until(async () => (await this.running()).isOpen, signal);
  }

  async confirm(confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    const postmaster = await this.running();
    const { names } = await this.observer.ask(postmaster, signal);
    if (names === "") this.waitsIn = undefined;
    if (names !== standbyNames(confirmers))
      await this.setRole({ synchronous_standby_names: standbyNames(confirmers) }, signal);
    if (confirmers.count === 0) return;
    if (this.waitsIn !== postmaster.pid) await this.checkpoint(signal);
    this.waitsIn = postmaster.pid;
    const flushed = await this.flushed(signal);
    await this.here.until(
      async () =>
        ((await this.rows<{ count: number }>(CONFIRMED, signal, [flushed]))[0]?.count ?? 0) >=
        confirmers.count,
      signal,
    );
  }

  /** When the session has read the files a second time, the postmaster has told every process of the first. */
  async reload(signal: AbortSignal): Promise<void> {
    const loaded = async (): Promise<unknown> =>
      (await this.rows<{ at: string }>("select pg_conf_load_time()::text as at", signal))[0]?.at;
    for (let round = 0; round < 2; round += 1) {
      const before = await loaded();
      await send(this.here, await this.running(), "SIGHUP");
      await this.here.until(async () => (await loaded()) !== before, signal);
    }
  }

  private async prepareFiles(signal: AbortSignal): Promise<void> {
    await preparePassword(this.here);
    await prepareAccess(this.here, signal);
    await prepareSettings(this.here, Object.fromEntries(await accessSettings(this.here)), signal);
  }

  private async setRole(role: Settings, signal: AbortSignal): Promise<void> {
    this.role = role;
    await writeRole(this.here, role);
    await this.reload(timeLimit(RELOAD_MS, signal));
    const { names } = await this.observer.ask(await this.running(), signal);
    if (names !== role["synchronous_standby_names"])
      throw new Error(
        `PostgreSQL does not take new settings; correct its configuration (see ${this.here.paths.log})`,
      );
  }

  private async setSource(source: CopySource | undefined, signal: AbortSignal): Promise<boolean> {
    const { here } = this;
    const port =
      source && String((await findPostmaster(here))?.port || (await configured(here, "port", signal)));
    [this.source, this.role] = [
      source,
      standbySettings(source && { ...source, port: port ?? "" }, here.paths),
    ];
    return writeRole(here, this.role);
  }

  private async prepareStop(signal: AbortSignal): Promise<void> {
    const flushed = (await isStandby(this.here)) ? undefined : await this.flushed(signal);
    await waitFor(this.checkpoint(signal), { signal });
    if (flushed !== undefined) await this.rows(END_OTHER_SENDERS, timeLimit(RELOAD_MS), [flushed]);
  }

  private async flushed(signal: AbortSignal): Promise<string | undefined> {
    return (await this.rows<{ lsn: string }>("select pg_current_wal_flush_lsn() as lsn", signal))[0]?.lsn;
  }
}
