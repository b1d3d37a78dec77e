// Decides in which direction the files of one group are copied, and when. The serving node first fetches a newer version if a peer has one, then makes a
// version of its own changes, and then asks each peer to fetch that. All files are one version, because a configuration and its certificates only work
// together. Version vectors tell which is newer; clocks cannot.
import { errorText } from "@systole/core/errors";
import { logEvent, newEvent } from "@systole/core/events";
import * as v from "valibot";
import {
  checked,
  type FileList,
  fileRefusal,
  fingerprintOf,
  isInScope,
  type NodeAnswer,
} from "@systole/daemon/internal/host";
import { type DaemonContext, SEAL_ADVICE } from "@systole/daemon/internal";
import { changedNames, type GroupFiles, type Offer } from "./group-files.js";
import type { Service } from "./service-test.js";
import {
  COPY_MS,
  Listing,
  namedReason,
  State,
  valueOf,
  type Cause,
  type Question,
  type Results,
  choiceAdvice,
} from "./sync-calls.js";
import { includes, scopeDigest, type Version } from "./version-store.js";

/** Both count calls of `watch`: the longest interval between two comparisons with the peers, and how long files may keep changing without a warning. */
const MAX_IDLE_LOOKS = 30;
const MAX_RESTLESS_LOOKS = 30;
/** How often changes that wait for their service are looked at. */
const UNPROVEN_LOOKS = 3;

export interface GroupSyncInit extends Pick<DaemonContext, "call" | "isSealed" | "log"> {
  /** See `distrustOfPeers`. */
  readonly distrust: () => string | undefined;
  readonly self: string;
  readonly files: GroupFiles;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
  /** As the configuration has it now. */
  readonly service: () => Service;
  readonly serves: () => boolean;
  /** The service runs here, or has left without a failure. Otherwise its files may be the cause, or a package be at work. */
  readonly isSound: () => boolean;
  /** Other nodes serve clients with the files as soon as they have them. */
  readonly hasActiveCopies: () => boolean;
  /** See `KEEPS_FILES`. */
  readonly keepsFiles: boolean;
  /** Adds files that the service has begun to use to the configuration. Returns whether there were any. */
  readonly includeNewPaths: () => Promise<boolean>;
  readonly peers: () => readonly { readonly name: string; readonly state: string }[];
}

export class GroupSync {
  /** Why the last copy from this node has failed. */
  problem: string | undefined;
  /** Why changes on this node are not copied yet. */
  unproven: string | undefined;
  readonly files: GroupFiles;
  /** The files have equalled this node's version since it began to serve, so any change is a new one, and no leftover or old backup. */
  private wasInStep = false;
  /** The files when this node began to serve. Undefined: it does not serve. */
  private inherited: FileList | undefined;
  /** The files at the last scan. */
  seen: FileList = [];
  /** Files that have not been the same on all nodes for a while. */
  difference: string | undefined;
  /** Of the last comparison, one for each peer. */
  private differences: readonly string[] = [];
  private restlessLooks = 0;
  /** The situation in which an automatic copy has last ended, well or not. */
  private tried: string | undefined;
  /** At the last look. */
  private hasServed = false;
  /** The situation of the last automatic copy. A failed copy is retried with exponential backoff. */
  private last = { situation: "", pauseLooks: 0, looksLeft: 0 };

  constructor(private readonly init: GroupSyncInit) {
    this.files = init.files;
  }

  /** Called about every second. With `copy: auto` it copies files that have not changed since the last call. Never rejects. */
  async watch(): Promise<void> {
    const service = this.init.service();
    const serves = (this.hasServed = this.init.serves());
    try {
      this.files.restartIfDue();
      if (service.copy === "manual" || this.keepsFiles()) return;
      if (serves) return await this.watchServing(service);
      this.problem = undefined;
      this.unproven = undefined;
      this.inherited = undefined;
      this.last.situation = "";
      if (!this.wasInStep) return;
      // A change in the last second before the group moved is still copied.
      await this.round("auto", await this.files.list(service));
    } catch (error) {
      this.report(errorText(error));
      // The next scan must clear a problem that has gone.
      if (this.last.pauseLooks === 0) this.last.situation = "";
    } finally {
      this.wasInStep &&= serves;
    }
  }

