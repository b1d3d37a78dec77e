// How a command asks the daemon of this machine what it would cost to take nodes away.
import type { Loss } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { type Output, sanitize } from "../../kit/terminal.js";
import type { StatusDocument } from "../status/status-schema.js";
import { askNode, unlessDaemonIsDown } from "./ask-nodes.js";
import type { Cost } from "./forecast-service.js";

/** Undefined: the daemon does not answer, or runs beside heartbeat. */
export async function askCosts(
  machine: Machine,
  runDirectory: string,
  self: string,
  losses: readonly Loss[],
): Promise<readonly Cost[] | undefined> {
  const answer = await unlessDaemonIsDown(askNode(machine, runDirectory, self, "forecast", losses));
  return answer?.ok === true ? ((answer.value as readonly Cost[] | null) ?? undefined) : undefined;
}

/** Why a command must not delete nodes without the operator's consent to a loss. Undefined: the forecast says that no commit would be lost. */
export function commitsAtStake(
  costs: readonly Cost[] | undefined,
  { replication = [] }: Pick<StatusDocument, "replication">,
): string | undefined {
  if (costs === undefined)
    return replication.length === 0 ? undefined : "the daemon cannot tell whether commits would be lost";
  return costs.flatMap(({ of, text }) => (of === "commits" ? text : [])).join("; ") || undefined;
}

export function warnOf(costs: readonly Pick<Cost, "text">[] | undefined, err: Output): void {
  for (const { text } of costs ?? []) err.write(`warning: ${sanitize(text)}\n`);
}
