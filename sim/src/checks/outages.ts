// Measures outages as the users of a group see them: how long no node served it, and how long two did. Users reach every node that is not isolated.
import type { GroupSpec } from "@systole/core/ports";
import { groupHasCopies } from "./claimed-groups.js";
import { USERS, type SimulatedCluster } from "../cluster.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { GUARDED_AGENT } from "../cluster-plan.js";

/** A period in the life of a group. `toMs` is the present time while the period continues. */
export interface Span {
  readonly group: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface GroupTimes {
  readonly group: string;
  /** Total time without service. */
  readonly unservedMs: number;
  /** Total time in which more than one node served the group. */
  readonly twiceMs: number;
  /** The longest period without service in which a healthy node could have served the group. */
  readonly longestOutage: Span | undefined;
  readonly longestTwice: Span | undefined;
}

/** Adds up the periods in which a condition holds, and remembers the longest. */
class Periods {
  totalMs = 0;
  longest: Span | undefined;
  private sinceMs: number | undefined;

  constructor(private readonly group: string) {}

  update(holds: boolean, nowMs: number): void {
    if (holds) this.sinceMs ??= nowMs;
    if (this.sinceMs === undefined) return;
    const lastedMs = nowMs - this.sinceMs;
    if (lastedMs > 0 && (this.longest === undefined || lastedMs > this.longest.toMs - this.longest.fromMs))
      this.longest = { group: this.group, fromMs: this.sinceMs, toMs: nowMs };
    if (holds) return;
    this.totalMs += lastedMs;
    this.sinceMs = undefined;
  }

  totalAtMs(nowMs: number): number {
    return this.totalMs + (this.sinceMs === undefined ? 0 : nowMs - this.sinceMs);
  }
}

interface WatchedGroup {
  readonly spec: GroupSpec;
  /** The resources that users reach: the addresses of the group, or all resources if it has none. */
  readonly visible: readonly string[];
  readonly unserved: Periods;
  readonly outage: Periods;
  readonly twice: Periods;
  hasServed: boolean;
}

export class Outages implements Observer {
  private readonly groups: readonly WatchedGroup[];

  /** The groups that only a promoted instance serves. */
  private readonly promotable: ReadonlySet<string>;

  /** Without `needsPrimary`, any instance of a promotable group serves it. */
  constructor(
    private readonly cluster: SimulatedCluster,
    { needsPrimary = false }: { readonly needsPrimary?: boolean } = {},
  ) {
    const rules = needsPrimary ? (cluster.plan.placement?.groups ?? []) : [];
    this.promotable = new Set(
      rules.flatMap(({ name, promotable }) => (promotable === undefined ? [] : name)),
    );
    this.groups = cluster.plan.groups.map((spec) => watchedGroup(spec));
  }

  lived(): void {
    this.moment(this.cluster.nowMs);
  }

  /** Also call this after changing the cluster between two moments. */
  moment(nowMs: number): void {
    const nodes = this.reachable();
    const isWell = nodes.some((node) => this.isWell(node));
    for (const group of this.groups) {
      const { spec, visible } = group;
      const served = nodes.some((node) => this.serves(node, spec));
      // A group that has not started yet has no users.
      group.hasServed ||= served;
      group.unserved.update(group.hasServed && !served, nowMs);
      group.outage.update(group.hasServed && !served && isWell, nowMs);
      // A group with copies is meant to run on several nodes.
      const isTwice =
        !groupHasCopies(this.cluster.plan, spec.key) &&
        visible.some((name) => nodes.filter(({ running }) => running.has(name)).length > 1);
      group.twice.update(isTwice, nowMs);
    }
  }

  /** The times until now. */
  times(): readonly GroupTimes[] {
    const { nowMs } = this.cluster;
    this.moment(nowMs);
    return this.groups.map(({ spec, unserved, outage, twice }) => ({
      group: spec.key,
      unservedMs: unserved.totalAtMs(nowMs),
      twiceMs: twice.totalAtMs(nowMs),
      longestOutage: outage.longest,
      longestTwice: twice.longest,
    }));
  }

  /** Nodes that users reach and that run all resources of the group. */
  servers(key: string): readonly string[] {
    const spec = this.groups.find((group) => group.spec.key === key)?.spec ?? { key, resources: [] };
    return this.reachable().flatMap((node) => (this.serves(node, spec) ? node.name : []));
  }

  private serves(
    { running, promoted }: SimNode,
    { key, resources }: Pick<GroupSpec, "key" | "resources">,
  ): boolean {
    return (
      resources.every(({ name }) => running.has(name)) &&
      (!this.promotable.has(key) || resources.some(({ name }) => promoted.has(name)))
    );
  }

  private reachable(): readonly SimNode[] {
    return [...this.cluster.nodes.values()].filter((node) => node.isAwake && this.reachesUsers(node));
  }

  private reachesUsers({ name }: SimNode): boolean {
    const { network } = this.cluster;
    return network.reaches(USERS, name) && network.reaches(name, USERS);
  }

  /** Whether a node could serve: its daemon runs at normal speed, and none of its agents fails. */
  private isWell({ name, alive, frozen, isSlow }: SimNode): boolean {
    const { failures, plan } = this.cluster;
    // An arbiter is not in the rules.
    if (plan.placement?.nodes.some((node) => node.name === name) === false) return false;
    return alive && !frozen && !isSlow && ![...failures.keys()].some((key) => key.startsWith(`${name} `));
  }
}

function watchedGroup(spec: GroupSpec): WatchedGroup {
  const addresses = spec.resources.filter(({ agent }) => agent === GUARDED_AGENT);
  return {
    spec,
    visible: (addresses.length > 0 ? addresses : spec.resources).map(({ name }) => name),
    unserved: new Periods(spec.key),
    outage: new Periods(spec.key),
    twice: new Periods(spec.key),
    hasServed: false,
  };
}
