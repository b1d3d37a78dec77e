// Defines every fault of a simulated cluster as plain data, and applies it. A fault that is impossible at its moment changes nothing, such as
// starting a node that runs. So faults can be removed from a schedule, and the rest is still valid.
import {
  type NodeRequest,
  type RecordChange,
  type ResourceAction,
  type SelfObserved,
  textMessage,
} from "@systole/core/ports";
import { type SimulatedCluster, USERS } from "../cluster.js";
import type { AgentTrouble, SwitchBehaviour } from "../effects.js";
import type { Impairment } from "../network.js";
import type { SimNode } from "../node.js";
import type { SimulatedWitness } from "../quorums.js";
import { sendForgedFrames, type Neighbour, hearNeighbour } from "./forged-frames.js";
import type { WatchdogBehaviour } from "../watchdog.js";
import { Random } from "../random.js";

export type Fault =
  /** Two nodes, ping nodes or witnesses no longer reach each other, on every medium or on one. */
  | { readonly kind: "cut"; readonly left: string; readonly right: string; readonly medium?: string }
  /** Frames are lost in one direction only. */
  | { readonly kind: "half-cut"; readonly from: string; readonly to: string }
  | { readonly kind: "isolate"; readonly node: string }
  /** All cuts end. */
  | { readonly kind: "mend" }
  | { readonly kind: "impairment"; readonly impairment: Impairment }
  /** `freeze`: the whole machine stands still. `hang`: only the daemon does. `thaw` ends both. */
  | { readonly kind: "kill" | "power-off" | "start" | "freeze" | "hang" | "thaw"; readonly node: string }
  /** `tear-disk`: the saved state is unreadable. `reload`: the daemon reads its keys again. `forge`: the node hears forged frames. */
  | { readonly kind: "lose-disk" | "tear-disk" | "reload" | "forge"; readonly node: string }
  /** The daemon gets the processor only at intervals of up to `slowMs`. 0 ends this. */
  | { readonly kind: "slow"; readonly node: string; readonly slowMs: number }
  /** The monotonic clock runs at this speed; 1.01 gains one percent. */
  | { readonly kind: "drift"; readonly node: string; readonly rate: number }
  /** The time of day is set forward, or back if `byMs` is negative. */
  | { readonly kind: "set-clock"; readonly node: string; readonly byMs: number }
  /** The resource ends by itself. */
  | { readonly kind: "crash"; readonly node: string; readonly resource: string }
  /** From now on, an agent fails in one action on one node. */
  | {
      readonly kind: "agent";
      readonly node: string;
      readonly resource: string;
      readonly action: ResourceAction;
      readonly trouble: AgentTrouble;
    }
  /** All agents work again. */
  | { readonly kind: "agents-well" }
  | { readonly kind: "switch"; readonly node: string; readonly behaviour: SwitchBehaviour }
  /** `slow` and `missing` take effect when the device is opened. */
  | { readonly kind: "watchdog"; readonly node: string; readonly behaviour: WatchdogBehaviour }
  | {
      readonly kind: "standby" | "takeover";
      readonly node: string;
      readonly set: "all" | "local" | "foreign";
    }
  | { readonly kind: "stop" | "cleanup"; readonly node: string }
  /** An operator on the node `by` fences `node`, or confirms that it is off. */
  | { readonly kind: "fence" | "confirm"; readonly by: string; readonly node: string }
  /** `go`: the witness no longer answers. `forget`: it loses its store. */
  | { readonly kind: "witness"; readonly does: "go" | "return" | "forget" }
  | RareFault;

export type FaultKind = Fault["kind"];

/** Selects faults by their kinds. `Extract` would miss the members of the union that have several kinds. */
type FaultOf<K extends FaultKind> = { [Each in K]: Fault & { readonly kind: Each } }[K];

/** A fault and its time. */
export interface TimedFault {
  /** Simulated time since the previous fault, or since the start of the cluster. */
  readonly afterMs: number;
  readonly fault: Fault;
}

