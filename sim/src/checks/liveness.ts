// Checks that groups are served: soon after a fault if healthy nodes hear each other, and completely after all faults have ended.
import {
  type FailureRecord,
  LIMITS,
  place,
  type PlacedInstance,
  type PlacementState,
  type PromotionScore,
} from "@systole/core/engine";
import { EMPTY_RECORD, type PlacementRules } from "@systole/core/ports";
import { type ClaimedGroup, claimedGroups, isInMaintenance, promotedOn, runsOn } from "./claimed-groups.js";
import type { SimulatedCluster } from "../cluster.js";
import type { Protection } from "../lives/scene.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { type Complaints, ConditionTimes } from "./complaints.js";

const NO_NODE = "no node";

const EVERY_MS = 250;
/** The share of lost and damaged frames up to which nodes still hear each other. */
const FAIR_LOSS = 0.05;
/** A takeover takes at most so many deadtimes: nodes notice a death, and a node that has just started listens before it serves … */
const TAKEOVER_DEADTIMES = 4;
/** … plus the time of a power switch … */
const FENCING_MS = 3000;
/** The same for a watchdog whose timeout is not known. */
const WATCHDOG_MS = 90_000;
/** … plus so many operations of agents, when all groups stop and start one after the other. */
const OPERATIONS = 60;

/** Check `late`: if all living nodes are healthy and hear each other, a group that one of them can run is served soon. */
export class LateServiceCheck implements Observer {
  private dueMs = 0;
  private readonly unservedSince = new ConditionTimes();
  private readonly failedSince = new ConditionTimes();
  private readonly groups: readonly ClaimedGroup[];

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly around: Protection,
    private readonly complaints: Complaints,
  ) {
    // A resource whose failures are ignored is not restarted.
    this.groups = claimedGroups(cluster.plan).filter(({ ignored }) => ignored.length === 0);
  }

  /** The time starts again when a node starts or ends, and with every request of an operator. */
  lived(): void {
    this.unservedSince.update([], this.cluster.nowMs);
  }

  stepped(_: SimNode, { kind }: { readonly kind: string }): void {
    if (kind === "operator.requested" || kind === "reconfigured") this.lived();
  }

  moment(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + EVERY_MS;
    const { plan, operationMs } = this.cluster;
    const fencingMs = plan.watchdog === undefined ? FENCING_MS : WATCHDOG_MS;
    const boundMs = TAKEOVER_DEADTIMES * plan.deadMs + fencingMs + OPERATIONS * operationMs;
    const isUndisturbed = this.isUndisturbed();
    if (!isUndisturbed) this.failedSince.update([], nowMs);
    const problems = isUndisturbed ? this.unserved() : [];
    for (const [problem, sinceMs] of this.unservedSince.update(problems, nowMs))
      if (nowMs - sinceMs > boundMs && nowMs - sinceMs <= boundMs + EVERY_MS)
        this.complaints.add("late", nowMs, `${problem}, since ${Math.round(sinceMs)} ms`);
  }

  private isUndisturbed(): boolean {
    const { nodes, network, failures, switches, squatted, plan } = this.cluster;
    const { loss, corruption, lateShare } = network.impairment;
    const living = [...nodes.values()].filter(({ alive }) => alive);
    const isFair = network.cuts.size === 0 && loss + corruption <= FAIR_LOSS && lateShare === 0;
    const isHealthy = failures.size === 0 && switches.size === 0 && squatted.size === 0;
    const isMajority = this.around !== "majority" || living.length * 2 > plan.nodes.length;
    return (
      isFair &&
      isHealthy &&
      isMajority &&
      (plan.placement === undefined || !this.mayLackRecord()) &&
      living.length > 0 &&
      living.every((node) => canServe(node) && !this.hasHangingAgent(node))
    );
  }

  /** A witness without its store cannot tell what it has confirmed to the nodes that are down (docs/explanation/quorum.md). */
  private mayLackRecord(): boolean {
    const { nodes, plan } = this.cluster;
    const living = [...nodes.values()].filter(({ alive }) => alive);
    return plan.quorums.get("witness")?.hasForgotten?.() === true && living.length * 2 <= plan.nodes.length;
  }

  /** Whether an operation of an agent takes much longer than usual. It may do so until its timeout. */
  private hasHangingAgent({ operations }: SimNode): boolean {
    const { nowMs, operationMs } = this.cluster;
    return [...operations.values()].some(({ sinceMs }) => nowMs - sinceMs > 2 * operationMs + 2);
  }

  private unserved(): readonly string[] {
    if (this.cluster.plan.placement !== undefined) {
      const pausing = this.pausing();
      return serviceProblems(this.cluster, this.around, (key) => pausing.includes(key));
    }
    return this.groups
      .filter((group) => runsOn(this.cluster, group).length === 0 && !this.hasFailed(group))
      .filter((group) => this.isAllowed(group) && (group.mayRunTwice === true || !this.mayLackRecord()))
      .map(({ key }) => `no node serves ${key}`);
  }

  /** Whether operators let a living node start the group. */
  private isAllowed({ key }: ClaimedGroup): boolean {
    return [...this.cluster.nodes.values()].some(({ name, alive, engine }) => {
      if (!alive || isInMaintenance(this.cluster, name, key)) return false;
      const { modes, wishes } = engine.view().record ?? EMPTY_RECORD;
      const isBanned = wishes.some(
        ({ kind, group, node }) => kind === "ban" && group === key && node === name,
      );
      return modes[name] === undefined && !isBanned;
    });
  }

  /** The groups that have failed on the last node that can run them, until the longest pause before their next start there is over. */
  private pausing(): readonly string[] {
    const { nodes, nowMs } = this.cluster;
    const failed = [...nodes.values()]
      .flatMap(({ alive, engine }) => (alive ? engine.view().groups : []))
      .filter(({ state, owner }) => state === "failed" && owner === undefined)
      .map(({ key }) => key);
    const sinceMs = this.failedSince.update(failed, nowMs);
    return failed.filter((key) => nowMs - (sinceMs.get(key) ?? nowMs) <= LIMITS.longestHoldDownMs);
  }

  /** Whether a group has failed on a node. The next attempt may then come later. */
  private hasFailed({ key }: ClaimedGroup): boolean {
    return [...this.cluster.nodes.values()].some(({ alive, engine }) => {
      const group = alive ? engine.view().groups.find((one) => one.key === key) : undefined;
      return group !== undefined && (group.state === "failed" || (group.failures ?? []).length > 0);
    });
  }
}