  /** Whether `watch` has yet to copy the files that have this fingerprint to the peers that are there now. */
  isCopying(fingerprint: string): boolean {
    const isWatched = this.init.service().copy !== "manual" && !this.keepsFiles() && this.init.serves();
    return isWatched && this.situationOf(fingerprint) !== this.tried;
  }

  /** Stands for a call of `watch` in a calm cluster, if that would only count the look. Returns whether it does. */
  skipLook(): boolean {
    if (this.problem !== undefined) return false;
    if (!this.hasServed) return true;
    const isSeen = this.files.watched.current === this.seen && this.restlessLooks === 0;
    if (!isSeen || this.last.looksLeft <= 1) return false;
    this.last.looksLeft -= 1;
    return true;
  }

  async answer(
    question: Exclude<Question, { ask: "groups" | "list" | "show" | "await" }>,
    from: string,
  ): Promise<unknown> {
    const { store, needsReload, isIncomplete } = this.files;
    const { version, kept } = store.record;
    if (question.ask === "state") return { version, kept, needsReload: needsReload || isIncomplete };
    if (question.ask === "take")
      return this.take(from, question.version, question.cause, question.cause !== "auto");
    if (question.ask === "send") return this.send(question.cause, question.restore, question.to);
    this.expectSealed();
    const pieces: string[] = [];
    for (const { digest, offset, bytes } of question.pieces)
      pieces.push((await store.read(digest, offset, bytes)).toString("base64"));
    return pieces;
  }

  /** Copies this node's files to all peers for an operator. */
  async send(cause: Cause, restore?: number, to?: string): Promise<Results> {
    const service = this.init.service();
    this.expectSealed();
    if (restore !== undefined) await this.files.restore(service, restore);
    return this.round(cause, await this.files.list(service), to);
  }

  /** Fetches a version from a peer and puts it in place. Returns what has changed. */
  private async take(from: string, version: Version, cause: Cause, isAsked = false): Promise<string> {
    const service = this.init.service();
    this.expectSealed();
    if (cause === "auto" && this.keepsFiles()) return "";

    const replacesEdits = cause === "choice" || (cause === "auto" && !this.init.serves());
    const changed = await this.files.take(service, {
      from,
      version,
      replacesEdits,
      isAsked,
      fetch: this.fetchFrom(from),
    });
    // This copy has superseded one from this node that failed.
    this.report(undefined);
    return changed;
  }

  private fetchFrom(node: string): Offer["fetch"] {
    return async (pieces) => {
      const answer = await this.ask(
        node,
        { ask: "fetch", group: this.init.service().group, pieces },
        v.array(v.string()),
      );
      return valueOf(answer).map((piece) => Buffer.from(piece, "base64"));
    };
  }

  /** All that the result of an automatic copy depends on. */
  private situationOf(fingerprint: string): string {
    const { service, peers, isSealed, distrust } = this.init;
    const states = peers().map(({ name, state }) => name + state);
    return JSON.stringify([fingerprint, service(), states, isSealed(), distrust()]);
  }

  private keepsFiles(): boolean {
    return this.init.keepsFiles && this.files.store.record.version === undefined;
  }

  private expectSealed(): void {
    if (!this.init.isSealed())
      throw fileRefusal(
        `files are only copied over encrypted links, and ${this.init.self} is not in mode enforce; ${SEAL_ADVICE}`,
      );
    const distrust = this.init.distrust();
    if (distrust !== undefined) throw fileRefusal(`${this.init.self} copies no files. ${distrust}`);
  }

  private async watchServing(service: Service): Promise<void> {
    const files = await this.files.glance(service);
    this.inherited ??= files;
    this.wasInStep ||= !this.files.isEdited(service, files);
    const [before, fingerprint] = [this.seen, fingerprintOf(files)];
    this.seen = files;
    this.restlessLooks = fingerprint === fingerprintOf(before) ? 0 : this.restlessLooks + 1;
    if (this.restlessLooks === MAX_RESTLESS_LOOKS)
      throw fileRefusal(
        `nothing is copied while files keep changing (${changedNames(before, files)}); add them to \`exclude\``,
      );
    if (this.restlessLooks > 0) return;
    const situation = this.situationOf(fingerprint);
    const isNew = situation !== this.last.situation;
    if (!isNew && --this.last.looksLeft > 0) return;
    const pauseLooks = Math.min(MAX_IDLE_LOOKS, isNew ? 2 : 2 * this.last.pauseLooks + 2);
    this.last = { situation, pauseLooks, looksLeft: pauseLooks };
    // A configuration must not reach the peers before the certificate that it names.
    const isWaiting = !isNew && this.unproven !== undefined;
    if (service.follow === true && !isWaiting && (await this.init.includeNewPaths())) return;
    await this.round("auto", files).finally(() => (this.tried = situation));
    const looksLeft = this.unproven === undefined ? MAX_IDLE_LOOKS : UNPROVEN_LOOKS;
    if (this.problem === undefined) this.last = { situation, pauseLooks: 0, looksLeft };
  }

