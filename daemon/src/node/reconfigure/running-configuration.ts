// The configuration that this daemon uses, and its replacement while the daemon runs: completely, or not at all.
// Changes and writes take turns separately, and no change waits for a write. So a disk that hangs delays only this node's files.
import { resolve } from "node:path";
import type { Answer, ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { type Logger, Mutex } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { type GivenFile, readConfigFile } from "../config/config-file.js";
import { type Problem, errorsAmong, sentenceOf } from "../config/problem.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import type { SettingChange } from "./change-log.js";
import {
  type Change,
  type ExamineRequest,
  type Examined,
  type Running,
  changesSomething,
  continued,
  mediaRenewal,
  nothingChanged,
  obstaclesInCluster,
  summaryOf,
  withGroupsOf,
  withMediaOf,
} from "./configuration-change.js";
import { withoutRemadeGroups } from "./group-changes.js";
import { pluginChanges } from "./plugin-changes.js";
import type { Own } from "./questions.js";
import { type Revision, recordedIn } from "./revision.js";
import { type Digests, type SecretFiles, sharedAmong, startFilesOf } from "./secret-files.js";

interface RunningConfigurationInit {
  readonly options: ExamineRequest["options"];
  readonly running: Running;
  /** The one that `running` has. Absent: the daemon has started with its files. */
  readonly revision?: Revision | undefined;
  /** Absent: the daemon has started with heartbeat's files, and reads all secret files directly. */
  readonly secrets?: SecretFiles | undefined;
  readonly examine: (request: ExamineRequest) => Promise<Examined>;
  readonly log: Logger;
  /** Called after each replacement of the configuration. */
  readonly holds: (model: ClusterModel) => void;
}

/** What a new daemon would run otherwise than this one. */
export interface PendingRestart {
  readonly changedKeys: string[];
  readonly changedPlugins: string[];
  readonly goneLinks: readonly string[];
  /** The longer of the old and the new one. */
  readonly keepaliveMs: number;
}

/** The result of an examination is used again for so long: that of a plan by its `apply`, and that of a check when the revision is recorded. */
const EXAMINED_MS = 60_000;

export class RunningConfiguration {
  /** The revision that this daemon runs, apart from `pendingRestart`. Undefined: none, or only a part of one. */
  revision: Revision | undefined;
  pendingRestart: PendingRestart | undefined;
  /** The text by which this daemon ran when it took its first revision over. */
  textBeforeRevisions: string | undefined;
  /** With the links to the secret files. */
  model: ClusterModel;
  /** Called while the files are held. */
  keysChanged: (() => Promise<void>) | undefined;
  /** Held while files are fetched from peers. */
  readonly fetches = new Mutex();
  private running: Running;
  /** The text of the cluster state that the engine was last told. */
  private confirmed: string | undefined;
  private examined:
    | {
        readonly key: string;
        readonly running: Running;
        readonly untilMs: number;
        readonly result: Promise<Examined>;
      }
    | undefined;
  private readonly changes = new Mutex();
  private readonly writes = new Mutex();

  constructor(
    private readonly machine: Machine,
    private readonly init: RunningConfigurationInit,
  ) {
    this.running = init.running;
    this.revision = init.revision;
    this.model = this.linked(init.running.model);
  }

  /** The systole.yaml by which this node runs. */
  get text(): string | undefined {
    return this.running.systoleYamlText;
  }

  /** The model with the paths that the operator has written, as an examination has it. */
  get written(): ClusterModel {
    return this.running.model;
  }

  get path(): string {
    return resolve(this.init.options.haDirectory, "systole.yaml");
  }

  /** Whether systole.yaml is the whole configuration, without heartbeat's files. */
  get isWhole(): boolean {
    return this.running.isWhole;
  }

  get secrets(): SecretFiles | undefined {
    return this.init.secrets;
  }

  /** The secret files whose contents this node has from its revision. */
  get sharedFiles(): Digests {
    return sharedAmong(this.revision?.files ?? {}, this.running.ownFiles);
  }

  /** Examines the files of this node, with another systole.yaml if one is given. Changes nothing. */
  consider(
    systoleYaml?: GivenFile,
    how: Omit<ExamineRequest, "options" | "running"> = {},
  ): Promise<Examined> {
    const { running, init } = this;
    const startedAtMs = this.machine.clock.wallMs() - this.machine.clock.nowMs();
    return init.examine({
      options: init.options,
      running,
      startedAtMs,
      files: this.sharedFiles,
      ...how,
      ...(systoleYaml && { systoleYaml }),
    });
  }

  /** Lets `check` and `adopt` use the result for an operator's file, which is the stricter examination. */
  remember(examined: Examined, files: Digests): void {
    const { systoleYamlText: text = "" } = examined.change?.next ?? {};
    this.remembering({ text, files }, async () => examined);
  }

  /** Examines a revision that is proposed for all nodes. Changes nothing. */
  async check(revision: Revision, joining: string | undefined): Promise<Examined> {
    await this.whileUnchanged(async () => undefined);
    return (
      this.remembered(revision) ??
      this.remembering(revision, () => this.consider(undefined, { revision, isChecked: true, joining }))
    );
  }

  /** The settings in which two texts differ. */
  async differences(before: string, after: string): Promise<readonly SettingChange[]> {
    const { changesBetween, MAX_PARSED_CHARACTERS } = await import("./start-settings.js");
    if (Math.max(before.length, after.length) <= MAX_PARSED_CHARACTERS) return changesBetween(before, after);
    const { options } = this.init;
    const running = { ...this.running, systoleYamlText: before };
    return (
      (await this.init.examine({ options, running, revision: { text: after, files: {} }, isTolerant: true }))
        .settings ?? []
    );
  }

  /** For a node that shares no configuration: applies its files, completely or not at all. Never rejects. `first` is called before. */
  take(handle: ClusterHandle, first?: (examined: Examined) => Promise<void>): Promise<Answer> {
    return this.withFiles(() =>
      this.inTurn(async () => {
        const examined = await this.consider();
        await first?.(examined);
        const { change, problems } = examined;
        const errors = change
          ? [
              ...change.needsRestart,
              ...change.blockers,
              ...obstaclesInCluster(examined, this.written, handle),
            ]
          : errorsAmong(problems);
        if (change === undefined || errors.length > 0) return this.kept(errors);
        await this.use(handle, change, continued(change.next.model, this.written), {});
        return {
          ok: true,
          reason: changesSomething(change)
            ? summaryOf(change.groups) || `${change.rules}`
            : nothingChanged(examined),
        };
      }),
    );
  }

  /**
   * Runs as much of a revision as a running daemon can, and notes the rest in `pendingRestart`. With `isTolerant` that is also without the resources
   * which this machine lacks. `mayStillHappen`: the examination has not finished, so another may pass. Never rejects.
   */
  adopt(
    handle: ClusterHandle,
    revision: Revision,
    how: { isWanted(): boolean; isTolerant?: boolean },
  ): Promise<Answer> {
    const { isTolerant = false } = how;
    return this.inTurn(async () => {
      const examine = (): Promise<Examined> => this.consider(undefined, { revision, isTolerant });
      let examined = await ((isTolerant ? undefined : this.remembered(revision)) ?? examine()).catch(
        errorText,
      );
      if (typeof examined === "string") return { ok: false, reason: examined, mayStillHappen: true };
      const between =
        examined.change?.blockers[0] &&
        withoutRemadeGroups(this.written, examined.change.next.model, handle.status());
      if (between !== undefined) {
        await this.reconfigure(handle, between);
        [this.running, this.model] = [{ ...this.running, model: between }, this.linked(between)];
        examined = await examine();
      }
      const { change, problems, settings = [] } = examined;
      const errors = change?.blockers ?? errorsAmong(problems);
      if (change === undefined || errors.length > 0) return this.kept(errors);
      if (!how.isWanted()) return { ok: false, reason: "the cluster state has changed in the meantime" };
      this.textBeforeRevisions ??= this.text;
      const { next, mixing, startKeys: changedKeys } = change;
      const model = mixing ? withGroupsOf(next.model, this.written) : continued(next.model, this.written);
      const keepaliveMs = Math.max(next.model.timings.keepaliveMs, this.written.timings.keepaliveMs);
      // In one step, because the engine stops a service that it finds running while it may start no group.
      const encoded = recordedIn(handle.status())?.encoded;
      await this.use(handle, change, model, sharedAmong(revision.files, next.ownFiles), encoded);
      this.revision = isTolerant ? undefined : revision;
      const changedPlugins = settings.flatMap(pluginChanges).map(({ use }) => use);
      this.pendingRestart = mixing && {
        changedKeys,
        changedPlugins,
        goneLinks: mixing.goneLinks,
        keepaliveMs,
      };
      return { ok: true, reason: "" };
    });
  }

  /** Tells the engine that the running configuration stands for that of the record. Until then it starts no group. */
  async confirm(handle: ClusterHandle, encoded: string): Promise<void> {
    if (encoded === this.confirmed) return;
    await this.inTurn(async () => {
      await this.reconfigure(handle, this.written, encoded);
      return { ok: true, reason: "" };
    });
  }

  /**
   * Edits this node's systole.yaml, and returns whether it has changed. A missing file is the empty text. `isInEffect`: the daemon uses the edited
   * keys without a restart. Throws errors of `edit` and of the file system.
   */
  editFile(edit: (text: string) => string, { isInEffect = false } = {}): Promise<boolean> {
    return this.withFiles(async () => {
      const [{ path }, { files }] = [this, this.machine];
      const file = readConfigFile(files, path);
      if (!file.ok && !file.missing) throw new Error(`${path} cannot be read: ${file.reason}`);
      const before = file.ok ? file.text : "";
      const text = edit(before);
      const isChanged = text !== before;
      const { writeConfiguration } = await import("./replace-configuration.js");
      if (isChanged && text === "") await files.remove(path);
      else if (isChanged && !(await writeConfiguration(files, path, text, before)))
        throw new Error(`${path} has changed in the meantime; try again`);
      if (isInEffect) await this.editRunning(edit);
      return isChanged;
    });
  }

  /** The keys of this node's file are in effect now. A daemon that started with the former ones would not be heard. */
  keysReloaded(): Promise<void> {
    return this.withFiles(async () => {
      const file = readConfigFile(this.machine.files, this.path);
      if (!file.ok || !this.isWhole) return;
      const { keysIn, withChanges } = await import("./start-settings.js");
      await this.editRunning((text) => withChanges(text, keysIn(file.text)));
    });
  }

  /** No other configuration is taken over meanwhile. */
  whileUnchanged<Value>(use: () => Promise<Value>): Promise<Value> {
    return this.changes.run(use);
  }

  /** Calls `use` when the files have the changes that have begun. */
  async withFiles<Value>(use: () => Promise<Value>): Promise<Value> {
    await this.whileUnchanged(async () => undefined);
    return this.writes.run(use);
  }

  /** Logs why the configuration stays as it is, and returns the refusal. */
  kept(errors: readonly Problem[]): Answer {
    for (const { code, file, line, message } of errors)
      this.init.log.error("daemon.configuration.kept", { code, file, line, message, advice: KEPT });
    const [first] = errors;
    const more = errors.length > 1 ? ` (and ${errors.length - 1} more; \`systole plan\` shows all)` : "";
    return { ok: false, reason: first === undefined ? "it has errors" : `${sentenceOf(first)}${more}` };
  }

  private async editRunning(edit: (text: string) => string): Promise<void> {
    const before = this.text;
    await this.changes.run(async () => {
      const text = edit(this.text ?? "");
      if (text !== this.text) this.running = { ...this.running, systoleYamlText: text };
    });
    if (this.text !== before) await this.keysChanged?.();
  }

  private remembered(revision: Own): Promise<Examined> | undefined {
    const { key, running, untilMs = 0, result } = this.examined ?? {};
    return key === keyOf(revision) && running === this.running && this.machine.clock.nowMs() < untilMs
      ? result
      : undefined;
  }

  /** Only a good result is kept, because an operator may mend the machine at any moment. */
  private remembering(revision: Own, examine: () => Promise<Examined>): Promise<Examined> {
    const [{ running }, result] = [this, examine()];
    const entry = (this.examined = {
      key: keyOf(revision),
      running,
      untilMs: this.machine.clock.nowMs() + EXAMINED_MS,
      result,
    });
    const forget = (): void => void (this.examined === entry && (this.examined = undefined));
    void result.then(({ change }) => change ?? forget(), forget);
    return result;
  }

  private inTurn(change: () => Promise<Answer>): Promise<Answer> {
    return this.changes.run(change).catch((error: unknown) => {
      const reason = errorText(error);
      this.init.log.error("daemon.configuration.kept", { reason, advice: KEPT });
      return { ok: false, reason };
    });
  }

  private async use(
    handle: ClusterHandle,
    change: Change,
    live: ClusterModel,
    digests: Digests,
    encoded?: string,
  ): Promise<void> {
    const { next, groups, rules, mixing } = change;
    const { haDirectory } = this.init.options;
    const model = mixing ? live : withMediaOf(next.model, live);
    this.secrets?.link(model, digests, startFilesOf(this.init.running.model, resolve(haDirectory)));
    await this.reconfigure(handle, model, encoded);
    const isReached = await this.reachNodesOf(model, handle);
    this.running = {
      ...next,
      start: this.running.start,
      model: isReached ? model : withMediaOf(this.written, model),
    };
    this.model = this.linked(this.running.model);
    if (!changesSomething(change)) return;
    this.init.holds(this.model);
    const changes = groups.map(({ group, kind, why }) => `${group} ${kind}: ${why}`);
    this.init.log.info("daemon.reconfigured", {
      changes: [...changes, ...(rules === undefined ? [] : [rules])],
      starting: groups.flatMap(({ group, starts }) => (starts.length > 0 ? group : [])),
    });
  }

  /** The cluster's model keeps the media with which it has started. */
  private async reconfigure(handle: ClusterHandle, model: ClusterModel, encoded?: string): Promise<void> {
    await handle.reconfigure(this.linked(withMediaOf(this.init.running.model, model)), encoded);
    this.confirmed = encoded ?? this.confirmed;
  }

  private linked(model: ClusterModel): ClusterModel {
    return this.secrets?.linked(model) ?? model;
  }

  /** Reads the keys of new nodes, and sends frames to their addresses. Returns whether the media of `next` are in use. */
  private async reachNodesOf(next: ClusterModel, handle: ClusterHandle): Promise<boolean> {
    const unreached = (error: unknown): false => {
      const advice = "a new node may not reach this one; run `systole restart-daemon` here";
      this.init.log.error("daemon.nodes.unreached", { reason: errorText(error), advice });
      return false;
    };
    const mode = handle.status().keys?.mode;
    if (mode !== undefined && next.nodes.some((name) => !this.model.nodes.includes(name))) {
      const { ok, reason } = await handle.changeKeys({ kind: "reload", mode });
      if (!ok) unreached(reason);
    }
    const renewal = mediaRenewal(this.written, next);
    return renewal === undefined || handle.renewTransports(renewal).then(() => true, unreached);
  }
}

const keyOf = ({ text, files }: Own): string => JSON.stringify([text, Object.entries(files).toSorted()]);

const KEPT = "the daemon continues with its current configuration; correct the problem and try again";
