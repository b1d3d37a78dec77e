// Asks an agent whether a resource that is stopped could start on this node.
import { errorText, timeLimit, waitFor } from "../ports/index.js";
import type { Target } from "./agent-operations.js";
import { agentText } from "./agent-text.js";

const ANSWER_WITHIN_MS = 20_000;

/** Uses `test` if the agent has it, because `validate` also names faults that do not prevent a start. Undefined: no answer in time. Never rejects. */
export async function startProblemOf(
  { agent, spec }: Target,
  ...within: readonly AbortSignal[]
): Promise<{ readonly reason: string | undefined } | undefined> {
  const signal = timeLimit(ANSWER_WITHIN_MS, ...within);
  const ask = async (): Promise<unknown> =>
    agent.test === undefined ? (await agent.validate(spec, signal))[0] : agent.test(spec, signal);
  const reason = await waitFor(ask().catch(errorText), { signal });
  return signal.aborted
    ? undefined
    : { reason: typeof reason === "string" ? agentText(reason, spec) : undefined };
}
