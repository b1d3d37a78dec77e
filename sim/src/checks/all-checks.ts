// Combines all checks that observe a simulated cluster, and contains those of single nodes: the order of starts and stops, growing epochs, forgotten
// resources, and limits.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import type { AgentAction } from "@systole/core/ports";
import type { SimulatedCluster } from "../cluster.js";
import type { Protection } from "../lives/scene.js";
import type { Observer } from "../observer.js";
import type { Complaints } from "./complaints.js";
import { ReplayVictims, OwnerCheck, AllowedOverlap } from "./owners.js";
import { HandoverCheck } from "./handover.js";
import { LateServiceCheck } from "./liveness.js";
import { PlacementCheck } from "./placement.js";
import { UntrustedFrameCheck } from "./untrusted-frames.js";
import { type ClaimedGroup, claimedGroups, isInMaintenance } from "./claimed-groups.js";
import type { SimNode } from "../node.js";
import { SIM_LIMITS } from "../cluster-plan.js";
import { NeedlessResetCheck, WriterCheck } from "./watchdogs.js";

/** Add the result to the observers of the cluster before any node is started. */
export function allChecks(
  cluster: SimulatedCluster,
  around: Protection,
  complaints: Complaints,
): readonly Observer[] {
  const overlap = new AllowedOverlap(cluster, around);
  const replayVictims = new ReplayVictims();
  return [
    overlap,
    replayVictims,
    new OwnerCheck(cluster, around, overlap, replayVictims, complaints),
    new OrderCheck(cluster, complaints),
    new HandoverCheck(cluster, complaints),
    new EpochCheck(cluster, complaints),
    new UntrustedFrameCheck(cluster, complaints),
    new LimitCheck(cluster, complaints),
    new ForgottenResourceCheck(cluster, complaints),
    new LateServiceCheck(cluster, around, complaints),
    ...(cluster.plan.watchdog === undefined
      ? []
      : [new WriterCheck(cluster, complaints), new NeedlessResetCheck(cluster, complaints)]),
    ...(cluster.plan.placement === undefined ? [] : [new PlacementCheck(cluster, overlap, complaints)]),
  ];
}

/** Check `order`: the resources of a group start in order, each after those before it run, and stop in the reverse order. */
class OrderCheck implements Observer {
  /**
   * The resources that run as far as the engine of each node knows from reports of agents, by `node resource`. `gone`: the resource has ended, but
   * its failures are ignored, so that the engine may treat it as running or not.
   */
  private readonly reported = new Map<string, "runs" | "gone">();
  private readonly groups: readonly ClaimedGroup[];

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    this.groups = claimedGroups(cluster.plan);
  }

  lived(node: SimNode): void {
    for (const key of this.reported.keys()) if (key.startsWith(`${node.name} `)) this.reported.delete(key);
  }

  ordered(node: SimNode, resource: string, action: AgentAction, isUrgent = false): void {
    const neighbours = neighboursOf(this.groups, resource);
    if (neighbours === undefined) return;
    const { before, after, isAddress } = neighbours;
    const stateOf = (name: string): "runs" | "gone" | undefined => this.reported.get(`${node.name} ${name}`);
    // An address that another node may have already does not wait for a slow stop.
    if (action === "stop" && !(isUrgent && isAddress)) {
      const left = after.filter((name) => stateOf(name) === "runs");
      if (left.length > 0) this.complain(node, `stops ${resource} before ${left.join(", ")}`);
    }
    if (action === "start") {
      // A prepared address is there already.
      const missing = before.filter((name) => stateOf(name) === undefined && !node.idle.has(name));
      if (missing.length > 0) this.complain(node, `starts ${resource} before ${missing.join(", ")}`);
    }
  }

  done(node: SimNode, resource: string, action: AgentAction, ok: boolean): void {
    const key = `${node.name} ${resource}`;
    if (!ok) return;
    if (action === "start") this.reported.set(key, "runs");
    // A switchover may leave a resource running that no longer serves its group.
    if (action === "stop" || (action === "warm" && !node.running.has(resource))) this.reported.delete(key);
    if (action !== "status") return;
    // An agent with the fault `lies` has reported to the engine that the resource runs.
    const trouble = this.cluster.troubleOf(node.name, resource, action);
    const lies = trouble !== undefined && "kind" in trouble && trouble.kind === "lies";
    const isIgnored = this.groups.some(({ ignored }) => ignored.includes(resource));
    if (lies || node.running.has(resource)) this.reported.set(key, "runs");
    else if (!isIgnored) this.reported.delete(key);
    else if (this.reported.has(key)) this.reported.set(key, "gone");
  }

  private complain(node: SimNode, what: string): void {
    this.complaints.add("order", this.cluster.nowMs, `${node.name} ${what}`);
  }
}

