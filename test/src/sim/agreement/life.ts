// One random life of a cluster of `init` and `join`: rounds of faults, commands and changes of the members, each followed by a recovery.
import { errorText } from "@systole/core/ports";
import { type Complaint, Complaints, NO_IMPAIRMENT, Random } from "@systole/sim";
import { Clients } from "./clients.js";
import { DEAD_MS, JoinedCluster, MACHINES, settingsIn, type Shape } from "./joined-cluster.js";

const SHAPES: readonly (readonly [Shape, number])[] = [
  ["init", 2],
  ["init", 3],
  ["init", 3],
  ["init", 3],
  ["init", 4],
  ["init", 5],
  ["witness", 2],
  ["witness", 2],
  ["etcd", 3],
];
const FAULTS = [
  "isolate",
  "cut",
  "deaf",
  "impairment",
  "heal",
  "heal",
  "power",
  "blackout",
  "start",
  "start",
  "freeze",
  "amnesia",
  "slow-disk",
  "full-disk",
  "witness",
  "join",
  "delete",
] as const;
const ROUNDS = 3;
const FAULTS_IN_ROUND = 6;
const MOST_NODES = 5;

export interface AgreementLife {
  readonly nodes: number;
  readonly around: string;
  readonly simulatedMs: number;
  readonly frames: number;
  readonly faults: readonly (readonly [string, number])[];
  readonly complaints: readonly Complaint[];
  /** Faults, requests, answers and the events of the record, one in each line. */
  readonly story: readonly string[];
}

export function agreementLife(seed: number): AgreementLife {
  const random = new Random(seed);
  const [around, nodes] = random.pick(SHAPES);
  const cluster = new JoinedCluster(around, nodes, seed);
  const life = new Life(cluster, around, random);
  try {
    for (let round = 0; round < ROUNDS; round += 1) life.round();
  } catch (error) {
    life.complaints.add("halt", cluster.nowMs, errorText(error));
  }
  const { faults, complaints, story } = life;
  return {
    nodes,
    around,
    simulatedMs: cluster.nowMs,
    frames: cluster.network.carried,
    faults,
    complaints: complaints.list(),
    story,
  };
}

class Life {
  readonly complaints = new Complaints();
  readonly faults: (readonly [string, number])[] = [];
  readonly story: string[] = [];
  private readonly clients: Clients;
  /** As of the last recovery. */
  private members: readonly string[];
  /** A round loses at most one disk or one member, so that a majority remembers. */
  private isWeakened = false;
  private hasLostDisk = false;

  constructor(
    private readonly cluster: JoinedCluster,
    private readonly shape: Shape,
    private readonly random: Random,
  ) {
    this.members = [...cluster.nodes.keys()];
    this.clients = new Clients(cluster, this.complaints, (line) => this.tell(line));
    cluster.observers.push(this.clients, {
      stepped: ({ name }, _, effects) => {
        for (const effect of effects)
          if (effect.kind === "event" && /^(record|isolation)\./.test(effect.event.name))
            this.tell(`${name} ${effect.event.name} ${JSON.stringify(effect.event.fields)}`);
      },
    });
  }

  round(): void {
    const { cluster, random } = this;
    this.isWeakened = false;
    for (let turn = 0; turn < FAULTS_IN_ROUND; turn += 1) {
      this.command();
      // Most faults hit a change that is under way.
      cluster.run(random.pick([0, 2, 6, 12, 25, 100]) * random.next());
      this.inject(random.pick(FAULTS), random.pick(this.members), random.pick(this.members));
      this.command();
      cluster.run(random.pick([0.05, 0.5, 2, 4]) * DEAD_MS * random.next());
    }
    this.recover();
  }

  private running(): readonly string[] {
    return this.members.filter((name) => this.cluster.node(name).alive && !this.cluster.node(name).frozen);
  }

  private command(): void {
    const { clients, random } = this;
    for (let left = random.below(3); left > 0 && this.running().length > 0; left -= 1)
      clients.giveAny(random.pick(this.running()), random);
  }

  private inject(fault: (typeof FAULTS)[number], name: string, other: string): void {
    const { cluster, random } = this;
    const node = cluster.node(name);
    this.faults.push([fault, 1]);
    this.tell(`${fault} ${name} (${other})`);
    if (fault === "isolate") cluster.isolate(name);
    if (fault === "cut") cluster.cut(name, other);
    if (fault === "deaf") cluster.cuts.add(`${other}>${name}`);
    if (fault === "impairment")
      cluster.network.impairment = {
        ...NO_IMPAIRMENT,
        loss: 0.2,
        duplicates: 0.2,
        lateShare: 0.2,
        lateMs: DEAD_MS / 4,
      };
    if (fault === "heal") cluster.heal();
    if (fault === "power") cluster.kill(name, true);
    if (fault === "blackout") for (const one of this.members) cluster.kill(one, true);
    if (fault === "start" || fault === "blackout")
      for (const one of this.members) if (one !== name) this.wake(one);
    if (fault === "freeze" && node.alive) cluster.freeze(name);
    if (fault === "slow-disk") node.flushMs = random.pick([100, 1500]);
    if (fault === "full-disk") node.flushMs = Infinity;
    if (fault === "witness") cluster.cut(name, "witness");
    if (this.isWeakened) return;
    if (fault === "amnesia") this.loseDisk(name);
    if (fault === "join" || fault === "delete") this.changeMembers(fault, name, other);
  }

