// The operator's files on this node: systole.yaml, and the secret files that it names. They are only input. One without edits follows the current
// revision, so that the next edit begins with it. One with edits is left alone, and the status names it.
import { basename, dirname, join } from "node:path";
import { isSameData } from "@systole/core";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import { orUndefined } from "../../kit/or-undefined.js";
import type { DaemonContext } from "../peers/service.js";
import { newAlert } from "../problems/problems.js";
import { readChanges } from "./change-log.js";
import type { Own } from "./questions.js";
import { replaceConfiguration } from "./replace-configuration.js";
import { type SharedState, isChanging } from "./revision.js";
import type { RunningConfiguration } from "./running-configuration.js";
import { fingerprintOf } from "./start-settings.js";
import { agreedPath } from "./stored-state.js";

const YAML = "systole.yaml";

const Notes = v.object({
  /** The current revision and the dropped one, when the files last followed them. */
  followed: v.string(),
  /** By file: the fingerprints that it may have without being edited. There are two while it is replaced. */
  bases: v.record(v.string(), v.array(v.string())),
  /** When the first change was logged that the edits kept out of the files. */
  behindSinceMs: v.optional(v.number()),
});
type Notes = v.InferOutput<typeof Notes>;

export interface FilesContext extends DaemonContext {
  readonly configuration: RunningConfiguration;
  /** Aborts when this node has left the cluster. */
  readonly signal: AbortSignal;
}

export class OwnFiles {
  /** The names of those with edits. */
  edited: readonly string[] = [];
  private notes: Notes | undefined;
  private state: SharedState | undefined;
  private readonly notesPath: string;

  constructor(private readonly context: FilesContext) {
    const { machine, handle, directories, configuration, signal } = context;
    const { files } = machine;
    this.notesPath = join(directories.state, "own-files");
    handle.problemSources.add((status) =>
      this.edited.length === 0 || isChanging(status)
        ? []
        : [newAlert("configuration-not-applied", [status.self], { path: this.editedPaths().join(", ") })],
    );
    const target = orUndefined(() => files.blocking.realPath(configuration.path)) ?? configuration.path;
    const changed = (name: string | null): void => {
      const names = [YAML, target, ...Object.keys(this.state?.current.files ?? {})].map((one) =>
        basename(one),
      );
      if (names.includes(name ?? "")) void this.look();
    };
    for (const directory of new Set([directories.ha, dirname(target)])) {
      const endWatching = orUndefined(() => files.watch(directory, changed));
      signal.addEventListener("abort", () => endWatching?.());
    }
  }

  editedPaths(): string[] {
    return this.edited.map((name) => join(this.context.directories.ha, name));
  }

  get behindSinceMs(): number | undefined {
    return this.notes?.behindSinceMs;
  }

  /** Updates `edited`. Never rejects. */
  look(): Promise<void> {
    const { configuration } = this.context;
    return configuration
      .withFiles(async () => {
        const { state } = this;
        if (state !== undefined && state.current.id === configuration.revision?.id)
          await this.follow(state, state.current.text);
      })
      .catch(() => undefined);
  }

  /** Whether this node has a content of that secret file which no revision has given it. */
  async hasOwn(name: string, wanted: string): Promise<boolean> {
    const digest = await this.context.configuration.secrets?.digestOf(name);
    const { bases } = await this.read();
    return digest !== undefined && digest !== wanted && bases[name]?.includes(digest) !== true;
  }

  /** Gives this node a secret file that it lacks, so that a revision can be examined. The caller holds the files. */
  async provide(name: string, wanted: string, isNew: boolean): Promise<void> {
    const { secrets } = this.context.configuration;
    const digest = await secrets?.digestOf(name);
    if (digest === wanted || (digest !== undefined && (!isNew || (await this.hasOwn(name, wanted))))) return;
    const notes = await this.read();
    const bases = [...(notes.bases[name] ?? []), wanted];
    await this.save({ ...notes, bases: { ...notes.bases, [name]: bases } });
    await secrets?.restore(name, wanted);
  }