/** Whether a node is active, healthy and allowed to serve. */
function canServe({ frozen, isSlow, engine, plan }: SimNode): boolean {
  if (frozen || isSlow || plan.isHeartbeat === true) return false;
  const { isolation, nodes, watchdogs } = engine.view();
  if (watchdogs?.[0]?.reason !== undefined) return false;
  return nodes[0]?.state === "active" && isolation?.serves !== false;
}

/** Returns groups that two nodes serve, and groups that no node serves although one could. Groups and nodes in maintenance are left out. */
export function serviceProblems(
  cluster: SimulatedCluster,
  around: Protection,
  isExcused: (key: string) => boolean = () => false,
): readonly string[] {
  const { placement } = cluster.plan;
  if (placement === undefined) return [];
  const claimed = claimedGroups(cluster.plan);
  let wanted: readonly PlacedInstance[] | undefined;
  return claimed.flatMap(({ key, group, resources, ignored, node }) => {
    if (node !== undefined || ignored.length > 0) return [];
    const holders = cluster.names.filter((name) =>
      resources.some((one) => cluster.nodes.get(name)?.running.has(one)),
    );
    // Without fencing no other node can stop the resources of a killed daemon.
    const stoppable = holders.filter(
      (name) => around === "fencing" || cluster.nodes.get(name)?.alive === true,
    );
    if (stoppable.length > 1) return [`${key} runs on ${stoppable.join(" and ")}`];
    if (holders.length > 0 || isExcused(key)) return [];
    wanted ??= place(placement, stateOf(cluster, claimed)).instances;
    const placed = wanted.find((one) => one.group === group);
    const isPossible = placed?.node !== undefined && !isInMaintenance(cluster, placed.node, group);
    return isPossible ? [`no node serves ${key}, although ${placed.node} can`] : [];
  });
}

