// The worker's part in an edit of all nodes. One worker asks each node in turn; if its own node is lost, that of another node begins again.
//
//   step    the worker                                                                      next
//   check   commits the bridge, if there is one. The command has asked every node           make; undo
//   make    has each node edit its file and replace its daemon, and examines the new one    commit; undo
//   commit  writes the whole new configuration to the cluster record                        done; undo
//   undo    has the nodes go back, in the reverse order                                     failed
//
// Timings that change much take a second edit, with the steps make-next and undo-next.
//
// Invariant: one daemon is replaced at a time, and the next only when that one has its groups and hears the peers that it heard before,
// and the standbys of replicated resources follow.
import { errorText } from "@systole/core/errors";
import * as v from "valibot";
import { refusal } from "../../../kit/exit-codes.js";
import { askNodes } from "../../../node/peers/ask-nodes.js";
import { askEveryNode } from "../../../node/peers/every-node.js";
import { LoggedChange } from "../../../node/reconfigure/change-log.js";
import { pluginChanges } from "../../../node/reconfigure/plugin-changes.js";
import { shortfallOf } from "../../../node/status/replication.js";
import type { StatusDocument } from "../../../node/status/status-schema.js";
import { type EditOrder, JOB_LIMITS } from "../job.js";
import type { Steps, Transition, Worker } from "../worker.js";
import { Commit, commitShared } from "./commit-steps.js";
import { EditState, type EditQuestion } from "./edit-service.js";
import { NamedEdit } from "./named-edits.js";

const LOOK_EVERY_MS = 200;
const LOOK_TIMEOUT_MS = 2000;
/** A daemon that does not answer after this time has not started, or is not heard. */
const START_MS = 30_000;

/** The further fields of an `EditOrder`. `change`: what the nodes log at the end. */
const EditExtras = v.object({
  next: v.optional(NamedEdit),
  /** Absent: the nodes share no configuration, or the record has the edit. */
  commit: v.optional(Commit),
  change: v.optional(v.omit(LoggedChange, ["atMs"])),
});
export type EditExtras = v.InferOutput<typeof EditExtras>;

export function editSteps(worker: Worker, order: EditOrder): Steps {
  const [edit, extras] = [v.parse(NamedEdit, order.edit), v.parse(EditExtras, order)];
  const { next, commit } = extras;
  const cross = async (base: string | undefined, text: string | undefined): Promise<string | undefined> => {
    if (commit === undefined || base === undefined || text === undefined) return undefined;
    const { ok, reason } = await commitShared(
      worker,
      { text, base, how: { ...commit.how, settings: [], files: {} } },
      order.nodeMs,
    );
    return ok ? undefined : reason;
  };
  const end = async (): Promise<Transition> => {
    const answer =
      commit && (await commitShared(worker, { ...commit, base: commit.bridge ?? commit.base }, order.nodeMs));
    const { ok = true, reason = "", mayStillHappen = false } = answer ?? {};
    if (!ok && !mayStillHappen) return { step: next ? "undo-next" : "undo", problem: reason };
    await log(worker, next ?? edit, extras);
    // After an unknown outcome each node goes by the record.
    return ok
      ? { state: "done", result: { reason: reason.slice(0, JOB_LIMITS.problemLength), changed: true } }
      : { state: "failed", problem: reason };
  };
  const made = async (): Promise<Transition> => (commit ? { step: "commit" } : end());
  const attempt = (one: NamedEdit, then: () => Promise<Transition>, step: string): Promise<Transition> =>
    make(worker, order, { ask: "make", edit: one, isOnTrial: commit !== undefined }).then(
      then,
      (error: unknown) => ({ step, problem: errorText(error) }),
    );
  const halfway = "the nodes have timings between the old and the new ones, which go with both";
  return {
    async check() {
      const problem = await cross(commit?.base, commit?.bridge);
      return problem === undefined ? { step: "make" } : { step: "undo", problem };
    },
    make: () => attempt(edit, next ? async () => ({ step: "make-next", line: halfway }) : made, "undo"),
    commit: end,
    async undo() {
      const undone = await undo(worker, order, edit, commit?.text);
      const left = undone.step === "undone" ? await cross(commit?.bridge, commit?.base) : undefined;
      return left === undefined
        ? undone
        : { state: "failed", problem: `${undone.problem}, but not that of the nodes and groups: ${left}` };
    },
    ...(next && {
      "make-next": () => attempt(next, made, "undo-next"),
      "undo-next": async () => {
        const { problem } = await undo(worker, order, next);
        return { state: "failed", problem: `${problem}; ${halfway}` };
      },
    }),
  };
}

