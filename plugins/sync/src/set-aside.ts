// Accounts for the files that a copy takes out of force, so that none goes unnoticed.
import {
  type Scope,
  type FileList,
  fingerprintOf,
  changedPaths,
  isInScope,
} from "@systole/daemon/internal/host";
import { isWithin } from "@systole/daemon/internal";
import { type StoreRecord, type VersionStore, scopeDigest } from "./version-store.js";

type Aside = NonNullable<StoreRecord["replacedEdits"]>[number];

/** What `after` replaces on this node that no version has: `edits` of copied paths, and files `found` at paths that are copied for the first time. */
export async function lostBy(
  store: VersionStore,
  scope: Scope,
  before: FileList,
  after: FileList,
): Promise<Record<"edits" | "found", readonly string[]>> {
  const { version, placed, isOwn } = store.record;
  const last = await store.current();
  const files = last?.files ?? [];
  const isUntouched = placed === fingerprintOf(before) && version?.scope === scopeDigest(scope);
  const held = files.filter(({ kind, heldBecause }) => isOwn && (kind === "skipped" || heldBecause));
  const own = new Set([...(isUntouched ? [] : changedPaths(files, before)), ...held.map(({ path }) => path)]);
  const paths = changedPaths(before, after).filter((path) => own.has(path));
  const wasCopied = (path: string): boolean => last !== undefined && isInScope(path, last.scope);
  return { edits: paths.filter(wasCopied), found: paths.filter((path) => !wasCopied(path)) };
}

/** Saves what the first copy of some paths replaces. A later path at which the node had nothing needs no snapshot. */
export async function saveFound(
  store: VersionStore,
  scope: Scope,
  before: FileList,
  after: FileList,
): Promise<readonly string[]> {
  const last = await store.current();
  const changed = changedPaths(before, after);
  const isNew = (root: string): boolean =>
    last === undefined || (!isInScope(root, last.scope) && before.some(({ path }) => path === root));
  const part = {
    ...scope,
    paths: scope.paths.filter((root) => isNew(root) && changed.some((path) => isWithin(path, root))),
  };
  return part.paths.length === 0
    ? []
    : [
        await store.save(
          part,
          before.filter(({ path }) => isInScope(path, part)),
        ),
      ];
}

/**
 * Adds the edits at `paths` to the `earlier` ones. Called right after a replacement, when the last kept version has the former files. Only a later edit
 * of the same file supersedes one, so the number of files bounds the list.
 */
export function setAside(
  { record }: VersionStore,
  earlier: readonly Aside[],
  paths: readonly string[],
): Aside[] {
  const again = new Set(paths);
  return [
    ...earlier.map((aside) => ({ ...aside, paths: aside.paths.filter((path) => !again.has(path)) })),
    ...record.kept.slice(-1).map(({ number, snapshot }) => ({ number, snapshot, paths: [...paths] })),
  ].filter((aside) => aside.paths.length > 0);
}

/** Without the edits that `files` have again. */
export async function stillReplaced(store: VersionStore, files: FileList): Promise<Aside[]> {
  const left: Aside[] = [];
  for (const aside of store.record.replacedEdits ?? []) {
    const differing = new Set(changedPaths((await store.snapshot(aside.snapshot)).files, files));
    left.push({ ...aside, paths: aside.paths.filter((path) => differing.has(path)) });
  }
  return left.filter(({ paths }) => paths.length > 0);
}
