// Requests an echo from each ping node in every keepalive. The answers show whether this node reaches the network.
import { textField, textMessage, type MembershipInit, type Message, type NodeView } from "@systole/sdk";
import type { Outbox } from "./frames.js";

interface PingNode {
  readonly name: string;
  readonly group: boolean;
  state: "init" | "ping" | "dead";
  reason: string;
  heardAtMs: number | undefined;
  silentFromMs: number;
}

export class PingNodes {
  private readonly nodes: readonly PingNode[];
  private nextAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly init: MembershipInit,
    private readonly outbox: Outbox,
  ) {
    this.nodes = init.pingNodes.map(({ name, group }) => {
      return { name, group, state: "init", reason: "not heard yet", heardAtMs: undefined, silentFromMs: 0 };
    });
  }

  /** Whether a ping node was neither heard nor declared dead since the start. */
  get hasUnheard(): boolean {
    return this.nodes.some(({ state }) => state === "init");
  }

  begin(nowMs: number): void {
    for (const node of this.nodes) node.silentFromMs = nowMs + this.init.timings.initialDeadMs;
  }

  /** Returns true if the message was an echo of a ping node. */
  heard(link: string, message: Message, nowMs: number): boolean {
    const node = this.nodes.find(({ name }) => name === link);
    if (node === undefined || textField(message, "src") !== node.name) return false;
    node.heardAtMs = nowMs;
    node.silentFromMs = nowMs + this.init.timings.pingDeadMs;
    if (node.state !== "ping") this.change(node, "ping", "answers");
    return true;
  }

  advance(nowMs: number, wallMs: number): void {
    for (const node of this.nodes)
      if (node.state !== "dead" && nowMs >= node.silentFromMs) this.change(node, "dead", "silent");
    if (nowMs < this.nextAtMs) return;
    this.nextAtMs = nowMs + this.init.timings.keepaliveMs;
    const ts = Math.floor(wallMs / 1000).toString(16);
    for (const { name, group } of this.nodes) {
      const info = group ? "ping_group" : "ping";
      const message = textMessage({ t: "NS_st", st: "ping", info, src: name, ts });
      this.outbox.emit({ kind: "message.send", message, links: [name] });
    }
  }

  postpone(lateMs: number): void {
    for (const node of this.nodes) node.silentFromMs += lateMs;
  }

  deadline(): number {
    if (this.nodes.length === 0) return Number.POSITIVE_INFINITY;
    const live = this.nodes.filter(({ state }) => state !== "dead");
    return Math.min(this.nextAtMs, ...live.map(({ silentFromMs }) => silentFromMs));
  }

  view(): readonly NodeView[] {
    return this.nodes.map(({ name, state, reason, heardAtMs }) => ({
      name,
      kind: "ping",
      state,
      reason,
      generation: 0,
      dialect: "unknown",
      links: [{ name, state: state === "ping" ? "up" : "dead" }],
      heardAtMs,
    }));
  }

  private change(node: PingNode, to: "ping" | "dead", reason: string): void {
    const from = node.state;
    node.state = to;
    node.reason = reason;
    this.outbox.emit({ kind: "node.changed", node: node.name, from, to, reason });
    this.outbox.emit({
      kind: "link.changed",
      node: node.name,
      link: node.name,
      to: to === "ping" ? "up" : "dead",
    });
  }
}
