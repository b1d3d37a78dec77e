// The service `rolling-edit`: one node checks a named edit, makes it or undoes it, and replaces its daemon.
import { isSameData } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { FileStore } from "@systole/core/node";
import * as v from "valibot";
import type { Machine } from "../../../kit/machine.js";
import { randomUuid } from "../../../kit/random.js";
import { storeIn } from "../../../kit/stored.js";
import { background, pause } from "../../../kit/time.js";
import { readConfigFile } from "../../../node/config/config-file.js";
import { factsOf } from "../../../node/config/machine-facts.js";
import { oncePerDaemon } from "../../../node/peers/once-per-daemon.js";
import type { DaemonContext, Service } from "../../../node/peers/service.js";
import { checkOwnFiles, checkWritable, ownFile } from "../../../node/reconfigure/check-own-files.js";
import { agreedFile, settingsOf, isAgreedAlike } from "../../../node/reconfigure/edit-systole-yaml.js";
import { recordedIn } from "../../../node/reconfigure/recorded-text.js";
import type { ClusterStatus } from "../../../node/status/status-document.js";
import { readStored, writeStored } from "../job.js";
import { STORED } from "../stored-names.js";
import { livingPeers } from "../../../node/peers/living-peers.js";
import { changeMatched, readMatched } from "./matched.js";
import { edited, NamedEdit } from "./named-edits.js";
import { pluginTrial } from "./plugin-trial.js";
import { runningText } from "./settings-service.js";
import {
  changesBetween,
  concerns,
  conflictsIn,
  namesOf,
  ownInterfaces,
  valuesIn,
  withChanges,
  startSettingsOf,
} from "../../../node/reconfigure/start-settings.js";

const Question = v.object({
  ask: v.picklist(["state", "check", "make", "undo"]),
  edit: NamedEdit,
  /** For `check` and `undo`: a text with the nodes and groups that will be in force with the edit. */
  shared: v.optional(v.string()),
  /** For `make`: the edit holds only if the record gets it. */
  isOnTrial: v.optional(v.boolean()),
  /** For `state`: the answer has `quorumProblem`. */
  checksQuorum: v.optional(v.boolean()),
});
export type EditQuestion = v.InferOutput<typeof Question>;

/** The answer to every question. After `make` and `undo` it comes from the daemon that is about to be replaced. */
export const EditState = v.object({
  isWritten: v.boolean(),
  isInEffect: v.boolean(),
  /** For `undo`: the node keeps the edit, because another worker has committed it. */
  isCommitted: v.optional(v.boolean()),
  deadMs: v.number(),
  /** Differs for each daemon. */
  daemon: v.string(),
  /** Why the daemon has not let itself be replaced. */
  refusal: v.optional(v.string()),
  hasAdopted: v.boolean(),
  /** The groups that run on the node, and whether the state of all their resources is known. */
  groups: v.array(v.string()),
  isChecked: v.boolean(),
  /** The peers that it has just heard, and that hear it. */
  hears: v.array(v.string()),
  /** The groups that it could not serve, except those whose agent belongs to a failing plugin that the edit leaves alone. */
  hindered: v.optional(v.array(v.string())),
  /** The plugins that the edit adds or changes and that have failed, each with the problem's text. */
  failing: v.optional(v.record(v.string(), v.string())),
  quorumProblem: v.optional(v.string()),
});
export type EditState = v.InferOutput<typeof EditState>;

/** The last edit, for the next daemon. `former`: the text by which the daemon ran before. `hadPeers`: it heard one then, and the edit is still on trial. */
const Made = v.object({ edit: NamedEdit, former: v.string(), hadPeers: v.boolean() });

/** A daemon refuses its replacement while an agent works, or a peer has only just come back. */
const RESTART_MS = 15_000;
const RESTART_PAUSE_MS = 1000;

