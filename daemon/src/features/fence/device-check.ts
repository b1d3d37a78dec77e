// The check of the fence devices for `systole doctor`.
import type { Finding } from "@systole/core/ports";
import type { ControlResponse } from "../../node/control/answer-schema.js";
import { askReading } from "../../node/control/control-client.js";
import { type FenceDocumentOf, WATCHDOG } from "../../node/control/fence-document.js";

/** Devices that do not answer now, have failed at their last use, or were never used by this node. */
function fenceFindings(
  { devices, nodes }: FenceDocumentOf<"list">,
  { records }: FenceDocumentOf<"history">,
): readonly Finding[] {
  const steps = records.flatMap((record) =>
    record.steps.map((step) => ({ ...step, atWallMs: record.atWallMs })),
  );
  return devices.flatMap(({ name, problem }) => {
    const finding = { level: "degraded" as const, about: [name] };
    const node = nodes.find(({ levels }) => levels.flat().includes(name))?.node ?? "NODE";
    const test = `\`systole fence test ${node}\``;
    if (problem !== undefined)
      return {
        ...finding,
        name: "fence-device-silent",
        text: `the fence device ${name} does not answer: ${problem}`,
        matters: "a silent node that cannot be fenced keeps its groups from starting elsewhere",
        advice: `check the device, its address and its password, and then run ${test}`,
      };
    // It has no steps.
    if (name === WATCHDOG) return [];
    const last = steps.findLast(({ device }) => device === name);
    if (last === undefined)
      return {
        ...finding,
        name: "fence-device-untried",
        text: `this node has never used the fence device ${name}`,
        matters: "if it does not work, the groups of a silent node do not start elsewhere",
        advice: `run ${test}, which switches nothing; then fence the node once, at a time when it may fail`,
      };
    if (last.ok) return [];
    const day = new Date(last.atWallMs).toISOString().slice(0, 10);
    return {
      ...finding,
      name: "fence-device-failed",
      text: `the fence device ${name} failed at its last use on ${day}: ${last.reason ?? "it gave no reason"}`,
      matters: "if it fails again, the groups of a silent node do not start elsewhere",
      advice: `remove the cause, and run ${test}; the finding ends with the next fence that succeeds, such as a drill's`,
    };
  });
}

/** Every fence device has ten seconds for its list. */
const FENCING_MS = 30_000;

export async function deviceFindings(runDirectory: string): Promise<readonly Finding[]> {
  const ask = (command: "fence-list" | "fence-history"): Promise<ControlResponse> =>
    askReading(runDirectory, { command }, { timeoutMs: FENCING_MS });
  const [list, history] = await Promise.all([ask("fence-list"), ask("fence-history")]);
  if (list.ok && list.fence?.kind === "list" && history.ok && history.fence?.kind === "history")
    return fenceFindings(list.fence, history.fence);
  const reason = list.reason ?? history.reason ?? "the daemon sent an empty answer";
  return [
    {
      level: "degraded",
      name: "fence-device-silent",
      about: [],
      text: `the fence devices were not checked: ${reason}`,
      matters: "a silent node that cannot be fenced keeps its groups from starting elsewhere",
      advice: "run `systole fence list` on this node",
    },
  ];
}
