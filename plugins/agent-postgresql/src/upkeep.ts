// The regular work beside a running server.
import { type CopyState, timeLimit, waitFor } from "@systole/sdk";
import { isAccessKept, keepAccess, restoreAccess } from "./access.js";
import { ifRefused } from "./account.js";
import { type Archive, ARCHIVER, type Archiver } from "./archive.js";
import { checkSettings } from "./checks.js";
import { Comparison } from "./comparison.js";
import { standInForUnit } from "./debian.js";
import { keepId } from "./identity.js";
import { higherLimits, isLimit, overriddenLimits } from "./limits.js";
import { entriesOf, openDefaultFile, uncovered } from "./listen.js";
import { loadCopies, type Postmaster } from "./postmaster.js";
import { ProfileWriter } from "./profile.js";
import { admitRewind, keepRoles, verifierOf } from "./roles.js";
import type { Server } from "./server.js";
import {
  preparedAddresses,
  preparePassword,
  REPLICATION_ROLE,
  serverFile,
  upgradeSettings,
} from "./settings.js";
import { keepLocalSettings, migrateOwnSettings, sharedSettings } from "./shared-settings.js";
import {
  advanceSlot,
  advanceToStandbys,
  ARCHIVE_SLOT,
  keepSlots,
  noteSlots,
  slotOf,
  whySlotFillsDisk,
} from "./slots.js";
import { Stall } from "./stall.js";

const CHECKPOINT_MS = 3_600_000;
/** For so long after its profile has changed, a primary helps its standbys to synchronize failover slots. */
const SYNCHRONIZE_MS = 60_000;
/** A server that does not answer delays its stop by no more. */
const BEGIN_MS = 2000;
/** PostgreSQL keeps the flag of a line that was added and removed again. */
const PENDING = `select name from pg_settings
  where pending_restart and (source <> 'default' or lower(name) in (select lower(name) from pg_file_settings))`;
const ACCESS = `select current_setting('hba_file') as path, bool_or('${REPLICATION_ROLE}' = any (user_name)) as "hasLines" from pg_hba_file_rules`;
/** `written`: the operator's value as the files have it now. */
const ADDRESSES = `select current_setting('listen_addresses') as listens,
  (select setting from pg_file_settings where lower(name) = 'listen_addresses' and sourcefile <> $1 order by seqno desc limit 1) as written`;
/** @limit Databases: Wait of a standby for the primary's pg_hba.conf after a change of the nodes. It edits its own. */
const ACCESS_MS = 30_000;

export class Upkeep {
  readonly stall: Stall;
  /** One of them is set, by the last role of the server. */
  profile: ProfileWriter | undefined;
  private comparison: Comparison | undefined;
  private receiver: number | null = null;
  /** Since when pg_hba.conf has not listed the present nodes. */
  private outdatedSinceMs: number | undefined;
  /** The postmaster that lacks an address of the cluster, and would start again. */
  private unreachable: number | undefined;
  private migratedCopy: string | undefined;
  private slotTrouble: string | undefined;
  private password: { readonly text: string; readonly verifier: string } | undefined;

  constructor(
    private readonly server: Server,
    private readonly archive: Archive,
  ) {
    this.stall = new Stall(server.here);
  }

  /** What it has found out about a server that runs. */
  findings({ isPrimary = false, pid }: CopyState): Partial<CopyState> {
    const { server, profile, archive, stall, slotTrouble } = this;
    const ofLimits = server.observer.pendingSettings.some(isLimit) ? server.whyLimitsKept : undefined;
    // A notice without the position lets the standbys drop the log that is not archived.
    const knowsArchive = archive.unarchived !== undefined || server.observer.last?.archives !== true;
    const found = isPrimary
      ? {
          notice: profile && knowsArchive ? `${profile.digest ?? ""} ${archive.unarchived ?? ""}` : undefined,
          trouble: archive.trouble ?? profile?.trouble() ?? ofLimits ?? slotTrouble,
          unreplicated: profile?.unreplicated(),
        }
      : {
          lacks: this.comparison?.lacks(),
          filesDigest: this.comparison?.filesDigest,
          cannotFollow: stall.cannotFollow,
          hasDiverged: stall.hasDiverged,
          reason: stall.unreachable,
          trouble: slotTrouble,
        };
    const known = Object.entries(found).filter(([, value]) => value !== undefined);
    return { ...Object.fromEntries(known), ...(pid === this.unreachable && { mustRestart: true }) };
  }

