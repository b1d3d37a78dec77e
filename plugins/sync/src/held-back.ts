// The paths that a new version leaves out, although they could be copied, because they would harm the other nodes.
import {
  byPath,
  changesBetween,
  type Entry,
  type FileList,
  installedAmong,
  isInScope,
  type Machine,
  MAX_SEARCHED_BYTES,
  ownLineAdvice,
  ownLines,
  ownLinesOf,
  ownLineText,
  type Scope,
  skippedEntry,
} from "@systole/daemon/internal/host";
import { PEM_NAME } from "./certificates.js";
import type { Service } from "./service-test.js";
import { isWithin } from "@systole/daemon/internal";
import { type Cause, choiceAdvice } from "./sync-calls.js";
import type { VersionStore } from "./version-store.js";

/** A path that cannot be copied stays as the last version has it, for a node that has missed that one. */
export function withFormer(files: FileList, last: FileList, scope: Scope): FileList {
  return files.flatMap((entry) => {
    const former =
      entry.kind === "skipped"
        ? last.filter(({ path }) => isWithin(path, entry.path) && isInScope(path, scope))
        : [];
    const [top, ...below] = former;
    return top?.path === entry.path && top.kind !== "skipped"
      ? [{ ...top, heldBecause: entry.content }, ...below]
      : entry;
  });
}

export async function heldBack(
  machine: Machine,
  store: VersionStore,
  service: Service,
  files: FileList,
  { cause, self }: { readonly cause: Cause; readonly self: string },
): Promise<FileList> {
  const last = await store.current();
  const [before, now] = [byPath(last?.files ?? []), byPath(files)];
  const hasEntries = (list: FileList = [], root: string): boolean =>
    list.some(({ path, kind }) => path.startsWith(`${root}/`) || (path === root && kind === "skipped"));
  const held = service.paths.flatMap((root) => {
    // With `follow` nobody chose to list a single file, such as a former certificate, so it may be deleted. Any other goes only on request.
    const mayGo =
      service.follow &&
      (cause !== "auto" || PEM_NAME.test(root) || !before.has(root)) &&
      last?.scope.paths.includes(root) &&
      !["directory", "skipped"].includes(before.get(root)?.kind ?? "");
    if (!now.has(root))
      return mayGo
        ? []
        : skippedEntry(root, `${root} does not exist on ${self}; create it, or remove it from \`sync\``);
    const isEmptied =
      cause === "auto" &&
      now.get(root)?.kind === "directory" &&
      hasEntries(last?.files, root) &&
      !hasEntries(files, root);
    return isEmptied
      ? skippedEntry(root, `all files in ${root} are gone on ${self}; ${choiceAdvice(service.group)}`)
      : [];
  });
  const rewritten = changesBetween(last?.files ?? [], files).changed.filter(
    ({ path, kind }) => kind === "file" && before.has(path),
  );
  for (const path of cause === "auto" && service.follow
    ? await installedAmong(
        machine,
        rewritten.map((one) => one.path),
      )
    : [])
    held.push(
      skippedEntry(path, `a package has reinstalled ${path} on ${self}; ${choiceAdvice(service.group)}`),
    );
  return cause === "choice"
    ? held
    : [...held, ...(await withNewOwnLines(machine, store, service, files, before))];
}

async function withNewOwnLines(
  machine: Machine,
  store: VersionStore,
  service: Service,
  files: FileList,
  before: ReadonlyMap<string, Entry>,
): Promise<FileList> {
  const held: Entry[] = [];
  // The agent of a replicated service writes the addresses of the nodes itself.
  const { own, group, follow, servers } = service;
  if (own === undefined || !follow || servers.some(({ spec }) => spec.promotable)) return held;
  for (const entry of files.filter(
    ({ path, content, isTemplate }) => !isTemplate && before.get(path)?.content !== content,
  )) {
    const lines = await ownLinesOf(machine, entry, service);
    const former = lines.length > 0 ? before.get(entry.path) : undefined;
    const copied =
      former?.kind === "file"
        ? ownLines((await store.read(former.content, 0, MAX_SEARCHED_BYTES)).toString("latin1"), own)
        : [];
    const line = lines.find(({ shown }) => !copied.some((one) => one.shown === shown));
    if (line !== undefined)
      held.push(
        skippedEntry(
          entry.path,
          `${ownLineText(entry.path, line, own.name)}; ${ownLineAdvice(entry.path, group, own.name)}`,
        ),
      );
  }
  return held;
}
