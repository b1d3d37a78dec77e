// The service `sync` of the daemon, and the task that watches the files of groups with `copy: auto`.
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { advised } from "@systole/core/command-lines";
import { mayRun } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { logEvent, newEvent, typed } from "@systole/core/events";
import {
  type AgentOf,
  byPath,
  type Cancel,
  copyable,
  digestOf,
  distrustOfPeers,
  everywhereOf,
  ExpiredCertificates,
  type FileList,
  fileRefusal,
  fingerprintOf,
  isExcluded,
  isInScope,
  needsOf,
  newAlert,
  oncePerDaemon,
  piecesOf,
  roundsOf,
  runsEverywhere,
  Scanner,
  someOf,
  trustedPath,
  writtenGroup,
} from "@systole/daemon/internal/host";
import {
  type Alert,
  type DaemonContext,
  type DaemonTask,
  isWithin,
  KEEPS_FILES,
  overlaps,
  type Service as DaemonService,
} from "@systole/daemon/internal";
import { DueCopies } from "./await-copy.js";
import { MAX_SHOWN_BYTES, PEM_NAME, shownOf } from "./certificates.js";
import { GroupFiles } from "./group-files.js";
import { GroupSync } from "./group-sync.js";
import { includeNewPaths } from "./new-paths.js";
import { serviceOf, ServicePrograms, type Service } from "./service-test.js";
import { Question, type Groups, type FileContents } from "./sync-calls.js";
import { storeName, VersionStore } from "./version-store.js";

/** The pause between two scans of a group's files grows with their number, so that scanning takes a small share of a processor. */
const SCAN_PAUSE_MS = 1000;
const PAUSE_PER_FILE_MS = 2;
/** The pause before another attempt to open the version store. */
const RETRY_MS = 60_000;
/** The pause between two comparisons of the nodes. One that has found a lasting difference is repeated sooner, so that the problem ends with it. */
const COMPARE_MS = { usual: 30_000, different: 5000 } as const;

/** The one task of a daemon. */
export const syncTaskOf: (context: DaemonContext) => SyncTask = oncePerDaemon(
  (context) => new SyncTask(context),
);

export const syncService: DaemonService<Question> = {
  input: Question,
  // Even a digest would let a reader test guesses of a secret.
  forReaders: () => false,
  answer: (question, context) => syncTaskOf(context).answer(question, context.from, context.signal),
};

class SyncTask implements DaemonTask {
  private readonly stopping = new AbortController();
  private readonly agentOf: AgentOf = (name) => this.context.handle.agent?.(name);
  private readonly programs: ServicePrograms;
  private readonly groups = new Map<string, Promise<GroupSync>>();
  /** By group: why its last scan or copy has failed. */
  private readonly problems = new Map<string, () => string | undefined>();
  /** By group: a lasting difference, and the certificates among its files that expire. */
  private readonly found = new Map<string, readonly Alert[]>();
  private readonly comparedAtMs = new Map<string, number>();
  private readonly timers = new Map<string, Cancel>();
  /** By group, between two scans: begins the next one. */
  private readonly nextScans = new Map<string, () => void>();
  private readonly scanner: Scanner;
  private readonly due: DueCopies;
  private readonly stores = new Map<string, VersionStore>();
  private readonly endListening: () => void;

  constructor(private readonly context: DaemonContext) {
    this.scanner = new Scanner(context.machine);
    this.programs = new ServicePrograms(
      context.machine,
      context.machine.processes,
      this.stopping.signal,
      this.agentOf,
      context.model,
    );
    this.due = new DueCopies(context, (group) => this.sourceOf(group));
    context.handle.problemSources.add(() => this.alerts());
    // Changes that the first scan after a takeover finds count as made on a standby, so that scan must not wait.
    this.endListening = context.events.listen((entry) => {
      const { name, fields } = typed(entry);
      if (name === "group.served" && fields.nodes?.includes(entry.node))
        this.nextScans.get(fields.group ?? "")?.();
    });
    this.reconfigured();
  }

