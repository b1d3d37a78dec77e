// The handover of a group and the trial of its new resources take turns. Each keeps the group served, but together they would not: the next node
// cannot prepare the group behind a resource that may not work.
import type { Clock, OperatorRequest, PolicyView } from "@systole/core/ports";
import { pause, timeLimit } from "../../kit/time.js";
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
  for (;;) {
    const moving = view().handovers?.find((group) => touched.includes(group));
    if (moving === undefined || signal.aborted) return moving;
    await pause(clock, LOOK_EVERY_MS, signal);
  }
}

/** Waits for all groups, whichever the request names: rules can take others along. */
export async function awaitTrials(
  clock: Clock,
  request: OperatorRequest,
  view: () => PolicyView,
): Promise<void> {
  if (!MOVING.includes((request.kind === "record" ? request.change : request).kind)) return;
  const limit = timeLimit(clock, TRIAL_MS);
  while (view().trials !== undefined && !limit.aborted) await pause(clock, LOOK_EVERY_MS, limit);
}
