// The files of one group on this node: makes a version of them, replaces them by a peer's version or a kept one, and undoes an interrupted change.
import { advised } from "@systole/core/command-lines";
import { isSameData } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { logEvent, newEvent } from "@systole/core/events";
import { type Logger, Mutex } from "@systole/core/ports";
import {
  Accounts,
  byPath,
  changedPaths,
  changesBetween,
  checkList,
  type Entry,
  type FileList,
  fileRefusal,
  fingerprintOf,
  isInScope,
  type Machine,
  MAX_FILE_BYTES,
  Scanner,
  skippedEntry,
  someOf,
  withSkipped,
  writtenAmong,
} from "@systole/daemon/internal/host";
import { certificateProblem } from "./certificates.js";
import { heldBack, withFormer } from "./held-back.js";
import { listenProblem, type Listens } from "./listen-test.js";
import { placeFiles, removeTemporaries } from "./place-files.js";
import type { Service, ServicePrograms } from "./service-test.js";
import { stillReplaced, lostBy, saveFound, setAside } from "./set-aside.js";
import { MAX_PIECES, PIECE_BYTES, type Piece, type Cause, choiceAdvice } from "./sync-calls.js";
import { FOUND_HERE, includes, scopeDigest, type Version, type VersionStore } from "./version-store.js";
import { WatchedList } from "./watched-list.js";

interface GroupFilesInit {
  readonly self: string;
  readonly store: VersionStore;
  readonly programs: Pick<ServicePrograms, "run" | "trial" | "unproven" | "listens" | "machineAddresses">;
  /** Begins to restart the service if it runs here without clients. `later`: when the cluster runs it here. */
  readonly restartsSpare?: () => "now" | "later" | undefined;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

export interface Offer {
  readonly from: string;
  readonly version: Version;
  /** Whether changes on this node that are in no version may be replaced. They are kept in any case. */
  readonly replacesEdits: boolean;
  /** An operator has asked for this copy, and so has seen to what earlier ones have replaced. */
  readonly isAsked: boolean;
  readonly fetch: (pieces: Piece[]) => Promise<readonly Buffer[]>;
}

/** Names a few of the files that differ. */
export function changedNames(before: FileList, after: FileList): string {
  const staying = new Set(after.map(({ path }) => path));
  return someOf(changedPaths(before, after).map((path) => (staying.has(path) ? path : `${path} (deleted)`)));
}

function earlierFiles(changes: string): string {
  return `the earlier files${changes && `, without the changes of ${changes}`}`;
}

/** Changes run one after the other, and throw `SYNC_REFUSED` or an error of the file system. */
export class GroupFiles {
  readonly store: VersionStore;
  /** The service has failed to load the files that are in place. */
  needsReload = false;
  /** Some files of its version could not be put in place. */
  isIncomplete = false;
  private readonly scanner: Scanner;
  readonly watched: WatchedList;
  private readonly changes = new Mutex();

  constructor(
    private readonly machine: Machine,
    private readonly init: GroupFilesInit,
  ) {
    this.scanner = new Scanner(machine);
    this.store = init.store;
    this.watched = new WatchedList(machine, init.signal);
  }

  /** The files on disk, after the changes that are under way. */
  list(service: Service): Promise<FileList> {
    return this.inTurn(service, () => this.scan(service));
  }

  /** As `list`, but without a scan if no change was reported. */
  glance(service: Service): Promise<FileList> {
    return this.inTurn(service, () => this.watched.list(service, () => this.scan(service)));
  }

  /** Undoes a change that a crash has interrupted. The service may have started with half of it. */
  async recover(service: Service): Promise<void> {
    if (this.store.record.undo !== undefined)
      await this.inTurn(service, () => this.init.programs.run("reload", service));
  }

  /** Resolves when the changes that are under way have ended. */
  async idle(): Promise<void> {
    await this.changes.idle();
  }

  /** Whether the files have changed since this node's version. Without a version of these paths there is nothing to compare with. */
  isEdited(service: Service, files: FileList): boolean {
    const { version, placed } = this.store.record;
    return version?.scope === scopeDigest(service) && placed !== fingerprintOf(files);
  }

