// Writes to the owner's archive and reads from it, with the owner's commands.
import { join } from "node:path";
import { alteredSettings } from "./auto-conf.js";
import type { Settings } from "./contract.js";
import { runAsServer } from "./environment.js";
import type { Installation } from "./installation.js";
import { allConfigured } from "./settings.js";
import { historyOf, walPath } from "./wal.js";

/** Usual archive commands, each with the command that reads what it has written. */
const READERS: readonly (readonly [RegExp, string])[] = [
  [/^(\S*pgbackrest [^;&|]*)archive-push ([^;&|]*?)"?%p"?$/, '$1archive-get $2%f "%p"'],
  [/^([^;&|]*wal-[eg] [^;&|]*)wal-push "?%p"?([^;&|]*)$/, '$1wal-fetch %f "%p"$2'],
  [/^(?:.*[;&|] *)?(?:\/usr)?(?:\/bin\/)?cp (?:-\w+ )*"?%p"? ("?[^\s;&|]*%f"?)$/, 'cp $1 "%p"'],
  [/^.*\bgzip (?:-\w+ |< ?)*"?%p"? ?> ?("?[^\s;&|]*%f[.\w]*"?)$/, 'gzip -d <$1 >"%p"'],
];
const IN_DATA = 'cd "$1" && exec /bin/sh -c "$2"';

/** Empty: it is not known. */
export function readerOf(archiveCommand: string): string {
  const found = READERS.find(([pattern]) => pattern.test(archiveCommand));
  return found === undefined ? "" : archiveCommand.replace(...found);
}

export class ArchiveStore {
  /** `archive_mode`. */
  readonly mode: string;
  /** Each is empty if there is none. */
  readonly writer: string;
  readonly reader: string;

  private constructor(
    private readonly here: Installation,
    { archive_mode = "off", archive_command = "", restore_command = "" }: Settings,
  ) {
    [this.mode, this.writer] = [archive_mode, archive_command];
    this.reader = restore_command || readerOf(archive_command);
  }

  static async of(here: Installation, signal: AbortSignal): Promise<ArchiveStore> {
    // The role of a standby hides the owner's restore_command, so PostgreSQL gets a directory without postgresql.auto.conf.
    const names = ["archive_mode", "archive_command", "restore_command"];
    const ofFiles = await allConfigured(here, names, signal, here.paths.programs);
    return new ArchiveStore(here, { ...ofFiles, ...(await alteredSettings(here)) });
  }

  /** Resolves to whether the archive has taken this file of pg_wal. */
  put(name: string, signal: AbortSignal): Promise<boolean> {
    return this.succeeds(this.writer, name, `pg_wal/${name}`, signal);
  }

  /** Whether the archive's file is the same as that in pg_wal. Undefined: it has none, or cannot be read. */
  hasSame(name: string, signal: AbortSignal): Promise<boolean | undefined> {
    const { account, paths } = this.here;
    return this.withFetched(name, signal, (path) =>
      account.run(["cmp", "-s", path, walPath(paths, name)], signal).then(
        () => true,
        () => false,
      ),
    );
  }

  async hasTimeline(timeline: number, signal: AbortSignal): Promise<boolean> {
    const history = await this.withFetched(historyOf(timeline), signal, (path) =>
      this.here.account.textOf(path),
    );
    return /^[\d#]/.test(history ?? "");
  }

  private async withFetched<Result>(
    name: string,
    signal: AbortSignal,
    use: (path: string) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { account, paths } = this.here;
    // As PostgreSQL does, this gives the command a relative path, which needs no quotes.
    const target = `pg_wal/systole-fetched${name.replace(/^\w+/, "")}`;
    const path = join(paths.data, target);
    try {
      const isThere =
        (await this.succeeds(this.reader, name, target, signal)) && (await account.exists(path));
      return isThere ? await use(path) : undefined;
    } finally {
      await account.remove(path);
    }
  }

  private async succeeds(command: string, name: string, path: string, signal: AbortSignal): Promise<boolean> {
    if (command === "") return false;
    // `%r` permits a command to delete all that is older.
    const marks: Settings = { "%p": path, "%f": name, "%r": "0".repeat(24) };
    const filled = command.replaceAll(/%[pfr%]/g, (mark) => marks[mark] ?? "%");
    return runAsServer(
      this.here,
      ["/bin/sh", "-c", IN_DATA, "sh", this.here.paths.data, filled],
      signal,
    ).then(
      () => true,
      () => false,
    );
  }
}
