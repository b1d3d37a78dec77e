// The rules and the state of the cluster, sorted so that the order in which they were written has no influence, with frequent lookups prepared.
import type {
  PlacementConstraint,
  PlacementGroup,
  PlacementNode,
  PlacementRules,
  PlacementResource,
} from "../../ports/index.js";
import { type Index, indexOf } from "../lookups.js";
import type { NodeAttributes } from "./attributes.js";
import { disabledAmong, namesIn, type StartAfter, startOrder } from "./dependencies.js";
import { RECOVERY_DEFAULTS } from "../runner/member.js";
import { type ColocationRule, colocationsIn } from "./colocation-rules.js";

export interface Situation {
  readonly rules: PlacementRules;
  readonly state: PlacementState;
  /** Sorted by name. */
  readonly nodes: readonly PlacementNode[];
  readonly groups: readonly PlacementGroup[];
  /** Constraints between existing groups, with resources replaced by their groups. Neither `colocations` nor `starts` contain circles. */
  readonly colocations: readonly ColocationRule[];
  readonly starts: readonly StartAfter[];
  /** The same by the name of a group: its rule, its colocations, what it starts after, what it is promoted after, and what comes after it. */
  readonly rulesOf: Index<PlacementGroup>;
  readonly colocationsOf: Index<ColocationRule>;
  readonly needsOf: Index<StartAfter>;
  readonly promotionNeedsOf: Index<StartAfter>;
  readonly dependentsOf: Index<StartAfter>;
  readonly failures: readonly FailureRecord[];
  /** By the name of a group. */
  readonly obstaclesOf: Index<Obstacle>;
  readonly wishes: readonly OperatorWish[];
  readonly inMaintenance: ReadonlySet<string>;
  /** By the name of a group, or by its `promotionOf`: the disabled group that keeps it from running. */
  readonly disabledBy: ReadonlyMap<string, string>;
  /** When the next failure or request of an operator expires. */
  readonly againAtMs: number;
  standingOf(node: string): NodeStanding;
  attributesOf(node: string): NodeAttributes;
  /** The instances of a group that run, or may run. */
  runningOf(group: string): readonly RunningInstance[];
}

export function compareNames(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0;
}

export function situationOf(rules: PlacementRules, state: PlacementState): Situation {
  const groups = rules.groups.toSorted((a, b) => compareNames(a.name, b.name));
  const groupOf = groupNames(groups);
  const standings = new Map(state.nodes.map(({ name, standing }) => [name, standing]));
  const running = indexOf(liveOnly(state, standings), ({ group }) => [group]);
  const { failures, againAtMs } = freshFailures(rules, state);
  const wanted = state.wishes
    .map((wish) => ({ ...wish, group: groupOf.get(wish.group) ?? wish.group }))
    .filter(({ untilMs = Number.POSITIVE_INFINITY }) => untilMs > state.nowMs);
  const wishes = sortedByText(wanted);
  const constraints = betweenGroups(rules, groupOf);
  const [colocations, starts] = [colocationsIn(constraints), startOrder(constraints)];
  const attributes = attributesIn(rules, state);
  const left =
    state.maintenance === "cluster"
      ? [...groupOf.keys(), ...state.running.map(({ group }) => group)]
      : state.maintenance;
  return {
    rules,
    state,
    nodes: rules.nodes.toSorted((a, b) => compareNames(a.name, b.name)),
    groups,
    colocations,
    starts,
    rulesOf: indexOf(groups, ({ name }) => [name]),
    colocationsOf: indexOf(colocations, ({ names }) => names),
    needsOf: indexOf(starts, ({ start, forPromotion }) => (forPromotion ? [] : [start])),
    promotionNeedsOf: indexOf(starts, ({ start, forPromotion }) => (forPromotion ? [start] : [])),
    dependentsOf: indexOf(starts, ({ after }) => [after]),
    failures,
    obstaclesOf: indexOf(state.obstacles ?? [], ({ group }) => [group]),
    wishes,
    inMaintenance: new Set(left.map((name) => groupOf.get(name) ?? name)),
    disabledBy: disabledAmong(state.disabled ?? [], [...colocations, ...starts]),
    againAtMs: Math.min(againAtMs, ...wishes.map(({ untilMs = Number.POSITIVE_INFINITY }) => untilMs)),
    standingOf: (node) => standings.get(node) ?? "lost",
    attributesOf: (node) => attributes.get(node) ?? new Map(),
    runningOf: running,
  };
}

