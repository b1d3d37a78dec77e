// Checks that two nodes do not serve the same resource. With fencing this must hold at every moment. With a witness or a majority, an owner that was
// cut off or stood still has as long as it needs to stop. Without fencing and quorum it must hold once the network has been whole for a while, and so
// it is for resources that a heartbeat has started although another node owns them. After an early takeover the former owner has `deadtime` more.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { GroupSpec, AgentAction } from "@systole/core/ports";
import { hasCopies } from "./claimed-groups.js";
import type { SimulatedCluster } from "../cluster.js";
import type { Protection } from "../lives/scene.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";
import { GUARDED_AGENT } from "../cluster-plan.js";
import type { Complaints } from "./complaints.js";
import type { Frame } from "../network.js";

/** Check `owners`. */
export class OwnerCheck implements Observer {
  private readonly twoOwnersSinceMs = new Map<string, number>();
  /** Resources that a heartbeat has started although another node owns them, until it stops them. */
  private readonly startedWrongly = new Set<string>();
  /** Resources started by a node that could not know of another owner, see `ReplayVictims`. */
  private readonly startedUnaware = new Set<string>();
  /** When each address was last taken over early. */
  private readonly takenEarlyAtMs = new Map<string, number>();
  private readonly watched: readonly string[];

  constructor(
    private readonly cluster: SimulatedCluster,
    around: Protection,
    private readonly overlap: AllowedOverlap,
    private readonly replayVictims: ReplayVictims,
    private readonly complaints: Complaints,
  ) {
    const { groups, placement } = cluster.plan;
    // Groups with copies may have several owners.
    const single = groups.filter(({ key }) => !hasCopies(placement?.groups.find(({ name }) => name === key)));
    const members = single.flatMap(({ resources }) => resources);
    // Without fencing, everything but addresses keeps running after a daemon has died.
    const counts = members.filter(({ agent }) => around === "fencing" || agent === GUARDED_AGENT);
    this.watched = counts.map(({ name }) => name);
  }

  lived(node: SimNode): void {
    if (node.plan.isHeartbeat === true) this.startedWrongly.clear();
  }

  stepped(_: SimNode, __: EngineInput, effects: readonly EngineEffect[]): void {
    for (const effect of effects)
      if (effect.kind === "agent.run" && effect.early === true)
        this.takenEarlyAtMs.set(effect.resource, this.cluster.nowMs);
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    const isMove = ok && (action === "start" || action === "stop");
    if (isMove && node.plan.isHeartbeat === true) this.noteWrongStart(node, resource, action === "start");
    if (ok && action === "start" && this.replayVictims.believesReplay(node))
      this.startedUnaware.add(resource);
  }

  moment(nowMs: number): void {
    for (const resource of this.watched) {
      const owners = this.ownersOf(resource);
      if (owners.length < 2) {
        this.twoOwnersSinceMs.delete(resource);
        this.startedUnaware.delete(resource);
        continue;
      }
      const sinceMs = this.twoOwnersSinceMs.get(resource) ?? nowMs;
      this.twoOwnersSinceMs.set(resource, sinceMs);
      const isExcused = this.startedWrongly.has(resource) || this.startedUnaware.has(resource);
      const earlyUntilMs = (this.takenEarlyAtMs.get(resource) ?? -Infinity) + this.cluster.plan.deadMs;
      if (nowMs - Math.max(sinceMs, earlyUntilMs) > this.overlap.allowedMs(nowMs, owners, isExcused))
        this.complaints.add(
          "owners",
          nowMs,
          `${resource} is served by ${owners.join(" and ")} at the same time, since ${Math.round(sinceMs)} ms`,
        );
    }
  }

  private ownersOf(resource: string): readonly string[] {
    const owners: string[] = [];
    for (const node of this.cluster.nodes.values())
      if (node.isAwake && node.running.has(resource)) owners.push(node.name);
    return owners;
  }

  private groupOf(resource: string): GroupSpec | undefined {
    return this.cluster.plan.groups.find(({ resources }) => resources.some(({ name }) => name === resource));
  }

