// What this node knows about its peers at one moment: the input of every decision about claims.
import type { Failback, NodeView, PolicyInit } from "../../ports/index.js";
import { patienceOf, type Standing, TIME_TO_STOP_MS } from "../isolation/isolation.js";
import { LIMITS } from "../limits.js";
import { hasLeft, isLive, peersIn } from "../nodes.js";
import { because, type Reason } from "../reason.js";
import type { Protection } from "../watchdog/protection.js";
import type { GroupReport, NodeReport } from "./claim-report.js";
import { GroupClaim } from "./group-claim.js";

/** Another node, as this node sees it. */
export interface Peer {
  readonly name: string;
  readonly state: NodeView["state"];
  /** It only votes. */
  readonly isArbiter?: boolean;
  /** It left the cluster and said goodbye, and no peer has heard it since. */
  readonly stopped?: boolean;
  /** It could take groups, and no longer does. */
  readonly isLeaving?: boolean;
  /** Its last report. Undefined until it was heard since it last started. */
  readonly report: NodeReport | undefined;
  /** Since when it reports that it is isolated and has stopped its groups. Undefined: it does not. */
  readonly aloneSinceMs?: number;
  /** It reports that it does not reach this node, which counts from this time on. Undefined: it does not report that. */
  readonly deafFromMs?: number;
  /** A partition has healed. Until this time its reports may be old ones, which a medium such as TCP has kept. */
  readonly currentFromMs?: number;
  /** Nodes that it has not heard for so long that they have stopped their groups if they are isolated. */
  readonly misses?: ReadonlySet<string>;
}

/** What the probes of a peer's addresses say while the peer is unreachable on time. */
export interface Suspect {
  /** No address has answered since the peer became late, in at least one round. */
  readonly isQuiet: boolean;
  /** That has lasted while this node's network worked, so the peer's stateless groups may be taken over early. */
  readonly isSilent: boolean;
  /** Of a dead peer: why this node must take none of its groups. Undefined: the probes do not forbid that. */
  readonly mayServe: Reason | undefined;
  /** Of a dead peer: a host has answered the last probe, and no quorum or fence keeps the peer from serving. */
  readonly answers: boolean;
}

export interface World {
  readonly self: string;
  /** All normal nodes in the order of the configuration, this node included. */
  readonly order: readonly string[];
  readonly failback: Failback;
  readonly ipfail: boolean;
  readonly active: boolean;
  readonly leaving: boolean;
  /** Number of ping nodes that answer this node. */
  readonly pings: number;
  /** Since when this node reaches fewer ping nodes than a peer. Undefined: it does not. */
  readonly behindSinceMs: number | undefined;
  readonly keepaliveMs: number;
  readonly peers: readonly Peer[];
  /** There are other nodes, and this node has heard none of them since it started. */
  readonly hasHeardNoPeer: boolean;
  /** How long an answer of the network about other hosts stays valid. */
  readonly elsewhereAgainMs: number;
  /** Dead nodes that may still run their groups: they must be fenced first. */
  readonly mustBeFenced: ReadonlySet<string>;
  /** Dead nodes that are not fenced and could take the same groups as this node, even if they owned none. Empty when a quorum prevents that. */
  readonly rivals: ReadonlySet<string>;
  /** By peer that may run groups although it is unreachable: why its frames cannot be opened. Undefined: none, or the quorum keeps it from serving. */
  readonly unreadable?: ReadonlyMap<string, string> | undefined;
  /** By peer that is unreachable on time: what its addresses say. Absent: there is none. */
  readonly suspects?: ReadonlyMap<string, Suspect> | undefined;
  /** What isolation permits this node to do. */
  readonly standing: Standing;
  /** Absent: no fence ends in the watchdog. */
  readonly protection?: Protection | undefined;
  readonly nowMs: number;
}

