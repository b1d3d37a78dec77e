// How the groups and rules of two configurations differ, and which resources that restarts.
import {
  type ClusterModel,
  firstOnes,
  isSameData,
  namesOfMembers,
  isSameResource,
  predecessors,
  specOf,
  undisturbed,
  obstaclesBetween,
} from "@systole/core";
import type { GroupMember, GroupSpec, PlacementRules } from "@systole/core/ports";
import type { Installation } from "../../kit/machine.js";
import { keysOfPlugins } from "../config/feature-settings.js";
import type { ClusterStatus } from "../status/status-document.js";

export interface GroupChange {
  readonly group: string;
  /** The group's previous name. Absent: it is unchanged. */
  readonly before?: string;
  readonly kind: "added" | "removed" | "changed";
  /** Resources that are stopped on its node, and then those that are started, each in order. */
  readonly stops: readonly string[];
  readonly starts: readonly string[];
  /** A sentence. */
  readonly why: string;
}

/** In the order of the new configuration, with removed groups last. Unchanged groups are left out. */
export function changedGroups(
  running: ClusterModel,
  after: ClusterModel,
  reloaded: readonly string[],
): readonly GroupChange[] {
  // A resource that is reloaded counts as having its new definition already.
  const resources = running.resources.map(
    (spec) => (reloaded.includes(spec.name) && specOf(after, spec.name)) || spec,
  );
  const before = { ...running, resources };
  const origins = predecessors(before.groups, after.groups);
  const continued = new Set(origins.values());
  const gone = before.groups.filter((group) => !continued.has(group));
  return [
    ...after.groups.flatMap((group): readonly GroupChange[] => {
      const origin = origins.get(group.key);
      const names = group.resources.map(({ name }) => name);
      if (origin === undefined)
        return [{ group: group.key, kind: "added", stops: [], starts: names, why: "it is new" }];
      const reloads = names.filter((name) => reloaded.includes(name));
      const why = `the agent reloads ${reloads.join(", ")} with its new parameters`;
      const reload = { group: group.key, kind: "changed", stops: [], starts: [], why } as const;
      return [...(changeOf(group, origin, before, after) ?? []), ...(reloads.length > 0 ? [reload] : [])];
    }),
    ...gone.map(({ key, resources }): GroupChange => {
      const stops = resources.map(({ name }) => name).toReversed();
      return {
        group: key,
        kind: "removed",
        stops,
        starts: [],
        why: "it is not in the new configuration",
      };
    }),
  ];
}

/** Changes of nodes, failback, placement rules and the settings of features, as a sentence; undefined: none. */
export function changedRules(
  installation: Installation,
  before: ClusterModel,
  after: ClusterModel,
): string | undefined {
  const [one, other] = [before.placement, after.placement];
  const [was, is] = [namesOfMembers(before), namesOfMembers(after)];
  const added = is.filter((name) => !was.includes(name));
  const deleted = was.filter((name) => !is.includes(name));
  const isArbiterOther =
    before.arbiter?.name === after.arbiter?.name && !isSameData(before.arbiter, after.arbiter);
  const isFailbackOther = after.placement === undefined && before.failback !== after.failback;
  const said = [
    ...(before.cluster === after.cluster ? [] : ["the name of the cluster changed"]),
    ...(added.length > 0 ? [`new nodes: ${added.join(", ")}`] : []),
    ...(deleted.length > 0 ? [`deleted nodes: ${deleted.join(", ")}`] : []),
    ...(isArbiterOther ? ["the arbiter changed"] : []),
    ...(isFailbackOther ? [`failback changed from ${before.failback} to ${after.failback}`] : []),
    ...(isSameData(one?.constraints, other?.constraints) ? [] : ["constraints changed"]),
    ...(isSameData(rulesOf(one, after), rulesOf(other, before))
      ? []
      : ["weights, sites or attributes of nodes changed"]),
    ...(isSameData(before.requests, after.requests) ? [] : ["health checks changed"]),
    ...keysOfPlugins(installation).flatMap((key) =>
      isSameData(Reflect.get(before, key), Reflect.get(after, key)) ? [] : [`${key} changed`],
    ),
  ];
  return said.length === 0 ? undefined : said.join("; ");
}

