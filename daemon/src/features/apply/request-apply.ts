// How a command has the daemon apply a text, and waits for the result. The daemon may be replaced meanwhile.
import { join } from "node:path";
import { SystoleError, errorText } from "@systole/core/errors";
import { type Terminal, clockText, sanitize } from "@systole/core/text";
import * as v from "valibot";
import { definedFields } from "../../kit/defined-fields.js";
import { EXIT_CODES, exitCodeOf } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { pause } from "../../kit/time.js";
import { type NodeAnswer, checked } from "../../node/control/call-answers.js";
import { ownStatus } from "../../node/control/control-client.js";
import { type OperateOptions, requestOperation } from "../../node/control/operate.js";
import type { Operation } from "../../node/control/protocol.js";
import type { ApplyAnswer } from "../../node/control/cluster-handle.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { StepFailure } from "../../node/peers/every-node.js";
import { InUse, Progress, type Question, SERVICE, Ticket } from "../../node/reconfigure/questions.js";
import { fingerprintOf } from "../../node/reconfigure/start-settings.js";

const PAUSE_MS = 250;
/** The daemon answers when it has examined the revision that it is just taking over. */
const ASK_MS = 60_000;
/** A daemon that has left its state within this time is being replaced. */
const SUCCESSOR_MS = 30_000;
/** The time that each node gets for its new daemon, beside `--timeout`. */
const RESTART_MS = 60_000;

type ApplyRequest = Omit<Extract<Operation, { command: "apply" }>, "command">;

/** Undefined: the node accepts no configuration from others. `waits`: also for a daemon that is being replaced. */
export async function askInUse(machine: Machine, runDir: string, waits = false): Promise<InUse | undefined> {
  for (;;) {
    const answer = await askOwn(machine, runDir, { ask: "in-use" }, InUse, waits);
    if (answer !== undefined) return answer.ok ? answer.value : undefined;
    await pause(machine.clock, PAUSE_MS);
  }
}

export async function requestApply(
  machine: Machine,
  request: ApplyRequest,
  options: OperateOptions,
  terminal: Terminal,
): Promise<ApplyAnswer> {
  const { ticket, ...answer } = await requestOperation(
    machine,
    { command: "apply", ...request },
    options,
    terminal,
  );
  if (!v.is(Ticket, ticket)) return answer;
  const { clock } = machine;
  const shown = new Set<string>();
  const limitMs = options.timeout * 1000 + RESTART_MS;
  let answeredAtMs = clock.nowMs();
  for (let endMs = clock.nowMs() + limitMs; clock.nowMs() < endMs; await pause(clock, PAUSE_MS)) {
    // The daemon may be replaced twice: for the change, and on the way back.
    const asked = await askOwn(machine, options.runDir, { ask: "progress", ticket }, Progress, false).catch(
      () => undefined,
    );
    if (asked !== undefined) answeredAtMs = clock.nowMs();
    if (clock.nowMs() - answeredAtMs > SUCCESSOR_MS) break;
    const { lines = [], answer: result } = asked?.ok === true ? asked.value : {};
    for (const line of lines.filter((one) => !shown.has(one))) {
      shown.add(line);
      endMs = clock.nowMs() + limitMs;
      if (options.json !== true)
        terminal.out.write(`${clockText(clock.wallMs()).slice(0, 8)}  ${sanitize(line)}\n`);
    }
    if (result !== undefined) return definedFields(result);
  }
  const reason =
    "the change is recorded, and its result is not known yet; `systole config history` on any node shows whether it has stayed";
  return { ok: false, reason, mayStillHappen: true };
}