/** The parts of `World` that ownership has collected itself. */
export type Observations = Pick<
  World,
  | "peers"
  | "behindSinceMs"
  | "leaving"
  | "standing"
  | "protection"
  | "mustBeFenced"
  | "rivals"
  | "unreadable"
  | "suspects"
  | "nowMs"
>;

const NO_NODES: ReadonlySet<string> = new Set();

/** Called often, so it copies each field explicitly. */
export function worldOf(
  { self, nodes: order, failback, ipfail, keepaliveMs, quorum }: PolicyInit,
  nodes: readonly NodeView[],
  found: Observations,
): World {
  const others = peersIn(nodes);
  return {
    self,
    order,
    failback,
    ipfail,
    active: nodes[0]?.state === "active",
    leaving: found.leaving,
    pings: pingsOf(nodes),
    behindSinceMs: found.behindSinceMs,
    keepaliveMs,
    peers: found.peers,
    hasHeardNoPeer: others.length > 0 && others.every(({ heardAtMs }) => heardAtMs === undefined),
    elsewhereAgainMs: LIMITS.elsewhereAgainMs + LIMITS.elsewhereTurnMs * Math.max(0, order.indexOf(self)),
    mustBeFenced: found.mustBeFenced,
    rivals: quorum === true ? NO_NODES : found.rivals,
    unreadable: found.unreadable,
    suspects: found.suspects,
    standing: found.standing,
    protection: found.protection,
    nowMs: found.nowMs,
  };
}

export function peerOf(world: World, name: string): Peer | undefined {
  return world.peers.find((peer) => peer.name === name);
}

/** The peer is active and can take groups. */
export function isReady(peer: Peer): boolean {
  return peer.state === "active" && peer.report?.ready === true && !isAlone(peer) && peer.isArbiter !== true;
}

/** The peer has checked whether the group runs there since it started, so it knows whether it can run the group. */
export function hasLookedFor(key: string, peer: Peer | undefined): boolean {
  const reported = peer?.report?.groups.get(key);
  return reported !== undefined && reported.state !== "unknown";
}

/** The peer is heard, but does not report yet that it can take groups. It does so a moment after it has become active. */
export function isJoining(peer: Peer): boolean {
  return peer.state === "up" || (peer.state === "active" && peer.report?.ready !== true);
}

/** The peer is heard, but reports that it is isolated. */
export function isAlone(peer: Peer): boolean {
  return peer.report?.alone === true;
}

/** For longer than it takes a network that has just been repaired to settle. */
export function isAloneForLong(peer: Peer, world: World): boolean {
  const { aloneSinceMs } = peer;
  return aloneSinceMs !== undefined && world.nowMs >= aloneSinceMs + 2 * world.keepaliveMs;
}

export function pingsOf(nodes: readonly NodeView[]): number {
  return nodes.filter((node) => node.kind === "ping" && node.state === "ping").length;
}

export function deadAmong(nodes: readonly NodeView[]): readonly string[] {
  return nodes.filter(({ kind, state }) => kind === "normal" && state === "dead").map(({ name }) => name);
}

/** Nodes that are dead, and those that this node has not heard since it started. */
export function unheardAmong(nodes: readonly NodeView[]): readonly string[] {
  return nodes
    .filter(({ kind, state }) => kind !== "ping" && (state === "dead" || state === "init"))
    .map(({ name }) => name);
}

