// Checks that a cluster keeps its placement rules: where groups may run, which groups must be apart, and which start after others.
import type { PlacementConstraint, PlacementGroup, AgentAction } from "@systole/core/ports";
import type { SimulatedCluster } from "../cluster.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { type Complaints, ConditionTimes } from "./complaints.js";
import type { AllowedOverlap } from "./owners.js";
import {
  type ClaimedGroup,
  claimedGroups,
  hasCopies,
  isInMaintenance,
  promotedOn,
  runsOn,
} from "./claimed-groups.js";

/** The rules are also checked after each operation of an agent. */
const EVERY_MS = 50;

export class PlacementCheck implements Observer {
  private readonly checks: readonly [AllowedNodeCheck, ApartCheck, StartAfterCheck];
  private dueMs = 0;

  constructor(cluster: SimulatedCluster, overlap: AllowedOverlap, complaints: Complaints) {
    this.checks = [
      new AllowedNodeCheck(cluster, overlap, complaints),
      new ApartCheck(cluster, overlap, complaints),
      new StartAfterCheck(cluster, overlap, complaints),
    ];
  }

  ordered(node: SimNode, resource: string, action: AgentAction): void {
    const [allowedNode, , startAfter] = this.checks;
    if (action !== "start") return;
    allowedNode.starts(node, resource);
    startAfter.starts(node, resource);
  }

  done(): void {
    this.dueMs = 0;
  }

  moment(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + EVERY_MS;
    for (const check of this.checks) check.look(nowMs);
  }
}

type ApartConstraint = Extract<PlacementConstraint, { readonly kind: "apart" }>;

/**
 * Check `apart`: groups that must be apart are never on one node, and on one site only for as long as nodes need to settle which of them serves.
 * Constraints with a score or about roles are not checked.
 */
class ApartCheck {
  private readonly constraints: readonly ApartConstraint[];
  private readonly claimed: readonly ClaimedGroup[];
  private readonly violatedSince = new ConditionTimes();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly overlap: AllowedOverlap,
    private readonly complaints: Complaints,
  ) {
    this.claimed = claimedGroups(cluster.plan);
    const all = cluster.plan.placement?.constraints ?? [];
    this.constraints = all
      .filter((one) => one.kind === "apart")
      .filter((one) => (one.score ?? one.role ?? one.forPromotion) === undefined);
  }

  look(nowMs: number): void {
    const near = new Map<string, readonly string[]>();
    for (const { names, by } of this.constraints) {
      const [one, other] = names;
      for (const here of this.nodesOf(one))
        for (const there of this.nodesOf(other))
          if (here === there || (by !== undefined && this.isNear([here, there], names)))
            near.set(`${one} runs on ${here} and ${other} on ${there}`, [here, there]);
    }
    for (const [what, sinceMs] of this.violatedSince.update([...near.keys()], nowMs)) {
      const nodes = near.get(what) ?? [];
      const boundMs = new Set(nodes).size === 1 ? 0 : this.overlap.allowedWithStopMs(nowMs, nodes);
      if (boundMs === 0 || nowMs - sinceMs > boundMs)
        this.complaints.add(
          "apart",
          nowMs,
          `${what} since ${Math.round(sinceMs)} ms, but they must be apart`,
        );
    }
  }

  /** Nodes on which at least one resource of a group runs. */
  private nodesOf(group: string): readonly string[] {
    const own = this.claimed.filter((one) => one.group === group);
    const held = own.flatMap(({ node, resources }) =>
      resources.flatMap((name) => this.cluster.holders(name)).filter((name) => (node ?? name) === name),
    );
    return [...new Set(held)];
  }

  /** Whether two nodes are on the same site and can stop these groups. */
  private isNear([one, other]: readonly [string, string], groups: readonly string[]): boolean {
    if (![one, other].every((node) => this.overlap.willStopResourcesOf(node))) return false;
    if ([one, other].some((node, at) => isInMaintenance(this.cluster, node, groups[at] ?? ""))) return false;
    const { nodes = [] } = this.cluster.plan.placement ?? {};
    const site = (node: string): string | undefined => nodes.find(({ name }) => name === node)?.site;
    return site(one) !== undefined && site(one) === site(other);
  }
}