  private alerts(): readonly Alert[] {
    return (this.context.model().sync ?? []).flatMap(({ group }) => {
      const reason = this.problems.get(group)?.();
      const failed = reason === undefined ? [] : [newAlert("files-not-copied", [group], { group, reason })];
      const replaced = (this.stores.get(group)?.record.replacedEdits ?? []).map(({ paths, number }) =>
        newAlert("edits-replaced", [group, `${number}`], {
          group,
          node: this.context.model().self,
          paths: someOf(paths),
          version: number,
        }),
      );
      return [...failed, ...replaced, ...(this.found.get(group) ?? [])];
    });
  }

  reconfigured(): void {
    for (const { group } of this.context.model().sync ?? [])
      if (!this.timers.has(group)) this.scheduleScan(group, 0);
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    this.endListening();
    for (const timer of this.timers.values()) timer?.();
    await Promise.allSettled([...this.groups.values()].map(async (sync) => (await sync).files.idle()));
  }

  async answer(question: Question, from: string, signal: AbortSignal): Promise<unknown> {
    if (question.ask === "groups") return this.described();
    if (question.ask === "await") return this.due.ended((group) => question.groups.includes(group));
    if (question.ask === "show") return this.show(question.group, question.paths, signal);
    if (question.ask === "list") {
      const { group, paths, unless, isSyncedOnly } = question;
      const files = await (group === undefined
        ? this.scanner.follow(paths, signal)
        : this.list(group, signal, isSyncedOnly));
      const [sync, fingerprint] = [await this.groups.get(group ?? ""), fingerprintOf(files)];
      const isCopying = isSyncedOnly && sync?.isCopying(fingerprint);
      // The caller may be waiting for that copy.
      if (isCopying && unless === fingerprint) this.nextScans.get(group ?? "")?.();
      return {
        problem: sync?.problem,
        ...(isCopying && { isCopying }),
        ...(fingerprint !== unless && { files }),
      };
    }
    return (await this.syncOf(question.group)).answer(question, from);
  }

  private serviceOf(group: string): Service {
    return serviceOf(this.context.model(), group, this.agentOf);
  }

  private scheduleScan(
    group: string,
    pauseMs: number,
    certificates = new ExpiredCertificates(this.context.machine),
    last?: GroupSync,
  ): void {
    if (this.stopping.signal.aborted) return;
    const look = async (): Promise<void> => {
      const rule = this.context.model().sync?.find((one) => one.group === group);
      if (rule === undefined) return void this.timers.delete(group);
      const sync = await this.syncOf(group);
      this.problems.set(group, () => sync.problem);
      await sync.watch();
      const pems = sync.seen.flatMap(({ path }) => (PEM_NAME.test(path) ? path : []));
      const expiring = await certificates.among(pems, { hasArchive: true });
      this.found.set(group, [...(await this.differences(group, sync)), ...expiring]);
      this.scheduleScan(group, SCAN_PAUSE_MS + PAUSE_PER_FILE_MS * sync.seen.length, certificates, sync);
    };
    const failed = (error: unknown): void => {
      this.problems.set(group, () => errorText(error));
      logEvent(this.context.log, newEvent("sync.failed", { group, reason: errorText(error) }));
      this.scheduleScan(group, RETRY_MS);
    };
    const begin = (): void => {
      this.timers.get(group)?.();
      this.nextScans.delete(group);
      look().catch(failed);
    };
    this.nextScans.set(group, begin);
    const rounds = roundsOf(this.context);
    const isSkipped = (): boolean =>
      last !== undefined && rounds.isCalm && !this.isComparisonDue(group, last) && last.skipLook();
    const wait = (): void =>
      void this.timers.set(
        group,
        rounds.after(pauseMs, () => (isSkipped() ? wait() : begin())),
      );
    wait();
  }

