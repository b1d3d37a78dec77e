// The configuration that this daemon uses, and its replacement while the daemon runs: completely, or not at all.
// Changes and writes take turns separately, and no change waits for a write. So a disk that hangs delays only this node's files.
import { resolve } from "node:path";
import { type ClusterModel, firstOnes, isSameData } from "@systole/core";
import { errorText, errnoOf } from "@systole/core/errors";
import { type Logger, Mutex } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { waitFor, after, background } from "../../kit/time.js";
import { readConfigFile, type GivenFile } from "../config/config-file.js";
import { errorsAmong, sentenceOf, type Problem } from "../config/problem.js";
import type { Answer, ClusterHandle, ApplyHow, Amendment } from "../control/cluster-handle.js";
import { logChanges, type Origin } from "./change-log.js";
import {
  changesSomething,
  continued,
  mediaRenewal,
  obstaclesInCluster,
  withMediaOf,
  type Examined,
  type ExamineRequest,
  type Running,
  nothingChanged,
  summaryOf,
} from "./configuration-change.js";
import { withoutRemadeGroups } from "./group-changes.js";
import { agreedPath, type Lineage, quorumPath, type Version, withVersion, writeLineage } from "./lineage.js";
import { decodeRecorded } from "./recorded-text.js";
import { replaceConfiguration, writeConfiguration } from "./replace-configuration.js";

interface RunningConfigurationInit {
  readonly options: ExamineRequest["options"];
  readonly running: Running;
  readonly stateDirectory: string;
  readonly lineage?: Lineage | undefined;
  readonly ignoresFile?: boolean | undefined;
  readonly examine: (request: ExamineRequest) => Promise<Examined>;
  readonly log: Logger;
  /** Called after each replacement of the configuration. */
  readonly holds: (model: ClusterModel) => void;
}

/** The result of one node's check, in sentences. */
export interface Checked {
  /** Why the node cannot use the configuration. */
  readonly problems: readonly string[];
  /** What the operator should know if it is applied. */
  readonly remark?: string | undefined;
}

/** `base`: the text in the cluster record that this node followed when it was examined. Empty: none. */
export type Proposal = Examined & Omit<ApplyHow, keyof Amendment> & { readonly base: string };

/** A configuration that is in use, and not yet in this node's files. */
interface PendingWrite {
  readonly agreed: string;
  readonly examined: Examined;
  /** The systole.yaml that was in use, and the base of the lineage, when the examination began. */
  readonly before: string;
  readonly base: string | undefined;
  readonly origin: Origin | undefined;
}

/** A longer file is not parsed in the daemon, which would delay its status messages. */
const MAX_PARSED_CHARACTERS = 32_000;
/** A command waits this long for this node's files, so that the operator's next edit begins with them. */
const WRITE_MS = 10_000;
/** The result of a check is used for so long. */
const TRIED_MS = 60_000;
const REWRITE_MS = 5000;
const PASSING_ERRORS = ["ENOSPC", "EDQUOT", "EIO", "EMFILE", "ENFILE"];

export class RunningConfiguration {
  private running: Running;
  /** The last configuration that another node asked this one to check. `tried`: the result, which holds while the daemon runs with `running`. */
  private asked:
    | {
        readonly text: string;
        readonly origin: Origin | undefined;
        tried?: { readonly running: Running; readonly examined: Examined; readonly untilMs: number };
      }
    | undefined;
  private recorded = "";
  private lineage: Lineage | undefined;
  /** The last text that an operator has applied on this node. */
  private proposed: Omit<Version, "sinceMs"> | undefined;
  private readonly changes = new Mutex();
  private readonly writes = new Mutex();

  constructor(
    private readonly machine: Machine,
    private readonly init: RunningConfigurationInit,
  ) {
    this.running = init.running;
    this.lineage = init.lineage;
  }

  /** The agreed text by which this node runs. */
  get agreed(): string | undefined {
    return this.running.agreed;
  }

  /** The systole.yaml by which this node runs. */
  get text(): string | undefined {
    return this.running.systoleYamlText;
  }

  get model(): ClusterModel {
    return this.running.model;
  }

  get path(): string {
    return resolve(this.init.options.haDirectory, "systole.yaml");
  }

  /** Whether systole.yaml is the whole configuration, without heartbeat's files. */
  get isWhole(): boolean {
    return this.running.isWhole;
  }