/** Check `places`: a group never starts on a node that its rules exclude (`never`), and has no more copies and promoted copies than they allow. */
class AllowedNodeCheck {
  private readonly claimed: readonly ClaimedGroup[];
  private readonly rules: readonly PlacementGroup[];
  private readonly violatedSince = new ConditionTimes();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly overlap: AllowedOverlap,
    private readonly complaints: Complaints,
  ) {
    this.claimed = claimedGroups(cluster.plan);
    this.rules = cluster.plan.placement?.groups ?? [];
  }

  starts({ name }: SimNode, resource: string): void {
    const claimed = this.claimed.find(
      ({ resources, node }) => resources.includes(resource) && (node ?? name) === name,
    );
    if (claimed === undefined)
      return this.complain(`${name} starts ${resource}, which belongs to no group on this node`);
    const rule = this.rules.find((one) => one.name === claimed.group);
    if (rule?.never?.includes(name) === true)
      this.complain(`${name} starts ${resource}, although ${claimed.group} must never run there`);
  }

  look(nowMs: number): void {
    const tooMany = new Map<string, readonly string[]>();
    for (const rule of this.rules) {
      if (!hasCopies(rule)) continue;
      const maxCopies = rule.clone?.max ?? Number.POSITIVE_INFINITY;
      const nodes = this.nodesOf(rule.name, "running");
      if (nodes.length > maxCopies && !this.isInMaintenance(nodes, rule.name))
        tooMany.set(`${rule.name} runs more than ${maxCopies} times`, nodes);
      const maxPromoted = rule.promotable?.promoted ?? 0;
      const promoted = this.nodesOf(rule.name, "promoted");
      if (promoted.length > maxPromoted && !this.isInMaintenance(promoted, rule.name))
        tooMany.set(`${rule.name} is promoted more than ${maxPromoted} times`, promoted);
    }
    for (const [what, sinceMs] of this.violatedSince.update([...tooMany.keys()], nowMs)) {
      const nodes = tooMany.get(what) ?? [];
      if (nowMs - sinceMs > this.overlap.allowedWithStopMs(nowMs, nodes))
        this.complain(`${what}, on ${nodes.join(", ")}, since ${Math.round(sinceMs)} ms`);
    }
  }

  private isInMaintenance(nodes: readonly string[], group: string): boolean {
    return nodes.some((node) => isInMaintenance(this.cluster, node, group));
  }

  /** The node of each copy of which at least one resource runs, or is promoted. */
  private nodesOf(group: string, how: "running" | "promoted"): readonly string[] {
    return this.claimed
      .filter(({ group: name, node = "" }) => name === group && this.overlap.willStopResourcesOf(node))
      .flatMap(({ node = "", resources }) => {
        const machine = this.cluster.nodes.get(node);
        return resources.some((name) => machine?.running.has(name) && machine[how].has(name)) ? [node] : [];
      });
  }

  private complain(what: string): void {
    this.complaints.add("places", this.cluster.nowMs, what);
  }
}

type StartAfterConstraint = Extract<PlacementConstraint, { readonly kind: "start-after" }>;

/** A group, and the groups or copies without which it may not run. */
interface Dependency {
  readonly group: ClaimedGroup;
  /** The name of the required group in the configuration. */
  readonly after: string;
  /** One of these must run, and be promoted if `isPromoted`. */
  readonly required: readonly ClaimedGroup[];
  readonly isPromoted: boolean;
  /** When one of the required groups was last seen running. */
  upAtMs: number;
}

/** The longest time between two status checks of a resource, with jitter. */
const MONITOR_MS = 3300;
/** Operations that may have to run one after the other before the group has stopped. */
const OPERATIONS = 8;

/**
 * Check `needs`: a group with a `start-after` constraint starts only while the required group runs, and stops soon after that has ended. Nodes get
 * the time that they need to notice a failure or a death.
 */