/** Returns the resources that start before and after this one in its group. Neighbouring addresses have no order among them. */
function neighboursOf(
  groups: readonly ClaimedGroup[],
  resource: string,
):
  | { readonly before: readonly string[]; readonly after: readonly string[]; readonly isAddress: boolean }
  | undefined {
  for (const { resources, isAddress } of groups) {
    const at = resources.indexOf(resource);
    if (at < 0) continue;
    const isOrdered = (other: number): boolean =>
      isAddress.slice(Math.min(at, other), Math.max(at, other) + 1).includes(false);
    return {
      before: resources.filter((_, index) => index < at && isOrdered(index)),
      after: resources.filter((_, index) => index > at && isOrdered(index)),
      isAddress: isAddress[at] === true,
    };
  }
  return undefined;
}

/** Check `growth`: epochs and generations only grow. A new daemon knows only the epochs that have reached its disk. */
class EpochCheck implements Observer {
  private readonly epochs = new Map<string, number>();
  private readonly generations = new Map<string, number>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {}

  lived(node: SimNode, what: string): void {
    if (what !== "begins") return;
    const { name, generation } = node;
    const before = this.generations.get(name) ?? 0;
    this.generations.set(name, generation);
    // After its disk was lost, a node derives its generation from the time of day; if that was set back too, the generation may fall.
    if (generation <= before && !node.clock.isBehind)
      this.complaints.add(
        "growth",
        this.cluster.nowMs,
        `${name} starts with generation ${generation} after generation ${before}`,
      );
    for (const key of this.epochs.keys()) if (key.startsWith(`${name} `)) this.epochs.delete(key);
    this.compare(node, node.disk.read("policy") ?? {});
  }

  stepped(node: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    // Some engines persist a claim before they report it, so reports are checked first.
    for (const effect of effects)
      if (effect.kind === "event" && effect.event.name === "group.claimed")
        this.claimed(node, effect.event.fields);
    for (const effect of effects) if (effect.kind === "state.persist") this.compare(node, effect.state);
  }

  /** Without a new epoch for every claim, other nodes cannot tell which of two claims is later. */
  private claimed({ name }: SimNode, { group, epoch }: Readonly<Record<string, unknown>>): void {
    const known = this.epochs.get(`${name} ${String(group)}`) ?? 0;
    if (Number(epoch) <= known)
      this.complaints.add(
        "growth",
        this.cluster.nowMs,
        `${name} claims ${String(group)} with epoch ${String(epoch)}, but it already knew epoch ${known}`,
      );
  }

  private compare({ name }: SimNode, state: unknown): void {
    const { epochs = {} } = state as { readonly epochs?: Readonly<Record<string, number>> };
    for (const [group, epoch] of Object.entries(epochs)) {
      const key = `${name} ${group}`;
      const before = this.epochs.get(key) ?? 0;
      this.epochs.set(key, epoch);
      if (epoch < before)
        this.complaints.add(
          "growth",
          this.cluster.nowMs,
          `${name}: the epoch of ${group} falls from ${before} to ${epoch}`,
        );
    }
  }
}

const FORGOTTEN_EVERY_MS = 1000;
/** A resource is forgotten when so many checks in a row found it. More than 30 s, because a failed stop is tried again after 30 s. */
const FORGOTTEN_AFTER_CHECKS = 33;