  /** Resolves when the changes that have begun are complete. The engine has a new configuration before `model` and the file do. */
  settled(): Promise<void> {
    return this.withFiles(async () => undefined);
  }

  /** Examines the files of this node, with another systole.yaml if one is given. Changes nothing. */
  async consider(
    systoleYaml?: GivenFile,
    {
      amendment,
      ...how
    }: Omit<ExamineRequest, "options" | "running"> & { readonly amendment?: Amendment | undefined } = {},
  ): Promise<Proposal> {
    const { running, init, lineage, recorded: base } = this;
    const given = {
      ...(systoleYaml && { systoleYaml }),
      ...(amendment && { toRecord: { ...amendment, encoded: base } }),
    };
    const startedAtMs = this.machine.clock.wallMs() - this.machine.clock.nowMs();
    return {
      ...(await init.examine({ options: init.options, running, lineage, startedAtMs, ...how, ...given })),
      base,
    };
  }

  /** Remembers from which file a text comes, in case the nodes agree on it. */
  propose({ change, recorded, settingsPath: path, wasMerged = false }: Examined): void {
    // This node's own file gets the changes with which it was merged.
    const source = { path, wasMerged: wasMerged && path !== this.path };
    this.proposed = { text: recorded?.text ?? change?.next.systoleYamlText ?? "", source };
  }

  /** Which settings in this node's file were edited and are not in effect. A file that has caught up becomes the base of further edits. */
  unapplied(): Promise<"shared" | "quorum" | undefined> {
    return this.withFiles(async () => {
      const { systoleYamlText: own = "", agreed } = this.running;
      const { lineage } = this;
      if (lineage === undefined || agreed === undefined) return undefined;
      const text = await this.machine.files.read(this.path).then(
        (bytes) => bytes.toString(),
        () => own,
      );
      if (text.length > MAX_PARSED_CHARACTERS)
        return text === own || text === lineage.base ? undefined : "shared";
      const { isAgreedAlike, quorumIn, settingsOf } = await import("./edit-systole-yaml.js");
      if (this.init.ignoresFile === true && !isSameData(settingsOf(text), settingsOf(own))) return "shared";
      const isUpToDate = isAgreedAlike(this.machine.installation, text, own);
      if (!isUpToDate && !isAgreedAlike(this.machine.installation, text, lineage.base ?? own))
        return "shared";
      if (isUpToDate && text !== lineage.base) {
        this.rememberBase(text);
        await this.saveLineage();
      }
      return text === own || isSameData(quorumIn(text), quorumIn(own)) ? undefined : "quorum";
    });
  }

  /** Applies the configuration in the files, completely or not at all. Never rejects. `first` is called before, with the examined configuration. */
  take(handle: ClusterHandle, first?: (examined: Examined) => Promise<void>): Promise<Answer> {
    return this.withFiles(() =>
      this.inTurn(async () => {
        const examined = await this.consider();
        await first?.(examined);
        return this.goOn(handle, examined);
      }),
    );
  }

  /**
   * Applies the systole.yaml on which all nodes have agreed, and writes it to this node's file, unless that has edits that were not applied. Keys,
   * and settings that need a restart, stay as they are in this node's file. `mayStillHappen`: the check did not finish, so another may pass.
   */
  async follow(
    handle: ClusterHandle,
    encoded: string,
    rival?: ExamineRequest["rival"],
  ): Promise<Answer & Pick<Examined, "united" | "recorded">> {
    const { text } = decodeRecorded(encoded);
    let written = Promise.resolve();
    const followed = await this.inTurn(async () => {
      const [before, base] = [this.text ?? "", this.lineage?.base];
      const { origin, tried } = this.asked?.text === text ? this.asked : {};
      const isTried =
        rival === undefined && tried?.running === this.running && this.machine.clock.nowMs() < tried.untilMs;
      const examined = isTried
        ? tried.examined
        : await this.examineAgreed(handle, encoded, rival).catch(errorText);
      if (typeof examined === "string") return { ok: false, reason: examined, mayStillHappen: true };
      const sinceMs = this.machine.clock.wallMs();
      const answer = await this.goOn(handle, examined, encoded);
      if (!answer.ok) return answer;
      const { united, recorded, file, fileBefore, hasUnagreed } = examined;
      const version = { text: united?.text ?? text, sinceMs };
      this.rememberVersion(
        { ...version, ...(this.proposed?.text === version.text && this.proposed) },
        before,
      );
      [this.recorded, this.asked] = [encoded, this.asked?.text === text ? undefined : this.asked];
      if (file !== undefined && file === fileBefore && hasUnagreed !== true) this.rememberBase(file);
      written = this.writes.run(() => this.write({ agreed: version.text, examined, before, base, origin }));
      return { ...answer, ...(united && recorded && { united, recorded }) };
    });
    await waitFor(this.machine.clock, written, { limitMs: WRITE_MS });
    return followed;
  }