  private loseDisk(name: string): void {
    this.isWeakened = this.hasLostDisk = true;
    if (this.shape === "witness" && this.random.chance(0.3)) return this.cluster.witness.wipe();
    this.cluster.kill(name, true);
    // The generation of a node without a state comes from the clock, which this simulation outruns.
    const { disk } = this.cluster.node(name);
    const { generation } = disk;
    disk.lose();
    disk.generation = generation;
    this.cluster.start(name);
  }

  /** The commands begin only on a node that hears all others. */
  private changeMembers(kind: "join" | "delete", name: string, other: string): void {
    const { cluster, clients, members } = this;
    if (!this.running().includes(name) || cluster.view(name).nodes.some(({ state }) => state !== "active"))
      return;
    const node = MACHINES.slice(0, MOST_NODES).find((one) => !members.includes(one));
    if (kind === "join" ? node === undefined : other === name || members.length === 2) return;
    this.isWeakened = true;
    if (kind === "delete") cluster.stop(other);
    if (kind === "delete" && members.length === 3 && this.shape === "init") clients.expectsConsensus = false;
    const change =
      kind === "join" && node !== undefined ? { join: { node, key: `key of ${node}` } } : { delete: [other] };
    clients.configure(name, cluster.memberChange(name, change));
  }

  private wake(name: string): void {
    const node = this.cluster.node(name);
    if (!node.alive) this.cluster.start(name);
    else if (node.frozen) this.cluster.thaw(name);
  }

  private recover(): void {
    const { cluster, clients } = this;
    this.tell("recovery");
    cluster.heal();
    for (const node of cluster.nodes.values()) node.flushMs = 5;
    let why: string | undefined;
    for (let attempt = 0; attempt < 20; attempt += 1) {
      for (const name of this.members) this.wake(name);
      cluster.run(DEAD_MS);
      why = this.unrest();
      if (why === undefined) return clients.judge(cluster.record(this.members[0] ?? ""), this.hasLostDisk);
    }
    throw new Error(`the cluster does not recover: ${why}`);
  }

  /** Completes a join or a deletion that was recorded. Returns what is still wrong. */
  private unrest(): string | undefined {
    const { cluster, clients } = this;
    const reads = this.running().map((name) => [name, clients.give(name, { kind: "barrier" })] as const);
    const isOpen = ([name, id]: (typeof reads)[number]): boolean =>
      cluster.node(name).alive && !cluster.answers.has(id);
    for (let waits = 0; waits < 100 && reads.some(isOpen); waits += 1) cluster.run(50);
    const readers = reads.filter(([, id]) => cluster.answers.get(id)?.ok).map(([name]) => name);
    const [record] = readers
      .map((name) => cluster.record(name))
      .toSorted((one, other) => other.version - one.version);
    if (record === undefined) return "no node can read";
    const { configuration = "", disabled = [], members = {}, modes } = record;
    const { nodes, groups } = settingsIn(configuration);
    for (const name of this.members) if (!nodes.includes(name)) cluster.kill(name, true);
    for (const name of nodes) if (!this.members.includes(name)) cluster.install(name, configuration);
    this.members = nodes;
    if (Object.keys(members).join() !== nodes.toSorted().join())
      return "the members are not the configured nodes";
    for (const name of nodes) {
      const { stable, why, agreement } = cluster.view(name);
      if (!readers.includes(name) || !stable) return `${name}: ${why}; ${JSON.stringify(agreement)}`;
      if (JSON.stringify(cluster.record(name)) !== JSON.stringify(record))
        return `${name} has another record`;
      if ((agreement?.by === "consensus") !== (nodes.length > 2 || this.shape !== "init"))
        return `${name}: ${JSON.stringify(agreement)}`;
      if (name in modes) clients.give(name, { kind: "mode", node: name, mode: "online" });
    }
    const wrong = groups.find(
      (group) => cluster.holders(group).length !== (disabled.includes(group) ? 0 : 1),
    );
    return wrong && `${wrong} runs on [${cluster.holders(wrong).join()}]`;
  }

  private tell(line: string): void {
    this.story.push(`${this.cluster.nowMs.toFixed(0).padStart(7)} ${line}`);
  }
}
