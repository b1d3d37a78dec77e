// Writes what this node runs to its disk: the revisions for the next daemon, the entry of the history, and the operator's files. Nothing waits for it
// but a restart, so a disk that hangs delays only this node's files.
import { isSameData } from "@systole/core";
import { errnoOf, errorText } from "@systole/core/errors";
import { after, background } from "../../kit/time.js";
import { type SettingChange, logChange } from "./change-log.js";
import type { Own } from "./questions.js";
import { type Revision, recordedIn } from "./revision.js";
import { changedFiles } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import { keysIn } from "./start-settings.js";
import { type StoredState, writeStoredState } from "./stored-state.js";

const REWRITE_MS = 5000;
const PASSING_ERRORS = ["ENOSPC", "EDQUOT", "EIO", "EMFILE", "ENFILE"];

export class RevisionKeeper {
  /** What the disk has. */
  stored: StoredState | undefined;
  private last: { readonly key: string; readonly written: Promise<string | undefined> } | undefined;
  /** The last current revision that is in the history, with the text by which this node ran it. */
  private logged: Revision | undefined;
  private keys: SettingChange[];
  private error = "";

  constructor(
    private readonly context: SharedContext,
    stored: StoredState | undefined,
  ) {
    const { text = "" } = context.configuration;
    this.stored = stored;
    const recorded = stored?.isLocal === true ? recordedIn(context.handle.status()) : undefined;
    this.logged = (recorded?.state ?? stored)?.current;
    this.keys = keysIn(text);
  }

  /** `isDecided`: the record has no candidate. Resolves to why the state could not be stored. */
  keep(state: StoredState, isDecided: boolean): Promise<string | undefined> {
    const { current, candidate, dropped, isLocal } = state;
    const key = JSON.stringify([current.id, candidate?.revision.id, dropped?.id, isLocal, isDecided]);
    if (this.last?.key === key) return this.last.written;
    const { configuration } = this.context;
    const written = configuration.withFiles(() => this.write(state, isDecided, key));
    return (this.last = { key, written }).written;
  }

  /** The running text has other keys. The caller holds the files. */
  async keysChanged(): Promise<void> {
    const { machine, directories, configuration } = this.context;
    this.keys = keysIn(configuration.text ?? "");
    if (this.stored === undefined) return;
    this.stored = { ...this.stored, keys: this.keys };
    await writeStoredState(machine.files, directories.ha, this.stored);
  }

  async idle(): Promise<void> {
    await this.last?.written;
  }

  private async write(state: StoredState, isDecided: boolean, key: string): Promise<string | undefined> {
    const { machine, directories, configuration, log } = this.context;
    // A later state is waiting.
    if (this.last?.key !== key) return undefined;
    const runs = configuration.revision?.id === state.current.id;
    const known = this.stored?.current.id === state.current.id ? this.stored.current : state.current;
    const current = runs ? { ...state.current, text: configuration.text ?? "" } : known;
    const next = { ...state, current, keys: this.keys };
    try {
      const before = this.logged ?? { text: configuration.textBeforeRevisions ?? current.text, files: {} };
      await this.context.ownFiles.begin(before);
      await this.log(before, current);
      // The operator's files come first: a daemon that ends in between then repeats this with the same `before`.
      if (isDecided && runs) await this.context.ownFiles.follow(next, before.text);
      if (!isSameData(next, this.stored)) await writeStoredState(machine.files, directories.ha, next);
      [this.stored, this.logged, this.error] = [next, current, ""];
      if (isDecided) await configuration.secrets?.prune(current);
      return undefined;
    } catch (error) {
      const reason = errorText(error);
      if (reason !== this.error)
        log.warn("daemon.configuration.not-written", { path: directories.ha, error });
      this.error = reason;
      if (PASSING_ERRORS.includes(errnoOf(error) ?? ""))
        after(background(machine.clock), REWRITE_MS, () => {
          if (this.last?.key !== key) return;
          this.last = undefined;
          void this.keep(state, isDecided);
        });
      return `${directories.ha} cannot be written: ${reason}`;
    }
  }

  private async log(logged: Own & { readonly id?: string }, current: Revision): Promise<void> {
    const { machine, directories, configuration } = this.context;
    const { id, parent, by } = current;
    if (logged.id === id || by === undefined) return;
    // The policy is written down when the number of nodes no longer implies it.
    const settings = [
      ...(await configuration.differences(logged.text, current.text)).filter(
        ({ path }) => path[0] !== "policy",
      ),
      ...changedFiles(logged.files, current.files, directories.ha, `the content of ${by.node}`),
    ];
    const isSummary = logged.id !== undefined && logged.id !== parent;
    if (settings.length > 0)
      await logChange(machine, directories.state, { ...by, step: id, part: "shared", settings, isSummary });
  }
}
