// The server on this machine, and the changes of its role.
import { join } from "node:path";
import { type Confirmers, type CopySource, errorText, timeLimit, waitFor } from "@systole/sdk";
import { isAlive, processAt } from "@systole/sdk/node";
import { accessSettings, prepareAccess } from "./access.js";
import { confirmersIn, NOBODY, SILENCE, standbyNames, standbyRole, writeRole } from "./auto-conf.js";
import { checkSettings } from "./checks.js";
import type { Settings } from "./contract.js";
import { controlData, isStandby } from "./data-directory.js";
import { setStartedAtBoot, stopUnit, unitOf } from "./debian.js";
import { Dormant } from "./dormant.js";
import { keepEnvironment } from "./environment.js";
import { HeldClients } from "./held-clients.js";
import { markComplete } from "./identity.js";
import type { Installation } from "./installation.js";
import { higherLimits } from "./limits.js";
import { openDefaultFile } from "./listen.js";
import { Observer } from "./observer.js";
import { findPostmaster, launch, type Postmaster, send, shutDown } from "./postmaster.js";
import { PROFILE_FILE, routeTo } from "./primary-facts.js";
import { createRoles } from "./roles.js";
import { lastComplaint } from "./server-log.js";
import { type Ask, Session } from "./session.js";
import { connectionTo, preparePassword, prepareSettings, REPLICATION_ROLE, serverFile } from "./settings.js";
import { keepLocalSettings } from "./shared-settings.js";
import { awaitedSlots } from "./slots.js";
import { dropLastPlaceholders, setForced, skipTakenTimelines } from "./timelines.js";

/** How long a primary that is about to stop goes on serving while it writes a checkpoint. */
const CHECKPOINT_MS = 30_000;
/** The time for a shutdown when no standby is to take over. */
const PATIENT_MS = 480_000;
const RELOAD_MS = 10_000;

/** A shutdown waits for every sender, also for one whose receiver is silent or does not care. */
const END_OTHER_SENDERS = `select pg_terminate_backend(pid) from pg_stat_replication
  where pid <> pg_backend_pid() and (usename <> '${REPLICATION_ROLE}' or state <> 'streaming' or coalesce(flush_lsn < $1, true))`;
const CONFIRMED = `select count(distinct application_name)::int as count from pg_stat_replication
  where usename = '${REPLICATION_ROLE}' and sync_priority > 0 and flush_lsn >= $1`;

export class Server {
  readonly observer: Observer;
  readonly dormant: Dormant;
  /** Undefined: an earlier daemon has set it. */
  private role: Settings | undefined;
  source: CopySource | undefined;
  /** It was promoted, and has not been asked for a checkpoint since. */
  needsCheckpoint = false;
  /** Why the primary has kept limits that were lowered, as a sentence. */
  whyLimitsKept: string | undefined;
  /** Whether commits wait at all is a flag that only the checkpointer sets. This is the process in which it is known to be set. */
  private waitsIn: number | undefined;
  private readonly clients: HeldClients;

  constructor(
    readonly here: Installation,
    private readonly resource: string,
  ) {
    this.observer = new Observer(here);
    this.dormant = new Dormant(here);
    this.clients = new HeldClients(here);
  }

  async running(): Promise<Postmaster> {
    const postmaster = await findPostmaster(this.here);
    if (postmaster?.isOwn !== true) throw new Error("PostgreSQL does not run");
    return postmaster;
  }

  asker(signal: AbortSignal): Ask {
    let postmaster: Postmaster | undefined;
    return async (text, values) => {
      if (postmaster?.isOpen !== true || !isAlive(postmaster)) postmaster = await this.running();
      return this.observer.session.rows(postmaster, text, signal, values);
    };
  }

  /** On connections of their own, for what may take long. */
  askerIn(database: string, signal: AbortSignal): Ask {
    return async (text, values) =>
      Session.once(this.here, await this.running(), database, signal)(text, values);
  }

  async checkpoint(signal: AbortSignal): Promise<void> {
    await this.askerIn("postgres", signal)("checkpoint");
  }

  async found(isForced: boolean, signal: AbortSignal): Promise<void> {
    // A database that is taken over listens where its own settings say, whatever an earlier cluster has left here.
    for (const file of isForced ? [] : [serverFile, openDefaultFile])
      await this.here.account.remove(file(this.here.paths));
    await this.prepareFiles(signal);
    await setForced(this.here, isForced);
    if (!(await isStandby(this.here))) await createRoles(this.here, signal);
    await markComplete(this.here);
  }

  async keepDormant(signal: AbortSignal): Promise<boolean> {
    [this.source, this.role] = [undefined, undefined];
    return (await findPostmaster(this.here)) === undefined && this.dormant.begin(signal);
  }