/** Writes the entry of the history. */
async function log(
  { host: { machine, runDir } }: Worker,
  edit: NamedEdit,
  { change: entry }: EditExtras,
): Promise<void> {
  if (entry === undefined) return;
  const states = await askNodes(machine, runDir, "rolling-edit", { ask: "state", edit });
  const nodes = states.flatMap((one) =>
    one.ok && v.is(EditState, one.value) && one.value.isInEffect ? one.node : [],
  );
  if (nodes.length > 0) await askNodes(machine, runDir, "settings", { ask: "log", change: entry }, { nodes });
}

async function make(worker: Worker, order: EditOrder, question: EditQuestion): Promise<void> {
  for (const node of order.turns) {
    // Such a node catches up when it is back.
    if (!order.needsAll && (await isLost(worker, node))) continue;
    let replication: StatusDocument["replication"];
    await worker.retry(async () => void ({ replication } = await worker.status()), START_MS);
    await change(worker, order, node, question);
    const isOfQuorum = changesQuorum(question.edit);
    if (!order.force && question.isOnTrial === true && isOfQuorum)
      await awaitQuorum(worker, node, question.edit);
    // The voters follow a new quorum only when all nodes have it. Until then a node may be unable to ask a witness whose vote a failover needs.
    if (isOfQuorum) replication = replication?.map((one) => ({ ...one, isFailoverSafe: false }));
    if (!order.force) await awaitCopies(worker, order, replication);
    await worker.publish({ line: `${node} uses the new settings` });
  }
}

function changesQuorum(edit: NamedEdit): boolean {
  return (edit.name === "settings" ? edit.changes : []).some(
    (one) => one.path[0] === "quorum" || pluginChanges(one).some(({ use }) => use.includes("quorum")),
  );
}

/** While all nodes are heard no quorum is asked, so one that does not work would show only at the next failure. A new witness needs one lease. */
async function awaitQuorum(worker: Worker, node: string, edit: NamedEdit): Promise<void> {
  await worker.retry(async () => {
    const problem = (await ask(worker, node, { ask: "state", edit, checksQuorum: true }, START_MS))
      ?.quorumProblem;
    return problem && `the quorum would not answer ${node} after a failure: ${problem}`;
  }, START_MS);
}

/** A node that is lost meanwhile does not hold the edit up. */
async function awaitCopies(
  worker: Worker,
  { nodeMs }: EditOrder,
  before: StatusDocument["replication"],
): Promise<void> {
  if (before === undefined) return;
  const heard = before.flatMap(({ copies }) =>
    copies.flatMap(({ node, state }) => (state === "unknown" ? [] : node)),
  );
  await worker.retry(async () => {
    const status = await worker.status();
    const isOneLost = status.nodes.some(({ name, state }) => state === "dead" && heard.includes(name));
    return isOneLost ? undefined : shortfallOf(before, status);
  }, nodeMs);
}