  /** Runs with as much of an agreed configuration as this machine allows. The files stay, because no daemon would start with it. */
  followPartly(handle: ClusterHandle, encoded: string): Promise<Answer> {
    return this.inTurn(async () => {
      const examined = await this.consider(this.fileWith(decodeRecorded(encoded).text), {
        isForAll: true,
        isTolerant: true,
      });
      const answer = await this.goOn(handle, examined, encoded);
      if (answer.ok) this.recorded = encoded;
      return answer;
    });
  }

  /** Whether this node has taken part in the check of that text. */
  wasAsked(text: string): boolean {
    return this.asked?.text === text;
  }

  private async examineAgreed(
    handle: ClusterHandle,
    encoded: string,
    rival: ExamineRequest["rival"],
  ): Promise<Examined> {
    const how = { isForAll: true, ...(rival && { rival, toRecord: { encoded } }) };
    const examine = (): Promise<Examined> => this.consider(this.fileWith(decodeRecorded(encoded).text), how);
    const examined = await examine();
    const model =
      examined.change?.needsRestart[0] &&
      withoutRemadeGroups(this.model, examined.change.next.model, handle.status());
    if (model === undefined) return examined;
    await handle.reconfigure(withMediaOf(this.init.running.model, model));
    this.running = { ...this.running, model };
    return examine();
  }

  /** Tells the engine that the running configuration stands for that of the record. */
  confirm(handle: ClusterHandle, encoded: string): Promise<void> {
    return handle
      .reconfigure(withMediaOf(this.init.running.model, this.model), encoded)
      .catch((error: unknown) =>
        this.init.log.error("daemon.configuration.kept", { reason: errorText(error) }),
      );
  }

  /** Checks a configuration that is proposed for all nodes. `tryOut` returns further problems. Changes nothing. */
  async check(
    text: string,
    joining?: string,
    origin?: Origin,
    tryOut?: (next: ClusterModel) => Promise<readonly string[]>,
  ): Promise<Checked> {
    await this.changesInUse();
    const { running } = this;
    const asked: typeof this.asked = (this.asked = { text, origin });
    const examined = await this.consider(this.fileWith(text), { isForAll: true, wasAsked: true, joining });
    const problems = (examined.change?.needsRestart ?? errorsAmong(examined.problems)).map(sentenceOf);
    const next = examined.change?.next.model;
    if (next && tryOut && problems.length === 0)
      problems.push(...(await this.changes.run(() => tryOut(next))));
    if (problems.length === 0)
      asked.tried = { running, examined, untilMs: this.machine.clock.nowMs() + TRIED_MS };
    if (examined.isReadOnly === true)
      return { problems, remark: `${this.path} stays as it is, because it cannot be written` };
    const missing = examined.problems.flatMap(({ code, message }) =>
      code === "yaml.program-missing" ? message : [],
    );
    if (examined.hasUnagreed !== true)
      return { problems, remark: firstOnes(missing).join("; ") || undefined };
    const fate = examined.file === undefined ? "stays as it is" : "gets only the new list of nodes";
    return { problems, remark: `${this.path} ${fate}, because it has edits that were not applied` };
  }

  /**
   * Edits this node's systole.yaml, and returns whether it has changed. A missing file is the empty text. `isInEffect`: the daemon uses the edited
   * setting without a restart, so later changes must start from a text that has it. Throws errors of `edit` and of the file system.
   */
  editFile(edit: (text: string) => string, { isInEffect = false } = {}): Promise<boolean> {
    return this.withFiles(async () => {
      const [{ path }, { files }] = [this, this.machine];
      const { hasNewSecret } = await import("../config/systole-yaml/reader.js");
      const file = readConfigFile(files, path);
      if (!file.ok && !file.missing) throw new Error(`${path} cannot be read: ${file.reason}`);
      const before = file.ok ? file.text : "";
      const text = edit(before);
      const isChanged = text !== before;
      if (isChanged && text === "") await files.remove(path);
      else if (
        isChanged &&
        !(await writeConfiguration(files, path, text, before, hasNewSecret(before, text)))
      )
        throw new Error(`${path} has changed meanwhile; try again`);
      if (isInEffect) await this.editRunning(edit);
      return isChanged;
    });
  }