/** Applies a fault. Returns false if it is impossible at this moment. */
export function befall(
  cluster: SimulatedCluster,
  fault: Fault,
  witness: SimulatedWitness | undefined,
): boolean {
  if (isRare(fault)) return applyRareFault(cluster, fault);
  switch (fault.kind) {
    case "cut":
      cluster.network.cut(fault.left, fault.right, fault.medium);
      return true;
    case "half-cut":
      cluster.cuts.add(`${fault.from}>${fault.to}`);
      return true;
    case "mend":
      cluster.cuts.clear();
      observeAll(cluster);
      return true;
    case "impairment":
      cluster.network.impairment = fault.impairment;
      return true;
    case "agents-well":
      cluster.failures.clear();
      return true;
    case "agent":
      cluster.failures.set(`${fault.node} ${fault.resource} ${fault.action}`, fault.trouble);
      return true;
    case "switch":
      cluster.switches.set(fault.node, fault.behaviour);
      return true;
    case "watchdog":
      if (cluster.nodes.has(fault.node)) cluster.watchdogOf(fault.node).behaviour = fault.behaviour;
      return cluster.plan.watchdog !== undefined;
    case "witness":
      return applyToWitness(fault.does, witness);
    case "fence":
    case "confirm":
      return requestFence(cluster, fault);
    default:
      return applyToNode(cluster, fault);
  }
}

function applyToWitness(does: "go" | "return" | "forget", witness: SimulatedWitness | undefined): boolean {
  if (witness === undefined) return false;
  if (does === "forget") witness.wipe();
  else witness.away = does === "go";
  return true;
}

/** An operator fences a node, or confirms that it is off. Operators confirm only what is true. */
function requestFence(
  cluster: SimulatedCluster,
  { kind, by, node }: Extract<Fault, { kind: "fence" | "confirm" }>,
): boolean {
  if (by === node || cluster.nodes.get(by)?.alive !== true) return false;
  if (kind === "confirm" && cluster.nodes.get(node)?.powered === true) return false;
  cluster.fenceBy(by, kind === "fence" ? "fence" : "fence-confirm", node);
  return true;
}

/** Faults that do not need a living daemon. */
type MachineFault = FaultOf<"isolate" | "start" | "power-off" | "lose-disk" | "tear-disk">;
/** Faults that need a living daemon. */
type DaemonFault = FaultOf<
  | "kill"
  | "freeze"
  | "hang"
  | "thaw"
  | "slow"
  | "drift"
  | "set-clock"
  | "crash"
  | "reload"
  | "forge"
  | "standby"
  | "takeover"
  | "cleanup"
  | "stop"
>;

function applyToNode(cluster: SimulatedCluster, fault: MachineFault | DaemonFault): boolean {
  const { node: name } = fault;
  const node = cluster.nodes.get(name);
  if (fault.kind === "isolate") {
    cluster.isolate(name);
    observeAll(cluster);
    return true;
  }
  if (node === undefined) return false;
  if (fault.kind === "start") {
    if (!node.alive) cluster.start(name);
    return true;
  }
  if (fault.kind === "power-off") {
    if (node.powered) cluster.kill(name, true);
    return true;
  }
  if (fault.kind === "lose-disk" || fault.kind === "tear-disk") {
    // If its clock was set back too, the node would start with an old generation, and its peers would refuse all its messages.
    if (node.alive || (fault.kind === "lose-disk" && node.clock.isBehind)) return false;
    if (fault.kind === "lose-disk") node.disk.lose();
    else node.disk.damage();
    return true;
  }
  return node.alive && applyToDaemon(cluster, node, fault);
}

function applyToDaemon(cluster: SimulatedCluster, node: SimNode, fault: DaemonFault): boolean {
  const { name } = node;
  switch (fault.kind) {
    case "kill":
      cluster.kill(name);
      return true;
    case "freeze":
      cluster.freeze(name);
      return true;
    case "hang":
      cluster.hang(name);
      return true;
    case "thaw":
      if (!node.frozen) return false;
      cluster.thaw(name);
      return true;
    case "slow":
      node.slowMs = fault.slowMs;
      return true;
    case "drift":
      node.clock.run(fault.rate, cluster.nowMs);
      node.dueMs = node.clock.worldMs(node.engine.deadline());
      return true;
    case "set-clock":
      node.clock.step(fault.byMs);
      return true;
    case "crash":
      cluster.crash(name, fault.resource);
      return true;
    case "reload":
      node.framing = node.plan.framing();
      return true;
    case "forge":
      sendForgedFrames(cluster, node);
      return true;
    case "standby":
    case "takeover":
      cluster.request(name, fault.kind, fault.set);
      return true;
    case "cleanup":
      cluster.cleanup(name);
      return true;
    case "stop":
      cluster.stop(name);
      return true;
  }
}

