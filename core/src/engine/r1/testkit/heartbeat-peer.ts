// For tests: the R1 protocol of one node against a scripted heartbeat, whose messages are written as they were captured.
import { expect } from "vitest";
import {
  type GroupSpec,
  type Message,
  type NodeState,
  type NodeView,
  textField,
  textMessage,
} from "../../../ports/index.js";
import { R1Machine } from "../protocol.js";
import { R1_TIMINGS, type R1Init, type R1Input, type R1Output } from "../state.js";

/** This node is bravo, the home of the group `db`. The peer is alpha, the home of `web`. */
export class HeartbeatPeer {
  nowMs = 0;
  readonly running = new Set<string>();
  readonly outputs: R1Output[] = [];
  readonly machine: R1Machine;
  pings: readonly NodeView[] = [];
  /** When the peer was heard last. Undefined: irrelevant for the test. */
  peerHeardAtMs: number | undefined;
  private peer: NodeState = "active";
  /** Reports that are repetitions. */
  readonly saidAgain = new Set<R1Output>();
  private readonly again = new SaidAgain();
  private sequence = 0;
  private generation = 1;

  constructor(options: Partial<R1Init> = {}) {
    this.machine = new R1Machine({
      self: "bravo",
      nodes: ["alpha", "bravo"],
      groups: [group("web", "alpha"), group("db", "bravo")],
      failback: "on",
      keepaliveMs: 1000,
      ipfail: false,
      fencing: false,
      holding: [],
      stable: false,
      ...options,
    });
    for (const key of options.holding ?? []) this.running.add(key);
  }

  input(input: R1Input): void {
    const nodes = [
      view("bravo", "normal", "active", 1),
      { ...view("alpha", "normal", this.peer, this.generation), heardAtMs: this.peerHeardAtMs },
      ...this.pings,
    ];
    const outputs = this.machine.step(input, nodes, this.nowMs);
    this.outputs.push(...outputs);
    for (const output of outputs) {
      if (output.kind === "message.send" && this.again.isOne(describe(output.message), this.nowMs))
        this.saidAgain.add(output);
    }
    for (const output of outputs) this.operate(output);
  }

  /** Groups start and stop immediately. */
  private operate(output: R1Output): void {
    if (output.kind !== "group.start" && output.kind !== "group.stop") return;
    const start = output.kind === "group.start";
    if (start) this.running.add(output.key);
    else this.running.delete(output.key);
    this.input({ kind: "group.reported", key: output.key, state: start ? "started" : "stopped" });
  }

  /** The peer sends a message. Its number is the next one unless it is given. */
  says(fields: Readonly<Record<string, string>>, sequence: number = this.sequence + 1): void {
    this.sequence = Math.max(this.sequence, sequence);
    const numbers = { seq: sequence.toString(16), hg: this.generation.toString(16) };
    const message: Message = textMessage({ ...fields, src: "alpha", ...numbers });
    this.input({ kind: "message.delivered", from: "alpha", message });
  }

  reports(held: string, stable: "0" | "1", info?: string, sequence?: number): void {
    const fields = { t: "resource", rsc_hold: held, rtype: "full", isstable: stable };
    this.says(info === undefined ? fields : { ...fields, info }, sequence ?? this.sequence + 1);
  }

  becomes(to: NodeState, reason: string): void {
    const from = this.peer;
    this.peer = to;
    this.input({ kind: "node.changed", node: "alpha", from, to, reason });
  }

  /** The peer restarts and becomes active. */
  restarts(): void {
    this.generation += 1;
    this.sequence = 7;
    this.becomes("up", "started");
    this.becomes("active", "started");
  }

  run(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    for (let round = 0; round < 1000; round += 1) {
      const next = Math.max(this.nowMs, this.machine.deadline());
      if (next > untilMs) break;
      this.nowMs = next;
      this.input({ kind: "tick" });
    }
    this.nowMs = untilMs;
  }

  /** Messages that the node has sent since the last call. */
  heard(): readonly string[] {
    const outputs = this.outputs.splice(0);
    return outputs.flatMap((output) =>
      output.kind === "message.send" && !this.saidAgain.has(output) ? [describe(output.message)] : [],
    );
  }

  sentTo(type: string): string | undefined {
    const found = this.outputs.find(
      (output) => output.kind === "message.send" && textField(output.message, "t") === type,
    );
    return found?.kind === "message.send" ? found.to : undefined;
  }
}

export function group(key: string, home: string): GroupSpec {
  return { key, home, resources: [{ name: key, agent: "test" }] };
}

export function view(name: string, kind: NodeView["kind"], state: NodeState, generation: number): NodeView {
  const dialect = "heartbeat";
  return { name, kind, state, reason: "", generation, dialect, links: [], heardAtMs: undefined };
}

/** Writes a message as in the timelines of heartbeat's specification. */
export function describe(message: Message): string {
  const value = (name: string) => textField(message, name);
  const parts = ["t", "rsc_hold", "node", "result", "ipaddr", "weown", "num_ping"].map(value);
  const stable = value("isstable");
  if (stable !== undefined) parts.push(`stable=${stable}`);
  const info = value("info");
  if (info !== undefined) parts.push(info);
  return parts.filter((part) => part !== undefined).join(" ");
}

/** Recognises repeated reports. heartbeat reports only once that it is stable, so repetitions are left out of comparisons. */
class SaidAgain {
  private unstable = false;
  /** When the report was sent first. */
  private saidAtMs: number | undefined;
  private said = "";

  /** `text`: the message as `describe` writes it. */
  isOne(text: string, atMs: number): boolean {
    if (!text.startsWith("resource")) return false;
    if (text.includes("stable=0")) {
      this.unstable = true;
      this.saidAtMs = undefined;
    }
    if (!text.includes("stable=1")) return false;
    if (this.unstable) this.saidAtMs = atMs;
    this.unstable = false;
    const laterMs = atMs - (this.saidAtMs ?? atMs);
    const [, held = ""] = text.split(" ");
    const isOne = held === this.said && laterMs > 0 && laterMs % R1_TIMINGS.sayAgainMs === 0;
    this.said = held;
    if (isOne) this.saidAtMs = undefined;
    return isOne;
  }
}

export const ask = (info: string, set = "foreign") => ({ t: "ask_resources", rsc_hold: set, info });

/** The peer alpha is offline, and all groups run here. */
export function alone(options: ConstructorParameters<typeof HeartbeatPeer>[0] = {}): HeartbeatPeer {
  const peer = new HeartbeatPeer(options);
  peer.input({ kind: "self.active" });
  peer.becomes("dead", "silent");
  expect([...peer.running].toSorted()).toEqual(["db", "web"]);
  peer.heard();
  return peer;
}

/** Both nodes are active, each with its own group. */
export function both(options: ConstructorParameters<typeof HeartbeatPeer>[0] = {}): HeartbeatPeer {
  const peer = new HeartbeatPeer(options);
  peer.input({ kind: "self.active" });
  peer.says({ t: "starting" });
  peer.reports("local", "1");
  expect([...peer.running]).toEqual(["db"]);
  peer.heard();
  return peer;
}