  /** Why `files`, which are on disk, must not become a version unless an operator asks for it. */
  async unproven(service: Service, files: FileList): Promise<string | undefined> {
    const { changed, gone } = changesBetween(await this.versionFiles(), files);
    return this.init.programs.unproven(service, [...changed, ...gone]);
  }

  /** Tests `files`, which are on disk, and makes them a version that replaces the `others`. Does nothing if this node's version is such a one. */
  publish(
    service: Service,
    files: FileList,
    others: readonly (Version | undefined)[],
    cause: Cause,
  ): Promise<void> {
    return this.inTurn(service, async () => {
      const { store, programs, self, log } = this.init;
      const { version: last, placed } = store.record;
      const [fingerprint, scope] = [fingerprintOf(files), scopeDigest(service)];
      if (cause !== "auto" && store.record.replacedEdits?.length) await store.update({ replacedEdits: [] });
      const isSame = placed === fingerprint && (cause === "auto" || last?.fingerprint === fingerprint);
      const listens = await programs.listens(service);
      if (isSame && last?.scope === scope && others.every((one) => includes(last, one))) {
        if (isSameData(listens, store.record.listens)) return;
        await this.expectUnchanged(service, files);
        return store.update({ listens });
      }
      const before = await this.versionFiles();
      const changes = changedNames(before, files);
      const held = await heldBack(this.machine, store, service, files, { cause, self });
      const offered = withFormer(withSkipped(files, held), before, service);
      const failure =
        (await certificateProblem(this.machine, files, changesBetween(before, files).changed)) ??
        (await programs.run("test", service)) ??
        (cause === "choice" ? undefined : this.whyNotListening(service, listens));
      if (failure !== undefined)
        throw fileRefusal(
          `its files fail their test, so a failover would serve ${last === undefined ? "the next node's own" : earlierFiles(changes)}: ${failure}`,
        );
      await store.prune();
      const snapshot = await store.save(service, offered);
      await this.expectUnchanged(service, files);
      const version = {
        counts: store.nextCounts(others),
        fingerprint: fingerprintOf(offered),
        snapshot,
        scope,
      };
      const kept = store.keptWith(
        snapshot,
        offered,
        last === undefined ? "first version" : `changed here: ${changes}`,
      );
      await store.update({
        version,
        placed: fingerprint,
        kept,
        isOwn: true,
        listens,
        replacedEdits: await stillReplaced(store, files),
      });
      logEvent(log, newEvent("sync.version-made", { group: service.group, changes: changes || "none here" }));
    });
  }

  /** Puts a peer's version in place, unless this node has a newer one. Returns what has changed, for people. */
  take(service: Service, { from, version, replacesEdits, isAsked, fetch }: Offer): Promise<string> {
    return this.inTurn(service, async () => {
      const { store, log } = this.init;
      const { group } = service;
      if (version.scope !== scopeDigest(service))
        throw fileRefusal(
          `the version of ${from} has other \`paths\` or \`exclude\`; make \`sync\` the same on all nodes, ${choiceAdvice(group)}`,
        );
      if (!includes(version, store.record.version))
        throw fileRefusal(`it has changes that ${from} does not have; ${choiceAdvice(group)}`);
      await store.add(
        "the list of files",
        version.snapshot,
        fetched(version.snapshot, MAX_FILE_BYTES, fetch),
      );
      await store.prune(version.snapshot);
      const { files } = await store.snapshot(version.snapshot);
      checkList(files, service);
      const before = await this.scan(service);
      const unowned = await this.withUnknownOwners(files);
      const wanted = withSkipped(files, unowned);
      const lost = await lostBy(store, service, before, wanted);
      const edits = someOf(lost.edits);
      if (edits !== "" && this.isEdited(service, before) && !replacesEdits)
        throw fileRefusal(`it has changes of its own (${edits}); ${choiceAdvice(group)}`);
      // Saved first, so that contents which this node has already are not fetched.
      await store.save(service, before);
      await this.fetchContents(await store.missing(files), fetch);
      const written = isAsked ? [] : await writtenAmong(this.machine, [...lost.edits, ...lost.found]);
      const found = [...(store.record.found ?? []), ...(await saveFound(store, service, before, wanted))];
      const after = await this.replace(service, before, wanted);
      const replacedEdits = isAsked ? [] : setAside(store, await stillReplaced(store, after), written);
      const changes = changedNames(before, after);
      const kept = store.keptWith(version.snapshot, after, `from ${from}${changes && `: ${changes}`}`);
      await store.update({
        version,
        placed: fingerprintOf(after),
        undo: undefined,
        kept,
        found,
        replacedEdits,
        isOwn: false,
        listens: await this.init.programs.listens(service),
      });
      const [offered, skipped] = [byPath(files), before.filter(({ kind }) => kind === "skipped")];
      this.isIncomplete =
        unowned.length > 0 || skipped.some(({ path }) => offered.get(path)?.kind === "file");
      if (changes !== "") logEvent(log, newEvent("sync.received", { group, from, changes }));
      const advice = `change files on the serving node; ${advised`systole sync ${group} --versions`} lists the replaced ones`;
      if (edits !== "") logEvent(log, newEvent("sync.edits-replaced", { group, edits, advice }));
      if (changes !== "" || this.needsReload) await this.reload(service);
      if (unowned[0] !== undefined) throw fileRefusal(unowned[0].content);
      return changes;
    });
  }