/** The last report of each peer, and since when peers report that they are isolated or do not reach certain nodes. */
export class PeerReports {
  private readonly last = new Map<string, NodeReport>();
  private readonly heardSinceMs = new Map<string, number>();
  private readonly aloneSinceMs = new Map<string, number>();
  private readonly deafFromMs = new Map<string, number>();
  /** Peers that could take groups and no longer do: they are leaving. */
  readonly leaving = new Set<string>();
  /** Per peer, the nodes that it does not reach, and when each of those has stopped its groups at the latest. */
  private readonly missedFromMs = new Map<string, ReadonlyMap<string, number>>();
  /** A node reports a missing peer before it considers it dead; the missing peer may run its groups until then. */
  private readonly toldEarlierMs: number;
  private laggingSinceMs: number | undefined;
  /** Until then a peer that does not reach this node may only have missed it while it hung. */
  private excusedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly init: Pick<PolicyInit, "self" | "keepaliveMs" | "deadMs" | "quorum">) {
    const { keepaliveMs, deadMs, quorum = false } = init;
    this.toldEarlierMs =
      deadMs === undefined ? 0 : deadMs - patienceOf(keepaliveMs, deadMs, quorum).silentAfterMs;
  }

  /** A group that is new to this node may have been running for long. Without the claims in the last reports, this node would place it anew. */
  tellNewGroups(groups: readonly GroupClaim[], nodes: readonly NodeView[], nowMs: number): void {
    for (const group of groups.filter(({ claim }) => claim.epoch === 0))
      for (const { name, state } of nodes) {
        const reported = state === "dead" ? undefined : this.last.get(name)?.groups.get(group.spec.key);
        if (reported !== undefined) group.hear(name, reported, this.init.self, nowMs);
      }
  }

  /** Returns the peer's previous report. */
  hear(from: string, report: NodeReport, nowMs: number): NodeReport | undefined {
    const before = this.last.get(from);
    this.hearUnheard(from, report.unheard ?? [], nowMs);
    this.noteMissed(from, report.unheard ?? [], this.lostFromMs(from, nowMs));
    this.last.set(from, report);
    if (before === undefined) this.heardSinceMs.set(from, nowMs);
    if (report.ready) this.leaving.delete(from);
    else if (before?.ready === true) this.leaving.add(from);
    if (report.alone !== true) this.aloneSinceMs.delete(from);
    else if (!this.aloneSinceMs.has(from)) this.aloneSinceMs.set(from, nowMs);
    return before;
  }

  /** Also called while the peer's report is incomplete: a peer that does not reach this node cannot be asked for the rest. Undefined: unknown. */
  hearUnheard(from: string, unheard: readonly string[] | undefined, nowMs: number): void {
    if (unheard === undefined) return;
    if (!unheard.includes(this.init.self)) this.deafFromMs.delete(from);
    else if (!this.deafFromMs.has(from))
      this.deafFromMs.set(from, Math.max(this.lostFromMs(from, nowMs), this.excusedUntilMs));
  }

  /**
   * This node has sent nothing for `awayMs`. The reports that have waited for it say that it is unreachable, so its peers get a keepalive to correct
   * that. If they do not, it still has time to stop its groups before they take them over.
   */
  wasAway(awayMs: number, nowMs: number): void {
    const { keepaliveMs, deadMs = 0 } = this.init;
    if (awayMs <= keepaliveMs) return;
    const untilMs = nowMs + Math.min(keepaliveMs, deadMs - TIME_TO_STOP_MS - awayMs);
    // Another pause proves no more than the first that this node is heard.
    if (this.deafFromMs.size === 0) this.excusedUntilMs = untilMs;
  }

  /** A peer that was heard without interruption has lost the nodes that it reports as unheard. One that has just come back had no time to hear them. */
  private lostFromMs(from: string, nowMs: number): number {
    return this.last.has(from) ? nowMs : nowMs + 2 * this.init.keepaliveMs;
  }

  private noteMissed(from: string, names: readonly string[], fromMs: number): void {
    const known = this.missedFromMs.get(from);
    if (names.length === 0) this.missedFromMs.delete(from);
    else if (known === undefined || !hasKeys(known, names))
      this.missedFromMs.set(
        from,
        new Map(names.map((name) => [name, known?.get(name) ?? fromMs + this.toldEarlierMs])),
      );
  }

  forget(node: string): void {
    this.last.delete(node);
    this.heardSinceMs.delete(node);
    this.leaving.delete(node);
    this.aloneSinceMs.delete(node);
    this.deafFromMs.delete(node);
    this.missedFromMs.delete(node);
  }

  /** This node was suspended or isolated: earlier reports are out of date. */
  forgetAll(): void {
    this.last.clear();
    this.heardSinceMs.clear();
    this.leaving.clear();
    this.aloneSinceMs.clear();
    this.deafFromMs.clear();
    this.missedFromMs.clear();
  }

  /** `pings` is the number of ping nodes that answer this node. */
  comparePings(pings: number, nowMs: number): void {
    const behind = [...this.last.values()].some((report) => report.ready && report.pings > pings);
    this.laggingSinceMs = behind ? (this.laggingSinceMs ?? nowMs) : undefined;
  }

  /** Since when this node reaches fewer ping nodes than a peer. Undefined: it does not. */
  behindSinceMs(): number | undefined {
    return this.laggingSinceMs;
  }

  /** When one of these conditions has lasted long enough to count. */
  deadline(nowMs: number): number {
    const laggingCountsMs = (this.laggingSinceMs ?? Number.POSITIVE_INFINITY) + 2 * this.init.keepaliveMs;
    let next = Math.min(laggingCountsMs > nowMs ? laggingCountsMs : Infinity, nextOf(this.deafFromMs, nowMs));
    for (const moments of this.missedFromMs.values()) next = Math.min(next, dueAt(moments, nowMs).nextMs);
    return next;
  }

  /** `heardAgain`: nodes that are dead here, and that a peer has started to hear again. */
  peers(nodes: readonly NodeView[], heardAgain: ReadonlySet<string>, nowMs: number): readonly Peer[] {
    return peersIn(nodes).map((node) => {
      const { name, state } = node;
      const aloneSinceMs = this.aloneSinceMs.get(name);
      const deafFromMs = this.deafFromMs.get(name);
      const healedAtMs = node.reason === "partition-healed" ? this.heardSinceMs.get(name) : undefined;
      const missed = this.missedFromMs.get(name);
      return {
        name,
        state,
        ...(node.kind === "arbiter" && { isArbiter: true }),
        stopped: hasLeft(node) && !heardAgain.has(name),
        ...(this.leaving.has(name) && { isLeaving: true }),
        report: this.last.get(name),
        ...(aloneSinceMs !== undefined && { aloneSinceMs }),
        ...(deafFromMs !== undefined && { deafFromMs }),
        ...(healedAtMs !== undefined && { currentFromMs: healedAtMs + this.init.keepaliveMs }),
        ...(missed !== undefined && { misses: dueAt(missed, nowMs).names }),
      };
    });
  }

  /**
   * Peers that do not reach this node. Peers that are starting get time to hear it; but if a ready peer has lost this node, a starting peer that does
   * not hear it either counts at once.
   */
  notHearingThisNode(nowMs: number): ReadonlySet<string> {
    const deaf = pastOf(this.deafFromMs, nowMs);
    const isReady = (name: string): boolean => this.last.get(name)?.ready === true;
    if (![...deaf].some(isReady)) return deaf;
    return new Set([...this.deafFromMs.keys()].filter((name) => deaf.has(name) || !isReady(name)));
  }

  byName(): ReadonlyMap<string, NodeReport> {
    return this.last;
  }
}