  /** The keys of this node's file are in effect now. A daemon that started with the former ones would not be heard. */
  keysReloaded(): Promise<void> {
    return this.withFiles(async () => {
      const file = readConfigFile(this.machine.files, this.path);
      if (!file.ok || this.agreed === undefined) return;
      const { withKeysOf } = await import("./start-settings.js");
      await this.editRunning((text) => withKeysOf(text, file.text));
    });
  }

  private async editRunning(edit: (text: string) => string): Promise<void> {
    await this.changes.run(async () => {
      this.running = { ...this.running, systoleYamlText: edit(this.text ?? "") };
    });
    await this.saveLineage();
  }

  private fileWith(text: string): GivenFile {
    return { path: this.path, text };
  }

  /** Resolves when the daemon uses the changes that have begun. The files may still lack them. */
  private changesInUse(): Promise<void> {
    return this.changes.run(async () => undefined);
  }

  /** Calls `use` when the files have the changes that have begun. */
  private async withFiles<Value>(use: () => Promise<Value>): Promise<Value> {
    await this.changesInUse();
    return this.writes.run(use);
  }

  private inTurn(change: () => Promise<Answer>): Promise<Answer> {
    return this.changes.run(change).catch((error: unknown) => {
      const reason = errorText(error);
      this.init.log.error("daemon.configuration.kept", { reason, advice: KEPT });
      return { ok: false, reason };
    });
  }

  private async goOn(handle: ClusterHandle, examined: Examined, agreed?: string): Promise<Answer> {
    const { problems, change } = examined;
    if (change === undefined) return this.kept(errorsAmong(problems));
    // An agreed configuration was checked before.
    const now = agreed === undefined ? obstaclesInCluster(examined, this.model, handle) : [];
    const obstacles = [...change.needsRestart, ...now];
    if (obstacles.length > 0) return this.kept(obstacles);
    const model = withMediaOf(change.next.model, continued(change.next.model, this.model));
    // The cluster's model keeps the media with which it has started.
    await handle.reconfigure(withMediaOf(this.init.running.model, model), agreed);
    const isReached = await this.reachNodesOf(model, handle);
    this.running = {
      ...change.next,
      agreed: examined.united?.text ?? (agreed && decodeRecorded(agreed).text),
      model: isReached ? model : withMediaOf(this.model, model),
    };
    if (!changesSomething(change)) return { ok: true, reason: nothingChanged(examined) };
    const { groups, rules } = change;
    this.init.holds(model);
    const changes = groups.map(({ group, kind, why }) => `${group} ${kind}: ${why}`);
    this.init.log.info("daemon.reconfigured", {
      changes: [...changes, ...(rules === undefined ? [] : [rules])],
      starting: groups.flatMap(({ group, starts }) => (starts.length > 0 ? group : [])),
    });
    return { ok: true, reason: summaryOf(groups) || `${rules}` };
  }

  /** Reads the keys of new nodes, and sends frames to their addresses. Returns whether the media of `next` are in use. */
  private async reachNodesOf(next: ClusterModel, handle: ClusterHandle): Promise<boolean> {
    const unreached = (error: unknown): false => {
      const advice = "a new node may not hear this one; run `systole restart-daemon` here";
      this.init.log.error("daemon.nodes.unreached", { reason: errorText(error), advice });
      return false;
    };
    const mode = handle.status().keys?.mode;
    if (mode !== undefined && next.nodes.some((name) => !this.model.nodes.includes(name))) {
      const { ok, reason } = await handle.changeKeys({ kind: "reload", mode });
      if (!ok) unreached(reason);
    }
    const renewal = mediaRenewal(this.model, next);
    return renewal === undefined || handle.renewTransports(renewal).then(() => true, unreached);
  }