/** Returns every problem of a cluster whose faults have ended. Empty: each group is served where it should be, and all nodes are stable and agree. */
export function unrest(cluster: SimulatedCluster): readonly string[] {
  const nodes = [...cluster.nodes.values()];
  const dead = nodes.filter(({ alive }) => !alive).map(({ name }) => `${name} is down`);
  if (dead.length > 0) return dead;
  const claimed = claimedGroups(cluster.plan);
  const { placement } = cluster.plan;
  const misplaced =
    placement === undefined ? wronglyServed(cluster) : misplacedGroups(cluster, placement, claimed);
  return [...misplaced, ...leftIdle(cluster), ...disagreements(cluster, claimed), ...unstable(cluster)];
}

/** Returns resources that run without serving their group, except for one warm standby, and for those that maintenance leaves alone. */
function leftIdle(cluster: SimulatedCluster): readonly string[] {
  return cluster.plan.groups.flatMap(({ key, resources, warm }) =>
    resources.flatMap(({ name, isAddress }) => {
      const nodes = cluster.names.filter(
        (node) => cluster.node(node).idle.has(name) && !isInMaintenance(cluster, node, key),
      );
      const standsBy = warm === true && isAddress !== true && nodes.length === 1;
      return standsBy ? [] : nodes.map((node) => `${name} runs on ${node} without serving its group`);
    }),
  );
}

/** Returns groups of which not all resources run on one and the same node. */
function wronglyServed(cluster: SimulatedCluster): readonly string[] {
  return cluster.plan.groups.flatMap(({ key, resources }) => {
    const places = new Set(resources.map(({ name }) => cluster.holders(name).join(" and ") || NO_NODE));
    const [place = NO_NODE, ...others] = places;
    const isServedOnce = others.length === 0 && place !== NO_NODE && !place.includes(" and ");
    return isServedOnce ? [] : [`${key} is not served by one node: it runs on ${[...places].join(", ")}`];
  });
}

/** Returns groups that do not run where the placement rules want them, given where they run now. */
function misplacedGroups(
  cluster: SimulatedCluster,
  rules: PlacementRules,
  claimed: readonly ClaimedGroup[],
): readonly string[] {
  const wanted = place(rules, stateOf(cluster, claimed)).instances;
  const wrong = cluster.plan.groups.flatMap(({ key }) => {
    const own = claimed.filter(({ group }) => group === key);
    const placed = wanted.filter(({ group, node }) => group === key && node !== undefined);
    const runs = nodeList(own.flatMap((one) => runsOn(cluster, one)));
    const mustRun = nodeList(placed.map(nodeOf));
    const promoted = nodeList(own.flatMap((one) => promotedOn(cluster, one)));
    const mustBePromoted = nodeList(placed.filter(({ role }) => role === "promoted").map(nodeOf));
    return [
      ...(runs === mustRun ? [] : [`${key} runs on ${runs}, but its rules place it on ${mustRun}`]),
      ...(promoted === mustBePromoted
        ? []
        : [`${key} is promoted on ${promoted}, but its rules promote it on ${mustBePromoted}`]),
    ];
  });
  return [...wrong, ...claimed.flatMap((one) => partlyRunning(cluster, one))];
}

function nodeOf({ node = "" }: PlacedInstance): string {
  return node;
}

function nodeList(nodes: readonly string[]): string {
  return nodes.toSorted().join(", ") || NO_NODE;
}

/** Returns the nodes on which only some resources of a group run. */
function partlyRunning(cluster: SimulatedCluster, { key, resources, node }: ClaimedGroup): readonly string[] {
  const nodes = node === undefined ? cluster.names : [node];
  return nodes.flatMap((name) => {
    const here = resources.filter((one) => cluster.nodes.get(name)?.running.has(one));
    return here.length === 0 || here.length === resources.length
      ? []
      : [`${name} runs only ${here.join(", ")} of ${key}`];
  });
}

