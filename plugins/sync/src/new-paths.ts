// Adds to `sync` the files that a service has begun to use, such as a certificate. It changes the configuration, so that a node still writes only below
// the paths of its own.
import { join } from "node:path";
import { logEvent, newEvent } from "@systole/core/events";
import {
  changesBetween,
  checked,
  type FileList,
  isBusy,
  isExcluded,
  needsOf,
  recordedIn,
  skippedIn,
  withSettings,
} from "@systole/daemon/internal/host";
import { type DaemonContext, overlaps, type SyncRule } from "@systole/daemon/internal";
import { PEM_NAME } from "./certificates.js";
import { Listing } from "./sync-calls.js";

/** A copy must replace nothing, because a node may have its own file on purpose. What all nodes have is added only for a certificate, which will change. */
export function mayInclude(own: FileList, ofPeers: readonly FileList[]): boolean {
  const changes = ofPeers.map((theirs) => changesBetween(own, theirs));
  if (changes.length === 0 || changes.some(({ changed }) => changed.length > 0)) return false;
  return changes.some(({ gone }) => gone.length > 0) || own.some(({ path }) => PEM_NAME.test(path));
}

/** Returns whether the configuration has changed. It does not while an operator or a job is changing it, and the next call tries again. */
export async function includeNewPaths(
  rule: SyncRule,
  peers: readonly string[],
  context: DaemonContext,
  signal: AbortSignal,
): Promise<boolean> {
  const { model, handle, requests, directories, call, log } = context;
  const { group } = rule;
  const listed = model().sync?.flatMap(({ paths }) => paths) ?? [];
  const needs = await needsOf(context.machine, model(), (name) => handle.agent?.(name), group, listed).catch(
    () => [],
  );
  const added: string[] = [];
  for (const path of new Set(needs.flatMap(({ paths, isIndividual }) => (isIndividual ? [] : paths)))) {
    if (isExcluded(path, rule) || [...listed, ...added].some((one) => overlaps(one, path))) continue;
    const lists = [model().self, ...peers].map(async (node) => {
      const answer = checked(await call(node, "sync", { ask: "list", paths: [path] }, { signal }), Listing);
      return answer.ok ? answer.value.files : undefined;
    });
    const [own, ...others] = await Promise.all(lists);
    if (
      own &&
      skippedIn([own, ...others].flatMap((one) => one ?? [])).length === 0 &&
      others.every((one) => one !== undefined) &&
      mayInclude(own, others)
    )
      added.push(path);
  }
  const [text, base = ""] = [requests.shared?.text(), recordedIn(handle.status())?.state.current.id];
  if (
    added.length === 0 ||
    text === undefined ||
    (await requests.shared?.edited().catch(() => undefined))?.length !== 0
  )
    return false;
  if (isBusy(context)) return false;
  const edited = withSettings(text, (document) => {
    const path = ["sync", group, "paths"];
    if (document.getIn(path) !== undefined) document.setIn(path, [...document.listIn(path), ...added]);
  });
  const { ok } = await requests.apply({ path: join(directories.ha, "systole.yaml"), text: edited }, signal, {
    base,
  });
  if (ok) logEvent(log, newEvent("sync.paths-added", { group, paths: added.join(", ") }));
  return ok;
}
