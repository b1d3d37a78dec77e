// Keeps the last list of a group's files until the kernel reports a change in one of their directories.
//
// A list counts only if its directories were watched before its scan began. A notice ends all watches, so a busy directory costs no more than scans do.
import { dirname, join } from "node:path";
import { isSameData } from "@systole/core";
import {
  type FileList,
  isInScope,
  type Machine,
  NETWORK_FILE_SYSTEMS,
  type Scope,
} from "@systole/daemon/internal/host";

/** The slow check. No notice comes of a mount, of a write through a hard link elsewhere, or of a renamed directory further up. */
const KEPT_MS = 60_000;
const MAX_DIRECTORIES = 256;
/** Notices about other files, after which a scan is cheaper. */
const MAX_OTHER_NOTICES = 100;

interface Watch {
  readonly key: string;
  readonly ends: (() => void)[];
  known?: { readonly files: FileList; readonly scope: string; readonly atMs: number };
}

export class WatchedList {
  private watch: Watch | undefined;

  constructor(
    private readonly machine: Machine,
    private readonly signal: AbortSignal,
  ) {
    signal.addEventListener("abort", () => this.forget());
  }

  /** It may lack a change without a notice, so nothing is replaced on its word. */
  async list(scope: Scope, scan: () => Promise<FileList>): Promise<FileList> {
    // Notices that are waiting arrive between two turns.
    for (let turn = 0; turn < 2; turn += 1) await this.machine.process.nextTurn();
    const [{ watch }, atMs, text] = [this, this.machine.clock.nowMs(), JSON.stringify(scope)];
    if (watch?.known?.scope === text && this.current) return watch.known.files;
    const files = await scan();
    const directories = new Set([
      ...scope.paths.map(dirname),
      ...files.flatMap(({ kind, path }) => (kind === "directory" ? path : [])),
    ]);
    const key = [text, ...directories].join("\0");
    // The cause of a skipped entry may pass with time, or lie in a directory that is not listed.
    if (files.some(({ kind }) => kind === "skipped") || directories.size > MAX_DIRECTORIES) this.forget();
    else if (watch?.key === key && watch === this.watch && isSameData(watch.known?.files ?? files, files))
      watch.known = { files, scope: text, atMs };
    else await this.begin({ key, ends: [] }, directories, scope).catch(() => this.forget());
    return files;
  }

  /** The last list, while it holds. */
  get current(): FileList | undefined {
    const known = this.watch?.known;
    return known && this.machine.clock.nowMs() - known.atMs < KEPT_MS ? known.files : undefined;
  }

  forget(): void {
    for (const end of this.watch?.ends ?? []) end();
    this.watch = undefined;
  }

  private async begin(watch: Watch, directories: ReadonlySet<string>, scope: Scope): Promise<void> {
    const { files } = this.machine;
    // Such a file system reports no changes of other machines, and the beginning of a watch there could block the daemon.
    for (const directory of directories)
      if (NETWORK_FILE_SYSTEMS.includes((await files.space(directory)).type)) return this.forget();
    this.forget();
    if (this.signal.aborted) return;
    this.watch = watch;
    let others = 0;
    for (const directory of directories)
      watch.ends.push(
        files.watch(directory, (name) => {
          if (name === null || isInScope(join(directory, name), scope) || (others += 1) > MAX_OTHER_NOTICES)
            this.forget();
        }),
      );
  }
}
