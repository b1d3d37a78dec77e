// Quorums for simulated clusters: a majority of the nodes, a host that a node must reach, and a witness.
import { calledWitness } from "@systole/core/engine";
import type { QuorumAnswer, QuorumQuestion } from "@systole/core/ports";
import { decide, type LeaseRecord, type Moment } from "@systole/witness";
import type { SimulatedCluster } from "./cluster.js";
import type { SimulatedQuorum } from "./cluster-plan.js";

const ANSWER_MS = 1;

/**
 * Decides as the plugin quorum-majority does. `tieBreaker`: a witness, or the options that `init` writes, with which the half with the lowest name
 * wins, and either of two nodes. Absent: neither half wins. For two nodes `reachedOf` is the gateway that `init` names.
 */
export function majorityOf(
  cluster: SimulatedCluster,
  tieBreaker?: "init" | SimulatedQuorum,
): SimulatedQuorum {
  const witness = tieBreaker === "init" ? undefined : tieBreaker;
  return {
    ask: (question, report) => {
      const { nodes, alive } = question;
      const lead = 2 * nodes.filter((name) => alive.includes(name)).length - nodes.length;
      if (witness !== undefined && (lead === 0 || lead === nodes.length))
        return witness.ask(question, report);
      const winsTie =
        tieBreaker === "init" && (nodes.length === 2 || alive.includes(nodes.toSorted()[0] ?? ""));
      cluster.later(ANSWER_MS, () =>
        report({ kind: lead > 0 || (lead === 0 && winsTie) ? "granted" : "denied" }),
      );
    },
    ...(witness?.check !== undefined && { check: (node: string) => witness.check?.(node) }),
    vote: (...call) => witness?.vote?.(...call),
    hasForgotten: () => witness?.hasForgotten?.() === true,
  };
}

/** Decides as the plugin quorum-ping does: grants the quorum to every node that reaches `end`, which is a name as in `Network.cuts`. */
export function reachedOf(cluster: SimulatedCluster, end: string): SimulatedQuorum {
  const check = (node: string): string | undefined =>
    cluster.network.reaches(node, end) && cluster.network.reaches(end, node)
      ? undefined
      : `${end} does not answer`;
  return {
    check,
    ask: ({ self }, report) => {
      const reason = check(self);
      cluster.later(ANSWER_MS, () =>
        report(reason === undefined ? { kind: "granted" } : { kind: "unreachable", reason }),
      );
    },
  };
}

/** The parts of a simulated cluster that the witness uses. */
interface WitnessWorld {
  readonly nowMs: number;
  readonly cuts: ReadonlySet<string>;
  later(delayMs: number, run: () => void): void;
  random(): number;
}

export interface WitnessTimings {
  /** How long a lease lasts. Suggested: three times `deadtime`. */
  readonly ttlMs: number;
  /** Nodes end their lease earlier by this time, because clocks differ. */
  readonly marginMs: number;
  /** How long a node waits for an answer. Less than `ttlMs`. */
  readonly patienceMs: number;
  /** The name of the witness in `Network.cuts`. Default `witness`. */
  readonly name?: string;
}

type Report = (answer: QuorumAnswer) => void;

/**
 * Decides with the code of the real witness, and asks it as the plugin quorum-witness does. Questions and answers take time, and cuts may stop them
 * in each direction.
 */
export class SimulatedWitness implements SimulatedQuorum {
  /** Every lease that was granted. */
  readonly granted: { readonly atMs: number; readonly holder: string; readonly epoch: number }[] = [];
  /** How many questions have reached the witness. */
  asked = 0;
  /** True while the witness does not answer. */
  away = false;
  private world: WitnessWorld | undefined;
  private record: LeaseRecord | undefined;
  private epochs = new Map<string, number>();
  /** The lease of each node, as the node itself counts it. */
  private readonly leases = new Map<string, { readonly epoch: number; readonly untilMs: number }>();
  private date = 0;
  private wasWiped = false;
  private voter: Parameters<typeof calledWitness>[0] | undefined;

  /** The witness has already known the cluster for `ttlMs`, so it grants leases immediately. */
  constructor(private readonly timings: WitnessTimings) {
    const known = decide(undefined, { op: "hello", holder: "nobody", epoch: 0 }, this.moment(-timings.ttlMs));
    if (known.kind === "answer") this.record = known.record;
  }

  /** Must be called once, before the first question. */
  attach(world: WitnessWorld): void {
    this.world = world;
  }

  /** Deletes the store of the witness. */
  wipe(): void {
    this.record = undefined;
    this.voter = undefined;
    this.wasWiped = true;
  }