/**
 * Check `forgotten`: a node serves or stops every resource that it has started, and runs none when it leaves. Modelled heartbeats are not checked,
 * because heartbeat does not monitor its resources.
 */
class ForgottenResourceCheck implements Observer {
  private dueMs = 0;
  /** For each node, how many checks in a row have found resources that it does not own. */
  private readonly found = new Map<string, number>();
  private readonly groups: readonly ClaimedGroup[];

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    this.groups = claimedGroups(cluster.plan);
  }

  lived(node: SimNode, what: string): void {
    if (what !== "left" || this.cluster.left.get(node.name) !== true || node.running.size === 0) return;
    this.complaints.add(
      "forgotten",
      this.cluster.nowMs,
      `${node.name} has left the cluster, but ${[...node.running].join(", ")} still runs there`,
    );
  }

  moment(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + FORGOTTEN_EVERY_MS;
    for (const node of this.cluster.nodes.values()) {
      const busy =
        node.plan.isHeartbeat === true ||
        !node.alive ||
        node.frozen ||
        node.isSlow ||
        node.operations.size > 0;
      const isQuiet = !busy && node.running.size > 0 && this.cluster.failures.size === 0;
      const unowned = isQuiet ? this.unowned(node) : [];
      const times = unowned.length === 0 ? 0 : (this.found.get(node.name) ?? 0) + 1;
      this.found.set(node.name, times);
      if (times === FORGOTTEN_AFTER_CHECKS)
        this.complaints.add(
          "forgotten",
          nowMs,
          `${node.name} runs ${unowned.join(", ")}, but neither owns nor stops it`,
        );
    }
  }

  private unowned(node: SimNode): readonly string[] {
    const owned = node.engine
      .view()
      .groups.filter(({ owner }) => owner === node.name)
      .flatMap(({ resources }) => resources.map(({ name }) => name));
    return [...node.running].filter((name) => !owned.includes(name) && !this.isInMaintenance(node, name));
  }

  private isInMaintenance({ name }: SimNode, resource: string): boolean {
    const claimed = this.groups.find(({ resources }) => resources.includes(resource));
    return claimed !== undefined && isInMaintenance(this.cluster, name, claimed.group);
  }
}

/** Measuring is slow, so it is done rarely. */
const MEASURE_EVERY_MS = 30_000;
/** Limit for the state of an engine as JSON. Most of it are the 500 messages that the engine keeps for nodes that have missed them. */
const SNAPSHOT_CHARACTERS = 1_000_000;
/** Each of those messages contains every claimed group, so in large clusters the limit grows with the number of groups. */
const SNAPSHOT_CHARACTERS_PER_GROUP = 200_000;

/** Check `bounds`: the state, the running operations and the waiting inputs of each node stay within their limits. */
class LimitCheck implements Observer {
  private dueMs = MEASURE_EVERY_MS;
  longestSnapshot = 0;
  private readonly mostCharacters: number;

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly complaints: Complaints,
  ) {
    const claimed = claimedGroups(cluster.plan).length;
    this.mostCharacters = Math.max(SNAPSHOT_CHARACTERS, claimed * SNAPSHOT_CHARACTERS_PER_GROUP);
  }

  moment(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = nowMs + MEASURE_EVERY_MS;
    for (const { name, engine, operations, waiting, alive } of this.cluster.nodes.values()) {
      if (!alive) continue;
      const snapshot = JSON.stringify(engine.snapshot?.() ?? null);
      const characters = snapshot.length + JSON.stringify(engine.view()).length;
      this.longestSnapshot = Math.max(this.longestSnapshot, characters);
      const resources = this.cluster.plan.groups.flatMap((group) => group.resources).length;
      const complain = (what: string): void => this.complaints.add("bounds", nowMs, `${name} ${what}`);
      if (characters > this.mostCharacters) complain(`keeps ${characters} characters of state`);
      if (operations.size > 4 * resources) complain(`has ${operations.size} running operations`);
      if (waiting > SIM_LIMITS.inbox) complain(`has ${waiting} waiting inputs`);
    }
  }
}
