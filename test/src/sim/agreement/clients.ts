// Operators and plugins that give random commands, note the answers, and judge the cluster by them alone.
import type { ClusterRecord, RecordChange } from "@systole/core/ports";
import type { Complaints, Observer, Random, SimNode } from "@systole/sim";
import type { JoinedCluster } from "./joined-cluster.js";
import { type Access, isLinearizable } from "./linearizable.js";

const REGISTERS = {
  value: ({ values }) => values?.["lock"]?.value ?? "",
  attribute: ({ clusterAttributes }) => clusterAttributes?.["shared"] ?? "",
  disabled: ({ disabled = [] }) => String(disabled.includes("db")),
  configuration: ({ configuration = "" }) => configuration,
} satisfies Record<string, (record: ClusterRecord) => string>;
type Register = keyof typeof REGISTERS;

interface Command extends Omit<Access, "endMs"> {
  readonly change: RecordChange;
  readonly register?: Register;
  /** Whether the record shows it. Only for a command that no other undoes. */
  readonly isIn?: (record: ClusterRecord) => boolean;
  endMs: number;
  isRefused?: boolean;
  seen?: ClusterRecord;
}

export class Clients implements Observer {
  private readonly commands = new Map<number, Command>();
  private readonly first: ClusterRecord;
  /** False from the moment when the cluster may be without consensus. */
  expectsConsensus: boolean;

  constructor(
    private readonly cluster: JoinedCluster,
    private readonly complaints: Complaints,
    private readonly tell: (line: string) => void,
  ) {
    this.first = cluster.record("alpha");
    this.expectsConsensus = cluster.view("alpha").agreement?.by === "consensus";
  }

  give(node: string, change: RecordChange, about: Partial<Command> = {}): number {
    const startMs = this.cluster.nowMs;
    const id = this.cluster.change(node, change, change.kind !== "disable");
    this.tell(`${node} asks ${id}: ${JSON.stringify(change)}`);
    this.commands.set(id, { change, startMs, endMs: Infinity, ...about });
    this.noteAnswer(node, id);
    return id;
  }

  configure(
    node: string,
    change: Extract<RecordChange, { kind: "configuration" }>,
    about: Partial<Command> = {},
  ): number {
    return this.give(node, change, { register: "configuration", writes: change.text, ...about });
  }

  giveAny(node: string, random: Random): void {
    const name = `n${this.commands.size}`;
    const kind = random.pick([
      "read",
      "read",
      "value",
      "value",
      "attribute",
      "mark",
      "disable",
      "apply",
    ] as const);
    const { value = "", version = 0 } = this.cluster.record(node).values?.["lock"] ?? {};
    const on = random.chance(0.5);
    if (kind === "read") this.give(node, { kind: "barrier" });
    if (kind === "value")
      this.give(
        node,
        { kind, key: "lock", version, value: name },
        { register: kind, expects: value, writes: name },
      );
    if (kind === "attribute")
      this.give(
        node,
        { kind: "cluster-attribute", name: "shared", value: name },
        { register: kind, writes: name },
      );
    if (kind === "mark")
      this.give(
        node,
        { kind: "cluster-attribute", name, value: name },
        { isIn: ({ clusterAttributes = {} }) => name in clusterAttributes },
      );
    if (kind === "disable")
      this.give(node, { kind, group: "db", on }, { register: "disabled", writes: String(on) });
    if (kind === "apply") this.apply(node, name);
  }

  /** The operator adds a group to the configuration that the node has. */
  private apply(node: string, group: string): void {
    const base = this.cluster.files.get(node) ?? "";
    const text = `${base}  ${group}: {}\n`;
    // An apply ends a conflict about the configuration, and so is an operator's choice.
    if (this.cluster.record(node).conflicts !== undefined) return;
    const isIn = ({ configuration, conflicts }: ClusterRecord): boolean =>
      JSON.stringify([configuration, conflicts]).includes(` ${group}:`);
    this.configure(node, { kind: "configuration", text, base, members: {} }, { expects: base, isIn });
  }

  stepped({ name }: SimNode, _: unknown, effects: Parameters<NonNullable<Observer["stepped"]>>[2]): void {
    for (const effect of effects) if (effect.kind === "operator.answered") this.noteAnswer(name, effect.id);
  }

  /** A start is a read that finds the group enabled. */
  ordered({ name }: SimNode, resource: string, action: string): void {
    if (resource !== "db" || action !== "start" || !this.expectsConsensus) return;
    const { nowMs } = this.cluster;
    const writes = this.historyOf("disabled").filter((one) => one.writes !== undefined);
    if (!isLinearizable([...writes, { startMs: nowMs, endMs: nowMs, expects: "false" }], "false"))
      this.complaints.add("forbidden", nowMs, `${name} starts db, which is disabled`);
  }

  /** `last`: the record of all nodes at the end. `hasLostDisk`: without consensus that may lose changes. */
  judge(last: ClusterRecord, hasLostDisk: boolean): void {
    const {
      complaints,
      cluster: { nowMs },
    } = this;
    for (const [id, { isIn, isRefused = false, endMs }] of this.commands) {
      if (isRefused && isIn?.(last) === true)
        complaints.add("refused", nowMs, `request ${id} was refused, and is in effect`);
      if (endMs < Infinity && isIn?.(last) === false && (this.expectsConsensus || !hasLostDisk))
        complaints.add("lost", nowMs, `request ${id} was done, and is not in effect`);
    }
    for (const register of this.expectsConsensus ? (Object.keys(REGISTERS) as Register[]) : [])
      if (!isLinearizable(this.historyOf(register), REGISTERS[register](this.first)))
        complaints.add(
          "linearizable",
          nowMs,
          `no order of the requests explains what was read of ${register}`,
        );
  }

  private noteAnswer(node: string, id: number): void {
    const [command, answer] = [this.commands.get(id), this.cluster.answers.get(id)];
    if (command === undefined || answer === undefined) return;
    this.tell(`${node} answers ${id}: ${JSON.stringify(answer)}`);
    command.isRefused = !answer.ok && answer.mayStillHappen !== true;
    if (answer.ok) command.endMs = this.cluster.nowMs;
    if (answer.ok && command.change.kind === "barrier") command.seen = this.cluster.record(node);
  }

  private historyOf(register: Register): readonly Access[] {
    return [...this.commands.values()].flatMap((command) => {
      if (command.seen !== undefined) return { ...command, expects: REGISTERS[register](command.seen) };
      return command.register === register && command.isRefused !== true ? command : [];
    });
  }
}