  /** Updates `startedWrongly` after a heartbeat has started or stopped a resource. */
  private noteWrongStart(node: SimNode, resource: string, starts: boolean): void {
    const others = [...this.cluster.nodes.values()].filter((other) => other !== node);
    const group = this.groupOf(resource);
    const names = group?.resources.map(({ name }) => name) ?? [];
    const owns = ({ name, running, removedAddresses, forfeitedAddresses, engine, alive }: SimNode): boolean =>
      [running, removedAddresses, forfeitedAddresses].some((held) => names.some((one) => held.has(one))) ||
      (alive && engine.view().groups.some(({ key, owner }) => key === group?.key && owner === name));
    if (starts && others.some(owns)) for (const name of names) this.startedWrongly.add(name);
    if (!starts) this.startedWrongly.delete(resource);
  }
}

/** The share of lost and damaged frames up to which nodes still agree on the owner of a group in time. */
const FAIR_LOSS = 0.05;
/** After a partition both nodes own a group until the heartbeat restarts itself, or is asked to give the group up. This takes up to so long. */
const HEARTBEAT_SETTLES_MS = 15_000;

/** Determines how long two nodes may serve the same group, given the cluster's fencing or quorum and its present faults. */
export class AllowedOverlap implements Observer {
  private wholeSinceMs = Number.POSITIVE_INFINITY;
  /** Resources whose last stop has failed, by `node resource`. */
  private readonly failedStops = new Set<string>();
  /** When such a stop succeeded at last, by node. The other resources of the group are stopped after it. */
  private readonly stoppedLateAtMs = new Map<string, number>();
  /** Since when each daemon has been frozen. */
  private readonly frozenSinceMs = new Map<string, number>();
  /** When a frozen node woke up behind a cut, after a pause that was too short for it to stop its groups. */
  private readonly wokeBehindCutAtMs = new Map<string, number>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly around: Protection,
  ) {}

  lived(node: SimNode): void {
    this.frozenSinceMs.delete(node.name);
    for (const key of this.failedStops) if (key.startsWith(`${node.name} `)) this.failedStops.delete(key);
  }

  /** In mixed pairs a standby delays all other changes, because a heartbeat waits ten seconds for an answer. */
  stepped(_: SimNode, input: EngineInput): void {
    if (!this.isMixed || input.kind !== "operator.requested") return;
    const { kind } = input.request;
    if (kind === "standby" || kind === "takeover") this.wholeSinceMs = Number.POSITIVE_INFINITY;
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    if (action !== "stop") return;
    if (ok && this.failedStops.delete(`${node.name} ${resource}`))
      this.stoppedLateAtMs.set(node.name, this.cluster.nowMs);
    if (!ok) this.failedStops.add(`${node.name} ${resource}`);
  }

  moment(nowMs: number): void {
    const { nodes, plan, network } = this.cluster;
    for (const node of nodes.values()) this.noteFrozen(node, nowMs);
    const { loss, corruption, lateShare } = network.impairment;
    const isWhole =
      network.cuts.size === 0 &&
      loss + corruption <= FAIR_LOSS &&
      lateShare === 0 &&
      nodes.size === plan.nodes.length &&
      // The other node does not leave before the stop has succeeded.
      !(this.isMixed && this.failedStops.size > 0) &&
      [...nodes.values()].every(isHealthy);
    if (!isWhole) this.wholeSinceMs = Number.POSITIVE_INFINITY;
    else if (this.wholeSinceMs === Number.POSITIVE_INFINITY) this.wholeSinceMs = nowMs;
  }

  /**
   * Returns how long these nodes may serve the same group; infinity while there is no limit. `isExcused`: one of them is a heartbeat, or could not
   * know of the other owner, so that fencing does not prevent this.
   */
  allowedMs(nowMs: number, owners: readonly string[], isExcused = false): number {
    const { operationMs, plan } = this.cluster;
    if (this.around === "fencing" && !isExcused) return 0;
    if (owners.some((name) => this.cannotStop(name))) return Number.POSITIVE_INFINITY;
    if (this.around === "witness" || this.around === "majority")
      return this.stopTimeMs() + this.guardMs(owners);
    const settleMs = plan.deadMs + 500 + 6 * operationMs + (this.isMixed ? HEARTBEAT_SETTLES_MS : 0);
    return nowMs - this.wholeSinceMs > settleMs ? 0 : Number.POSITIVE_INFINITY;
  }

  /** Like `allowedMs`, but at least the time of a stop. With fencing no time is added, because the second owner must wait for the stop. */
  allowedWithStopMs(nowMs: number, owners: readonly string[]): number {
    return Math.max(this.allowedMs(nowMs, owners), this.around === "fencing" ? 0 : this.stopTimeMs());
  }

  /** Whether the resources on a node will be stopped by its daemon or by fencing. */
  willStopResourcesOf(name: string): boolean {
    const node = this.cluster.nodes.get(name);
    return this.around === "fencing" || (node?.alive === true && !node.frozen);
  }

  /** Whether a node fails to stop its resources. It tries again, and serves until a stop succeeds or the node is fenced. */
  cannotStop(name: string): boolean {
    const { failures, nodes, nowMs, operationMs } = this.cluster;
    const operations = [...(nodes.get(name)?.operations.values() ?? [])];
    const hangs = operations.some(
      ({ action, sinceMs }) => action === "stop" && nowMs - sinceMs > 2 * operationMs + 2,
    );
    const fails = [...failures.keys()].some((key) => key.startsWith(`${name} `) && key.endsWith(" stop"));
    const isStopping =
      nowMs - (this.stoppedLateAtMs.get(name) ?? Number.NEGATIVE_INFINITY) < 10 * operationMs;
    return hangs || fails || isStopping || [...this.failedStops].some((key) => key.startsWith(`${name} `));
  }

  /** How much longer nodes need for a decision in the present impairment: a lost claim is repeated with the next status message. */
  lossDelayMs(): number {
    const { network, plan } = this.cluster;
    const { loss, lateMs, lateShare, corruption } = network.impairment;
    return (loss > 0 || corruption > 0 ? 2 * plan.keepaliveMs + 250 : 0) + (lateShare > 0 ? lateMs : 0);
  }

  private stopTimeMs(): number {
    return 6 * this.cluster.operationMs + this.slowNodeMs() + this.lossDelayMs();
  }

  private slowNodeMs(): number {
    return Math.max(0, ...[...this.cluster.nodes.values()].map(({ slowMs }) => 8 * slowMs));
  }

  private get isMixed(): boolean {
    return this.cluster.plan.nodes.some(({ isHeartbeat }) => isHeartbeat);
  }

  private noteFrozen({ name, frozen }: SimNode, nowMs: number): void {
    const sinceMs = this.frozenSinceMs.get(name);
    if (frozen) {
      if (sinceMs === undefined) this.frozenSinceMs.set(name, nowMs);
    } else if (sinceMs !== undefined) {
      this.frozenSinceMs.delete(name);
      const { network, plan } = this.cluster;
      if (network.cuts.size > 0 && nowMs - sinceMs < plan.deadMs) this.wokeBehindCutAtMs.set(name, nowMs);
    }
  }

  /**
   * Additional time for an owner that was both frozen and cut off. If the cut came first, its address guard counts from its last status message; if
   * the pause came first, the node notices the cut when its peers have been silent for long enough.
   */
  private guardMs(owners: readonly string[]): number {
    const { nowMs, plan, nodes } = this.cluster;
    const hasJustWoken = (name: string): boolean =>
      nowMs - (this.wokeBehindCutAtMs.get(name) ?? Number.NEGATIVE_INFINITY) < plan.deadMs;
    return owners.some((name) => nodes.get(name)?.frozen === true || hasJustWoken(name))
      ? (plan.guardAfterMs ?? 0)
      : 0;
  }
}

function isHealthy({ alive, frozen, slowMs }: SimNode): boolean {
  return alive && !frozen && slowMs < 10;
}

/**
 * Finds nodes that believe a replayed frame. A signature does not prove when a frame was sent, so a node that has just started takes a replayed one
 * for a sign of life until it hears the sender itself (docs/explanation/security.md). Resources that it starts meanwhile are excused.
 */
export class ReplayVictims implements Observer {
  /** For each node, the peers that it has heard since its start: themselves, or only through replayed frames. */
  private readonly heard = new Map<string, Map<string, "itself" | "replayed">>();

  lived({ name }: SimNode): void {
    this.heard.delete(name);
  }

  believed({ name }: SimNode, { from, origin }: Frame): void {
    const heard = this.heard.get(name) ?? new Map<string, "itself" | "replayed">();
    this.heard.set(name, heard);
    if (origin === "genuine") heard.set(from, "itself");
    else if (origin === "replayed" && !heard.has(from)) heard.set(from, "replayed");
  }

  believesReplay({ name }: SimNode): boolean {
    return [...(this.heard.get(name)?.values() ?? [])].includes("replayed");
  }
}