function pastOf(momentsMs: ReadonlyMap<string, number>, nowMs: number): ReadonlySet<string> {
  return new Set([...momentsMs].filter(([, atMs]) => atMs <= nowMs).map(([name]) => name));
}

function nextOf(momentsMs: ReadonlyMap<string, number>, nowMs: number): number {
  let next = Number.POSITIVE_INFINITY;
  for (const atMs of momentsMs.values()) if (atMs > nowMs && atMs < next) next = atMs;
  return next;
}

interface DueNames {
  readonly names: ReadonlySet<string>;
  /** The answer is valid from `sinceMs` until `nextMs`. */
  readonly sinceMs: number;
  readonly nextMs: number;
}

/** Cached, because every step asks for each peer and the answer seldom changes. */
const lastAsked = new WeakMap<ReadonlyMap<string, number>, DueNames>();

/** The result of `pastOf` and `nextOf` for a map that is never modified. */
function dueAt(momentsMs: ReadonlyMap<string, number>, nowMs: number): DueNames {
  const known = lastAsked.get(momentsMs);
  if (known !== undefined && known.sinceMs <= nowMs && nowMs < known.nextMs) return known;
  const come = { names: pastOf(momentsMs, nowMs), sinceMs: nowMs, nextMs: nextOf(momentsMs, nowMs) };
  lastAsked.set(momentsMs, come);
  return come;
}