/** Faults that only special lives have: rare events on hosts, rare requests of operators, and frames of other clusters on the same network. */
export type RareFault =
  /** The engine is replaced by one that continues from its snapshot, as in a function between two calls. */
  | { readonly kind: "resume"; readonly node: string }
  /** The daemon is killed, and another one starts `afterMs` later. */
  | { readonly kind: "replace"; readonly node: string; readonly afterMs: number }
  /** The host reports about itself, including the true state of its network interfaces. Absent values: the host cannot measure them. */
  | {
      readonly kind: "observe";
      readonly node: string;
      /** How long the machine was suspended since the last report. */
      readonly suspendedMs?: number;
      /** Processor time that the hypervisor has given to other machines since the last report. */
      readonly stolenMs?: number;
      /** The share of time in which programs waited for the processor, from 0 to 1. */
      readonly cpuPressure?: number;
    }
  /** A program on the node sends a message of this size to all nodes, or to one. */
  | { readonly kind: "say"; readonly node: string; readonly bytes: number; readonly to?: string }
  /** A medium reports to `node` that the node `of` may have left it. */
  | { readonly kind: "hint"; readonly node: string; readonly of: string; readonly medium: string }
  /** An operator on `node` adds a node to the cluster. */
  | { readonly kind: "add"; readonly node: string; readonly name: string }
  /** An operator on `node` sets the weight of the node `of`. */
  | { readonly kind: "weigh"; readonly node: string; readonly of: string; readonly weight: number }
  /** An operator on `node` sets the site of the node `of`. */
  | { readonly kind: "place"; readonly node: string; readonly of: string; readonly site: string }
  /** `systole cleanup NAME` and `systole restart NAME` */
  | { readonly kind: "clean" | "restart"; readonly node: string; readonly name: string }
  /** `systole move GROUP [--to NODE]` */
  | { readonly kind: "move"; readonly node: string; readonly group: string; readonly to?: string }
  /** An operator changes the cluster state. */
  | { readonly kind: "record"; readonly node: string; readonly change: RecordChange }
  /** The agent on `node` reports a new promotion score. Below 0 the resource must not be promoted there. */
  | { readonly kind: "fitness"; readonly node: string; readonly resource: string; readonly score: number }
  /** `squat`: a host outside the cluster uses an address of it. `go`: the host no longer uses it. */
  | { readonly kind: "squat" | "go"; readonly resource: string }
  /** `proxy`: a switch answers ARP for the address, also for a dead machine. `unproxy` ends this. */
  | { readonly kind: "proxy" | "unproxy"; readonly resource: string }
  /** See `SimulatedCluster.probeLoss`. */
  | { readonly kind: "lose-probes"; readonly share: number }
  /** A node hears a host that does not belong to the cluster. */
  | { readonly kind: "neighbour"; readonly node: string; readonly who: Neighbour };

/** The kinds of `RareFault`. */
const RARE_KINDS = [
  "resume",
  "replace",
  "observe",
  "say",
  "hint",
  "add",
  "weigh",
  "place",
  "clean",
  "restart",
  "move",
  "record",
  "fitness",
  "squat",
  "go",
  "proxy",
  "unproxy",
  "lose-probes",
  "neighbour",
] as const satisfies readonly RareFault["kind"][];

export function isRare(fault: { readonly kind: string }): fault is RareFault {
  return isRareKind(fault.kind);
}

export function isRareKind(kind: string): kind is RareFault["kind"] {
  return (RARE_KINDS as readonly string[]).includes(kind);
}

