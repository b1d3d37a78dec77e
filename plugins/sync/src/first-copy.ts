// Gives a node that joins the files that `sync` names, so that it serves what the others serve.
import { advised } from "@systole/core/command-lines";
import type { DaemonContext } from "@systole/daemon/internal";
import { checked, type FileList } from "@systole/daemon/internal/host";
import { COPY_MS, Groups, namedReason, Results, valueOf, Listing } from "./sync-calls.js";

/** Returns a sentence for each group whose files have changed on the node. Throws if it cannot use them. */
export async function copyFilesTo(to: string, { call, model }: DaemonContext): Promise<readonly string[]> {
  const { self, sync = [] } = model();
  if (sync.length === 0) return [];
  const groups = valueOf(checked(await call(self, "sync", { ask: "groups" }), Groups));
  const sentences: string[] = [];
  for (const { group, source = self, isSynced, nodes } of groups) {
    if (!isSynced || !nodes.includes(to) || !nodes.includes(source)) continue;
    const answer = await call(
      source,
      "sync",
      { ask: "send", group, cause: "request", to },
      { timeoutMs: COPY_MS },
    );
    const results = valueOf(checked(answer, Results));
    const failed = results.find(({ ok }) => !ok);
    if (failed !== undefined)
      throw new Error(
        `the files of ${group} were not copied (${namedReason(failed)}); correct that, or join with --keep-files`,
      );
    const { reason, changed = false } = results.find(({ node }) => node === to) ?? {};
    if (changed)
      sentences.push(
        `It has the files of ${group} from ${source} now (${reason}); ${advised`systole sync ${group} --versions`} lists its previous versions.`,
      );
  }
  return sentences;
}

/** The files that `copyFilesTo` would bring. */
export async function comingFiles(group: string, { call, model }: DaemonContext): Promise<FileList> {
  const { self } = model();
  const groups = valueOf(checked(await call(self, "sync", { ask: "groups" }), Groups));
  const { source = self } = groups.find((one) => one.group === group) ?? {};
  const question = { ask: "list", group, paths: [], isSyncedOnly: true };
  return valueOf(checked(await call(source, "sync", question, { timeoutMs: COPY_MS }), Listing)).files ?? [];
}
