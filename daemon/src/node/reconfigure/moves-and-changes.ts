// The handover of a group and the trial of its new resources take turns. Each keeps the group served, but together they would not: the next node
// cannot prepare the group behind a resource that may not work.
import type { Clock, OperatorRequest, PolicyView } from "@systole/core/ports";
import { pauseWhile, timeLimit } from "../../kit/time.js";
import type { GroupChange } from "./group-changes.js";

const LOOK_EVERY_MS = 100;
/** @limit Resources: Time for which `move`, `ban`, `clear`, `standby` and `stop` wait for the trial of a change. The command goes on. */
const TRIAL_MS = 30_000;
const MOVING = ["move", "wish", "revoke", "clear", "mode", "standby", "takeover", "stop"];

/** Returns a changed group that is still being handed over when `signal` aborts. */
export async function awaitHandovers(
  clock: Clock,
  changes: readonly GroupChange[],
  view: () => PolicyView,
  signal: AbortSignal,
): Promise<string | undefined> {
  const touched = changes
    .filter(({ kind, stops, starts }) => kind === "changed" && stops.length + starts.length > 0)
    .map(({ group, before = group }) => before);
  if (touched.length === 0) return undefined;
  const moving = (): string | undefined => view().handovers?.find((group) => touched.includes(group));
  await pauseWhile(clock, () => moving() !== undefined, LOOK_EVERY_MS, signal);
  return moving();
}

/** Waits for all groups, whichever the request names: rules can take others along. */
export async function awaitTrials(
  clock: Clock,
  request: OperatorRequest,
  view: () => PolicyView,
): Promise<void> {
  if (!MOVING.includes((request.kind === "record" ? request.change : request).kind)) return;
  await pauseWhile(clock, () => view().trials !== undefined, LOOK_EVERY_MS, timeLimit(clock, TRIAL_MS));
}
