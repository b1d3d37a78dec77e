// Lets a node leave a cluster whose remaining node would have no quorum. That node would have to stop its groups once it is alone, because the one
// that left might start again behind a partition and get the quorum. So the leaving node promises to start no group before it hears the other one
// again; it saves the promise and publishes it, and the remaining node continues without a quorum.
//
// The promise includes the node's vote, so that the last of three nodes keeps its majority. No vote counts on two sides:
// 1. It counts for the side that has all the nodes to which it was given, and only from the goodbye until the node is reachable again.
// 2. Until the promise ends, the node reports all other nodes as unheard, so they cannot count it.
import { type Message, type NodeView, type PolicyInit, textField, textMessage } from "../../ports/index.js";
import type { Promises } from "../isolation/promises.js";
import { GIVES_WAY_FIELD, hasLeft, isLive, peersIn } from "../nodes.js";
import type { NodeReport } from "./claim-report.js";
import type { GroupClaim } from "./group-claim.js";
import { isAlone, type Peer } from "./world.js";

/** What the next daemon of this node needs to go on without the peers that have given way. */
export interface LeftPromises {
  readonly by: Promises;
  readonly older: readonly string[];
}

export class GivingWay {
  /** Nodes to which this node has given way and which it has not heard since. */
  to: readonly string[];
  /** Nodes that have given way to this node, each with all the nodes to which it has. */
  readonly by = new Map<string, readonly string[]>();
  /** Peers that run 1.2, which lends its vote to any node that it hears. */
  private readonly older = new Set<string>();
  private readonly self: string;
  /** How long to wait for the peers to report whether the quorum answers them. Undefined: isolation never stops groups, so no promise is needed. */
  private readonly patienceMs: number | undefined;
  private waitsUntilMs: number | undefined;

  constructor({ self, restored, isolation, deadMs }: PolicyInit) {
    this.self = self;
    this.to = namesIn(restored);
    this.patienceMs = isolation === "release" ? deadMs : undefined;
  }

  hear(from: string, report: NodeReport): void {
    if (report.givesWayTo?.includes(this.self) === true) this.by.set(from, report.givesWayTo);
    else this.by.delete(from);
    if (report.late === undefined) this.older.add(from);
    else this.older.delete(from);
    // A node that is isolated or has given way itself does not know more than this node does.
    // The peer relies on the promise until it has heard this node.
    const isHeard = report.unheard?.includes(this.self) !== true;
    if (report.ready && report.alone !== true && isHeard && this.to.includes(from)) this.to = [];
  }

  /** It repeats the promise, because a long report travels in pieces, which may arrive after it. */
  goodbye(): Message {
    return textMessage({
      t: "shutdone",
      st: "dead",
      ...(this.to.length > 0 && { [GIVES_WAY_FIELD]: this.to.join(" ") }),
    });
  }

  delivered(from: string, message: Message): void {
    if (textField(message, "t") !== "shutdone") return;
    const to = textField(message, GIVES_WAY_FIELD)?.split(" ") ?? [];
    if (to.includes(this.self)) this.by.set(from, to);
  }

  /** A peer learns that node again, and may have released it from its promise. */
  returned(node: string): void {
    this.by.delete(node);
  }

  /** Those whose votes count, by rule 1. */
  promises(nodes: readonly NodeView[]): Promises {
    const counts = (node: NodeView): boolean => hasLeft(node) && !this.older.has(node.name);
    return [...this.by].filter(([name]) => nodes.some((node) => node.name === name && counts(node)));
  }

  /** The nodes of rule 2. */
  withheldFrom(nodes: readonly NodeView[]): readonly string[] {
    if (this.to.length === 0) return [];
    return peersIn(nodes).flatMap(({ name }) => (this.to.includes(name) ? [] : name));
  }

  /** A node that is known to be off runs no groups, so the promise to it ends. */
  forgetOff(isOff: (node: string) => boolean): void {
    if (this.to.some(isOff)) this.to = this.to.filter((node) => !isOff(node));
  }

  /** Whether this node, which is to leave, may do so now. If it gives way, the promise is saved and published in the same step. */
  mayLeave(groups: readonly GroupClaim[], peers: readonly Peer[], nowMs: number): boolean {
    if (groups.some(({ runner }) => runner.stuck())) return true;
    if (groups.some(({ runner }) => !runner.hasStoppedEverything())) return false;
    const staying = peers.filter((peer) => isLive(peer) && peer.report?.ready === true && !isAlone(peer));
    if (this.patienceMs === undefined || staying.length === 0 || this.to.length > 0) return true;
    this.waitsUntilMs ??= nowMs + this.patienceMs;
    if (staying.every(({ report }) => report?.quorum === "answers")) return true;
    const isKnown = staying.every(({ report }) => report?.quorum !== undefined);
    if (!isKnown && nowMs < this.waitsUntilMs) return false;
    this.to = staying.map(({ name }) => name);
    return true;
  }

  left(): LeftPromises {
    return { by: [...this.by], older: [...this.older] };
  }

  adopt(left: LeftPromises | undefined): void {
    for (const [name, to] of left?.by ?? []) this.by.set(name, to);
    for (const name of left?.older ?? []) this.older.add(name);
  }

  deadline(nowMs: number): number {
    const { waitsUntilMs = Number.POSITIVE_INFINITY } = this;
    return waitsUntilMs > nowMs ? waitsUntilMs : Number.POSITIVE_INFINITY;
  }
}

function namesIn(restored: unknown): readonly string[] {
  if (typeof restored !== "object" || restored === null || !("gaveWayTo" in restored)) return [];
  const { gaveWayTo } = restored;
  return Array.isArray(gaveWayTo) ? gaveWayTo.filter((name) => typeof name === "string") : [];
}