  /** Notes the files by which this node has run before its first revision. The caller holds the files. */
  async begin({ text, files }: Own): Promise<void> {
    const notes = await this.read();
    if (notes.bases[YAML] !== undefined) return;
    const bases = Object.entries({ ...files, [YAML]: fingerprintOf(text) }).map(([name, one]) => [
      name,
      [one],
    ]);
    await this.save({ ...notes, bases: { ...Object.fromEntries(bases), ...notes.bases } });
  }

  /** This node runs `state.current`. `before`: the text by which it ran until then. The caller holds the files. */
  async follow(state: SharedState, before: string): Promise<void> {
    const { machine, configuration, directories, log } = this.context;
    const { secrets, sharedFiles, text = "" } = configuration;
    const { current, dropped } = state;
    const [notes, found] = [await this.read(), await this.fingerprints(sharedFiles)];
    const followed = `${current.id} ${dropped?.id}`;
    const isNew = followed !== notes.followed;
    const ended = [current, dropped ?? []].flat().filter(({ id }) => !notes.followed.includes(id));
    const isEdited = (name: string, wanted: string): boolean => {
      const its = found[name];
      if (its === wanted || notes.bases[name]?.includes(its ?? "") === true) return false;
      // What an operator has applied is no edit any more, also if the change was dropped.
      if (name === YAML) return !ended.some(({ source }) => source === (its ?? ""));
      const isOverwritten = ended.includes(current) && current.overwrites === true;
      return its !== undefined && !isOverwritten && !ended.some(({ files }) => files[name] === its);
    };
    const all = Object.entries({ ...sharedFiles, [YAML]: fingerprintOf(text) });
    const { edited = [], others = [] } = Object.groupBy(all, (one) =>
      isEdited(...one) ? "edited" : "others",
    );
    const basesWith = (more: typeof found): Notes["bases"] => ({
      ...notes.bases,
      ...Object.fromEntries(
        others.map(([name, wanted]) => [name, [...new Set([wanted, more[name] ?? wanted])]]),
      ),
    });
    await this.save({ ...notes, bases: basesWith(found) });
    for (const [name, wanted] of others)
      if (name === YAML && (isNew || found[name] !== wanted)) await this.writeYaml(text, before);
      else if (found[name] !== wanted) await secrets?.restore(name, wanted);

    const isBehind = edited.some(([name, wanted]) => notes.bases[name]?.includes(wanted) !== true);
    const behindSinceMs = isBehind
      ? (notes.behindSinceMs ?? (await readChanges(machine.files, directories.state)).at(-1)?.atMs ?? 0)
      : undefined;
    await this.save({ followed, bases: basesWith({}), behindSinceMs });
    [this.state, this.edited] = [state, edited.map(([name]) => name)];
    if (isNew && edited.length > 0) {
      const agreed = agreedPath(directories.ha);
      const advice = `the nodes use the configuration in ${agreed}; \`systole apply\` applies the changes on every node`;
      log.warn("daemon.configuration.not-applied", { path: this.editedPaths().join(", "), agreed, advice });
    }
  }

  private async writeYaml(text: string, before: string): Promise<void> {
    const { machine, configuration, log } = this.context;
    const { path } = configuration;
    const former = await replaceConfiguration(machine.files, path, text, before);
    if (former) log.info("daemon.configuration.written", { path, former });
  }

  private async fingerprints(secretFiles: object): Promise<Record<string, string | undefined>> {
    const { machine, configuration } = this.context;
    const text = await machine.files.text(configuration.path).catch(() => undefined);
    const secrets = Object.keys(secretFiles).map(async (name) => [
      name,
      await configuration.secrets?.digestOf(name),
    ]);
    return { ...Object.fromEntries(await Promise.all(secrets)), [YAML]: text && fingerprintOf(text) };
  }

  private async read(): Promise<Notes> {
    const saved =
      this.notes ?? parsedJson(await this.context.machine.files.text(this.notesPath).catch(() => ""));
    return (this.notes ??= v.is(Notes, saved) ? saved : { followed: "", bases: {} });
  }

  private async save(notes: Notes): Promise<void> {
    if (!isSameData(notes, this.notes))
      await this.context.machine.files.replace(this.notesPath, JSON.stringify(notes), { mode: 0o600 });
    this.notes = notes;
  }
}