function attributesIn(rules: PlacementRules, state: PlacementState): ReadonlyMap<string, NodeAttributes> {
  const told = new Map(state.nodes.map(({ name, attributes }) => [name, attributes]));
  return new Map(
    rules.nodes.map(({ name, site, attributes }) => [
      name,
      new Map(Object.entries({ ...attributes, ...told.get(name), ...(site !== undefined && { site }) })),
    ]),
  );
}

export function isClone(group: PlacementGroup | undefined): boolean {
  return group?.clone !== undefined || group?.promotable !== undefined;
}

/** Without quorum no node may be fenced, because the other side may be about to fence this one. */
export function mayFence({ state, rules }: Situation): boolean {
  return state.quorum || rules.noQuorum === "ignore";
}

/** Numbers of instances that may run on a node that is silent and cannot be fenced. */
export function beyondReach(group: string, situation: Situation): ReadonlySet<number> {
  if (mayFence(situation)) return new Set();
  const unreached = situation.runningOf(group).filter(({ node }) => situation.standingOf(node) === "unclean");
  return new Set(unreached.map(({ instance }) => instance));
}

/** The same cluster with other running instances. */
export function withRunning(situation: Situation, running: readonly RunningInstance[]): Situation {
  return { ...situation, runningOf: indexOf(running, ({ group }) => [group]) };
}

/** Maps each name of a group or resource to the name of its group. */
export function groupNames(groups: readonly PlacementGroup[]): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const { name, resources } of groups) for (const resource of resources) names.set(resource.name, name);
  for (const { name } of groups) names.set(name, name);
  return names;
}

function liveOnly(
  { running }: PlacementState,
  standings: ReadonlyMap<string, NodeStanding>,
): readonly RunningInstance[] {
  return running
    .filter(({ node }) => (standings.get(node) ?? "lost") !== "lost")
    .toSorted((a, b) => a.instance - b.instance || compareNames(a.node, b.node));
}

function betweenGroups(
  { constraints, groups }: PlacementRules,
  groupOf: ReadonlyMap<string, string>,
): readonly PlacementConstraint[] {
  const promotable = new Set(groups.flatMap((group) => (group.promotable === undefined ? [] : [group.name])));
  const found = constraints.flatMap((one): readonly PlacementConstraint[] => {
    const [first, second] = namesIn(one).map((name) => groupOf.get(name));
    if (first === undefined || second === undefined || first === second) return [];
    if (one.kind === "start-after") return [{ ...one, after: first, start: second }];
    // A role that the first group cannot have must not cancel the separation.
    const { role: _, ...anyRole } = one;
    return [{ ...(one.kind === "apart" && !promotable.has(first) ? anyRole : one), names: [first, second] }];
  });
  return sortedByText(found);
}

function sortedByText<Item extends object>(items: readonly Item[]): readonly Item[] {
  return items
    .map((item) => ({ item, text: textOf(item) }))
    .toSorted((one, other) => compareNames(one.text, other.text))
    .map(({ item }) => item);
}

function textOf(one: object): string {
  return JSON.stringify(Object.entries(one).toSorted(([a], [b]) => compareNames(a, b)));
}

// The state of the cluster as input for a placement: plain data, equal on every node that uses it.

/**
 * `online`: can run groups. `standby`: gives up its groups. `maintenance`: keeps its groups as they are, and starts none. `unreachable`: the same,
 * because it lives but does not reach this node. `unclean`: silent, and may still run its groups, so it must be fenced. `lost`: absent, and certain to
 * run nothing.
 */
export type NodeStanding = "online" | "standby" | "maintenance" | "unreachable" | "unclean" | "lost";