const identity = oncePerDaemon(({ machine }) => ({
  daemon: randomUuid(machine.system),
  knownSinceMs: machine.clock.nowMs(),
}));
/** The latest replacement that was asked for. */
const replacement = oncePerDaemon((): { latest: { refusal?: string } } => ({ latest: {} }));

export const editService: Service<EditQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer({ ask, edit, shared, isOnTrial, checksQuorum }, context): Promise<EditState> {
    if (edit.name === "settings" && context.requests.acceptsApply?.() !== true)
      throw new Error("it accepts no configuration from other nodes");
    if (ask === "check") await check(edit, shared, context);
    if (ask === "undo" && shared !== undefined) {
      if (await isCommitted(edit, context)) return { ...stateOf(edit, context), isCommitted: true };
      await undoShared(shared, context);
    }
    if (isOnTrial === true) await noteTrial(edit, context);
    if (ask === "make" || ask === "undo") await change(ask, edit, context, context.from);
    if (checksQuorum !== true) return stateOf(edit, context);
    const { whyQuorumFails } = await import("./try-secrets.js");
    return { ...stateOf(edit, context), quorumProblem: await whyQuorumFails(context) };
  },
};

function noteTrial(edit: NamedEdit, context: DaemonContext): Promise<void> {
  const { text, digests } = recordedIn(context.handle.status());
  return changeMatched(context, (before) => {
    const { settings = startSettingsOf(context.machine.installation, text), files = {} } = before ?? {};
    return (
      digests && {
        files,
        trialOf: digests.settings,
        settings: edited(settings, edit, context.directories.ha),
      }
    );
  });
}

/** Whether the record has got the edit since its trial began. A worker that was cut off does not know. */
async function isCommitted(edit: NamedEdit, context: DaemonContext): Promise<boolean> {
  const { text, digests } = recordedIn(context.handle.status());
  return (
    digests !== undefined &&
    edited(text, edit, context.directories.ha) === text &&
    (await readMatched(context))?.trialOf !== digests.settings
  );
}

/** The new daemon must not bring other changes into effect. */
async function check(edit: NamedEdit, shared: string | undefined, context: DaemonContext): Promise<void> {
  const { text } = ownFile(context.machine.files, context);
  const next = edited(text, edit, context.directories.ha);
  if (next === text && isInEffect(edit, context)) return;
  if (edit.name !== "settings") {
    if (next !== text) await checkOwnFiles(context, { mayDiffer: "no" });
    return checkOwnFiles(context, { text: next, mayDiffer: "until-restart" });
  }
  await checkWritable(context.machine.files, context.directories.ha);
  const running = runningText(context);
  const conflicts = edit.overwrite ? [] : conflictsIn(running, edit.changes);
  if (conflicts.length > 0)
    throw new Error(
      `its file has another value of ${namesOf(conflicts)}; \`systole apply --overwrite\` replaces it`,
    );
  const wanted = withChanges(running, edit.changes);
  const others = changesBetween(context.machine.installation, wanted, next);
  if (others.length > 0)
    throw new Error(
      `its file has edits of ${namesOf(others)} that were not applied; apply or undo them first`,
    );
  checkLinks(context.machine, running, wanted, context.handle.status());
  await checkOwnFiles(context, {
    text: agreedFile(context.machine.installation, { own: wanted, agreed: shared ?? wanted }),
    mayDiffer: "yes",
  });
}

/** New interfaces must exist, and each peer that is heard must be heard on a medium that stays. */
function checkLinks(machine: Machine, before: string, after: string, { self, nodes }: ClusterStatus): void {
  const [was = [], is = []] = [before, after].map((text) => ownInterfaces(text, self));
  const missing = is.find((name) => !was.includes(name) && !factsOf(machine).interfaceExists(name));
  if (missing !== undefined)
    throw new Error(
      `it has no interface ${missing}; write its own name for that as \`overrides: { ${self}: { interfaces: { ${missing}: NAME } } }\``,
    );
  const gone = was.filter((name) => !is.includes(name));
  const lost = nodes.filter(
    ({ name, kind, state, links }) =>
      name !== self &&
      kind === "normal" &&
      state === "active" &&
      !links.some((link) => link.state === "up" && !gone.includes(link.name)),
  );
  if (gone.length > 0 && lost.length > 0)
    throw new Error(
      `it hears ${lost.map(({ name }) => name).join(", ")} only on ${gone.join(", ")}; repair the other network first`,
    );
}