  private async round(cause: Cause, files: FileList, to?: string): Promise<Results> {
    this.expectSealed();
    const { self, peers, service } = this.init;
    const { group } = service();
    const states = await Promise.all(
      peers().map(({ name }) => this.ask(name, { ask: "state", group }, State)),
    );
    const versions = new Map(
      states.flatMap((one) => (one.ok && one.value.version ? [[one.node, one.value.version]] : [])),
    );
    const own = await this.makeNewest(cause, files, versions, to !== undefined).then(
      (reason) => ({ node: self, ok: true, reason }),
      (error: unknown) => ({ node: self, ok: false, reason: errorText(error) }),
    );
    // While this node's files are broken, a peer that returns still gets the last good version.
    const offered = own.ok || cause === "auto" ? states.filter(({ node }) => node === (to ?? node)) : [];
    const skipped = own.ok ? await this.files.whyIncomplete() : undefined;
    const results = [
      skipped ? { ...own, ok: false, reason: skipped } : own,
      ...(await Promise.all(offered.map((state) => this.offer(state, cause)))),
    ];
    const dead = states.filter((state) => !state.ok && state.code === "dead").map(({ node }) => node);
    const failed = results.find(({ ok, node }) => !ok && !dead.includes(node));
    // An edit during the copy is no problem: the next look copies it.
    const isOvertaken =
      cause === "auto" && !own.ok && fingerprintOf(await this.files.list(service())) !== fingerprintOf(files);
    if (!isOvertaken) this.report(failed && namedReason(failed));
    return results;
  }

  /** Gives this node a version that includes those of all peers. Returns what it did. */
  private async makeNewest(
    cause: Cause,
    files: FileList,
    versions: ReadonlyMap<string, Version>,
    isForOne: boolean,
  ): Promise<string> {
    const service = this.init.service();
    const all = [...versions.values()];
    const fingerprint = fingerprintOf(files);
    const unknown = [...versions].filter(
      ([, version]) => !includes(this.files.store.record.version, version),
    );
    if (cause !== "choice" && unknown.some(([, version]) => version.fingerprint !== fingerprint)) {
      const newest = unknown.find(([, one]) =>
        [...all, this.files.store.record.version].every((other) => includes(one, other)),
      );
      if (newest === undefined)
        throw fileRefusal(
          `${[this.init.self, ...unknown.map(([node]) => node)].join(" and ")} have different changes, made while they could not reach each other; ${choiceAdvice(service.group)}`,
        );
      return `received newer files from ${newest[0]}: ${await this.take(...newest, "request")}`;
    }
    if (cause === "auto" && unknown.length === 0) await this.expectIntended(service, files);
    this.unproven = cause === "auto" && service.follow ? await this.whyUnproven(service, files) : undefined;
    if (this.unproven !== undefined) return this.unproven;
    // The copies of a promotable group must not run with different settings, so the source loads them too.
    const isShared = service.follow === true && service.servers.some(({ spec }) => spec.promotable);
    const mustLoad = isShared && this.files.isEdited(service, files);
    await this.files.publish(service, files, all, isForOne ? "auto" : cause);
    this.wasInStep = this.init.serves();
    if (mustLoad || this.files.needsReload) await this.files.reload(service);
    return "its files are the source";
  }

  /** A change that does not work here must not replace the files with which a peer could take over. */
  private async whyUnproven(service: Service, files: FileList): Promise<string | undefined> {
    if (this.files.isEdited(service, files) && !this.init.isSound())
      return `${service.group} does not run with those of ${this.init.self}; correct that`;
    const unloaded = this.init.hasActiveCopies() ? await this.files.unproven(service, files) : undefined;
    return unloaded && `${unloaded}; restart it`;
  }