/** The state of the cluster as input for placement. The cluster state is that of the first living node. */
function stateOf(cluster: SimulatedCluster, claimed: readonly ClaimedGroup[]): PlacementState {
  const isAlive = (name: string): boolean => cluster.nodes.get(name)?.alive === true;
  const asked = cluster.names.find(isAlive) ?? "";
  const {
    modes,
    attributes,
    wishes,
    maintenance,
    disabled = [],
  } = cluster.view(asked).record ?? EMPTY_RECORD;
  return {
    nowMs: cluster.nowMs,
    quorum: true,
    nodes: cluster.names.map((name) => {
      const ownAttributes = attributes[name];
      return {
        name,
        standing: isAlive(name) ? (modes[name] ?? "online") : "lost",
        ...(ownAttributes !== undefined && { attributes: ownAttributes }),
      };
    }),
    running: claimed.flatMap((one) =>
      runsOn(cluster, one).map((node) => ({
        group: one.group,
        instance: one.node === undefined ? 0 : claimed.indexOf(one),
        node,
        role: promotedOn(cluster, one).includes(node) ? ("promoted" as const) : ("started" as const),
      })),
    ),
    failures: failuresIn(cluster, claimed),
    wishes,
    disabled,
    promotion: claimed.flatMap((one) =>
      runsOn(cluster, one).flatMap((node) => promotionScore(cluster, one, node)),
    ),
    maintenance,
  };
}

/** The promotion score of a group on a node: the lowest of its resources. Resources that do not run have none. */
function promotionScore(
  cluster: SimulatedCluster,
  { group, resources }: ClaimedGroup,
  node: string,
): readonly PromotionScore[] {
  const scores = resources.flatMap((resource) => cluster.promotionScores.get(`${node} ${resource}`) ?? []);
  return scores.length === 0 ? [] : [{ group, node, score: Math.min(...scores) }];
}

/** The failures that exclude nodes from a group, as the first living node reports them. */
function failuresIn(cluster: SimulatedCluster, claimed: readonly ClaimedGroup[]): readonly FailureRecord[] {
  const asked = cluster.names.find((name) => cluster.nodes.get(name)?.alive) ?? "";
  return cluster.view(asked).groups.flatMap(({ key, failures = [] }) => {
    const [resource] = claimed.find((one) => one.key === key)?.resources ?? [];
    if (resource === undefined) return [];
    const counted = failures.filter(({ exhausted }) => exhausted);
    return counted.map(({ node, count }) => {
      return { node, resource, count: Math.max(1, count), lastAtMs: Number.POSITIVE_INFINITY, start: true };
    });
  });
}

/** Compares the owners that each node reports with each other, and with the nodes on which the groups run. */
function disagreements(cluster: SimulatedCluster, claimed: readonly ClaimedGroup[]): readonly string[] {
  const owners = cluster.names
    .map((name) => cluster.view(name))
    .filter(({ nodes: [own] }) => own?.kind !== "arbiter")
    .map(({ groups }) => groups.map(({ key, owner }) => `${key} on ${owner ?? NO_NODE}`).join(", "));
  const [first, ...others] = owners;
  if (others.some((owner) => owner !== first))
    return [`the nodes disagree about the owners: ${owners.join(" / ")}`];
  const records = new Set(cluster.names.map((name) => JSON.stringify(cluster.view(name).record)));
  if (records.size > 1) return [`the nodes have different cluster states: ${[...records].join(" / ")}`];
  const held = claimed.map((one) => `${one.key} on ${holdersOf(cluster, one).join(" and ") || NO_NODE}`);
  return held.join(", ") === first
    ? []
    : [`the nodes report ${first ?? "no groups"}, but the groups run elsewhere: ${held.join(", ")}`];
}

function holdersOf(cluster: SimulatedCluster, { resources, node }: ClaimedGroup): readonly string[] {
  return cluster.holders(resources[0]).filter((name) => node === undefined || name === node);
}

function unstable(cluster: SimulatedCluster): readonly string[] {
  return cluster.names.flatMap((name) => {
    const { stable, why, fencing = [] } = cluster.view(name);
    const unfenced = fencing.map(({ node }) => `${name} still has to fence ${node}`);
    return stable ? unfenced : [`${name} is not stable: ${String(why)}`, ...unfenced];
  });
}