  /** Puts a kept version in place on this node. */
  restore(service: Service, number: number): Promise<void> {
    return this.inTurn(service, async () => {
      const { store, log } = this.init;
      const { group } = service;
      const kept = store.record.kept.find((one) => one.number === number);
      if (kept === undefined)
        throw fileRefusal(
          `it keeps no version ${number}; ${advised`systole sync ${group} --versions`} lists its versions`,
        );
      const before = await this.scan(service);
      await this.replace(service, before, await this.filesOf(kept.snapshot, service, before));
      await store.update({ undo: undefined });
      logEvent(log, newEvent("sync.restored", { group, version: number }));
      await this.reload(service);
    });
  }

  /** Why its version lacks a path, or a change that was made here. */
  async whyIncomplete(): Promise<string | undefined> {
    const { isOwn } = this.store.record;
    const reasons = (await this.versionFiles()).flatMap(({ kind, content, heldBecause }) =>
      kind === "skipped" ? content : (isOwn && heldBecause) || [],
    );
    return reasons.slice(0, 3).join("; ") || undefined;
  }

  /** The files of this node's version. */
  async versionFiles(): Promise<FileList> {
    return (await this.store.current())?.files ?? [];
  }

  private whyNotListening({ group }: Service, listens: Listens): string | undefined {
    const { store, programs, self } = this.init;
    const problem = listenProblem(store.record.listens, listens, programs.machineAddresses());
    return problem && `${problem}; if that is intended, run ${advised`systole sync ${group} --from ${self}`}`;
  }

  /** The entries whose owner this machine lacks, as skipped ones. */
  private async withUnknownOwners(files: FileList): Promise<FileList> {
    const accounts = await Accounts.read(this.machine.files);
    return files.flatMap((entry) => {
      try {
        if (entry.kind !== "skipped") accounts.idsOf(entry);
        return [];
      } catch (error) {
        return skippedEntry(entry.path, errorText(error));
      }
    });
  }

  /** Small files share a call, and large ones need several. */
  private async fetchContents(files: FileList, fetch: Offer["fetch"]): Promise<void> {
    const isSmall = ({ bytes }: Entry): boolean => bytes <= PIECE_BYTES / MAX_PIECES;
    const small = files.filter(isSmall);
    while (small.length > 0) {
      const batch = small.splice(0, MAX_PIECES);
      const pieces = await fetch(batch.map(({ content, bytes }) => ({ digest: content, offset: 0, bytes })));
      for (const [index, { path, content }] of batch.entries())
        await this.store.add(path, content, pieces.slice(index, index + 1));
    }
    for (const { path, content, bytes } of files.filter((entry) => !isSmall(entry)))
      await this.store.add(path, content, fetched(content, bytes, fetch));
  }

