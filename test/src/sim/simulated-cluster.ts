// The simulated cluster of these tests: by default two nodes and one group, with short timings and signed packets.
import { ClassicAuthenticator } from "@systole/auth-classic";
import type { ClusterView, Engine, EngineEffect, EngineInput } from "@systole/core/engine";
import type {
  Failback,
  FencingRules,
  GroupSpec,
  IsolationPolicy,
  PlacementRules,
  QuorumAnswer,
  QuorumQuestion,
  VotingRule,
  WatchdogRules,
} from "@systole/core/ports";
import {
  designedPlan,
  SimulatedCluster as Simulation,
  SimulatedWitness,
  type SimulatedQuorum,
} from "@systole/sim";

export const KEEPALIVE_MS = 100;
export const DEAD_MS = 1000;
export const TTL_MS = 3000;
export const MARGIN_MS = 300;
const QUORUM_MS = 5;

export const AUTHENTICATOR = new ClassicAuthenticator({
  sign: 1,
  keys: [{ index: 1, method: "sha1", key: "simulated" }],
});

const GROUP: GroupSpec = {
  key: "10.0.0.1",
  home: "master",
  resources: [
    { name: "10.0.0.1", agent: "ipaddr" },
    { name: "nginx", agent: "nginx" },
  ],
};

export interface SimOptions {
  readonly nodes?: readonly string[];
  readonly groups?: readonly GroupSpec[];
  readonly failback?: Failback;
  readonly ipfail?: boolean;
  readonly pingNodes?: readonly string[];
  readonly fencing?: boolean;
  readonly fencingRules?: FencingRules;
  readonly watchdog?: WatchdogRules;
  /** Default `hold`. */
  readonly isolation?: IsolationPolicy;
  /** The answer to every node's question; undefined: the quorum never answers. Absent: there is no quorum. */
  readonly quorum?: (question: QuorumQuestion, nowMs: number) => QuorumAnswer | undefined;
  /** Instead of `quorum`: a witness, whose connections to the nodes can be cut under the name `witness`. */
  readonly witness?: SimulatedWitness;
  readonly voting?: VotingRule;
  /** Placement rules; absent: groups have home nodes. */
  readonly placement?: PlacementRules;
  readonly arbiter?: string;
  /** Nodes have an address guard with this delay. */
  readonly guardAfterMs?: number;
  readonly seed?: number;
  /** Replaces every engine after each step by a new one that is restored from its state. */
  readonly resumed?: boolean;
  /** Removes the field by which Systole nodes recognise each other from every status message, so that all use heartbeat's R1 protocol. */
  readonly asHeartbeats?: boolean;
}

export function newWitness(): SimulatedWitness {
  return new SimulatedWitness({ ttlMs: TTL_MS, marginMs: MARGIN_MS, patienceMs: DEAD_MS });
}

export class SimulatedCluster extends Simulation {
  constructor(options: SimOptions = {}) {
    const quorums = new Map<string, SimulatedQuorum>();
    super(
      designedPlan({
        ...options,
        nodes: options.nodes ?? ["master", "cluster1"],
        groups: options.groups ?? [GROUP],
        authenticator: AUTHENTICATOR,
        keepaliveMs: KEEPALIVE_MS,
        deadMs: DEAD_MS,
        quorums,
        speaksAsHeartbeat: () => options.asHeartbeats === true,
        engine: (make) => (options.resumed === true ? new ResumedEngine(make) : make()),
      }),
      options.seed ?? 1,
    );
    const { witness, quorum } = options;
    witness?.attach(this);
    if (witness !== undefined) quorums.set("witness", witness);
    else if (quorum !== undefined) quorums.set("simulated", this.answering(quorum));
  }

  /** Runs until the request with this id is answered. Throws after `limitMs`. */
  answerWithin(limitMs: number, id: number) {
    this.until(() => this.answers.has(id), limitMs, "an answer");
    return this.answers.get(id);
  }

  private answering(quorum: NonNullable<SimOptions["quorum"]>): SimulatedQuorum {
    return {
      ask: (question, report) => {
        const answer = quorum(question, this.nowMs);
        if (answer !== undefined) this.later(QUORUM_MS, () => report(answer));
      },
    };
  }
}

/** A cluster in which all nodes run and master serves. */
export function bootServing(options: SimOptions): SimulatedCluster {
  const cluster = new SimulatedCluster(options);
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.serving().join() === "master" && cluster.stable(), 2000, "master serves");
  return cluster;
}

/** Runs the cluster, and returns the longest time in which the wrong number of nodes served, in ms. */
export function longestMs(
  cluster: SimulatedCluster,
  durationMs: number,
  wrong: (serving: number) => boolean,
): number {
  let sinceMs: number | undefined;
  let worstMs = 0;
  for (let passedMs = 0; passedMs < durationMs; passedMs += 1) {
    cluster.run(1);
    if (wrong(cluster.serving().length)) sinceMs ??= cluster.nowMs;
    else sinceMs = undefined;
    if (sinceMs !== undefined) worstMs = Math.max(worstMs, cluster.nowMs - sinceMs + 1);
  }
  return worstMs;
}

export const twoServe = (serving: number): boolean => serving > 1;
export const nobodyServes = (serving: number): boolean => serving === 0;
export const notOneServes = (serving: number): boolean => serving !== 1;

/** An engine as in a function: after each step it is dropped, and a new one is restored from its state. */
export class ResumedEngine implements Engine {
  /** The longest state that was saved. */
  static longest = "";
  private engine: Engine;

  constructor(private readonly make: () => Engine) {
    this.engine = make();
  }

  step(input: EngineInput, nowMs: number, wallMs: number): readonly EngineEffect[] {
    const effects = this.engine.step(input, nowMs, wallMs);
    const written = JSON.stringify(this.engine.snapshot());
    if (written.length > ResumedEngine.longest.length) ResumedEngine.longest = written;
    this.resume(JSON.parse(written));
    return effects;
  }

  deadline(): number {
    return this.engine.deadline();
  }

  view(): ClusterView {
    return this.engine.view();
  }

  sendsWhole(): boolean {
    return this.engine.sendsWhole();
  }

  preview(placement: PlacementRules): ReturnType<Engine["preview"]> {
    return this.engine.preview(placement);
  }

  plan(...request: Parameters<Engine["plan"]>): ReturnType<Engine["plan"]> {
    return this.engine.plan(...request);
  }

  snapshot(): unknown {
    return this.engine.snapshot();
  }

  continuation(): ReturnType<Engine["continuation"]> {
    return this.engine.continuation();
  }

  resume(snapshot: unknown): void {
    this.engine = this.make();
    this.engine.resume(snapshot);
  }
}