  async start(source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    const { here } = this;
    this.dormant.end();
    if ((await findPostmaster(here)) !== undefined) return this.follow(source, signal);
    await Promise.all([
      this.prepareFiles(signal),
      setStartedAtBoot(here, false, signal),
      dropLastPlaceholders(here),
      // After a promotion, a standby that cannot start would take the outdated settings in it.
      here.account.remove(join(here.paths.data, PROFILE_FILE)),
    ]);
    await here.account.write(join(here.paths.data, "standby.signal"), "");
    await here.account.remove(join(here.paths.data, "recovery.signal"));
    await this.setSource(source, signal);
    await keepLocalSettings(here);
    this.whyLimitsKept = undefined;
    await this.launch(await higherLimits(here, signal), signal).finally(() => this.clients.release(signal));
    this.waitsIn = (await findPostmaster(here))?.pid;
  }

  /** `checkpoints`: also on a standby. */
  async stop(urgent: boolean, signal: AbortSignal, checkpoints = false): Promise<void> {
    const { here } = this;
    const postmaster = await findPostmaster(here);
    this.dormant.end();
    if (postmaster?.isOwn === false)
      await keepEnvironment(here, postmaster.pid, signal).catch(() => undefined);
    const unit = postmaster?.isOwn === false ? await unitOf(here, postmaster.pid, signal) : undefined;
    if (unit !== undefined) await stopUnit(here, unit, signal);
    const answers = postmaster?.isOwn === true && postmaster.isOpen && !postmaster.frozen;
    if (answers && !urgent && (checkpoints || !(await isStandby(here))))
      await this.prepareStop(timeLimit(CHECKPOINT_MS, signal)).catch(() => signal.throwIfAborted());
    await shutDown(here, urgent, signal, postmaster?.isOwn === false ? PATIENT_MS : undefined);
    // One whose files were deleted is not found any more, and would hold the port for a minute.
    if (this.observer.postmaster !== undefined) await send(this.here, this.observer.postmaster, "SIGQUIT");
    this.observer.session.close();
  }

  async follow(source: CopySource | undefined, signal: AbortSignal): Promise<void> {
    if ((await this.dormant.state()) !== undefined) return source && this.start(source, signal);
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
    await this.asker(limit)("select pg_wal_replay_resume() where pg_is_wal_replay_paused()");
  }

  async lead(confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    const { here, dormant } = this;
    if ((await dormant.state()) !== undefined) {
      await writeRole(here, (this.role = { synchronous_standby_names: standbyNames(confirmers) }));
      return this.startAsPrimary(signal).then(
        () => dormant.end(),
        (error: unknown) => (dormant.end(error), Promise.reject(error)),
      );
    }
    const postmaster = await this.running();
    const state = postmaster.isOpen ? await this.observer.ask(postmaster, signal) : undefined;
    // Until the role changes, it waits for a standby that does not exist.
    if (state !== undefined && state.names !== NOBODY) await this.setRole(standbyRole(""), signal);
    // No fault of the archive should prevent a promotion.
    if (state?.archives !== false) await skipTakenTimelines(here, signal).catch(() => undefined);
    signal.throwIfAborted();
    await here.account.write(join(here.paths.data, "promote"), "");
    await send(this.here, postmaster, "SIGUSR1");
    await here.until(
      async () => (await this.running()).isOpen && !(await this.observer.ask(postmaster, signal)).isStandby,
      signal,
    );
    this.needsCheckpoint = true;
    await this.setRole(await this.primaryRole(confirmers, signal), signal);
    await setForced(here, false);
  }

  async restart(signal: AbortSignal): Promise<void> {
    const { here } = this;
    await this.prepareStop(timeLimit(CHECKPOINT_MS, signal)).catch(() => signal.throwIfAborted());
    await shutDown(here, false, signal, PATIENT_MS);
    // A recovery would show commits that no standby has.
    if ((await controlData(here, signal))["Database cluster state"] !== "shut down")
      throw new Error(`PostgreSQL has not shut down cleanly: ${await lastComplaint(here)}`);
    if (this.role !== undefined) await writeRole(here, this.role);
    await this.startAsPrimary(signal);
  }

  /** ALTER SYSTEM may have changed the role, and failover slots come and go. */
  async keepRole(signal: AbortSignal): Promise<void> {
    const { role: before } = this;
    if (before === undefined) return;
    const confirmers =
      "primary_conninfo" in before ? undefined : confirmersIn(before["synchronous_standby_names"] ?? "");
    const role = confirmers === undefined ? before : await this.primaryRole(confirmers, signal);
    if (this.role === before && (await writeRole(this.here, (this.role = role)))) await this.reload(signal);
  }

