// Gives a node the start settings that were changed while it was away.
import * as v from "valibot";
import { storeIn } from "../../../kit/stored.js";
import { checked } from "../../../node/control/call-answers.js";
import type { DaemonContext } from "../../../node/peers/service.js";
import { type LoggedChange, SettingChange, logChanges } from "../../../node/reconfigure/change-log.js";
import { type RecordedText, recordedIn } from "../../../node/reconfigure/recorded-text.js";
import { readStored, writeStored } from "../job.js";
import { STORED, hasOpenJob } from "../stored-names.js";
import { editAllNodes } from "./edit-all-nodes.js";
import { readMatched, changeMatched } from "./matched.js";
import { fetchMissingPlugins } from "./plugin-service.js";
import { fetchMissing, fetchFiles } from "./secret-files.js";
import { Running, runningText, type Compared } from "./settings-service.js";
import {
  changesBetween,
  concerns,
  conflictsIn,
  namesOf,
  withChanges,
  isNodeByNode,
  startSettingsOf,
} from "../../../node/reconfigure/start-settings.js";

const SECONDS = 150;
/** The changes for which the daemon was replaced last. If they are still due, the node has gone back, and would only do so again. */
const Tried = v.array(SettingChange);

/** Returns whether this node matches the record now, and else why not, if it has tried. */
export async function catchUp(
  compared: readonly Compared[],
  context: DaemonContext,
  signal: AbortSignal,
): Promise<{ isDone: boolean; why?: string | undefined }> {
  const { machine, handle, directories } = context;
  const matched = await readMatched(context);
  const dueIn = ({ text, digests }: RecordedText): SettingChange[] =>
    matched && digests
      ? changesBetween(machine.installation, matched.settings, text).filter(isNodeByNode)
      : [];
  // A record that is out of date would take back what this node has got in a trial.
  if (dueIn(recordedIn(handle.status())).length > 0) {
    const { ok } = await handle.request(
      { kind: "record", change: { kind: "barrier" }, recordOnly: true },
      signal,
    );
    if (!ok || handle.status().policy.record?.conflicts?.["configuration"] !== undefined)
      return { isDone: false };
  }
  const recorded = recordedIn(handle.status());
  const isAsRecorded =
    matched &&
    recorded.digests &&
    changesBetween(machine.installation, matched.settings, runningText(context)).length === 0;
  const unrecorded = isAsRecorded ? undefined : compared.find(({ changes }) => changes.length > 0);
  const due = [...dueIn(recorded), ...(unrecorded ? await dueByHistory(unrecorded, context) : [])];
  if (hasOpenJob(machine.files, directories.state)) return { isDone: false };
  const why = await takeOver(due, Math.max(0, ...compared.map(({ keepaliveMs }) => keepaliveMs)), context);
  if (why !== undefined) return { isDone: false, why };
  const { text, digests } = recorded;
  await changeMatched(context, (now) =>
    now?.settings !== matched?.settings
      ? now
      : digests && { files: now?.files ?? {}, settings: startSettingsOf(machine.installation, text) },
  );
  const missed = compared.flatMap(({ changes }) => changes);
  if (missed.length > 0) await logChanges(machine, directories.state, missed);
  return { isDone: true };
}

/** A setting stays if it has a third value here. */
function changesFor(due: readonly SettingChange[], context: DaemonContext): SettingChange[] {
  if (due.length === 0) return [];
  const running = runningText(context);
  const wanted = due.reduce(
    (text, one) => (conflictsIn(text, [one]).length > 0 ? text : withChanges(text, [one])),
    running,
  );
  return changesBetween(context.machine.installation, running, wanted);
}

/** The record lacks the former values of files that were edited by hand. Only changes that the peer still has count. */
async function dueByHistory(
  { peer, changes }: Compared,
  context: DaemonContext,
): Promise<readonly SettingChange[]> {
  const of = (part: LoggedChange["part"]): SettingChange[] =>
    changes.flatMap((one) => (one.part === part ? one.settings : []));
  const paths = of("files").flatMap(({ path }) => path.slice(1));
  if (paths.length > 0) await fetchFiles({ from: peer, paths, overwrite: false }, context);
  const due = changesFor(of("start"), context);
  if (due.length === 0) return [];
  const theirs = checked(await context.call(peer, "settings", { ask: "text" }), Running);
  if (!theirs.ok) throw new Error(`${peer}: ${theirs.reason}`);
  return due.filter(
    (one) => withChanges(theirs.value.text, [{ ...one, before: one.after }]) === theirs.value.text,
  );
}

/** Returns why it could not. */
async function takeOver(
  due: readonly SettingChange[],
  keepaliveMs: number,
  context: DaemonContext,
): Promise<string | undefined> {
  const [running, { self }, changes] = [runningText(context), context.model(), changesFor(due, context)];
  const store = storeIn(context.machine.files, context.directories.state);
  if (!changes.some((one) => concerns(one, self))) {
    await store.remove(STORED.triedSettings);
    if (changes.length > 0)
      await context.requests.editFile((text) => withChanges(text, changes), { isInEffect: true });
    return undefined;
  }
  const tried = JSON.stringify(await readStored(store, STORED.triedSettings, Tried));
  if (tried === JSON.stringify(changes)) return `${self} did not work with the new ${namesOf(changes)}`;
  await fetchMissing(withChanges(running, changes), context);
  await fetchMissingPlugins(withChanges(running, changes), context);
  await writeStored(store, STORED.triedSettings, changes);
  // If it works, this daemon is replaced meanwhile, and the next one finds nothing to change.
  const { ok, reason } = await editAllNodes(
    context.machine,
    { name: "settings", changes, overwrite: false, keepaliveMs },
    {
      runDir: context.directories.run,
      timeout: SECONDS,
      nodes: [self],
      isCatchingUp: true,
      force: context.requests.shared?.failure?.() !== undefined,
    },
  );
  await store.remove(STORED.triedSettings);
  return ok ? undefined : reason;
}
