// For tests: nodes with a cluster state on a virtual clock, connected by a network that loses, delays and cuts messages. As in the policy, each node
// computes the coordinator from the nodes that it hears.
import type { EngineEvent, Message, PolicyOutput, RecordChange } from "../../../ports/index.js";
import { SeededRandom } from "../../membership/random.js";
import { RecordKeeper, type RecordKeeperInit } from "../record-keeper.js";

const REPORT_MS = 100;
/** A node that was silent for this time counts as offline. */
const SILENT_MS = 350;

type Outcome = NonNullable<ReturnType<RecordKeeper["outcome"]>>;

interface Node {
  keeper: RecordKeeper | undefined;
  disk: unknown;
  startedAtMs: number;
  readonly heardAtMs: Map<string, number>;
  readonly tickets: Map<number, string>;
}

export interface Answered extends Outcome {
  readonly node: string;
  readonly label: string;
  readonly atMs: number;
}

export class Keepers {
  nowMs = 1000;
  /** Share of messages that are lost although the nodes are connected. */
  lossShare = 0;
  longestDelayMs = 5;
  judge: RecordKeeperInit["judge"] = (change) => change;
  readonly events: (EngineEvent & { readonly node: string })[] = [];
  readonly answers: Answered[] = [];
  readonly sent: Message[] = [];
  private readonly nodes = new Map<string, Node>();
  private readonly random: SeededRandom;
  private readonly cuts = new Set<string>();
  private due: { readonly atMs: number; readonly run: () => void }[] = [];

  constructor(
    private readonly names: readonly string[],
    seed = 1,
    private readonly timeoutMs = 10_000,
  ) {
    this.random = new SeededRandom(seed);
    for (const name of names)
      this.nodes.set(name, {
        keeper: undefined,
        disk: undefined,
        startedAtMs: 0,
        heardAtMs: new Map(),
        tickets: new Map(),
      });
    for (const name of names) this.start(name);
  }

  /** `disk`: the saved state; undefined when the disk was lost. */
  start(name: string, { disk: restored }: { readonly disk: unknown } = this.node(name)): void {
    const node = this.node(name);
    if (node.keeper !== undefined) return;
    const { timeoutMs } = this;
    const read: unknown = restored === undefined ? undefined : JSON.parse(JSON.stringify(restored));
    const emit = (output: PolicyOutput): void => this.perform(name, output);
    const judge: RecordKeeperInit["judge"] = (change, record) => this.judge(change, record);
    const keeper = new RecordKeeper({ self: name, restored: read, timeoutMs, emit, judge });
    node.keeper = keeper;
    node.startedAtMs = this.nowMs;
    this.report(name, keeper);
  }

  /** The node loses everything that it has not saved. */
  kill(name: string): void {
    const node = this.node(name);
    node.keeper = undefined;
    node.heardAtMs.clear();
    node.tickets.clear();
  }

  /** Cuts the connection between two nodes. */
  cut(one: string, other: string): void {
    this.cuts.add(pair(one, other));
  }

  heal(): void {
    this.cuts.clear();
  }

  keeper(name: string): RecordKeeper {
    const { keeper } = this.node(name);
    if (keeper === undefined) throw new Error(`${name} does not run`);
    return keeper;
  }

  /** Number of changes that living nodes wait for. */
  unanswered(): number {
    return this.names.reduce((sum, name) => sum + this.node(name).tickets.size, 0);
  }

  isUp(name: string): boolean {
    return this.node(name).keeper !== undefined;
  }

  change(name: string, change: RecordChange, label = ""): void {
    const ticket = this.keeper(name).change(change, this.nowMs);
    this.node(name).tickets.set(ticket, label);
    this.step(name);
  }