  /** A failure is only a warning, because the cluster record has the text too. If its cause can pass, the write is repeated. */
  private async write(pending: PendingWrite, isRepeated = false): Promise<void> {
    const { agreed, examined, origin } = pending;
    const { log, options } = this.init;
    const { path } = this;
    try {
      // Otherwise the write of a later version follows.
      if (agreed === this.agreed) {
        await this.writeOwnFile(pending);
        await this.machine.files.replace(agreedPath(path), agreed, { mode: 0o600 });
        const quorum = `${JSON.stringify(examined.quorum ?? {})}\n`;
        await this.machine.files.replace(quorumPath(options.haDirectory), quorum, { mode: 0o600 });
      }
    } catch (error) {
      if (!isRepeated) log.warn("daemon.configuration.not-written", { path, error });
      if (PASSING_ERRORS.includes(errnoOf(error) ?? ""))
        after(
          background(this.machine.clock),
          REWRITE_MS,
          () => void this.writes.run(() => this.write({ ...pending, origin: undefined }, true)),
        );
      if (isRepeated) return;
    }
    await this.saveLineage();
    if (origin !== undefined) await this.logChange(origin, examined);
  }

  private async writeOwnFile({ agreed, examined, before, base }: PendingWrite): Promise<void> {
    const { path } = this;
    const isStillThere = async ({ fileBefore }: Examined): Promise<boolean> =>
      fileBefore === undefined || (await this.machine.files.read(path)).toString() === fileBefore;
    // An earlier write or an operator may have replaced the file during its examination, or since.
    const isSameBase = [base ?? before, examined.file].includes(this.lineage?.base);
    const latest =
      isSameBase && (await isStillThere(examined))
        ? examined
        : await this.consider(this.fileWith(agreed), { isForAll: true });
    const { file, fileBefore, hasUnagreed } = latest;
    if (hasUnagreed === true) this.logUnagreed();
    if (file === undefined || !(await isStillThere(latest))) return;
    if (changesSomething(examined.change) || file !== fileBefore) {
      const former = await replaceConfiguration(this.machine.files, path, file, before, latest);
      if (former === false) return this.logUnagreed();
      if (former !== undefined) this.init.log.info("daemon.configuration.written", { path, former });
    }
    if (hasUnagreed !== true) this.rememberBase(file);
  }

  private async logChange(origin: Origin, examined: Examined): Promise<void> {
    // The policy is written down when the number of nodes no longer implies it.
    const settings = examined.settings?.filter(({ path }) => path[0] !== "policy") ?? [];
    if (settings.length === 0) return;
    await logChanges(this.machine, this.init.stateDirectory, [{ ...origin, part: "shared", settings }]).catch(
      (error: unknown) => this.init.log.error("state.write-failed", { name: "configuration-changes", error }),
    );
  }

  private rememberVersion(version: Version, before: string): void {
    const lineage = this.lineage ?? { base: before, versions: [{ text: before, sinceMs: 0 }] };
    this.lineage = { ...lineage, versions: withVersion(lineage.versions, version) };
  }

  private rememberBase(base: string): void {
    this.lineage &&= { ...this.lineage, base };
  }

  private async saveLineage(): Promise<void> {
    if (this.lineage === undefined) return;
    await writeLineage(this.machine.files, this.init.stateDirectory, {
      ...this.lineage,
      running: this.text,
    }).catch((error: unknown) =>
      this.init.log.error("state.write-failed", { name: "configurations", error }),
    );
  }

  private logUnagreed(): void {
    const { path } = this;
    const agreed = agreedPath(path);
    const advice = `the nodes use the configuration in ${agreed}; \`systole apply\` applies the changes on every node`;
    this.init.log.warn("daemon.configuration.not-applied", { path, agreed, advice });
  }

  /** Logs why the configuration stays as it is, and returns the refusal. */
  kept(errors: readonly Problem[]): Answer {
    for (const { code, file, line, message } of errors)
      this.init.log.error("daemon.configuration.kept", { code, file, line, message, advice: KEPT });
    const [first] = errors;
    const more = errors.length > 1 ? ` (and ${errors.length - 1} more; \`systole plan\` shows all)` : "";
    return { ok: false, reason: first === undefined ? "it has errors" : `${sentenceOf(first)}${more}` };
  }
}

const KEPT = "the daemon continues with its present configuration; correct the problem and try again";