  /** For a standby with a source. Empty: it streams without a slot. Resolves to whether it must reload. */
  async useSlot(slot: string): Promise<boolean> {
    const { primary_conninfo: connection, primary_slot_name: before } = this.role ?? {};
    return (
      !!connection && slot !== before && writeRole(this.here, (this.role = standbyRole(connection, slot)))
    );
  }

  async confirm(confirmers: Confirmers, signal: AbortSignal): Promise<void> {
    const postmaster = await this.running();
    const { names } = await this.observer.ask(postmaster, signal);
    if (names === "") this.waitsIn = undefined;
    const role = await this.primaryRole(confirmers, signal);
    const isNew = this.role !== undefined && JSON.stringify(role) !== JSON.stringify(this.role);
    this.role = role;
    if (names !== standbyNames(confirmers) || isNew) await this.setRole(role, signal);
    if (confirmers.count === 0) return;
    if (this.waitsIn !== postmaster.pid) await this.checkpoint(signal);
    this.waitsIn = postmaster.pid;
    if (confirmers.nodes.length === 0) return;
    const flushed = await this.flushed(signal);
    await this.here.until(
      async () =>
        ((await this.asker(signal)<{ count: number }>(CONFIRMED, [flushed ?? ""]))[0]?.count ?? 0) >=
        confirmers.count,
      signal,
    );
  }

  /** When the session has read the files a second time, the postmaster has told every process of the first. */
  async reload(signal: AbortSignal): Promise<void> {
    const loaded = async (): Promise<unknown> =>
      (await this.asker(signal)<{ at: string }>("select pg_conf_load_time()::text as at"))[0]?.at;
    for (let round = 0; round < 2; round += 1) {
      const before = await loaded();
      await send(this.here, await this.running(), "SIGHUP");
      await this.here.until(async () => (await loaded()) !== before, signal);
    }
  }

  private async startAsPrimary(signal: AbortSignal): Promise<void> {
    const { here } = this;
    await Promise.all([this.prepareFiles(signal), setStartedAtBoot(here, false, signal)]);
    this.whyLimitsKept = undefined;
    const former = await higherLimits(here, signal);
    const names = Object.keys(former);
    if (names.length === 0) return this.open({}, signal);
    try {
      const { refusals } = await checkSettings(here, signal);
      const refusal = refusals.find((text) => names.some((name) => text.startsWith(name)));
      if (refusal !== undefined) throw new Error(refusal);
      await this.open({}, signal);
    } catch (error) {
      await this.open(former, signal);
      this.whyLimitsKept = `it has kept its former ${names.join(" and ")}, because otherwise ${errorText(error)}`;
    }
  }

  private launch(raised: Settings, signal: AbortSignal): Promise<void> {
    this.observer.wasOpen = false;
    return launch(this.here, raised, this.resource, signal);
  }

  private async open(raised: Settings, signal: AbortSignal): Promise<void> {
    const { here } = this;
    await this.launch(raised, signal);
    await here.until(async () => (await findPostmaster(here))?.isOpen !== false, signal);
    await this.clients.release(signal);
    if ((await findPostmaster(here)) === undefined)
      throw new Error(`PostgreSQL does not start: ${await lastComplaint(here)}`);
  }

  private async primaryRole(confirmers: Confirmers, signal: AbortSignal): Promise<Settings> {
    const slots = this.observer.last?.hasFailoverSlots
      ? await awaitedSlots(this.asker(signal), confirmers.nodes)
      : undefined;
    return {
      synchronous_standby_names: standbyNames(confirmers),
      ...(slots !== undefined && { synchronized_standby_slots: slots }),
    };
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
    const route = source && (await routeTo(here, source, signal));
    const more = { options: `-c wal_sender_timeout=${SILENCE}` };
    [this.source, this.role] = [
      source,
      standbyRole(route ? connectionTo(route, here.paths, source.self, more) : ""),
    ];
    return writeRole(here, this.role);
  }

  private async prepareStop(signal: AbortSignal): Promise<void> {
    const flushed = (await isStandby(this.here)) ? undefined : await this.flushed(signal);
    await waitFor(this.checkpoint(signal), { signal });
    if (flushed === undefined) return;
    const [limit, { port }] = [timeLimit(RELOAD_MS), await this.running()];
    await Promise.all([this.asker(limit)(END_OTHER_SENDERS, [flushed]), this.clients.hold(port, limit)]);
  }

  private async flushed(signal: AbortSignal): Promise<string | undefined> {
    return (await this.asker(signal)<{ lsn: string }>("select pg_current_wal_flush_lsn() as lsn"))[0]?.lsn;
  }
}
