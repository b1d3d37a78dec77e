// Simulates only a membership protocol, without resources: light enough for a thousand nodes on a virtual network and clock.
import { encodeNetstring } from "@systole/core/message";
import type {
  Membership,
  MembershipInput,
  MembershipMachine,
  MembershipOutput,
  MembershipTimings,
  Message,
} from "@systole/core/ports";
import { Random, Timeline } from "@systole/sim";

interface MembersInit {
  readonly membership: Membership;
  readonly nodes: number;
  readonly timings: MembershipTimings;
  readonly seed: number;
  /** The initial published value of each node. */
  readonly published?: Readonly<Record<string, string>>;
}

interface Change {
  readonly atMs: number;
  readonly by: string;
  readonly node: string;
  readonly to: string;
  readonly reason: string;
}

/** Frames on a unicast network: one for each receiver. Bytes without signature and headers. */
interface Traffic {
  readonly frames: number;
  readonly bytes: number;
}

interface Node {
  readonly name: string;
  machine: MembershipMachine | undefined;
  generation: number;
  /** The node stands still until this time; frames that arrive meanwhile wait. */
  stillUntilMs: number;
  wakesAtMs: number;
  /** When it has handled the frames that are on their way. */
  busyUntilMs?: number;
}

const LINK = "eth0";
const BUFFERED = 200;
const EPOCH_MS = 1_700_000_000_000;
/** A node that has stood still reads the frames that wait before its timer runs. */
const TIMER_LATER_MS = 1e-6;

export class SimulatedMembers {
  nowMs = 1000;
  readonly changes: Change[] = [];
  readonly outputs: { readonly atMs: number; readonly by: string; readonly output: MembershipOutput }[] = [];
  /** The share of frames that are lost, 0 to 1. */
  loss = 0;
  /** The shortest and the longest delivery time of a frame. */
  travelMs: readonly [number, number] = [0.2, 1];
  /** The time that a node needs for each frame. At most `BUFFERED` wait for it. */
  workMs = 0;
  /** True when frames get from one node to another. */
  reaches: (from: string, to: string) => boolean = () => true;
  /** `weighs`: counts bytes, which takes time. `remembers`: keeps outputs, which takes memory. Large simulations turn them off. */
  weighs = true;
  remembers = true;
  private frames = 0;
  private bytes = 0;
  private readonly numbers: Random;
  private readonly nodes = new Map<string, Node>();
  private readonly timeline = new Timeline();

  constructor(private readonly init: MembersInit) {
    this.numbers = new Random(init.seed);
    for (let number = 1; number <= init.nodes; number += 1) {
      const name = `node${String(number).padStart(4, "0")}`;
      this.nodes.set(name, { name, machine: undefined, generation: 0, stillUntilMs: 0, wakesAtMs: Infinity });
    }
    for (const name of this.names()) this.start(name);
  }

  names(): readonly string[] {
    return [...this.nodes.keys()];
  }

  /** Names of the running nodes. */
  living(): readonly string[] {
    return [...this.nodes.values()].filter(({ machine }) => machine !== undefined).map(({ name }) => name);
  }

  start(name: string): void {
    const node = this.node(name);
    const { membership, timings, seed, published = {} } = this.init;
    const nodes = this.names();
    node.generation += 1;
    node.wakesAtMs = Infinity;
    node.machine = membership.create({
      self: name,
      nodes,
      pingNodes: [],
      media: [LINK],
      timings,
      hopFudge: 1,
      generation: node.generation,
      uuid: new Uint8Array(16).fill(nodes.indexOf(name) + 1),
      seed: seed * 10_007 + nodes.indexOf(name) + node.generation * 100_003,
      published,
    });
    // Real nodes do not start at the same moment.
    this.later(this.random() * timings.keepaliveMs, node);
  }

  /** Ends a node without a farewell message. */
  kill(name: string): void {
    this.node(name).machine = undefined;
  }

  /** The node stands still for this time, and then handles everything that waits. */
  freeze(name: string, forMs: number): void {
    this.node(name).stillUntilMs = this.nowMs + forMs;
  }

  machine(name: string): MembershipMachine {
    const { machine } = this.node(name);
    if (machine === undefined) throw new Error(`${name} does not run`);
    return machine;
  }

  step(name: string, input: MembershipInput): void {
    this.enter(this.node(name), input);
  }

  run(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    while (this.timeline.nextAtMs() <= untilMs) {
      this.nowMs = Math.max(this.nowMs, this.timeline.nextAtMs());
      this.timeline.take(this.nowMs)?.();
    }
    this.nowMs = untilMs;
  }

  /** The traffic since the last call. */
  traffic(): Traffic {
    const { frames, bytes } = this;
    this.frames = 0;
    this.bytes = 0;
    return { frames, bytes };
  }

  /** A random number in [0, 1). Protocols have their own generators, so that their choices do not depend on the network's. */
  random(): number {
    return this.numbers.next();
  }

  /** `input`: undefined for a timer. It is lost if the node ends before. */
  private schedule(atMs: number, node: Node, input?: MembershipInput): void {
    const { generation } = node;
    this.timeline.at(atMs, () => void (generation === node.generation && this.happen(node, input)));
  }

  private happen(node: Node, input: MembershipInput | undefined): void {
    if (node.machine === undefined) return;
    if (this.nowMs < node.stillUntilMs)
      return this.schedule(node.stillUntilMs + (input === undefined ? TIMER_LATER_MS : 0), node, input);
    if (input !== undefined) return this.enter(node, input);
    node.wakesAtMs = Infinity;
    this.enter(node, { kind: "tick" });
  }

  private enter(node: Node, input: MembershipInput): void {
    const { machine } = node;
    if (machine === undefined) return;
    for (const output of machine.step(input, this.nowMs, EPOCH_MS + this.nowMs)) {
      if (output.kind === "message.send") this.carry(node.name, output.message, output.to);
      else if (output.kind === "node.changed") {
        const { node: about, to, reason } = output;
        this.changes.push({ atMs: this.nowMs, by: node.name, node: about, to, reason });
      } else if (this.remembers && (output.kind === "status.heard" || output.kind === "message.delivered"))
        this.outputs.push({ atMs: this.nowMs, by: node.name, output });
    }
    const dueMs = Math.max(machine.deadline(), this.nowMs);
    // An earlier timer that is still set will find nothing to do.
    if (dueMs < node.wakesAtMs && dueMs < Infinity) this.later(dueMs - this.nowMs, node);
  }

  private carry(from: string, message: Message, to: string | undefined): void {
    const receivers = to === undefined ? this.names().filter((name) => name !== from) : [to];
    this.frames += receivers.length;
    if (this.weighs) this.bytes += receivers.length * encodeNetstring(message).length;
    const input: MembershipInput = { kind: "message.received", link: LINK, message };
    for (const name of receivers) {
      const node = this.nodes.get(name);
      if (node?.machine === undefined || !this.reaches(from, name) || this.random() < this.loss) continue;
      const [least, most] = this.travelMs;
      const waitMs = Math.max(0, (node.busyUntilMs ?? 0) - this.nowMs);
      if (waitMs > BUFFERED * this.workMs) continue;
      node.busyUntilMs = this.nowMs + waitMs + this.workMs;
      const atMs = node.busyUntilMs + least + (most - least) * this.random();
      this.schedule(atMs, node, input);
    }
  }

  private later(afterMs: number, node: Node): void {
    const atMs = this.nowMs + afterMs;
    node.wakesAtMs = atMs;
    this.schedule(atMs, node);
  }

  private node(name: string): Node {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`there is no ${name}`);
    return node;
  }
}
