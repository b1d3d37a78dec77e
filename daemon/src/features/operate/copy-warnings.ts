// Asks the plugin `sync` what the next node would lack, for a command that is about to move groups.
import { HANDOVER_WAIT_MS } from "@systole/core";
import { array, string } from "valibot";
import type { Machine } from "../../kit/machine.js";
import { checked } from "../../node/control/call-answers.js";
import { askNode } from "../../node/peers/ask-nodes.js";

/** Empty if the daemon has no such plugin. */
export async function copyWarnings(
  machine: Machine,
  runDir: string,
  self: string,
  groups: readonly string[],
): Promise<readonly string[]> {
  const question = { ask: "await", groups: [...groups] };
  const asked = await askNode(machine, runDir, self, "sync", question, 2 * HANDOVER_WAIT_MS).catch(
    () => undefined,
  );
  const answer = asked && checked(asked, array(string()));
  return answer?.ok ? answer.value : [];
}