  /** See `CopyState.settings`. */
  async shared({ copyId, isPrimary, server }: CopyState): Promise<Partial<CopyState>> {
    const { here } = this.server;
    if (copyId === undefined || server === "unmanaged") return {};
    if (this.migratedCopy !== copyId) await migrateOwnSettings(here, isPrimary !== true);
    this.migratedCopy = copyId;
    return isPrimary === true ? (this.profile?.shared() ?? {}) : { settings: await sharedSettings(here) };
  }

  async run(others: readonly string[], notice: string | undefined, signal: AbortSignal): Promise<void> {
    const { server } = this;
    const [postmaster, ask] = [await server.running(), server.asker(signal)];
    // The server keeps its rules while the operator's file cannot be read, and `test` reports that.
    await loadCopies(server.here, postmaster).catch(ifRefused);
    if (!postmaster.isOpen) return this.stall.watchClosed(server.source);
    await this.keepPassword(signal);
    await keepId(server.here).catch(ifRefused);
    await noteSlots(server.here, others).catch(ifRefused);
    if (await upgradeSettings(server.here).catch(ifRefused)) await server.reload(signal);
    await this.noteSettings(postmaster, signal);
    if (server.observer.last?.isStandby === false) await this.ofPrimary(others, signal);
    else await this.ofStandby(notice, signal);
    this.slotTrouble = await whySlotFillsDisk(server.here, ask);
    await this.keepRules(signal);
    await standInForUnit(server.here, true, signal);
  }

  /** See access.ts for why a standby waits. */
  private async keepRules(signal: AbortSignal): Promise<void> {
    const { server } = this;
    const [{ here }, nowMs] = [server, server.here.host.clock.nowMs()];
    const [{ path = "", hasLines = true } = {}] = await server.asker(signal)<{
      path: string;
      hasLines: boolean | null;
    }>(ACCESS);
    const isKept = (await isAccessKept(here, path).catch(ifRefused)) ?? true;
    this.outdatedSinceMs = isKept ? undefined : (this.outdatedSinceMs ?? nowMs);
    const isDue =
      server.observer.last?.isStandby === false || nowMs - (this.outdatedSinceMs ?? nowMs) >= ACCESS_MS;
    if (!isKept && isDue) await keepAccess(here, signal);
    else if (hasLines === false) await restoreAccess(here, signal);
    else return;
    await server.reload(signal);
  }

  /** A primary may be stopped just after a change of its roles. */
  async beforeStop(signal: AbortSignal): Promise<void> {
    if (this.server.observer.last?.isStandby !== false) return;
    await waitFor(this.keepPassword(signal), { signal, limitMs: BEGIN_MS }).catch(() => undefined);
  }

  /** Every copy follows the file of the password, and the primary keeps the roles. While that file cannot be read, its last password counts. */
  private async keepPassword(signal: AbortSignal): Promise<void> {
    const { server } = this;
    const { here } = server;
    const text = await here.account.secret(here.paths.passwordFile).catch(() => undefined);
    if (text !== undefined && text !== this.password?.text) {
      await preparePassword(here);
      this.password = { text, verifier: await verifierOf(here) };
    }
    if (this.password !== undefined && server.observer.last?.isStandby === false)
      await keepRoles(here, server.asker(signal), this.password.verifier);
  }