class StartAfterCheck {
  private readonly dependencies: readonly Dependency[];
  private readonly violatedSince = new ConditionTimes();
  /** When nodes could last not notice that a group has ended, because they were frozen or slow, or agents could not report a status. */
  private undetectableAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly overlap: AllowedOverlap,
    private readonly complaints: Complaints,
  ) {
    const { placement } = cluster.plan;
    const constraints = (placement?.constraints ?? [])
      .filter((one) => one.kind === "start-after")
      .filter((one) => (one.score ?? one.oneOf ?? one.forPromotion) === undefined);
    const claimed = claimedGroups(cluster.plan);
    const dependencies = constraints.flatMap((one) => dependenciesOf(one, claimed));
    // A resource whose failures are ignored always counts as running.
    this.dependencies = dependencies.filter(({ required }) =>
      required.every(({ ignored }) => ignored.length === 0),
    );
  }

  starts({ name }: SimNode, resource: string): void {
    for (const dependency of this.dependencies) {
      const { group, after } = dependency;
      const isPart = group.resources.includes(resource) && (group.node ?? name) === name;
      if (isPart && this.isKnownToBeGone(dependency))
        this.complain(`${name} starts ${resource} of ${group.key} while ${after} does not run`);
    }
  }

  look(nowMs: number): void {
    if (this.dependencies.length === 0) return;
    if (this.isUndetectable()) this.undetectableAtMs = nowMs;
    const violations = this.dependencies.flatMap((dependency) => {
      const { group, after } = dependency;
      const names = this.isKnownToBeGone(dependency) ? runsOn(this.cluster, group) : [];
      const able = names.filter((name) => this.couldStop(name, group.group));
      return able.map((name) => `${name} keeps running ${group.key} while ${after} does not run`);
    });
    // A daemon that has just started needs time to stop the resources that the previous one has left running.
    for (const [what, sinceMs] of this.violatedSince.update(violations, nowMs))
      if (nowMs - sinceMs > this.stopTimeMs()) this.complain(what);
  }

  private couldStop(name: string, group: string): boolean {
    const isAlive = this.cluster.nodes.get(name)?.alive === true;
    return isAlive && !this.overlap.cannotStop(name) && !isInMaintenance(this.cluster, name, group);
  }

  private stopTimeMs(): number {
    return OPERATIONS * this.cluster.operationMs + this.cluster.plan.deadMs;
  }

  /** Whether the required group has not run for so long that every node must have noticed. */
  private isKnownToBeGone(dependency: Dependency): boolean {
    const { plan, nowMs } = this.cluster;
    const { after, required, isPromoted } = dependency;
    const upOn = isPromoted ? promotedOn : runsOn;
    const isUp = required.some((one) => upOn(this.cluster, one).length > 0);
    // Failures are not noticed during maintenance.
    const isUnmonitored = (): boolean =>
      this.cluster.names.some((name) => isInMaintenance(this.cluster, name, after));
    if (isUp || isUnmonitored()) dependency.upAtMs = nowMs;
    const noticedMs = MONITOR_MS + plan.deadMs + this.stopTimeMs() + this.overlap.lossDelayMs();
    return nowMs - Math.max(dependency.upAtMs, this.undetectableAtMs) > noticedMs;
  }

  private isUndetectable(): boolean {
    const { nodes, failures } = this.cluster;
    if ([...failures.keys()].some((key) => key.endsWith(" status"))) return true;
    return [...nodes.values()].some(({ frozen, isSlow }) => frozen || isSlow);
  }

  private complain(what: string): void {
    this.complaints.add("needs", this.cluster.nowMs, what);
  }
}

/** If both groups have copies, each copy depends on the replica on its own node, unless the constraint counts copies. */
function dependenciesOf(
  { start, after, role, copies }: StartAfterConstraint,
  claimed: readonly ClaimedGroup[],
): readonly Dependency[] {
  const required = claimed.filter(({ group }) => group === after);
  return claimed
    .filter(({ group }) => group === start)
    .map((group) => ({
      group,
      after,
      required: required.filter(
        ({ node }) =>
          copies !== undefined || group.node === undefined || node === undefined || node === group.node,
      ),
      isPromoted: role === "promoted",
      upAtMs: Number.NEGATIVE_INFINITY,
    }));
}
