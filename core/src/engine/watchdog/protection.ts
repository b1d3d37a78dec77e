// Keeps groups from a node that its watchdog does not protect, because the peers would count it as fenced although it still runs them.
import type { GroupMember, GroupSpec, PlacementRules, WatchdogState } from "../../ports/index.js";
import { because, type Reason } from "../reason.js";

export interface Protection {
  readonly hasLease: boolean;
  /** Undefined: the device was not opened yet. */
  readonly watchdog: WatchdogState | undefined;
}

/** Resources that may run on two nodes during a move, such as addresses and web servers, do no harm there after a fault either. */
export function needsFencing({ canHandOver }: GroupMember): boolean {
  return canHandOver !== true;
}

/** Why the group must not run here. Undefined: it may. A group that runs when the lease ends is stopped by isolation. */
export function unprotected(
  group: { readonly needsFencing?: boolean; readonly runningHere: boolean },
  self: string,
  { hasLease, watchdog }: Protection,
): Reason | undefined {
  const lacks = (text: string): Reason => because("fencing", [self], text);
  if (group.needsFencing === true && watchdog?.armed === false) return lacks(notArmed(watchdog.reason));
  if (group.runningHere) return undefined;
  if (!hasLease) return lacks("the peers have not confirmed yet that they reach this node");
  return group.needsFencing === true && watchdog === undefined
    ? lacks("the watchdog is not armed yet")
    : undefined;
}

/** The same as obstacles by resource, so that other nodes get the groups. */
export function watchdogObstacles(
  {
    self,
    groups,
    placement,
  }: {
    readonly self: string;
    readonly groups: readonly GroupSpec[];
    readonly placement?: PlacementRules | undefined;
  },
  { watchdog }: Protection,
): readonly (readonly [string, string])[] {
  if (watchdog?.armed !== false) return [];
  const never = new Set(placement?.groups.flatMap((one) => (one.never?.includes(self) ? one.name : [])));
  return groups
    .filter(({ key, copyOf = key }) => !never.has(copyOf))
    .flatMap(({ resources }) => resources.filter(needsFencing))
    .map(({ name }) => [name, notArmed(watchdog.reason)]);
}

function notArmed(reason: string): string {
  return `the watchdog is not armed (${reason})`;
}
