// Which files are kept equal on all nodes. The plugin `sync` makes these rules from its key.

/** The files of a group that the daemon keeps equal on all nodes (`sync`). */
export interface SyncRule {
  readonly group: string;
  /** Absolute and sorted. None lies below another. */
  readonly paths: readonly string[];
  /** Patterns of names and of absolute paths that each node keeps for itself. */
  readonly exclude: readonly string[];
  readonly copy: "auto" | "manual";
  readonly perNode?: readonly string[];
  /** Whether the rule follows what the services use. Absent: it has only its own paths. */
  readonly follow?: true;
  /** Programs with their arguments: one that tests the files, and one that runs after they were replaced. */
  readonly test?: readonly string[];
  readonly reload?: readonly string[];
}

declare module "@systole/core" {
  interface ClusterModel {
    /** Absent: none. */
    readonly sync?: readonly SyncRule[];
  }
}

/** A file in the state directory, which `join --keep-files` writes. With it, a node gets the first version of a group only from `systole sync`. */
export const KEEPS_FILES = "keeps-files";
export const SEAL_ADVICE = "run `systole keys seal`";
export const DATABASE_ADVICE = "a copy of its files would be damaged; use the database's own replication";

/** Whether `path` is `directory` or lies below it. Both are normalized. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || directory === "/" || path.startsWith(`${directory}/`);
}

export function overlaps(one: string, other: string): boolean {
  return isWithin(one, other) || isWithin(other, one);
}
