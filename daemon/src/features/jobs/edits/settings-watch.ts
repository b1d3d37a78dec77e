// Compares this node's start settings with those of one peer after the other. It catches up with changes that were applied while it was away, and names
// any other difference that matters in the status.
import { isSameData } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { pause } from "../../../kit/until-interrupted.js";
import { checked } from "../../../node/control/call-answers.js";
import type { DaemonContext, DaemonTask } from "../../../node/peers/service.js";
import { newAlert } from "../../../node/problems/problems.js";
import type { Alert } from "../../../node/status/status-schema.js";
import { hasOpenJob } from "../stored-names.js";
import { Comparable, comparableOf, fetchFiles, keepNotes, type Note } from "./settings-service.js";

const FIRST_PAUSE_MS = 3000;
const EVERY_MS = 10_000;

export function watchSettings(context: DaemonContext): DaemonTask {
  const stopping = new AbortController();
  const { signal } = stopping;
  /** By peer. */
  const found = new Map<string, Alert>();
  const isIdle = (): boolean => !hasOpenJob(context.directories.state);
  context.handle.problemSources.add(() =>
    found.size > 0 && isIdle() ? livingPeers(context).flatMap((peer) => found.get(peer) ?? []) : [],
  );
  const watch = async (): Promise<void> => {
    await pause(FIRST_PAUSE_MS, signal);
    for (let turn = 0; !signal.aborted; turn += 1, await pause(EVERY_MS, signal)) {
      const peers = livingPeers(context);
      // A difference that is known is looked at each time, so that it goes soon.
      const due = peers.filter((peer, at) => at === turn % peers.length || found.has(peer));
      for (const peer of isIdle() ? due : [])
        await compare(peer, context, found).catch((error: unknown) =>
          context.log.error("daemon.service.failed", { service: "settings", reason: errorText(error) }),
        );
    }
  };
  void watch();
  return { stop: () => stopping.abort() };
}

function livingPeers({ handle }: DaemonContext): readonly string[] {
  const { self, nodes } = handle.status();
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}

async function compare(peer: string, context: DaemonContext, found: Map<string, Alert>): Promise<void> {
  const answer = checked(await context.call(peer, "settings", { ask: "compare" }), Comparable);
  found.delete(peer);
  // A node of an earlier release does not say.
  if (!answer.ok || answer.value.isBusy) return;
  const own = await comparableOf(context);
  const missed = answer.value.notes.slice(
    answer.value.notes.findLastIndex(({ id }) => own.notes.some((one) => one.id === id)) + 1,
  );
  const why = missed.length > 0 ? await catchUp(missed, peer, context) : undefined;
  if (missed.length > 0 && why === undefined) return;
  const keys = Object.keys(own.settings).filter(
    (key) => !isSameData(own.settings[key], answer.value.settings[key]),
  );
  const nodes = [context.model().self, peer].toSorted();
  if (keys.length > 0 || why !== undefined)
    found.set(
      peer,
      newAlert("settings-differ", nodes, {
        nodes: nodes.join(" and "),
        settings: keys.join(", ") || "settings",
        why,
      }),
    );
}

/** Returns why it could not. A setting that has been given yet another value on this node stays. */
async function catchUp(
  missed: readonly Note[],
  peer: string,
  context: DaemonContext,
): Promise<string | undefined> {
  const [{ changesBetween, conflictsIn, withChanges }, { editAllNodes }, { runningText }, { pathsIn }] =
    await Promise.all([
      import("./start-settings.js"),
      import("./edit-all-nodes.js"),
      import("./edit-service.js"),
      import("../../../node/config/named-files.js"),
    ]);
  const running = runningText(context);
  const wanted = missed.reduce(
    (text, { changes }) =>
      withChanges(
        text,
        changes.filter((one) => conflictsIn(text, [one]).length === 0),
      ),
    running,
  );
  const changes = changesBetween(running, wanted);
  if (changes.length > 0) {
    await fetchFiles(
      { from: peer, paths: pathsIn(changes.map(({ after }) => after)), overwrite: false },
      context,
    );
    const options = {
      runDir: context.directories.run,
      timeout: 150,
      nodes: [context.model().self],
      force: false,
    };
    // If it works, this daemon is replaced meanwhile, and the next one finds nothing to change.
    const { ok, reason } = await editAllNodes(
      { name: "settings", changes, overwrite: false, isCatchingUp: true },
      options,
    );
    if (!ok) return reason;
  }
  await keepNotes(missed, context);
  return undefined;
}