  run(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    for (;;) {
      this.due.sort((one, other) => one.atMs - other.atMs);
      const wakeAtMs = Math.min(...this.names.map((name) => this.node(name).keeper?.deadline() ?? Infinity));
      const nextMs = Math.min(this.due[0]?.atMs ?? Infinity, Math.max(wakeAtMs, this.nowMs + 1));
      if (nextMs > untilMs) break;
      this.nowMs = nextMs;
      const ready = this.due.filter(({ atMs }) => atMs <= nextMs);
      this.due = this.due.filter(({ atMs }) => atMs > nextMs);
      for (const { run } of ready) run();
      for (const name of this.names)
        if ((this.node(name).keeper?.deadline() ?? Infinity) <= nextMs) this.step(name);
    }
    this.nowMs = untilMs;
  }

  pick<Item>(items: readonly Item[]): Item {
    const item = items[Math.floor(this.random.next() * items.length)];
    if (item === undefined) throw new Error("there is nothing to pick from");
    return item;
  }

  private step(name: string): void {
    const node = this.node(name);
    const { keeper } = node;
    if (keeper === undefined) return;
    const live = this.names.filter(
      (other) => other === name || this.nowMs - (node.heardAtMs.get(other) ?? -Infinity) < SILENT_MS,
    );
    // A node that has just started only listens at first.
    const coordinator = this.nowMs - node.startedAtMs < SILENT_MS ? undefined : live[0];
    for (const other of this.names) if (!live.includes(other)) keeper.heard(other, undefined);
    stepAmong(
      keeper,
      coordinator,
      live.filter((other) => other !== name),
      this.nowMs,
      this.names,
    );
    for (const [ticket, label] of node.tickets) {
      const outcome = keeper.outcome(ticket);
      if (outcome === undefined) continue;
      node.tickets.delete(ticket);
      this.answers.push({ ...outcome, node: name, label, atMs: this.nowMs });
    }
    node.disk = keeper.persisted();
  }

  private report(name: string, keeper: RecordKeeper): void {
    if (this.node(name).keeper !== keeper) return;
    this.step(name);
    const told = { stamp: keeper.stamp(), status: keeper.status() };
    for (const to of this.names)
      this.carry(name, to, (hearer) => {
        this.node(to).heardAtMs.set(name, this.nowMs);
        hearer.heard(name, told);
      });
    this.due.push({ atMs: this.nowMs + REPORT_MS, run: () => this.report(name, keeper) });
  }

  private perform(from: string, output: PolicyOutput): void {
    if (output.kind === "event") this.events.push({ ...output.event, node: from });
    if (output.kind !== "message.send") return;
    const { message } = output;
    this.sent.push(message);
    for (const to of output.to === undefined ? this.names : [output.to])
      this.carry(from, to, (hearer) => hearer.delivered(from, message, this.nowMs));
  }

  private carry(from: string, to: string, deliver: (hearer: RecordKeeper) => void): void {
    if (from === to || this.cuts.has(pair(from, to)) || this.random.next() < this.lossShare) return;
    const hearer = this.node(to).keeper;
    const run = (): void => {
      if (hearer === undefined || hearer !== this.node(to).keeper || this.cuts.has(pair(from, to))) return;
      deliver(hearer);
      this.step(to);
    };
    this.due.push({ atMs: this.nowMs + 1 + this.random.next() * this.longestDelayMs, run });
  }

  private node(name: string): Node {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`there is no node ${name}`);
    return node;
  }
}

function pair(one: string, other: string): string {
  return [one, other].toSorted().join(" ");
}

/** One step of a node that has a quorum. */
export function stepAmong(
  keeper: RecordKeeper,
  coordinator: string | undefined,
  reached: readonly string[],
  nowMs: number,
  nodes: readonly string[] = ["alpha", "bravo"],
): void {
  const follows = keeper.stamp().version;
  keeper.observe({
    coordinator,
    nodes,
    reached,
    isActive: true,
    awaitsFence: false,
    isApart: false,
    follows,
  });
  keeper.step(nowMs);
}
