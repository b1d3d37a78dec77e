// `systole keys seal`: takes all nodes to the mode enforce. No node takes a step before all have taken the one before, so they understand each other
// wherever the job is interrupted.
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { printResult, type OperateOptions } from "../../node/control/operate.js";
import { askEveryNode, inSteps, type Procedure, StepFailure } from "../../node/peers/every-node.js";
import { loadProcedures } from "../jobs/index.js";
import { MODES, Sealing, type SealingQuestion } from "./sealing-service.js";
import type { TrustQuestion } from "./trusted-keys.js";

export function seal(machine: Machine, options: OperateOptions, terminal: Terminal): Promise<number> {
  const work = () => keyJob(machine, "change to sealed frames", "keys seal", options, terminal);
  return printResult(machine.clock, "keys seal", work, options, terminal);
}

/** The first question finds nodes that are absent, or too old for these jobs. */
export function keyJob(
  machine: Machine,
  name: string,
  command: string,
  options: OperateOptions,
  terminal: Terminal,
): Promise<Answer> {
  return inSteps(async () => {
    await askSealing(machine, { ask: "state" }, options);
    return (await loadProcedures()).runProcedure(machine, name, command, options, terminal);
  });
}

export function askSealing(
  machine: Machine,
  question: SealingQuestion,
  { runDir, timeoutMs }: { readonly runDir: string; readonly timeoutMs?: number },
): Promise<ReadonlyMap<string, Sealing>> {
  return askEveryNode(machine, runDir, "sealing", question, Sealing, { timeoutMs });
}

export const sealAll: Procedure = async (run) => {
  refuseRevoked(await askSealing(run.machine, { ask: "check" }, run));
  await run.announce("each node gets a key, and those of the others");
  const nodes = await askSealing(run.machine, { ask: "make-key" }, run);
  const answers = [...nodes.values()];
  await exchangeKeys(run.machine, nodes, run.runDir);
  for (const mode of MODES.slice(1)) {
    await run.announce(`each node goes at least to the mode ${mode}`);
    answers.push(...(await askSealing(run.machine, { ask: "raise", mode }, run)).values());
  }
  const changed = answers.some((answer) => answer.changed);
  const names = [...nodes.keys()].toSorted().join(", ");
  const reason = `${names} send and accept only encrypted packets ${changed ? "now" : "already"}`;
  return { reason, changed };
};

function refuseRevoked(nodes: ReadonlyMap<string, Sealing>): void {
  const revoked = new Set([...nodes.values()].flatMap((one) => one.revoked));
  for (const [node, { keys }] of nodes)
    if (keys.some((key) => revoked.has(key)))
      throw new StepFailure(`the key of ${node} is revoked; run \`systole keys new --replace\` there`);
}

/** A node in the mode enforce has answered, so it has the keys. */
async function exchangeKeys(
  machine: Machine,
  all: ReadonlyMap<string, Sealing>,
  runDir: string,
): Promise<void> {
  for (const [node, { keys }] of all) {
    const nodes = [...all].flatMap(([other, { mode }]) =>
      other === node || mode === "enforce" ? [] : other,
    );
    const question: TrustQuestion = { ask: "trust", node, keys };
    if (nodes.length > 0)
      await askEveryNode(machine, runDir, "trusted-keys", question, v.boolean(), { nodes });
  }
}
