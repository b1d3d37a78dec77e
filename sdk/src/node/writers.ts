// Finds the accounts that decide what root finds at a path.
import type { Stats } from "node:fs";
import { lstat, readlink } from "node:fs/promises";
import { isAbsolute, join, resolve } from "node:path";

/** As in Linux. */
const MAX_LINKS = 40;
const STICKY = 0o1000;

/** A user, or the members of a group. With neither number: everybody. */
export interface Writer {
  readonly uid?: number;
  readonly gid?: number;
}

/**
 * Returns the accounts that can change the file or directory, or make its path lead elsewhere, apart from root and the user of this process. If there is such a
 * writer, root must not act on what it finds there. Goes by owners and modes. The path need not exist.
 */
export async function writersOf(path: string): Promise<readonly Writer[]> {
  // In a user namespace, root's files have another number.
  const root = await lstat("/");
  const ownerOf = ({ uid }: Stats): readonly Writer[] =>
    [0, root.uid, process.getuid?.()].includes(uid) ? [] : [{ uid }];
  const sharersOf = ({ gid, mode }: Stats): readonly Writer[] => {
    if ((mode & 0o002) !== 0) return [{}];
    return (mode & 0o020) === 0 || [0, root.gid, process.getgid?.()].includes(gid) ? [] : [{ gid }];
  };
  const [writers, names]: [Writer[], string[]] = [[], resolve(path).split("/")];
  /** Those who can add a name to a directory such as /tmp, but replace none. */
  let adders: readonly Writer[] = [];
  for (let reached = "/", links = 0; names.length > 0 && links <= MAX_LINKS;) {
    const next = join(reached, names.shift() ?? "");
    const info = await lstat(next).catch(() => undefined);
    if (info === undefined) break;
    writers.push(...ownerOf(info));
    adders = [];
    if (info.isSymbolicLink()) {
      const target = await readlink(next).catch(() => "");
      names.unshift(...target.split("/"));
      [reached, links] = [isAbsolute(target) ? "/" : reached, links + 1];
      continue;
    }
    reached = next;
    if (info.isDirectory() && (info.mode & STICKY) !== 0) adders = sharersOf(info);
    else writers.push(...sharersOf(info));
  }
  return [...new Map([...writers, ...adders].map((one) => [JSON.stringify(one), one])).values()];
}
