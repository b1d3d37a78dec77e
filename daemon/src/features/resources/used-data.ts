// The service `used-data`, by which `add` learns beforehand which nodes have data of a replicated service.
import { errorText, type ReplicatingAgent } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { checked } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import type { Service } from "../../node/peers/service.js";
import { agentCalled, type Proposal } from "../../node/plugins/standalone-setup.js";

const ASK_MS = 30_000;

const Texts = v.record(v.string(), v.string());
const Question = v.object({ agent: v.string(), name: v.string(), parameters: Texts, parameterFiles: Texts });
type Question = v.InferOutput<typeof Question>;
/** `isUsed`: users have stored data on the node. `problem`: why it cannot run the service. */
const Found = v.object({ isUsed: v.optional(v.boolean()), problem: v.optional(v.string()) });
export type Found = v.InferOutput<typeof Found>;

export const usedDataService: Service<Question> = {
  input: Question,
  forReaders: () => false,
  answer: async ({ agent: name, ...resource }, { machine, model, signal }): Promise<Found> => {
    const { agent } = (await agentCalled(machine, name, model())) ?? {};
    if (agent?.supports.replication !== true) return { problem: `it has no agent ${name}` };
    const spec = { ...resource, args: [], promotable: { copies: model().nodes.length, promoted: 1 } };
    const limit = timeLimit(machine.clock, ASK_MS, signal);
    const [problem] = await agent.validate(spec, limit).catch((error: unknown) => [errorText(error)]);
    if (problem !== undefined) return { problem };
    const { identity, isUsed } = await (agent as ReplicatingAgent).inspect(spec, limit);
    return { isUsed: identity !== undefined && isUsed !== false };
  },
};

/** Throws unless every node can run the service, and no other data than this node's would be in the way. */
export async function expectOneDatabase(
  machine: Machine,
  { agent, name, parameters }: Proposal,
  parameterFiles: Question["parameterFiles"],
  { runDir, self }: { readonly runDir: string; readonly self: string },
): Promise<void> {
  const question: Question = { agent, name, parameters, parameterFiles };
  const answers = await askNodes(machine, runDir, "used-data", question, { timeoutMs: ASK_MS });
  const found = answers.map((one): [string, Found] => {
    const answer = checked(one, Found);
    return [one.node, answer.ok ? answer.value : { problem: answer.reason }];
  });
  const refusal = refusalOf(name, self, found);
  if (refusal !== undefined) throw new Error(`nothing was changed: ${refusal}`);
}

export function refusalOf(
  name: string,
  self: string,
  found: readonly (readonly [node: string, Found])[],
): string | undefined {
  const unfit = found.find(([, { problem }]) => problem !== undefined);
  if (unfit !== undefined) return `${unfit[0]} cannot run ${name}: ${unfit[1].problem}`;
  const nodes = found.flatMap(([node, { isUsed }]) => (isUsed === true ? node : []));
  // Also copies that `remove` has left: one may have taken writes since, which an election among the others would lose.
  if (nodes.length > 1)
    return `${nodes.join(" and ")} each have data of ${name}; on all but the one whose data counts, stop it and move the data away`;
  if (nodes.length === 0 || nodes.includes(self)) return undefined;
  return `${nodes.join(" or ")} has the data of ${name}; run the command there, so that its configuration is copied too`;
}