/** Calls `attempt` until no other change has disturbed it, as when a tool runs `systole apply` on all nodes at once. `text`: what it applies. */
export async function inTurn(
  machine: Machine,
  text: string,
  first: InUse,
  { runDir, timeout }: OperateOptions,
  attempt: (inUse: InUse | undefined) => Promise<ApplyAnswer>,
): Promise<ApplyAnswer> {
  const { clock } = machine;
  const endMs = clock.nowMs() + timeout * 1000;
  for (let inUse: InUse | undefined = first; ; inUse = await askInUse(machine, runDir, true)) {
    const { dropped, isChanging = false } = inUse ?? {};
    if (dropped !== undefined && dropped.id !== first.dropped?.id && dropped.source === fingerprintOf(text))
      return {
        ok: false,
        changed: false,
        reason: `the same change was applied on another node, and undone, because ${dropped.why}`,
      };
    const isLast = clock.nowMs() >= endMs;
    const answer =
      !isChanging || isLast
        ? await attempt(inUse).catch(async (error: unknown) => {
            if (isLast || !(await isReplaced(machine, runDir, error))) throw error;
          })
        : undefined;
    if (answer !== undefined && (answer.ok || isLast || answer.isCollision !== true)) return answer;
    await pause(clock, PAUSE_MS + machine.system.randomBytes(1).readUInt8());
  }
}

/** Applies an edit of the current text, which no file has. Throws `StepFailure` if it cannot begin. `beforeChange` is called if there is something to do. */
export async function applyEdit(
  machine: Machine,
  edit: (text: string, haDirectory: string) => string,
  options: OperateOptions & {
    readonly force?: boolean | undefined;
    readonly beforeChange?: () => Promise<void>;
  },
  terminal: Terminal,
): Promise<ApplyAnswer> {
  const { text: before, haDir, revision: base, edited } = await expectInUse(machine, options.runDir);
  const text = orStepFailure(() => edit(before, haDir));
  if (text === before) return { ok: true, reason: "every node has these settings already", changed: false };
  if (edited.length > 0) throw new StepFailure(editedText(edited));
  await options.beforeChange?.();
  const systoleYaml = { path: join(haDir, "systole.yaml"), text };
  return requestApply(machine, { systoleYaml, base, force: options.force }, options, terminal);
}

export const editedText = (paths: readonly string[]): string =>
  `${paths.join(", ")} has errors, or edits that were not applied; \`systole plan\` shows them. Apply or undo them first`;

/** Throws `StepFailure` if the node accepts no configuration from others. */
export async function expectInUse(machine: Machine, runDir: string): Promise<InUse> {
  const answer = await askOwn(machine, runDir, { ask: "in-use" }, InUse, false);
  if (answer?.ok === true) return answer.value;
  throw new StepFailure(`${answer?.reason}, or run \`systole convert\` first`);
}

function orStepFailure(edit: () => string): string {
  try {
    return edit();
  } catch (error) {
    throw new StepFailure(errorText(error));
  }
}

/** Undefined: `waits`, and the daemon is being replaced. */
async function askOwn<Value>(
  machine: Machine,
  runDir: string,
  question: Question,
  schema: v.GenericSchema<unknown, Value>,
  waits: boolean,
): Promise<NodeAnswer<Value> | undefined> {
  try {
    return checked(
      await askNode(
        machine,
        runDir,
        (await ownStatus(machine, runDir)).status.node,
        SERVICE,
        question,
        ASK_MS,
      ),
      schema,
    );
  } catch (error) {
    if (waits && (await isReplaced(machine, runDir, error))) return undefined;
    throw error;
  }
}

/** Whether the error comes from a daemon that is about to have a successor. */
async function isReplaced({ files, clock }: Machine, runDir: string, error: unknown): Promise<boolean> {
  const left = await files.info(join(runDir, "successor.json")).catch(() => undefined);
  const isAway =
    error instanceof SystoleError &&
    error.code.startsWith("CONTROL_") &&
    exitCodeOf(error) !== EXIT_CODES.insufficientPrivileges;
  return isAway && left !== undefined && clock.wallMs() - left.mtimeMs <= SUCCESSOR_MS;
}
