// Parts of the plans for requests of operators that both placements share.
import type { GroupView, PlannedAction, RequestPlan } from "../../ports/index.js";

export type RequestStep = Omit<PlannedAction, "id" | "after">;

/** A plan in which each step waits for the one before it. */
export function inSequence(steps: readonly RequestStep[]): RequestPlan {
  const ids = steps.map(({ kind, group, node }) => `${kind} ${group} on ${node}`);
  return {
    actions: steps.map((step, at) => ({
      ...step,
      id: ids[at] ?? "",
      after: ids.slice(Math.max(0, at - 1), at),
    })),
  };
}

/** The restart of a whole group without copies; undefined for other names. `followers`: groups that need it, in the order in which they stop. */
export function restartPlan(
  name: string,
  groups: readonly GroupView[],
  followers: readonly string[],
): RequestPlan | undefined {
  const meant = groups.find(({ key }) => key === name);
  if (meant === undefined) return undefined;
  if (meant.state !== "started") return { refused: `${name} does not run, so it cannot be restarted` };
  const stops = [...followers, name].flatMap((group) => {
    const why = group === name ? "an operator restarts it" : `it starts after ${name}`;
    return groups.flatMap(({ key, copyOf = key, owner: node, state }): RequestStep[] =>
      copyOf === group && state === "started" && node !== undefined
        ? [{ kind: "stop", group, node, why }]
        : [],
    );
  });
  return inSequence([
    ...stops,
    ...stops.toReversed().map((step): RequestStep => ({ ...step, kind: "start" })),
  ]);
}
