// The check of the fence devices for `systole doctor`.
import type { Finding } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import type { ControlResponse } from "../../node/control/answer-schema.js";
import { askReading } from "../../node/control/control-client.js";
import { type FenceDocumentOf, WATCHDOG } from "../../node/control/fence-document.js";
import { newFinding } from "../../node/problems/problems.js";

/** Devices that do not answer now, have failed at their last use, or were never used by this node. */
function fenceFindings(
  { devices, nodes }: FenceDocumentOf<"list">,
  { records }: FenceDocumentOf<"history">,
): readonly Finding[] {
  const steps = records.flatMap((record) =>
    record.steps.map((step) => ({ ...step, atWallMs: record.atWallMs })),
  );
  return devices.flatMap(({ name, problem }) => {
    const node = nodes.find(({ levels }) => levels.flat().includes(name))?.node ?? "NODE";
    const known = { device: name, node };
    if (problem !== undefined)
      return newFinding("fence-device-silent", [name], { ...known, reason: problem });
    // It has no steps.
    if (name === WATCHDOG) return [];
    const last = steps.findLast(({ device }) => device === name);
    if (last === undefined) return newFinding("fence-device-untried", [name], known);
    const { ok, atWallMs, reason = "it gave no reason" } = last;
    const day = new Date(atWallMs).toISOString().slice(0, 10);
    return ok ? [] : newFinding("fence-device-failed", [name], { ...known, day, reason });
  });
}

/** Every fence device has ten seconds for its list. */
const FENCING_MS = 30_000;

export async function deviceFindings(machine: Machine, runDirectory: string): Promise<readonly Finding[]> {
  const ask = (command: "fence-list" | "fence-history"): Promise<ControlResponse> =>
    askReading(machine, runDirectory, { command }, { timeoutMs: FENCING_MS });
  const [list, history] = await Promise.all([ask("fence-list"), ask("fence-history")]);
  if (list.ok && list.fence?.kind === "list" && history.ok && history.fence?.kind === "history")
    return fenceFindings(list.fence, history.fence);
  const reason = list.reason ?? history.reason ?? "the daemon sent an empty answer";
  const advice = "Run `systole fence list` on this node.";
  const finding = newFinding("fence-device-silent", [], { device: "", node: "", reason, advice });
  return [{ ...finding, text: `The fence devices were not checked. Reason: ${reason}.` }];
}
