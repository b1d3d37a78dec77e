// The state of one peer as this node sees it: when it was heard on which link, and which messages it has not acknowledged.
import type { LinkState, NodeKind, NodeState, NodeView } from "@systole/sdk";
import { Mailbox } from "./mailbox.js";

export class Peer {
  state: NodeState = "init";
  reason = "not heard yet";
  generation = 0;
  heardAtMs: number | undefined;
  readonly mailbox = new Mailbox();
  private readonly links: Map<string, { state: LinkState; heardAtMs: number }>;

  constructor(
    readonly name: string,
    readonly kind: NodeKind,
    links: readonly string[],
    /** Time without a message after which the peer counts as offline. */
    private readonly deadMs: number,
  ) {
    this.links = new Map(links.map((link) => [link, { state: "dead", heardAtMs: -Infinity }]));
  }

  isLive(): boolean {
    return this.state === "up" || this.state === "active" || this.state === "ping";
  }

  /** Records that a message has arrived. Returns whether the link was dead before. */
  heard(link: string, nowMs: number): boolean {
    this.heardAtMs = nowMs;
    const known = this.links.get(link);
    if (known === undefined) return false;
    const cameUp = known.state === "dead";
    this.links.set(link, { state: "up", heardAtMs: nowMs });
    return cameUp;
  }

  /** Marks links as dead on which nothing was heard for `deadMs`, and returns their names. */
  markSilentLinks(nowMs: number): readonly string[] {
    const silent = [...this.links].filter(
      ([, { state, heardAtMs }]) => state === "up" && nowMs >= heardAtMs + this.deadMs,
    );
    for (const [, link] of silent) link.state = "dead";
    return silent.map(([name]) => name);
  }

  /** When the peer counts as offline if nothing is heard until then. Infinity: it is dead already, or was never reachable. */
  deathAtMs(): number {
    return this.state === "dead" || this.heardAtMs === undefined ? Infinity : this.heardAtMs + this.deadMs;
  }

  deadline(): number {
    const live = [...this.links.values()].filter(({ state }) => state === "up");
    return Math.min(this.deathAtMs(), ...live.map(({ heardAtMs }) => heardAtMs + this.deadMs));
  }

  /** This node was late and could not receive messages, so this time does not count as silence of the peer. */
  forgiveSilence(lateMs: number): void {
    if (this.heardAtMs !== undefined) this.heardAtMs += lateMs;
    for (const link of this.links.values()) link.heardAtMs += lateMs;
  }

  view(): NodeView {
    const { name, kind, state, reason, generation, heardAtMs } = this;
    const links = [...this.links].map(([link, { state: linkState }]) => ({ name: link, state: linkState }));
    return { name, kind, state, reason, generation, dialect: "systole", links, heardAtMs };
  }
}