  private isComparisonDue(group: string, { difference }: GroupSync): boolean {
    const pauseMs = difference === undefined ? COMPARE_MS.usual : COMPARE_MS.different;
    return this.context.machine.clock.nowMs() > (this.comparedAtMs.get(group) ?? 0) + pauseMs;
  }

  private async differences(group: string, sync: GroupSync): Promise<readonly Alert[]> {
    if (this.isComparisonDue(group, sync)) {
      await sync.compare();
      this.comparedAtMs.set(group, this.context.machine.clock.nowMs());
    }
    const { difference: paths, problem, unproven } = sync;
    // A copy that has failed is a problem already.
    if (paths === undefined || problem !== undefined) return [];
    const remedy =
      unproven === undefined
        ? `Run ${advised`systole sync ${group} --from NODE`} to copy that node's files to the others.`
        : `The sync waits, because ${unproven}, or run ${advised`systole sync ${group}`} to copy them as they are.`;
    return [newAlert("files-differ", [group], { files: `the files of ${group}`, paths, remedy })];
  }

  private async syncOf(group: string): Promise<GroupSync> {
    const { directories } = this.context;
    const { paths } = this.serviceOf(group);
    if (paths.length === 0)
      throw fileRefusal(
        `it has no \`sync\` for ${group}; write \`sync: { ${group}: { paths: [DIRECTORY] } }\` with the service's files in systole.yaml`,
      );
    const own = paths.find((path) => overlaps(path, directories.state) || overlaps(path, directories.run));
    if (own !== undefined)
      throw fileRefusal(`${own} has files of the daemon itself; remove it from \`sync\``);
    const sync = this.groups.get(group) ?? this.open(group);
    this.groups.set(group, sync);
    sync.catch(() => this.groups.delete(group));
    return sync;
  }

  private async open(group: string): Promise<GroupSync> {
    const { model, directories, handle, log, call, isSealed } = this.context;
    const { self } = model();
    const store = await VersionStore.open(
      this.context.machine,
      join(directories.state, "sync", storeName(group)),
    );
    this.stores.set(group, store);
    const { signal } = this.stopping;
    const files = new GroupFiles(this.context.machine, {
      self,
      store,
      programs: this.programs,
      log,
      signal,
      restartsSpare: () => this.restartSpare(group),
    });
    const service = () => this.serviceOf(group);
    await files.recover(service());
    const serves = () => this.sourceOf(group) === self;
    const peers = () =>
      handle
        .status()
        .nodes.filter(
          (node) => node.kind === "normal" && node.name !== self && mayRun(model(), group, node.name),
        );
    const distrust = () => distrustOfPeers(this.context.machine.files, this.context);
    const active = () => peers().flatMap((node) => (node.state === "dead" ? [] : node.name));
    return new GroupSync({
      self,
      files,
      service,
      serves,
      peers,
      log,
      call,
      isSealed,
      distrust,
      signal,
      keepsFiles: this.context.machine.files.blocking.exists(join(directories.state, KEEPS_FILES)),
      isSound: () => this.isSound(group),
      hasActiveCopies: () =>
        model().placement?.groups.some((one) => one.name === group && (one.clone ?? one.promotable)) === true,
      includeNewPaths: () => includeNewPaths(service(), active(), this.context, signal),
    });
  }

  /** It does not wait for the restart. */
  private restartSpare(group: string): "now" | "later" | undefined {
    const { handle, model } = this.context;
    const [name, node] = [everywhereOf(group), model().self];
    const isSpare = runsEverywhere(model(), group) && (this.sourceOf(group) ?? node) !== node;
    const { record, groups } = handle.status().policy;
    const mode = record?.modes[node];
    if (!isSpare || mode === "maintenance") return undefined;
    // A machine joins in standby, with its service running.
    const isTaken = groups.some(
      ({ copyOf, owner, state }) => copyOf === name && owner === node && state === "started",
    );
    if (mode !== undefined || !isTaken) return "later";
    void handle.request({ kind: "restart", name: `${name}@${node}` }, this.stopping.signal);
    return "now";
  }