  /** As `Quorum.check`. */
  check(self: string): string | undefined {
    const { name = "witness" } = this.timings;
    const isCut = [`${self}>${name}`, `${name}>${self}`].some((way) => this.world?.cuts.has(way));
    if (this.away || isCut) return "it did not answer";
    const decision = decide(
      this.record,
      { op: "hello", holder: self, epoch: this.epochs.get(self) ?? 0 },
      this.moment(this.world?.nowMs ?? 0, (this.date += 1)),
    );
    if (decision.kind !== "answer") return decision.kind;
    this.record = decision.record;
    return decision.answer.result === "known" && decision.answer.readyInMs > 0
      ? "it grants nothing yet"
      : undefined;
  }

  hasForgotten(): boolean {
    return this.wasWiped && this.voter?.accepted === undefined;
  }

  vote(from: string, call: unknown, report: (answer: unknown) => void): void {
    const { name = "witness", patienceMs } = this.timings;
    const { world } = this;
    const fail = (): void => world?.later(patienceMs, () => report({ failure: "it did not answer" }));
    world?.later(1 + world.random() * 40, () => {
      if (this.away || world.cuts.has(`${from}>${name}`)) return fail();
      const before = this.voter ?? { id: `${name}/${Math.round(world.nowMs)}`, term: 0, vote: "" };
      const voter = (this.voter = calledWitness(before, call as Parameters<typeof calledWitness>[1]));
      world.later(1 + world.random() * 40, () =>
        world.cuts.has(`${name}>${from}`) ? fail() : report({ voter }),
      );
    });
  }

  /** The question or its answer may get lost. Then the node gets the answer `unreachable` after `patienceMs`. */
  ask(question: QuorumQuestion, report: Report): void {
    const { world } = this;
    if (world === undefined) throw new Error("the witness belongs to no cluster yet: call attach first");
    const { self, nodes, alive } = question;
    const { name = "witness" } = this.timings;
    const dateMs = (this.date += 1);
    const askedAtMs = world.nowMs;
    // A node that reaches all its peers needs no lease.
    const isComplete = nodes.every((node) => alive.includes(node));
    if (isComplete) this.leases.delete(self);
    let isAnswered = false;
    const answer = (given: QuorumAnswer): void => {
      if (!isAnswered) report(given);
      isAnswered = true;
    };
    world.later(this.timings.patienceMs, () => answer({ kind: "unreachable", reason: "it did not answer" }));
    world.later(1 + world.random() * 40, () => {
      if (this.away || world.cuts.has(`${self}>${name}`)) return;
      this.asked += 1;
      const given = isComplete ? this.release(self, world.nowMs, dateMs) : this.acquire(self, world, dateMs);
      const epoch = this.epochs.get(self) ?? 0;
      world.later(1 + world.random() * 40, () => {
        if (isAnswered || world.cuts.has(`${name}>${self}`)) return;
        if (given.kind === "granted" && !isComplete)
          this.leases.set(self, { epoch, untilMs: askedAtMs + this.timings.ttlMs });
        answer(given);
      });
    });
  }

  private acquire(self: string, { nowMs }: WitnessWorld, dateMs: number): QuorumAnswer {
    const { ttlMs, marginMs } = this.timings;
    const epoch = this.epochs.get(self) ?? 0;
    const lease = this.leases.get(self);
    const holds = lease !== undefined && nowMs < lease.untilMs ? { holds: lease.epoch } : {};
    const question = { op: "acquire", holder: self, ttlMs, epoch, ...holds } as const;
    const decision = decide(this.record, question, this.moment(nowMs, dateMs));
    if (decision.kind !== "answer") return { kind: "unreachable", reason: decision.kind };
    this.record = decision.record;
    const { answer } = decision;
    this.epochs.set(self, Math.max(epoch, answer.epoch));
    if (answer.result === "held") return { kind: "denied", holder: answer.holder };
    if (answer.result !== "granted") return { kind: "unreachable", reason: answer.result };
    this.granted.push({ atMs: nowMs, holder: self, epoch: answer.epoch });
    return { kind: "granted", forMs: ttlMs - marginMs };
  }

  private release(self: string, nowMs: number, dateMs: number): QuorumAnswer {
    const epoch = this.epochs.get(self) ?? 0;
    const decision = decide(this.record, { op: "release", holder: self, epoch }, this.moment(nowMs, dateMs));
    if (decision.kind === "answer") this.record = decision.record;
    return { kind: "granted" };
  }

  private moment(nowMs: number, dateMs = 0): Moment {
    const { ttlMs } = this.timings;
    return {
      nowMs,
      clock: { name: "simulated", spreadMs: 0 },
      longestTtlMs: ttlMs,
      dateMs,
      wallMs: dateMs,
    };
  }
}
