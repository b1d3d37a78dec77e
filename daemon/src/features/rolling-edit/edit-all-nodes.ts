// Makes a named edit in the systole.yaml of all nodes, and replaces one daemon after the other. It runs in a command, because the daemon of this
// machine is replaced too. An interrupted run leaves each node with or without the edit, and the next run finishes it.
import { setTimeout as pause } from "node:timers/promises";
import { errorText } from "@systole/core/errors";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askEveryNode, inSteps, StepFailure } from "../../node/peers/every-node.js";
import { EditState, type EditQuestion } from "./edit-service.js";
import type { NamedEdit } from "./named-edits.js";

export interface RollingEditOptions {
  readonly runDir: string;
  /** Seconds that each node may take. */
  readonly timeout: number;
  /** Default: all. */
  readonly nodes?: readonly string[];
  /** Go on although a new daemon may be too late to adopt the groups. */
  readonly force?: boolean | undefined;
  /** Called when every node has accepted the edit, and at least one needs it. May throw `StepFailure`. */
  readonly beforeChange?: () => Promise<void>;
  readonly show?: (progress: string) => void;
}

/** That of the default preset. With less, a new daemon is rarely up before its peers give up on it. */
const LEAST_DEAD_MS = 2000;
const LOOK_EVERY_MS = 200;
const LOOK_TIMEOUT_MS = 2000;
/** A daemon that does not answer after this time has not started. */
const START_MS = 30_000;

/** Resolves when all daemons use the edit. After a failure the nodes that this call has changed get their former file and a new daemon again. */
export function editAllNodes(edit: NamedEdit, options: RollingEditOptions): Promise<Answer> {
  return inSteps(async () => {
    const states = await ask({ ask: "check", edit }, options.nodes, options);
    // A fault shows first on a node that serves little.
    const due = [...states]
      .filter(([, { isWritten, isInEffect }]) => !isWritten || !isInEffect)
      .toSorted(([, one], [, other]) => one.groups.length - other.groups.length);
    if (due.length === 0)
      return { ok: true, reason: "every node has these settings already", changed: false };
    if (options.force !== true && due.some(([, { deadMs }]) => deadMs < LEAST_DEAD_MS))
      throw new StepFailure(
        `with a deadtime below ${LEAST_DEAD_MS / 1000} s a new daemon may be too late to adopt the groups; raise it, or add --force if they may restart`,
      );
    await options.beforeChange?.();
    const touched: string[] = [];
    try {
      for (const [node, { isInEffect }] of due) {
        if (!isInEffect) touched.unshift(node);
        await change(node, { ask: "make", edit }, options);
        options.show?.(`${node} uses the new settings`);
      }
    } catch (error) {
      return undone(errorText(error), touched, edit, options);
    }
    return { ok: true, reason: "every node uses the new settings", changed: true };
  });
}

async function undone(
  why: string,
  nodes: readonly string[],
  edit: NamedEdit,
  options: RollingEditOptions,
): Promise<Answer> {
  const failures: string[] = [];
  for (const node of nodes)
    await change(node, { ask: "undo", edit }, { ...options, force: true }).catch((error: unknown) =>
      failures.push(errorText(error)),
    );
  if (failures.length === 0) return { ok: false, reason: `${why}; the edit was undone`, changed: false };
  const reason = `${why}; the edit could not be undone everywhere (${failures.join("; ")}); run the command again when all nodes are up`;
  return { ok: false, reason, changed: true, mayStillHappen: true };
}

/** Resolves when the node runs with its edited or restored file, and still has its groups. */
async function change(node: string, question: EditQuestion, options: RollingEditOptions): Promise<void> {
  const before = (await ask(question, [node], options)).get(node);
  if (before === undefined || before.isInEffect === (question.ask === "make")) return;
  const after = await successorOf(node, before, question.edit, options);
  if (options.force === true) return;
  if (!after.hasAdopted)
    throw new StepFailure(`the new daemon of ${node} started too late to adopt its groups; raise deadtime`);
  const stopped = before.groups.filter((group) => !after.groups.includes(group));
  if (stopped.length > 0)
    throw new StepFailure(
      `${stopped.join(", ")} did not keep running on ${node}; \`systole events\` shows why`,
    );
}

async function successorOf(
  node: string,
  before: EditState,
  edit: NamedEdit,
  options: RollingEditOptions,
): Promise<EditState> {
  const untilMs = performance.now() + options.timeout * 1000;
  let heardAtMs = performance.now();
  while (performance.now() < Math.min(untilMs, heardAtMs + START_MS)) {
    await pause(LOOK_EVERY_MS);
    // No daemon answers while it is replaced.
    const state = await ask({ ask: "state", edit }, [node], {
      ...options,
      timeout: LOOK_TIMEOUT_MS / 1000,
    }).then(
      (states) => states.get(node),
      () => undefined,
    );
    if (state === undefined) continue;
    heardAtMs = performance.now();
    if (state.daemon !== before.daemon && state.isChecked) return state;
    if (state.refusal !== undefined)
      throw new StepFailure(`the daemon of ${node} cannot be replaced: ${state.refusal}`);
  }
  throw new StepFailure(`the new daemon of ${node} is not ready in time; its log has the reason`);
}

function ask(
  question: EditQuestion,
  nodes: readonly string[] | undefined,
  { runDir, timeout }: RollingEditOptions,
): Promise<ReadonlyMap<string, EditState>> {
  const timeoutMs = Math.ceil(timeout * 1000);
  return askEveryNode(runDir, "rolling-edit", question, EditState, { nodes, timeoutMs });
}
