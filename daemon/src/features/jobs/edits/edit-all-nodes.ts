// Starts the job that makes a named edit in the systole.yaml of all nodes, and follows it. The nodes do the work, so the command may end at any time.
import type { Machine } from "../../../kit/machine.js";
import type { Answer } from "../../../node/control/cluster-handle.js";
import { type Author, newAuthor } from "../../../node/control/author.js";
import { checked } from "../../../node/control/call-answers.js";
import { ownStatus } from "../../../node/control/control-client.js";
import { askNode } from "../../../node/peers/ask-nodes.js";
import { askEveryNode, inSteps, StepFailure } from "../../../node/peers/every-node.js";
import { editOrder } from "../job.js";
import { askThrough, JobClient } from "../job-client.js";
import type { Commit } from "./commit-steps.js";
import { EditState } from "./edit-service.js";
import type { EditExtras } from "./edit-steps.js";
import { edited, type NamedEdit } from "./named-edits.js";
import { Running } from "./settings-service.js";
import { changesBetween } from "../../../node/reconfigure/start-settings.js";

export interface RollingEditOptions {
  readonly runDir: string;
  /** Seconds that each node may take. */
  readonly timeout: number;
  /** Default: all, and all must be there. */
  readonly nodes?: readonly string[] | undefined;
  /** Go on although a new daemon may be too late to adopt the groups. */
  readonly force?: boolean | undefined;
  /** Called when every node has accepted the edit, and at least one needs it. May throw `StepFailure`. */
  readonly beforeChange?: () => Promise<void>;
  readonly show?: (progress: string) => void;
  /** A second edit, which begins when all nodes have the first. */
  readonly next?: NamedEdit;
  /** Default: the user of this process. */
  readonly author?: Author | undefined;
  /** The cluster has the change already, so it is not logged again. */
  readonly isCatchingUp?: boolean;
  /** What the record gets. Default: the edit, if the nodes share a configuration. */
  readonly commit?: Commit | undefined;
}

/** That of the default preset. With less, a new daemon is rarely up before its peers give up on it. */
const LEAST_DEAD_MS = 2000;

export function requireTimeToAdopt(deadMs: number, { force }: Pick<RollingEditOptions, "force">): void {
  if (force !== true && deadMs < LEAST_DEAD_MS)
    throw new StepFailure(
      `with a deadtime below ${LEAST_DEAD_MS / 1000} s a new daemon may be too late to adopt the groups; raise it, or add --force if they may restart`,
    );
}

/** Returns the nodes that need the edit, in the order of their turns. Throws `StepFailure` if one refuses. */
async function checkEdit(
  machine: Machine,
  edit: NamedEdit,
  options: RollingEditOptions,
): Promise<readonly string[]> {
  const { runDir, nodes, timeout } = options;
  const asked = { nodes, timeoutMs: Math.ceil(timeout * 1000) };
  const states = await askEveryNode(
    machine,
    runDir,
    "rolling-edit",
    { ask: "check", edit, shared: options.commit?.text },
    EditState,
    asked,
  );
  const due = [...states].filter(([, { isWritten, isInEffect }]) => !isWritten || !isInEffect);
  for (const [, { deadMs }] of due) requireTimeToAdopt(deadMs, options);
  // A fault shows first on a node that serves little. Among equal nodes this one is last.
  return due
    .toReversed()
    .toSorted(([, one], [, other]) => one.groups.length - other.groups.length)
    .map(([node]) => node);
}

/** Resolves when all daemons use the edit. After a failure the nodes get their former settings and a new daemon again. */
export function editAllNodes(
  machine: Machine,
  edit: NamedEdit,
  options: RollingEditOptions,
): Promise<Answer> {
  return inSteps(async (begin) => {
    const turns = await checkEdit(machine, edit, options);
    if (turns.length === 0 && options.commit === undefined)
      return { ok: true, reason: "every node has these settings already", changed: false };
    await options.beforeChange?.();
    const { node } = (await ownStatus(machine, options.runDir)).status;
    const jobs = new JobClient(machine, askThrough(machine, options.runDir));
    const how = { turns, force: options.force === true, needsAll: options.nodes === undefined };
    const more: EditExtras = { next: options.next, ...(await recordsOf(machine, edit, options, node)) };
    const order = editOrder({
      edit,
      ...JSON.parse(JSON.stringify(more)),
      nodeMs: Math.ceil(options.timeout * 1000),
      ...how,
    });
    const begun = await jobs.begin({ order, by: node, node, ignore: [] });
    if (typeof begun === "string") throw new StepFailure(begun);
    begin();
    const write = (lines: string): void =>
      lines
        .split("\n")
        .slice(0, -1)
        .forEach((line) => options.show?.(line));
    const {
      state,
      step,
      result,
      problem = "an operator has abandoned the change",
    } = await jobs.follow(begun, node, { write });
    if (state === "done")
      return { ok: true, reason: result?.reason || "every node uses the new settings", changed: true };
    if (state === "refused" || step === "undone") return { ok: false, reason: problem, changed: false };
    return { ok: false, reason: problem, changed: true, mayStillHappen: true };
  });
}

/** The entry for the history, and the commit. Nodes that accept no configuration from others have neither. */
async function recordsOf(
  machine: Machine,
  edit: NamedEdit,
  { runDir, next, isCatchingUp, commit, author = newAuthor(machine) }: RollingEditOptions,
  node: string,
): Promise<EditExtras> {
  const own = checked(await askNode(machine, runDir, node, "settings", { ask: "text" }), Running);
  if (isCatchingUp === true || !own.ok) return {};
  const { text, haDir, recorded = "nothing" } = own.value;
  const after = [edit, next ?? []].flat().reduce((before, one) => edited(before, one, haDir), text);
  // With `--overwrite` this node may have the values already.
  const settings =
    edit.name === "settings" && next === undefined
      ? edit.changes
      : changesBetween(machine.installation, text, after);
  const ofEdit = recorded === "nothing" ? undefined : { text: after, base: text, how: { author, settings } };
  return { change: { ...author, node, part: "start", settings }, commit: commit ?? ofEdit };
}