/** The map has exactly these keys in this order. */
function hasKeys(map: ReadonlyMap<string, unknown>, names: readonly string[]): boolean {
  if (map.size !== names.length) return false;
  let index = 0;
  for (const key of map.keys()) if (key !== names[index++]) return false;
  return true;
}

// Nodes that this node does not reach, but a peer does: they live and may run groups. When the peer no longer hears such a node either, it may still
// run groups, whatever was known about it before.

/** A dead node that a peer still hears, or heard a moment ago. Undefined when no peer is known to hear it. */
export function heardElsewhere(node: string, world: World): Reason | undefined {
  const peer = peerOf(world, node);
  if (peer === undefined || isLive(peer) || peer.stopped === true) return undefined;
  const hearer = world.peers.find((other) => hearsOthers(other) && other.misses?.has(node) !== true);
  return hearer === undefined
    ? undefined
    : because("unheard", [hearer.name, node], `${hearer.name} reaches ${node}, which this node cannot reach`);
}

/** Includes peers that are leaving: while a resource there cannot be stopped they stay, and hear the others. */
function hearsOthers(peer: Peer): boolean {
  return peer.state === "active" && peer.report !== undefined && !isAlone(peer);
}

export class SecondHand {
  /** Nodes that are dead here and that a peer has started to hear again. */
  readonly returned = new Set<string>();

  /** Returns the nodes that are dead here, and that the peer hears again since its previous report. */
  hear(before: NodeReport | undefined, report: NodeReport, nodes: readonly NodeView[]): readonly string[] {
    const again = (before?.unheard ?? []).filter((name) => report.unheard?.includes(name) !== true);
    const dead = again.filter((name) => nodes.some((node) => node.name === name && node.state === "dead"));
    for (const name of dead) this.returned.add(name);
    return dead;
  }

  /** Returns, once each, the nodes that no peer hears any more. */
  lost(world: World): readonly string[] {
    const gone = [...this.returned].filter((name) => heardElsewhere(name, world) === undefined);
    for (const name of gone) this.returned.delete(name);
    return gone.filter((name) => peerOf(world, name)?.state === "dead");
  }
}

/** The peer and this node hear each other. */
export function isReached(peer: Peer): boolean {
  return isLive(peer) && peer.deafFromMs === undefined && !isAlone(peer);
}

/** Whether the node can take groups now. */
export function isReadyNode(name: string, world: World): boolean {
  if (name === world.self) return world.active && !world.leaving && world.standing.serves;
  const peer = peerOf(world, name);
  return peer !== undefined && isReady(peer);
}

/** The peer has left, or this side of the cluster goes on without it: it is fenced, or counts as running nothing. */
export function isGone(peer: Peer, world: World): boolean {
  const { name, state, stopped = false } = peer;
  if (state !== "dead" || stopped) return stopped;
  const isUnclean = world.mustBeFenced.has(name) || world.rivals.has(name);
  return world.standing.take !== "no" && !isUnclean && heardElsewhere(name, world) === undefined;
}

/** What the node reports about a group. Undefined: unknown. */
export function reportOn(group: GroupClaim, node: string, world: World): GroupReport | undefined {
  if (node === world.self) return group.report();
  const peer = peerOf(world, node);
  return peer !== undefined && isLive(peer) ? peer.report?.groups.get(group.spec.key) : undefined;
}
