// `systole keys rotate`: replaces the key of this node, those of all nodes, or the key that all nodes share.
import { errorText } from "@systole/core/errors";
import { unknownOutcome } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import type { KeyDocument } from "../../node/control/answer-schema.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askDaemon } from "../../node/control/control-client.js";
import { failureOf, printResult, type OperateOptions } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { type Procedure, StepFailure } from "../../node/peers/every-node.js";
import { describeStep } from "./key-status.js";
import { askSealing, keyJob } from "./seal.js";

export interface RotateOptions extends OperateOptions {
  readonly all?: boolean;
}

const ASK_TIMEOUT_MS = 5000;
const LOOK_EVERY_MS = 200;
const NOT_FINISHED: Answer = {
  ok: false,
  reason: "not finished in time; the daemon continues, and `systole keys status` shows the progress",
  mayStillHappen: true,
};

export function rotateKey(machine: Machine, options: RotateOptions, terminal: Terminal): Promise<number> {
  const show = (step: string): void => void (options.json === true || terminal.out.write(`${step}\n`));
  const rotate = async (): Promise<Answer> => {
    if ((await ownKeys(machine, options)) === undefined)
      return keyJob(machine, "rotation of the shared key", "keys rotate", options, terminal);
    return options.all === true
      ? keyJob(machine, "rotation of all keys", "keys rotate --all", options, terminal)
      : rotateOwn(machine, options, show);
  };
  return printResult(machine.clock, "keys rotate", rotate, options, terminal);
}

/** Shows each step when it is reached, and resolves when the old key is removed. */
async function rotateOwn(
  machine: Machine,
  options: OperateOptions,
  show: (step: string) => void,
): Promise<Answer> {
  const path = controlSocketPath(options.runDir);
  const begun = await askDaemon(
    machine,
    path,
    { command: "keys-rotate" },
    { timeoutMs: ASK_TIMEOUT_MS, changes: true },
  );
  if (!begun.ok) return { ...failureOf(begun), changed: false };
  const untilMs = machine.clock.nowMs() + options.timeout * 1000;
  for (let shown = ""; ; await pause(machine.clock, LOOK_EVERY_MS)) {
    const own = await ownKeys(machine, options).catch((error: unknown) => {
      throw unknownOutcome(
        `${errorText(error)}; the rotation has begun, and \`systole keys status\` shows its progress`,
      );
    });
    const step = own === undefined ? shown : describeStep(own);
    if (own?.step === "steady") return { ok: true, reason: step, changed: true };
    if (step !== shown) show((shown = step));
    if (machine.clock.nowMs() >= untilMs) return NOT_FINISHED;
  }
}

/** A rotation that is under way counts as that node's. */
export const rotateAll: Procedure = async (run) => {
  for (const [node, { mode, isCredential }] of await askSealing(run.machine, { ask: "state" }, run)) {
    if (mode === "off")
      throw new StepFailure(`${node} does not encrypt its traffic; run \`systole keys seal\``);
    if (isCredential)
      throw new StepFailure(
        `the key of ${node} is a credential, which Systole cannot change; replace it there, and run \`systole keys rotate\` on each other node`,
      );
  }
  await run.announce("each node makes a new key, and gives it to the others");
  const names = [...(await askSealing(run.machine, { ask: "rotate" }, run)).keys()].toSorted().join(", ");
  for (
    const untilMs = run.machine.clock.nowMs() + run.timeoutMs;
    ;
    await pause(run.machine.clock, LOOK_EVERY_MS)
  ) {
    const nodes = [...(await askSealing(run.machine, { ask: "state" }, run)).values()];
    if (!nodes.some(({ isRotating }) => isRotating))
      return { reason: `done: ${names} have new keys`, changed: true };
    if (run.machine.clock.nowMs() >= untilMs) throw new StepFailure(NOT_FINISHED.reason);
  }
};

/** Undefined: frames are only signed. */
async function ownKeys(
  machine: Machine,
  { runDir }: OperateOptions,
): Promise<KeyDocument["own"] | undefined> {
  const answer = await askDaemon(
    machine,
    controlSocketPath(runDir),
    { command: "keys" },
    { timeoutMs: ASK_TIMEOUT_MS },
  );
  return answer.ok ? answer.keys?.own : undefined;
}