async function change(
  ask: "make" | "undo",
  edit: NamedEdit,
  context: DaemonContext,
  by: string,
  isUnheard = false,
): Promise<void> {
  replacement(context).latest = {};
  await (ask === "make" ? make(edit, context) : undo(edit, context));
  context.log.info("daemon.configuration.edited", { edit: edit.name, change: ask, by });
  if (isInEffect(edit, context) === (ask === "undo")) void replaceDaemon(context, edit, isUnheard);
}

async function make(edit: NamedEdit, context: DaemonContext): Promise<void> {
  const { path, text } = ownFile(context.machine.files, context);
  const next = (present: string): string => edited(present, edit, context.directories.ha);
  if (!isInEffect(edit, context)) {
    const hadPeers = needsNewDaemon(edit, context) && peersOf(context).length > 0;
    await writeStored(storeOf(context), STORED.madeEdit, { edit, former: runningText(context), hadPeers });
  }
  if (text !== "" && next(text) !== text)
    await context.machine.files.replace(`${path}.former`, text, { mode: 0o600 });
  await context.requests.editFile(next, { isInEffect: !needsNewDaemon(edit, context) });
}

/** Takes the nodes and groups of a failed change out of the file in which an operator has written them. */
async function undoShared(shared: string, context: DaemonContext): Promise<void> {
  const { files, installation } = context.machine;
  const [{ path, text }, agreed] = [ownFile(files, context), runningText(context)];
  if (!isAgreedAlike(installation, text, shared) || isAgreedAlike(installation, text, agreed)) return;
  await files.replace(`${path}.former`, text, { mode: 0o600 });
  await context.requests.editFile((own) => agreedFile(installation, { own, agreed }));
}

/** Restores the former settings, if the file has the edit. What the file had is then in systole.yaml.former. */
async function undo(edit: NamedEdit, context: DaemonContext): Promise<void> {
  const { path, text } = ownFile(context.machine.files, context);
  const next = (present: string): string => edited(present, edit, context.directories.ha);
  if (next(text) !== text) return;
  const former = readConfigFile(context.machine.files, `${path}.former`);
  if (edit.name === "settings") {
    const made = isInEffect(edit, context) ? await madeEdit(context) : { edit, former: runningText(context) };
    if (made === undefined || !isSameData(made.edit, edit)) return;
    // If the record gets the edit all the same, it is due again.
    await changeMatched(context, (before) =>
      before?.trialOf === undefined
        ? before
        : { ...before, settings: withChanges(before.settings, valuesIn(made.former, edit.changes)) },
    );
    // The groups of the same change may have been undone already.
    if (!former.ok || settingsOf(former.text) === undefined || next(former.text) !== former.text)
      await context.machine.files.replace(`${path}.former`, text, { mode: 0o600 });
    await context.requests.editFile((present) => withChanges(present, valuesIn(made.former, edit.changes)), {
      isInEffect: !needsNewDaemon(edit, context),
    });
  } else {
    const before = [...(former.ok ? [former.text] : []), ""].find((one) => next(one) === text);
    if (before === undefined) throw new Error("its systole.yaml was changed meanwhile");
    await context.requests.editFile(() => before);
  }
  await storeOf(context).remove(STORED.madeEdit);
}

