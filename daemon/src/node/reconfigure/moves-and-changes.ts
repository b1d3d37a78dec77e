// A change of a group's resources waits for its handover, because the next node cannot prepare the group behind a resource that may not work.
// In turn, the engine lets a handover wait for the trial of a change.
import type { Clock, PolicyView } from "@systole/core/ports";
import { pauseWhile } from "../../kit/time.js";
import type { GroupChange } from "./group-changes.js";

const LOOK_EVERY_MS = 100;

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
