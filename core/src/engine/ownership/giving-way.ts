// Lets a node leave a cluster whose remaining node cannot reach the quorum. That node would have to stop its groups once it is alone, because the one
// that left might start again behind a partition and get the quorum. So the leaving node promises to start no group before it hears the other one
// again; it saves the promise and publishes it, and the remaining node continues without a quorum.
import { type Message, type PolicyInit, textField, textMessage } from "../../ports/index.js";
import { GIVES_WAY_FIELD, isLive } from "../nodes.js";
import type { NodeReport } from "./claim-report.js";
import type { GroupClaim } from "./group-claim.js";
import { isAlone, type Peer } from "./world.js";

export class GivingWay {
  /** Nodes to which this node has given way and which it has not heard since. */
  to: readonly string[];
  /** Nodes that have given way to this node. */
  readonly by = new Set<string>();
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
    if (report.givesWayTo?.includes(this.self) === true) this.by.add(from);
    else this.by.delete(from);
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
    if (textField(message, GIVES_WAY_FIELD)?.split(" ").includes(this.self) === true) this.by.add(from);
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