/** For a daemon that starts after an edit. If it hears none of its peers, no other node can tell it to go back, so it does so by itself. */
export async function undoIfUnheard(context: DaemonContext): Promise<void> {
  const made = await madeEdit(context);
  if (made?.hadPeers !== true) return;
  const { deadMs, warnMs, keepaliveMs } = context.model().timings;
  // Before deadtime, so that an idle node is back before either side concludes that the other is dead.
  await pause(background(context.machine.clock), Math.max(deadMs / 2, warnMs + keepaliveMs));
  if (peersOf(context).length === 0) return change("undo", made.edit, context, context.model().self, true);
  if (isSameData(await madeEdit(context), made))
    await writeStored(storeOf(context), STORED.madeEdit, { ...made, hadPeers: false });
}

const storeOf = ({ machine, directories }: DaemonContext): FileStore =>
  storeIn(machine.files, directories.state);

function madeEdit(context: DaemonContext): Promise<v.InferOutput<typeof Made> | undefined> {
  return readStored(storeOf(context), STORED.madeEdit, Made);
}

async function replaceDaemon(context: DaemonContext, edit: NamedEdit, mayStartAnew: boolean): Promise<void> {
  const { machine, requests, model } = context;
  const peersKeepaliveMs = edit.name === "settings" ? edit.keepaliveMs : undefined;
  const mine = replacement(context).latest;
  // A node that hears nobody may first have to stop its groups.
  const untilMs = machine.clock.nowMs() + RESTART_MS + (mayStartAnew ? 2 * model().timings.deadMs : 0);
  for (;;) {
    if (replacement(context).latest !== mine) return;
    const answer = await requests
      .restart({ ignoresEdits: true, mayStartAnew, peersKeepaliveMs })
      .catch((error: unknown) => ({ ok: false, reason: errorText(error) }));
    if (answer.ok) return;
    if (machine.clock.nowMs() >= untilMs) return void (mine.refusal = answer.reason);
    await pause(background(machine.clock), RESTART_PAUSE_MS);
  }
}

/** An edit of what stands under other nodes is in effect at once. */
function needsNewDaemon(edit: NamedEdit, { model }: DaemonContext): boolean {
  return edit.name !== "settings" || edit.changes.some((one) => concerns(one, model().self));
}

/** Whether the edit would change nothing in the settings that the daemon runs with. */
function isInEffect(edit: NamedEdit, context: DaemonContext): boolean {
  const text = runningText(context);
  return edited(text, edit, context.directories.ha) === text;
}

function peersOf({ handle }: DaemonContext): string[] {
  const status = handle.status();
  const { policy, silences } = status;
  return livingPeers(status).filter(
    (name) => silences?.has(name) !== true && policy.unheardBy?.includes(name) !== true,
  );
}

function stateOf(edit: NamedEdit, context: DaemonContext): EditState {
  const { self, nodes, policy, alerts = [] } = context.handle.status();
  const running = policy.groups.filter(({ owner, state }) => owner === self && state === "started");
  const { text } = ownFile(context.machine.files, context);
  const { isPending, failing, excused } = pluginTrial(edit, context.handle.plugins ?? [], alerts);
  return {
    isWritten: edited(text, edit, context.directories.ha) === text,
    isInEffect: isInEffect(edit, context),
    deadMs: context.model().timings.deadMs,
    daemon: identity(context).daemon,
    ...replacement(context).latest,
    hasAdopted: nodes.some(({ name, reason }) => name === self && reason === "continued"),
    groups: running.map(({ key }) => key),
    // A new daemon takes its peers for heard, until they are late.
    isChecked:
      context.machine.clock.nowMs() - identity(context).knownSinceMs > context.model().timings.warnMs &&
      !isPending &&
      running.every(({ resources }) => resources.every(({ state }) => state !== "unknown")),
    hears: peersOf(context),
    failing,
    hindered: policy.groups.flatMap(({ key, resources, obstacles = [] }) =>
      obstacles.some(({ node }) => node === self) && !resources.some(({ agent }) => excused.includes(agent))
        ? key
        : [],
    ),
  };
}