async function undo(worker: Worker, order: EditOrder, edit: NamedEdit, shared?: string): Promise<Transition> {
  const why = worker.job.problem;
  await worker.publish({ line: `the nodes go back: ${why}` });
  const failures: string[] = [];
  for (const node of order.turns.toReversed())
    await change(worker, { ...order, force: true }, node, { ask: "undo", edit, shared }).catch(
      (error: unknown) => failures.push(errorText(error)),
    );
  // Another worker may have ended the job meanwhile.
  await worker.replicate();
  const problem =
    failures.length === 0
      ? `${why}; the edit was undone${edit.name === "settings" && !why?.includes(".former") ? ", and is in systole.yaml.former" : ""}`
      : `${why}; the edit could not be undone everywhere (${failures.join("; ")}); run the command again when all nodes are up`;
  return { state: "failed", step: failures.length === 0 ? "undone" : "undo", problem };
}

async function isLost(worker: Worker, node: string): Promise<boolean> {
  return (await worker.status()).nodes.some(({ name, state }) => name === node && state === "dead");
}

/** Resolves when the node runs with its edited or restored file, and is as fit as before. */
async function change(worker: Worker, order: EditOrder, node: string, question: EditQuestion): Promise<void> {
  let before: EditState | undefined;
  await worker.retry(async () => void (before = await ask(worker, node, question, START_MS)), START_MS);
  if (before === undefined || before.isCommitted || before.isInEffect === (question.ask === "make")) return;
  const after = await successorOf(worker, order, node, before, question.edit);
  if (order.force) return;
  if (!after.hasAdopted)
    throw refusal(`the new daemon of ${node} started too late to adopt its groups; raise deadtime`);
  const stopped = before.groups.filter((group) => !after.groups.includes(group));
  if (stopped.length > 0)
    throw refusal(`${stopped.join(", ")} did not keep running on ${node}; \`systole events\` shows why`);
  const [, fault] =
    Object.entries(after.failing ?? {}).find(([plugin]) => before?.failing?.[plugin] === undefined) ?? [];
  if (fault !== undefined) throw refusal(`on ${node}, ${fault}`);
  const hindered = after.hindered?.filter((group) => before?.hindered?.includes(group) === false) ?? [];
  if (hindered.length > 0)
    throw refusal(`${node} cannot serve ${hindered.join(", ")} with it; \`systole events\` shows why`);
}

async function successorOf(
  worker: Worker,
  order: EditOrder,
  node: string,
  before: EditState,
  edit: NamedEdit,
): Promise<EditState> {
  const { clock } = worker.jobs;
  const untilMs = clock.nowMs() + order.nodeMs;
  let [heardAtMs, problem] = [
    clock.nowMs(),
    `the new daemon of ${node} has not started, or is not heard; its log has the reason`,
  ];
  while (clock.nowMs() < Math.min(untilMs, heardAtMs + START_MS)) {
    await worker.jobs.pause(LOOK_EVERY_MS);
    // No daemon answers while it is replaced.
    const state = await ask(worker, node, { ask: "state", edit }, LOOK_TIMEOUT_MS).catch(() => undefined);
    if (state?.refusal !== undefined)
      throw refusal(`the daemon of ${node} cannot be replaced: ${state.refusal}`);
    if (state === undefined) continue;
    const isNew = state.daemon !== before.daemon;
    if (isNew && state.isInEffect === before.isInEffect)
      throw refusal(`${node} heard no peer with it, and has gone back by itself`);
    const unheard = order.force ? [] : before.hears.filter((peer) => !state.hears.includes(peer));
    if (isNew && state.isChecked && unheard.length === 0) return state;
    if (isNew && unheard.length > 0) problem = `${node} and ${unheard.join(", ")} no longer hear each other`;
    else heardAtMs = clock.nowMs();
  }
  throw refusal(problem);
}

async function ask(
  worker: Worker,
  node: string,
  question: EditQuestion,
  timeoutMs: number,
): Promise<EditState | undefined> {
  const states = await askEveryNode(worker.machine, worker.host.runDir, "rolling-edit", question, EditState, {
    nodes: [node],
    timeoutMs,
  });
  return states.get(node);
}