export interface NodeInPlacement {
  readonly name: string;
  readonly standing: NodeStanding;
  /** The node counts as in `standby` because it is joining, leaving or isolated, and not by request of an operator. */
  readonly isUnready?: boolean;
  /** A forecast supposes that the node fails, so a reason need not say that. */
  readonly isSupposedLost?: boolean;
  /** Since when the node has been able to run groups without interruption, if known. `failback: { afterMs }` counts from this time. */
  readonly onlineSinceMs?: number;
  /** Added to the attributes in the rules, which they override. */
  readonly attributes?: Readonly<Record<string, string>>;
}

export type InstanceRole = "started" | "promoted";

/** An instance that runs, or may run: also one that was to be started and was not reported as stopped since. */
export interface RunningInstance {
  readonly group: string;
  /** Always 0 for a group that runs once; counted from 0 for a clone. */
  readonly instance: number;
  readonly node: string;
  readonly role: InstanceRole;
  /** `failed`: it must be stopped before it can work again. `stuck`: it cannot be stopped. Absent: it works. */
  readonly condition?: "failed" | "stuck";
}

export interface FailureRecord {
  readonly node: string;
  readonly resource: string;
  readonly count: number;
  readonly lastAtMs: number;
  /** The last failure was a failed start, so the group cannot run there for now. */
  readonly start?: boolean;
}

/** Why a node cannot serve a group now, for a cause outside the group. */
export interface Obstacle {
  readonly group: string;
  readonly node: string;
  readonly reason: string;
}

/** A move or ban that an operator requested. It applies until it expires or is cleared. */
export interface OperatorWish {
  readonly kind: "move" | "ban";
  /** The name of a group, or of a resource in it. */
  readonly group: string;
  readonly node: string;
  /** Of a ban: the replica on the node may run, but is not promoted. */
  readonly role?: "promoted";
  readonly untilMs?: number;
}

/** How suitable a node is for promoting a group, as its agent reports. Negative: not suitable. */
export interface PromotionScore {
  readonly group: string;
  readonly node: string;
  readonly score: number;
}

/** A node that is missing in `nodes` counts as `lost`. The order of the lists has no influence. */
export interface PlacementState {
  readonly nowMs: number;
  readonly quorum: boolean;
  readonly nodes: readonly NodeInPlacement[];
  readonly running: readonly RunningInstance[];
  /** Groups that cannot be started yet on any node, so that no other group moves in expectation of them. Absent: none. */
  readonly waiting?: readonly string[];
  readonly failures: readonly FailureRecord[];
  /** Absent: none. */
  readonly obstacles?: readonly Obstacle[];
  readonly wishes: readonly OperatorWish[];
  readonly promotion: readonly PromotionScore[];
  /** Groups that an operator has disabled. Absent: none. */
  readonly disabled?: readonly string[];
  /** The whole cluster, or names of groups and resources. */
  readonly maintenance: "cluster" | readonly string[];
}

/** Failures that have not expired. */
interface FreshFailures {
  /** Sorted by node and resource. */
  readonly failures: readonly FailureRecord[];
  /** When the next failure expires. */
  readonly againAtMs: number;
}

/** Leaves out expired failures, and those of resources whose on-fail is `ignore`. */
export function freshFailures(rules: PlacementRules, state: PlacementState): FreshFailures {
  const resources = new Map(
    rules.groups.flatMap(({ resources }) => resources.map((one) => [one.name, one] as const)),
  );
  let againAtMs = Number.POSITIVE_INFINITY;
  const failures = state.failures.filter((failure) => {
    const resource = resources.get(failure.resource);
    if (resource === undefined || failure.count <= 0) return false;
    const { onFail, failureTimeoutMs } = recoveryOf(resource);
    if (onFail === "ignore") return false;
    if (failureTimeoutMs === 0) return true;
    const endsAtMs = failure.lastAtMs + failureTimeoutMs;
    if (endsAtMs <= state.nowMs) return false;
    againAtMs = Math.min(againAtMs, endsAtMs);
    return true;
  });
  const sorted = failures.toSorted((a, b) =>
    a.node === b.node ? (a.resource < b.resource ? -1 : 1) : a.node < b.node ? -1 : 1,
  );
  return { failures: sorted, againAtMs };
}

export function recoveryOf({ rules }: PlacementResource) {
  return { ...RECOVERY_DEFAULTS, ...rules };
}