/** Only the rules for nodes that `model` has too. */
function rulesOf(
  placement: PlacementRules | undefined,
  { nodes }: ClusterModel,
): PlacementRules["nodes"] | undefined {
  return placement?.nodes
    .filter(({ name }) => nodes.includes(name))
    .toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

function changeOf(
  group: GroupSpec,
  origin: GroupSpec,
  before: ClusterModel,
  after: ClusterModel,
): readonly GroupChange[] | undefined {
  const named = group.key === origin.key ? {} : { before: origin.key };
  const isSame = (former: GroupMember, member: GroupMember): boolean =>
    differenceOf(member, former, before, after) === undefined;
  const kept = undisturbed(withAddresses(origin), withAddresses(group), isSame);
  const added = group.resources.filter(({ name }) => !kept.has(name));
  const starts = added.map(({ name }) => name);
  const stops = origin.resources.flatMap(({ name }) => (kept.has(name) ? [] : [name])).toReversed();
  if (stops.length > 0 || starts.length > 0) {
    const removed = stops.filter((name) => !starts.includes(name)).toReversed();
    const why = [
      ...(removed.length > 0 ? [`${firstOnes(removed).join(", ")} was removed from the group`] : []),
      ...firstOnes(
        added.flatMap((member) => differenceOf(member, memberOf(origin, member), before, after) ?? []),
      ),
    ].join("; ");
    return [{ group: group.key, ...named, kind: "changed", stops, starts, why: why || "its order changed" }];
  }
  const why = changesWithoutRestart(group, origin, before, after);
  return why === undefined
    ? undefined
    : [{ group: group.key, ...named, kind: "changed", stops: [], starts: [], why }];
}

function withAddresses({ resources }: GroupSpec): readonly GroupMember[] {
  return resources.map((member) => ({ ...member, isAddress: member.agent === "ipaddr" }));
}

export function memberOf({ resources }: GroupSpec, { name }: GroupMember): GroupMember | undefined {
  return resources.find((member) => member.name === name);
}

/** Why a resource must be restarted; undefined: it continues. */
function differenceOf(
  { name, agent }: GroupMember,
  former: GroupMember | undefined,
  before: ClusterModel,
  after: ClusterModel,
): string | undefined {
  if (former === undefined) return `${name} was added to the group`;
  if (former.agent !== agent) return `the agent of ${name} changed`;
  const [one, other] = [before, after].map((model) => specOf(model, name));
  if (one === undefined || other === undefined || isSameResource(one, other)) return undefined;
  const changed = (["parameters", "parameterFiles"] as const).flatMap((kind) =>
    Object.keys({ ...one[kind], ...other[kind] }).filter((key) => one[kind]?.[key] !== other[kind]?.[key]),
  );
  return changed.length === 0
    ? `the arguments of ${name} changed`
    : `${changed.join(", ")} of ${name} changed`;
}

/** Describes the changes of a group that stop no resource; undefined: none. */
function changesWithoutRestart(
  group: GroupSpec,
  origin: GroupSpec,
  before: ClusterModel,
  after: ClusterModel,
): string | undefined {
  const tuned = group.resources.filter(
    (member) => !isSameData(member.rules, memberOf(origin, member)?.rules),
  );
  const handed = group.resources.filter((one) => one.canHandOver !== memberOf(origin, one)?.canHandOver);
  const [one, other] = [
    before.placement?.groups.find(({ name }) => name === origin.key),
    after.placement?.groups.find(({ name }) => name === group.key),
  ];
  const isPlacedOtherwise = !isSameData({ ...one, resources: [] }, { ...other, resources: [] });
  const said = [
    ...(tuned.length > 0
      ? [`rules for monitoring and recovery of ${tuned.map(({ name }) => name).join(", ")} changed`]
      : []),
    ...handed.map(({ name }) => `handover of ${name} changed`),
    ...(group.warm === origin.warm ? [] : ["its key warm changed"]),
    ...(isPlacedOtherwise ? ["its placement rules changed"] : []),
    ...(after.placement === undefined && group.home !== origin.home
      ? [`its home node is now ${group.home}`]
      : []),
  ];
  return said.length === 0 ? undefined : said.join("; ");
}

/**
 * A resource moves to another group, and a group becomes a clone, in two changes. For a node that has missed both, this is the model in between.
 * Undefined: none is needed, or the node runs such a group.
 */
export function withoutRemadeGroups(
  before: ClusterModel,
  after: ClusterModel,
  { policy }: ClusterStatus,
): ClusterModel | undefined {
  const gone = obstaclesBetween(before, after).flatMap((one) =>
    one.kind === "fixed" ? [] : one.kind === "moved" ? one.from : one.group,
  );
  const runsOne = policy.groups.some(
    ({ key, copyOf = key, owner, state }) =>
      gone.includes(copyOf) && owner === before.self && state !== "stopped",
  );
  if (gone.length === 0 || runsOne) return undefined;
  const { groups, placement } = before;
  return {
    ...before,
    groups: groups.filter(({ key }) => !gone.includes(key)),
    ...(placement && {
      placement: {
        ...placement,
        constraints: [],
        groups: placement.groups.filter(({ name }) => !gone.includes(name)),
      },
    }),
  };
}