/** Applies a rare fault. Returns false if it is impossible at this moment; most of these faults need a living daemon. */
function applyRareFault(cluster: SimulatedCluster, fault: RareFault): boolean {
  if (fault.kind === "fitness") {
    cluster.promotionScores.set(`${fault.node} ${fault.resource}`, fault.score);
    return true;
  }
  if (fault.kind === "lose-probes") {
    cluster.probeLoss = fault.share;
    return true;
  }
  if ("resource" in fault) {
    const addresses = fault.kind === "squat" || fault.kind === "go" ? cluster.squatted : cluster.proxied;
    if (fault.kind === "go" || fault.kind === "unproxy") return addresses.delete(fault.resource);
    addresses.add(fault.resource);
    return true;
  }
  const node = cluster.nodes.get(fault.node);
  if (node === undefined || !node.alive) return false;
  switch (fault.kind) {
    case "resume":
      return !node.frozen && resume(cluster, node);
    case "replace":
      return replaceDaemon(cluster, node, fault.afterMs);
    case "observe":
      node.host.suspendedMs += fault.suspendedMs ?? 0;
      node.host.stolenMs += fault.stolenMs ?? 0;
      node.host.cpuPressure = fault.cpuPressure;
      observeHost(cluster, node);
      return true;
    case "say": {
      const message = textMessage({ t: "note", text: textOfBytes(fault.bytes) });
      cluster.offer(node, {
        kind: "client.said",
        message,
        ...(fault.to !== undefined && { to: fault.to }),
      });
      return true;
    }
    case "hint":
      cluster.offer(node, { kind: "link.hinted", link: fault.medium, node: fault.of });
      return true;
    case "add":
      return changeNodeList(cluster, node, { kind: "add", nodes: [fault.name] });
    case "weigh":
      return changeNodeList(cluster, node, { kind: "weight", node: fault.of, weight: fault.weight });
    case "place":
      return changeNodeList(cluster, node, { kind: "site", node: fault.of, site: fault.site });
    case "clean":
      cluster.cleanup(node.name, fault.name);
      return true;
    case "restart":
      cluster.restart(node.name, fault.name);
      return true;
    case "move":
      cluster.move(node.name, fault.group, fault.to);
      return true;
    case "record":
      cluster.ask(node.name, { kind: "record", change: fault.change });
      return true;
    case "neighbour":
      return hearNeighbour(cluster, node, fault.who);
  }
}

function replaceDaemon(cluster: SimulatedCluster, node: SimNode, afterMs: number): boolean {
  cluster.kill(node.name);
  cluster.later(afterMs, () => {
    if (!node.alive && node.powered) cluster.start(node.name);
  });
  return true;
}

/** Returns a text that hardly compresses, always the same for the same size. */
function textOfBytes(bytes: number): string {
  const random = new Random(bytes);
  return Array.from({ length: bytes }, () => String.fromCharCode(48 + random.below(64))).join("");
}

/** Lets all hosts report that their network interfaces may have changed, except those that have never reported anything. */
export function observeAll(cluster: SimulatedCluster): void {
  for (const node of cluster.nodes.values())
    if (node.alive && node.host.isObserved) observeHost(cluster, node);
}

function observeHost(cluster: SimulatedCluster, node: SimNode): void {
  node.host.isObserved = true;
  const { suspendedMs, stolenMs, cpuPressure } = node.host;
  // Only isolated nodes are cut off from the users, and then none of their interfaces works.
  const state = cluster.cuts.has(`${node.name}>${USERS}`) ? "lost" : "up";
  const media = node.plan.carriers.filter(({ supports }) => supports.probe === undefined);
  const observed: SelfObserved = {
    suspendedMs,
    stolenMs,
    cpus: 2,
    ...(cpuPressure !== undefined && { cpuPressure }),
    carriers: media.map(({ medium }) => ({ interface: medium, state })),
  };
  cluster.observe(node.name, observed);
}

/** Replaces the engine by one that continues from its snapshot. Throws if the view of the new engine differs. */
function resume(cluster: SimulatedCluster, node: SimNode): boolean {
  const before = JSON.stringify(node.engine.view());
  node.resume();
  const after = JSON.stringify(node.engine.view());
  if (before !== after)
    throw new Error(`the engine of ${node.name} differs after resuming: ${before} before, ${after} after`);
  node.dueMs = node.clock.worldMs(node.engine.deadline());
  return cluster.nodes.has(node.name);
}

function changeNodeList(cluster: SimulatedCluster, node: SimNode, request: NodeRequest): boolean {
  cluster.edit(node.name, request);
  return true;
}
