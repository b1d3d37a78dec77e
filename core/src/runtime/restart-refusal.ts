// Refuses a `systole restart` if a resource could not start again. The agents of all resources that would stop are asked first.
import { groupNames } from "../engine/index.js";
import type { GroupView, PlacementRules, PolicyView } from "../ports/index.js";
import type { Target } from "./agent-operations.js";
import { startProblemsOf } from "./obstacles.js";

export interface OnThisNode {
  readonly node: string;
  readonly view: Pick<PolicyView, "groups">;
  readonly placement: PlacementRules | undefined;
  /** By name of the resource. */
  readonly targets: ReadonlyMap<string, Target>;
}

/** `name` is that of a group or a resource. Returns the reason in the agents' words. Undefined: nothing prevents the restart. */
export async function restartRefusal(name: string, here: OnThisNode): Promise<string | undefined> {
  const resources = stoppedBy(name, here);
  const answers = await Promise.all(
    resources.map(async (resource) => {
      const target = here.targets.get(resource);
      // An agent that does not answer in time does not prevent the restart.
      const problems = target === undefined ? [] : ((await startProblemsOf(target, "all")) ?? []);
      return problems.length === 0 ? [] : [`${resource} could not start again: ${problems.join("; ")}`];
    }),
  );
  const reasons = answers.flat();
  return reasons.length === 0 ? undefined : `nothing was stopped: ${reasons.join("; ")}`;
}

/**
 * The resources that the restart would stop on this node: the resource and those after it, or the whole group, and all groups that run only while
 * this one does.
 */
function stoppedBy(name: string, { node, view, placement }: OnThisNode): readonly string[] {
  const here = view.groups.filter(({ owner, state }) => owner === node && state === "started");
  const named = here.find(({ key, copyOf }) => key === name || copyOf === name);
  const group = named ?? here.find(({ resources }) => resources.some((resource) => resource.name === name));
  if (group === undefined) return [];
  const from = named === undefined ? group.resources.findIndex((resource) => resource.name === name) : 0;
  const followers = followersOf(nameOf(group), placement);
  return [
    ...group.resources.slice(from),
    ...here.filter((one) => followers.has(nameOf(one))).flatMap(({ resources }) => resources),
  ].map((resource) => resource.name);
}

/** Names of all groups that run only while this one does, directly or through other groups. */
function followersOf(group: string, rules: PlacementRules | undefined): ReadonlySet<string> {
  const followers = new Set<string>();
  if (rules === undefined) return followers;
  const groupOf = groupNames(rules.groups);
  const add = (after: string): void => {
    for (const constraint of rules.constraints) {
      if (constraint.kind !== "start-after" || constraint.score !== undefined) continue;
      const start = groupOf.get(constraint.start) ?? constraint.start;
      if ((groupOf.get(constraint.after) ?? constraint.after) !== after || followers.has(start)) continue;
      followers.add(start);
      add(start);
    }
  };
  add(group);
  followers.delete(group);
  return followers;
}

function nameOf({ key, copyOf }: GroupView): string {
  return copyOf ?? key;
}