  /** Throws for changes that may be copied only at an operator's request. */
  private async expectIntended(service: Service, files: FileList): Promise<void> {
    if (!this.files.isEdited(service, files)) return;
    const advice = choiceAdvice(service.group);
    const before = await this.files.versionFiles();
    if (!this.wasInStep && !(await this.isEverywhere(service, [files, this.inherited ?? files])))
      throw fileRefusal(
        `${changedNames(before, files)} changed while it did not serve, and may be out of date; ${advice}`,
      );
  }

  /** Each peer has the files of one of these lists, as after an upgrade of a package on each node. Then they cannot be an old backup of this one. */
  private async isEverywhere(service: Service, own: readonly FileList[]): Promise<boolean> {
    const fingerprints = own.map(fingerprintOf);
    const lists = await this.filesOfPeers(service, own[0] ?? []);
    return lists.every(({ files }) => files !== undefined && fingerprints.includes(fingerprintOf(files)));
  }

  /** A peer that does not answer has no `files`. One that has the `expected` ones does not send its list. */
  private filesOfPeers(
    service: Service,
    expected: FileList,
  ): Promise<readonly { readonly node: string; readonly files?: FileList }[]> {
    const [{ group }, unless] = [service, fingerprintOf(expected)];
    const lists = this.init.peers().map(async ({ name: node }) => {
      const answer = await this.ask(
        node,
        { ask: "list", group, paths: [], unless, isSyncedOnly: true },
        Listing,
      );
      if (!answer.ok) return { node };
      // A peer's rule may have more paths.
      return { node, files: (answer.value.files ?? expected).filter(({ path }) => isInScope(path, service)) };
    });
    return Promise.all(lists);
  }

  /** Called about twice a minute. The serving node compares the files on the disks, and notes the `difference` when it finds one twice in a row. */
  async compare(): Promise<void> {
    const service = this.init.service();
    const own = this.init.serves() ? await this.files.glance(service).catch(() => undefined) : undefined;
    const lists = own === undefined ? [] : await this.filesOfPeers(service, own);
    this.seen = own ?? this.seen;
    const differences = lists.flatMap(({ node, files }) => {
      const names = own && files && changedNames(own, files);
      return names ? `${names} (between ${this.init.self} and ${node})` : [];
    });
    this.difference = differences.find(
      (one) => this.difference !== undefined || this.differences.includes(one),
    );
    this.differences = differences;
  }

  private async offer(
    state: NodeAnswer<v.InferOutput<typeof State>>,
    cause: Cause,
  ): Promise<Results[number]> {
    const { node } = state;
    if (!state.ok) return { node, ok: false, reason: state.reason };
    const service = this.init.service();
    const { version } = this.files.store.record;
    const isDone = includes(state.value.version, version) && !state.value.needsReload;
    const same = { node, ok: true, reason: "has the same files" };
    if (version?.scope !== scopeDigest(service) || (cause === "auto" && isDone)) return same;
    const answer = await this.ask(node, { ask: "take", group: service.group, version, cause }, v.string());
    if (!answer.ok) return { node, ok: false, reason: answer.reason };
    return answer.value === "" ? same : { node, ok: true, reason: `updated ${answer.value}`, changed: true };
  }

  private async ask<Value>(
    node: string,
    question: Question,
    schema: v.GenericSchema<unknown, Value>,
  ): Promise<NodeAnswer<Value>> {
    const timeoutMs = question.ask === "state" ? undefined : COPY_MS;
    return checked(await this.init.call(node, "sync", question, { timeoutMs }), schema);
  }

  /** Logs each problem once, although the output of a test may have another time and pid on each run. */
  private report(problem: string | undefined): void {
    const [before, now] = [this.problem, problem].map((text) => text?.replaceAll(/\d+/g, ""));
    this.problem = problem;
    if (before === now || this.init.signal.aborted) return;
    const { group } = this.init.service();
    if (problem === undefined) logEvent(this.init.log, newEvent("sync.recovered", { group }));
    else logEvent(this.init.log, newEvent("sync.failed", { group, reason: problem }));
  }
}
