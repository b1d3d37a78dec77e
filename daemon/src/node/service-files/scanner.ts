// Lists the files below the paths of a rule.
import { createHash } from "node:crypto";
import { relative, join, resolve, dirname, basename } from "node:path";
import { errorText } from "@systole/core/errors";
import type { FileInfo } from "@systole/core/files";
import { refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import {
  type Scope,
  type FileList,
  Accounts,
  type Entry,
  MAX_ENTRIES,
  ifMissing,
  MAX_TOTAL_BYTES,
  skippedEntry,
  SMALLER,
  checkSize,
  MAX_FILE_BYTES,
  through,
  openSeen,
  isExcluded,
  inDirectory,
  trustedPath,
  targetOf,
  isInScope,
  templateAt,
  digestOf,
  piecesOf,
} from "./file-list.js";
import { DATABASE_ADVICE } from "./sync-rule.js";

/** A file that changed this recently may change again without getting another time stamp, so its digest is not remembered. */
const STAMP_PRECISION_MS = 2000;

const DATABASE_NAME =
  /^(?:PG_VERSION|ibdata1|aria_log_control|WiredTiger|data\.mdb|MANIFEST-\d{6})$|\.(?:ibd|MYD|aof)$/;

const JOURNAL = /-(?:wal|shm|journal)$/;
const DATABASE_HEADER = /^(?:SQLite format 3\0|REDIS\d{4})/;

/** A file that has changed at such short intervals for so long is left out, because it would never let the others be copied. */
const RESTLESS_MS = { interval: 2500, inAll: 15_000 } as const;

interface Content {
  /** Changes whenever the file does. */
  readonly stamp: string | undefined;
  /** The first and the last of its latest changes in a row. */
  readonly changedMs: readonly [number, number];
  readonly digest: string;
  readonly isDatabase: boolean;
}

/** Lists files, and reads only those that have changed since the last time. */
export class Scanner {
  private readonly contents = new Map<string, Content>();

  constructor(private readonly machine: Machine) {}

  /** Links are listed, not followed. Sockets, pipes and devices are left out. A database, and what exceeds a limit, is listed as skipped. */
  async scan(scope: Scope, signal: AbortSignal): Promise<FileList> {
    const accounts = await Accounts.read(this.machine.files);
    const list: Entry[] = [];
    // Each later path needs an entry, if only to say that it is skipped.
    let [totalBytes, room] = [0, MAX_ENTRIES - scope.paths.length];
    /** `isRoot`: it takes the blame for the limits of the whole list. */
    const tried = async (path: string, isRoot: boolean, step: () => Promise<void>): Promise<void> => {
      const [length, bytes] = [list.length, totalBytes];
      await step()
        .catch(ifMissing)
        .catch((error: unknown) => {
          signal.throwIfAborted();
          if (!isRoot && (list.length >= room || totalBytes > MAX_TOTAL_BYTES)) throw error;
          const reason = errorText(error);
          list.splice(
            length,
            Infinity,
            skippedEntry(path, reason.includes(path) ? reason : `${path}: ${reason}`),
          );
          totalBytes = bytes;
        });
    };
    const visit = async (path: string, pinned: string): Promise<void> => {
      signal.throwIfAborted();
      if (list.length >= room)
        throw refusal(`there are more than ${MAX_ENTRIES} files and directories; ${SMALLER}`);
      if (path.includes("\uFFFD")) throw refusal(`the name of ${path} is not UTF-8; rename the file`);
      const info = await this.machine.files.linkInfo(pinned);
      if (!info.isFile() && !info.isDirectory() && !info.isSymbolicLink()) return;
      if (info.isFile())
        checkSize(path, info.size, (totalBytes += info.size > MAX_FILE_BYTES ? 0 : info.size));
      list.push(await this.entryOf(path, pinned, info, scope, accounts));
      if (!info.isDirectory()) return;
      await through(await openSeen(this.machine.files, pinned, info), path, async (directory) => {
        const names = (await this.machine.files.list(directory))
          .filter((name) => !isExcluded(join(path, name), scope))
          .toSorted();
        // The other files of such a directory belong to the database too, and so does the journal of one in a single file.
        if (names.some((name) => DATABASE_NAME.test(name))) throw databaseRefusal(path);
        for (const name of names) {
          const isJournal = JOURNAL.test(name) && names.includes(name.replace(JOURNAL, ""));
          if (!isJournal)
            await tried(join(path, name), false, () => visit(join(path, name), join(directory, name)));
        }
      });
    };
    for (const path of scope.paths) {
      room += 1;
      await tried(path, true, () => inDirectory(this.machine, path, scope, (pinned) => visit(path, pinned)));
    }
    return list;
  }

  /** These files are about to be replaced by a copy, which does not count towards "keeps changing". */
  forget(paths: readonly string[]): void {
    for (const path of paths) this.contents.delete(path);
  }

  /** Lists single files and directories as a service finds them, which follows a link at these paths. */
  async follow(paths: readonly string[], signal: AbortSignal): Promise<FileList> {
    const list: Entry[] = [];
    for (const path of paths) {
      if (list.length > MAX_ENTRIES) break;
      const real = await trustedPath(this.machine, path).catch(() => undefined);
      if (real === undefined) continue;
      for (const entry of await this.scan({ paths: [real], exclude: [] }, signal))
        list.push({ ...entry, path: join(path, relative(real, entry.path)) });
    }
    return list;
  }

  private async entryOf(
    path: string,
    pinned: string,
    info: FileInfo,
    scope: Scope,
    accounts: Accounts,
  ): Promise<Entry> {
    const common = { path, owner: accounts.ownerOf(info), bytes: 0, modifiedMs: Math.floor(info.mtimeMs) };
    if (info.isDirectory()) return { ...common, kind: "directory", content: "", mode: info.mode & 0o7777 };
    if (info.isSymbolicLink()) {
      const content = await targetOf(this.machine.files, pinned, info);
      const target = resolve(dirname(path), content);
      if (scope.paths.includes(path) && !isInScope(target, scope))
        throw refusal(`${path} is only a link to ${target}; add ${target} to \`paths\``);
      return { ...common, kind: "link", content, mode: 0o777 };
    }
    const {
      digest,
      isDatabase,
      changedMs: [firstMs, lastMs],
    } = await this.contentOf(path, pinned, info);
    if (isDatabase) throw databaseRefusal(path);
    if (lastMs - firstMs > RESTLESS_MS.inAll && this.machine.clock.wallMs() - lastMs < RESTLESS_MS.interval)
      throw refusal(`${path} keeps changing; add it to \`exclude\``);
    const file: Entry = {
      ...common,
      kind: "file",
      content: digest,
      mode: info.mode & 0o777,
      bytes: info.size,
    };
    const template = await templateAt(this.machine.files, path, pinned, scope, info);
    return template === undefined
      ? file
      : { ...file, isTemplate: true, content: digestOf(template), bytes: template.length };
  }

  private async contentOf(path: string, pinned: string, info: FileInfo): Promise<Content> {
    const stamp = `${info.ino} ${info.size} ${info.mtimeMs} ${info.ctimeMs}`;
    const known = this.contents.get(path);
    if (known?.stamp === stamp) return known;
    const isAtRest = Math.abs(this.machine.clock.wallMs() - info.ctimeMs) > STAMP_PRECISION_MS;
    const hash = createHash("sha256");
    let header = "";
    for await (const piece of piecesOf(this.machine.files, pinned, info)) {
      header ||= piece.toString("latin1", 0, 16);
      hash.update(piece);
    }
    const isDatabase = DATABASE_NAME.test(basename(path)) || DATABASE_HEADER.test(header);
    const [firstMs, lastMs] = known?.changedMs ?? [0, 0];
    const changedMs = [
      info.ctimeMs - lastMs < RESTLESS_MS.interval ? firstMs : info.ctimeMs,
      info.ctimeMs,
    ] as const;
    const content = {
      stamp: isAtRest ? stamp : undefined,
      changedMs,
      digest: hash.digest("hex"),
      isDatabase,
    };
    if (this.contents.size > 2 * MAX_ENTRIES) this.contents.clear();
    this.contents.set(path, content);
    return content;
  }
}

function databaseRefusal(path: string): Error {
  return refusal(`${path} belongs to a database, and ${DATABASE_ADVICE}, and add it to \`exclude\``);
}