  private isSound(group: string): boolean {
    const { self, policy } = this.context.handle.status();
    return policy.groups
      .filter(({ key, copyOf }) => key === group || copyOf === everywhereOf(group))
      .every(({ owner, state, failures = [] }) =>
        owner === self ? state === "started" : !failures.some(({ node }) => node === self),
      );
  }

  /** The node that serves the group. Of a group with copies: the promoted one, or else the first that runs. */
  private sourceOf(group: string): string | undefined {
    const { groups } = this.context.handle.status().policy;
    const running = groups.filter(
      ({ key, copyOf, state }) => key === group || (copyOf === group && state === "started"),
    );
    return (running.find(({ role }) => role === "promoted") ?? running[0])?.owner;
  }

  private described(): Groups {
    const model = this.context.model();
    return model.groups.map(({ key: group }) => {
      const { paths, servers } = this.serviceOf(group);
      const hasFiles = paths.length + servers.length > 0 && writtenGroup(model, group) === group;
      const nodes = hasFiles ? model.nodes.filter((node) => mayRun(model, group, node)) : [];
      return {
        group,
        source: hasFiles ? this.sourceOf(group) : undefined,
        isSynced: paths.length > 0,
        nodes,
      };
    });
  }

  /** The files below the paths of `sync`, and the others that the agents of the group name. */
  private async list(group: string, signal: AbortSignal, isSyncedOnly = false): Promise<FileList> {
    const service = this.serviceOf(group);
    if (isSyncedOnly && this.groups.has(group)) return (await this.syncOf(group)).files.glance(service);
    const others = new Set<string>();
    const model = this.context.model();
    const isEverywhere = !isSyncedOnly && runsEverywhere(model, group);
    const needs = isEverywhere ? await needsOf(this.context.machine, model, this.agentOf, group) : [];
    const alike = service.servers.filter(
      ({ spec }) => !needs.some((one) => one.isIndividual && one.resource === spec.name),
    );
    for (const server of isSyncedOnly ? [] : alike)
      for (const path of await this.filesOf(server, service, signal)) {
        const read = isInScope(path, service)
          ? await trustedPath(this.context.machine, path).catch(() => path)
          : path;
        if (!service.paths.some((root) => isWithin(read, root))) others.add(read);
      }
    return [
      ...(await this.scanner.scan(service, signal)),
      ...(await this.scanner.follow([...others], signal)),
    ];
  }

  private async filesOf(
    { agent: name, spec }: Service["servers"][number],
    service: Service,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const agent = this.agentOf(name);
    if (agent?.files !== undefined) return agent.files(spec, signal);
    const { paths } = await copyable(
      this.context.machine,
      (await agent?.needs?.(spec, signal))?.configuration ?? [],
      signal,
    );
    return paths.filter(
      (path) => !isExcluded(path, service) && !service.paths.some((one) => overlaps(one, path)),
    );
  }

  /** Only files of the group are shown, and only with the content that was listed with their mode. */
  private async show(group: string, paths: readonly string[], signal: AbortSignal): Promise<FileContents> {
    if (!this.context.isSealed())
      return paths.map(() => ({ withheld: "traffic is not encrypted; run `systole keys seal`" }));
    if (distrustOfPeers(this.context.machine.files, this.context) !== undefined)
      return paths.map(() => ({ withheld: "the keys were exchanged under a short key" }));
    const files = byPath(await this.list(group, signal));
    const shown = paths.map(async (path) => {
      const entry = files.get(path);
      if (entry?.kind !== "file") return { withheld: "it is not a file of the group" };
      if (entry.bytes > MAX_SHOWN_BYTES)
        return { withheld: `it is larger than ${MAX_SHOWN_BYTES / 1024} KiB` };
      const content = await buffer(
        piecesOf(this.context.machine.files, await trustedPath(this.context.machine, path)),
      );
      return entry.isTemplate === true || digestOf(content) === entry.content
        ? shownOf(entry, content)
        : { withheld: "it has just changed" };
    });
    return Promise.all(shown);
  }
}