  private async ofPrimary(others: readonly string[], signal: AbortSignal): Promise<void> {
    const { server, archive } = this;
    const [{ here }, ask] = [server, server.asker(signal)];
    const { followers, hasFailoverSlots, archives } = server.observer.last ?? {};
    const profile = (this.profile ??= new ProfileWriter(server));
    this.stall.forget();
    this.comparison = undefined;
    if (archives) await archive.tend((await ask<Archiver>(ARCHIVER))[0] as Archiver);
    else archive.forget();
    await keepSlots(here, ask, others.map(slotOf));
    await advanceToStandbys(ask);
    await server.keepRole(signal);
    void profile.refresh();
    // The one that a promotion begins is spread over minutes, in which a former primary cannot be rewound.
    if (server.needsCheckpoint) void server.checkpoint(timeLimit(CHECKPOINT_MS)).catch(() => undefined);
    server.needsCheckpoint = false;
    await admitRewind(ask, Object.keys(followers ?? {}).length < others.length);
    // A standby can keep a slot only when that has passed such a record.
    if (hasFailoverSlots && here.host.clock.nowMs() - profile.changedAtMs < SYNCHRONIZE_MS)
      await ask("select pg_log_standby_snapshot()");
  }

  private async ofStandby(notice: string | undefined, signal: AbortSignal): Promise<void> {
    const { server, archive } = this;
    const ask = server.asker(signal);
    [this.profile, this.comparison] = [undefined, this.comparison ?? new Comparison(server)];
    archive.forget();
    void archive.flush(signal);
    await server.keepRole(signal);
    // local.conf may have changed.
    if (await keepLocalSettings(server.here)) await server.reload(signal);
    const isPaused = (await ask("select where pg_is_wal_replay_paused()")).length > 0;
    // It has paused because the primary has higher limits. Going on ends the server, and the next one starts with those.
    if (isPaused && (await this.hasLowerLimits(signal))) await ask("select pg_wal_replay_resume()");
    const {
      position = 0,
      receiver = null,
      isIdle = false,
      awaitsQuery = false,
      archives,
    } = server.observer.last ?? {};
    const asksForLog = receiver === null ? isIdle : receiver !== this.receiver;
    this.stall.watch(isPaused || awaitsQuery ? undefined : server.source, position, asksForLog);
    this.receiver = receiver;
    const [digest, unarchived] = notice?.split(" ") ?? [];
    if (digest) void this.comparison?.refresh(digest);
    // Without a primary it keeps what it has.
    await keepSlots(server.here, ask, archives && unarchived !== "" ? [ARCHIVE_SLOT] : []);
    if (!unarchived) return;
    await archive.noteUnarchived(Number(unarchived));
    await advanceSlot(ask, ARCHIVE_SLOT, Number(unarchived));
  }

  private async noteSettings(postmaster: Postmaster, signal: AbortSignal): Promise<void> {
    const rows = await this.server.asker(signal)<{ name: string }>(PENDING);
    const isOnCommandLine = (name: string): boolean =>
      postmaster.args.some((word) => word.startsWith(`--${name}=`));
    this.server.observer.pendingSettings = [
      ...rows.flatMap(({ name }) => (isOnCommandLine(name) ? [] : name)),
      ...(await overriddenLimits(this.server.here, postmaster, signal)),
      ...((await this.hasOtherAddresses(postmaster, signal)) ? ["listen_addresses"] : []),
    ];
  }

  /** Whether a restart would change where the server listens. One for an address of the cluster cannot wait for the operator. */
  private async hasOtherAddresses({ pid }: Postmaster, signal: AbortSignal): Promise<boolean> {
    const [{ here }, ask] = [this.server, this.server.asker(signal)];
    const [row] = await ask<{ listens: string; written: string | null }>(ADDRESSES, [serverFile(here.paths)]);
    const lacks = uncovered(row?.listens ?? "*", here.network.toListenOn()).length > 0;
    const mayRestart = lacks && (await checkSettings(here, signal, ask)).refusals.length === 0;
    this.unreachable = mayRestart ? pid : undefined;
    const written =
      row?.written ?? ((await here.account.exists(openDefaultFile(here.paths))) ? "*" : "localhost");
    return (
      lacks || entriesOf(written).join() !== entriesOf((await preparedAddresses(here)).ofOperator).join()
    );
  }

  private async hasLowerLimits(signal: AbortSignal): Promise<boolean> {
    const { server } = this;
    const valueOf = async (name: string): Promise<string | undefined> =>
      (await server.asker(signal)<{ value: string }>("select current_setting($1) as value", [name]))[0]
        ?.value;
    return Object.keys(await higherLimits(server.here, signal, valueOf)).length > 0;
  }
}
