// Adds a witness to nodes that share no configuration, such as those with heartbeat's files. Each edits its own systole.yaml and replaces its daemon, one
// after the other. Nothing is undone: the nodes understand each other at every step, and a second run goes on where the first has ended.
import type { Answer } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { pause, timeLimit } from "../../kit/time.js";
import type { OperateOptions } from "../../node/control/operate.js";
import { askNode, unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { StepFailure, inSteps } from "../../node/peers/every-node.js";
import type { WitnessEdit } from "../../node/reconfigure/quorum-edits.js";
import type { WitnessQuestion } from "./witness-service.js";

const LOOK_EVERY_MS = 500;

interface EachNodeOptions extends OperateOptions {
  readonly beforeChange: () => Promise<void>;
  readonly show: (progress: string) => void;
}

export function editEachNode(
  machine: Machine,
  edit: WitnessEdit,
  nodes: readonly string[],
  options: EachNodeOptions,
): Promise<Answer> {
  const { runDir, timeout, beforeChange, show } = options;
  const question: WitnessQuestion = { ask: "use", edit };
  const isUsed = async (node: string): Promise<boolean | undefined> => {
    const answer = await unlessDaemonIsDown(
      askNode(machine, runDir, node, "witness", question, Math.ceil(timeout * 1000)),
    );
    if (answer?.ok === false && answer.code === "failed") throw new StepFailure(`${node}: ${answer.reason}`);
    return answer?.ok === true ? answer.value === true : undefined;
  };
  return inSteps(async (begin) => {
    await beforeChange();
    let changed = false;
    for (const node of nodes) {
      if ((await isUsed(node)) === true) continue;
      begin();
      changed = true;
      const limit = timeLimit(machine.clock, timeout * 1000);
      do {
        await pause(machine.clock, LOOK_EVERY_MS);
        if (limit.aborted)
          throw new StepFailure(`the new daemon of ${node} does not answer; its log has the reason`);
      } while ((await isUsed(node)) !== true);
      show(`${node} uses the new settings`);
    }
    return { ok: true, reason: "", changed };
  });
}
