// Gets new verdicts from the nodes that serve groups.
import type { GroupView } from "@systole/core/ports";
import { askNodes, checked, livingPeers, type Machine } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { addressesOf } from "./examine.js";
import { ReachResult } from "./verdict.js";
import { GROUPS_AT_ONCE, type VerdictQuestion } from "./watch.js";

const CALL_MS = 2000;

export interface Placed {
  readonly group: string;
  readonly owner: string;
}

/** The first groups with an address that are served. */
export function probedAmong(groups: readonly GroupView[], { model }: DaemonContext): readonly Placed[] {
  const placed: Placed[] = [];
  for (const { key: group, owner, state, copyOf } of groups)
    if (
      placed.length < GROUPS_AT_ONCE &&
      owner &&
      state === "started" &&
      !copyOf &&
      addressesOf(group, model()).length > 0
    )
      placed.push({ group, owner });
  return placed;
}

/** Undefined: the node does not say. */
export async function verdictOn(
  { group, owner }: Placed,
  { call }: DaemonContext,
  how: Pick<VerdictQuestion, "by" | "withinMs"> = {},
): Promise<ReachResult | undefined> {
  const question: VerdictQuestion = { ask: "verdict", group, ...how };
  const limit = how.withinMs === undefined ? {} : { timeoutMs: how.withinMs + CALL_MS };
  const answer = checked(await call(owner, "reachability", question, limit), ReachResult);
  return answer.ok ? answer.value : undefined;
}

/** For `systole cleanup`: these groups give their missing ports up, and may return to nodes where they were not reached. `name`: a group or resource; without one, all. */
export async function acceptPorts(name: string | undefined, { handle, call }: DaemonContext): Promise<void> {
  const status = handle.status();
  const meant = status.policy.groups.filter(
    ({ key, resources }) => key === (name ?? key) || resources.some((one) => one.name === name),
  );
  const question = { ask: "note", ports: Object.fromEntries(meant.map(({ key }) => [key, []])) };
  await Promise.all(
    [status.self, ...livingPeers(status)].map((node) => call(node, "reachability", question)),
  );
}

/** A warning for each group that this new node does not reach. */
export async function warningsFor(node: string, context: DaemonContext): Promise<string[]> {
  const placed = probedAmong(context.handle.status().policy.groups, context);
  const verdicts = await Promise.all(placed.map((one) => verdictOn(one, context, { by: node })));
  return verdicts.flatMap((verdict, at) => warningOf(placed[at]?.group ?? "", verdict) ?? []);
}

/** For a command: a warning if the services of a group listen, but not on its addresses. */
export async function whyNotListening(
  machine: Machine,
  runDir: string,
  group: string,
): Promise<string | undefined> {
  const answers = await askNodes(machine, runDir, "reachability", { ask: "verdict", group });
  const verdicts = answers
    .map((one) => checked(one, ReachResult))
    .flatMap((one) => (one.ok ? one.value : []));
  return warningOf(
    group,
    verdicts.find(({ state, ports }) => state === "unreachable" && ports.length === 0),
  );
}

function warningOf(group: string, verdict: ReachResult | undefined): string | undefined {
  return verdict?.state === "unreachable"
    ? `warning: clients may not reach ${group}, because ${verdict.reason}. ${verdict.advice}`
    : undefined;
}