  /** Returns the files on disk. The change is undone unless the caller clears `undo` in the same turn. */
  private async replace(service: Service, before: FileList, after: FileList): Promise<FileList> {
    const { store, programs, log } = this.init;
    const changes = changedNames(before, after);
    if (changes === "") return before;
    const failed = (reason: string): Error =>
      fileRefusal(`the new files fail their test, so it would serve ${earlierFiles(changes)}: ${reason}`);
    const replacement = { scope: service, before, after, contents: store.contents };
    const trial = await programs.trial(service, replacement);
    if (trial.kind === "failed") throw failed(trial.reason);
    await this.place(service, before, after);
    if (trial.kind === "impossible") {
      logEvent(log, newEvent("sync.tested-in-place", { group: service.group, why: trial.reason }));
      const failure = await programs.run("test", service);
      if (failure !== undefined) throw failed(failure);
    }
    return this.scan(service);
  }

  private async place(service: Service, before: FileList, after: FileList): Promise<void> {
    const { store } = this;
    this.watched.forget();
    const undo = await store.save(service, before);
    await this.expectUnchanged(service, before);
    await store.update({ undo, kept: store.keptWith(undo, before, FOUND_HERE) });
    this.scanner.forget(changedPaths(before, after));
    await placeFiles(this.machine, { scope: service, before, after, contents: store.contents });
  }

  /** Goes back to the files before a replacement that failed, or that a crash has interrupted. It also runs while the daemon stops. */
  private async undo(service: Service, isAfterCrash: boolean): Promise<void> {
    const { store, log } = this.init;
    const { undo } = store.record;
    if (undo === undefined) return;
    const before = await this.scanner.scan(service, new AbortController().signal);
    await removeTemporaries(this.machine, service, before);
    // An operator may have repaired files since the crash.
    if (isAfterCrash)
      await store.update({
        kept: store.keptWith(
          await store.save(service, before),
          before,
          "found here after an interrupted copy",
        ),
      });
    const after = await this.filesOf(undo, service, before);
    await placeFiles(this.machine, { scope: service, before, after, contents: store.contents });
    await store.update({ undo: undefined });
    logEvent(log, newEvent("sync.undone", { group: service.group, changes: changedNames(before, after) }));
  }

  /** The files of a snapshot. If `sync` has changed since, the `present` files that the snapshot did not cover stay. */
  private async filesOf(snapshot: string, service: Service, present: FileList): Promise<FileList> {
    const { scope, files } = await this.store.snapshot(snapshot);
    return [
      ...files.filter(({ path }) => isInScope(path, service)),
      ...present.filter(({ path }) => !isInScope(path, scope)),
    ].toSorted((one, other) => (one.path < other.path ? -1 : 1));
  }

  restartIfDue(): void {
    this.needsReload &&= this.init.restartsSpare?.() !== "now";
  }

  async reload(service: Service): Promise<void> {
    const failure = await this.init.programs.run("reload", service);
    const restart = failure === undefined ? undefined : this.init.restartsSpare?.();
    this.needsReload = failure !== undefined && restart !== "now";
    if (this.needsReload && restart === undefined)
      throw fileRefusal(`it has the new files, but its service did not load them: ${failure}`);
  }

  private async expectUnchanged(service: Service, files: FileList): Promise<void> {
    const names = changedNames(files, await this.scan(service));
    if (names !== "")
      throw fileRefusal(
        `${names} changed during the test; try again, or add files that always change to \`exclude\``,
      );
  }

  private scan(service: Service): Promise<FileList> {
    return this.scanner.scan(service, this.init.signal);
  }

  private inTurn<Result>(service: Service, change: () => Promise<Result>): Promise<Result> {
    return this.changes.run(async () => {
      this.init.signal.throwIfAborted();
      await this.undo(service, true);
      return change().finally(() => this.undo(service, false));
    });
  }
}

async function* fetched(digest: string, maxBytes: number, fetch: Offer["fetch"]): AsyncGenerator<Buffer> {
  for (let offset = 0; offset < maxBytes; offset += PIECE_BYTES) {
    const [piece = Buffer.alloc(0)] = await fetch([{ digest, offset, bytes: PIECE_BYTES }]);
    yield piece;
    if (piece.length !== PIECE_BYTES) return;
  }
}
