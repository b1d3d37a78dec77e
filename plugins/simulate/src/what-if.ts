// Runs one cluster with the faults that were asked for, then repairs everything, and records what happens.
import type { StatusDocument } from "@systole/daemon/internal";
import { Narrator, Outages, type GroupTimes, type Happening, type SimulatedCluster } from "@systole/sim";
import { enterState, offlineNodes, placementOf, rateReplicas, replicationRisks } from "./present-state.js";
import type { Start } from "./running-cluster.js";
import type { Setting } from "./simulated-cluster.js";
import { describeStep, type TimedStep } from "./steps.js";

export interface GroupEnd {
  readonly group: string;
  /** Nodes that run the whole group and can be reached. */
  readonly servedBy: readonly string[];
  /** The reason that the nodes report. */
  readonly why: string | undefined;
  readonly unservedMs: number;
  readonly twiceMs: number;
}

export interface Act {
  readonly title: string;
  readonly lines: readonly Happening[];
  readonly groups: readonly GroupEnd[];
  /** False: something still changed at the time limit. */
  readonly settled: boolean;
  readonly tookMs: number;
}

export interface WhatIf {
  /** `present`: the simulation begins with the state of the running cluster. `fresh`: it begins with healthy nodes that have just started. */
  readonly start: "present" | "fresh";
  /** Why it begins with a fresh cluster, or what it lacks of the present state, as sentences. */
  readonly caveats: readonly string[];
  /** Until the cluster was stable. */
  readonly bootMs: number;
  /** The nodes that serve each group then. */
  readonly atFirst: readonly Pick<GroupEnd, "group" | "servedBy">[];
  /** The faults, and then the repair. Times of lines count from the moment at which the cluster was stable. */
  readonly acts: readonly Act[];
  readonly complaint?: string;
}

/** A cluster counts as quiet after this many deadtimes without an event. */
const QUIET_DEADTIMES = 2;
const SHORTEST_QUIET_MS = 5000;

export function whatIf(setting: Setting, from: Start, steps: readonly TimedStep[], seed: number): WhatIf {
  const { cluster } = setting.stage(seed);
  const status = "status" in from ? from.status : undefined;
  const start = status === undefined ? "fresh" : "present";
  const isPlanned = steps.every(({ deed }) => deed === "stop" || deed === "standby");
  if (status !== undefined) rateReplicas(cluster, status, isPlanned);
  for (const name of cluster.names) cluster.start(name);
  const play = new Play(cluster, setting);
  const bootMs = play.boot(status);
  if (bootMs === undefined) {
    const complaint = "the cluster does not become stable by itself";
    return { start, caveats: [], bootMs: cluster.nowMs, atFirst: [], acts: [], complaint };
  }
  const atFirst = setting.scene.groups.map(({ key }) => ({ group: key, servedBy: play.servers(key) }));
  const caveats =
    "status" in from
      ? caveatsOf(from.status, play)
      : [`The simulation begins with a fresh cluster, because ${from.freshBecause}.`];
  return { start, caveats, bootMs, atFirst, acts: [play.faults(steps), play.recovery(steps, status)] };
}

/** Where the simulated cluster differs from the running one. */
function caveatsOf(status: StatusDocument, play: Play): readonly string[] {
  const unreachable = offlineNodes(status).filter(({ reason }) => reason !== "stopped");
  const misplaced = placementOf(status).filter(({ group, node }) => !play.servers(group).includes(node));
  return [
    ...unreachable.map(
      ({ name }) => `${status.node} cannot reach ${name}, which is simulated as powered off.`,
    ),
    ...misplaced.map(
      ({ group, node }) => `${group} runs on ${node}, but the simulation could not put it there.`,
    ),
    ...replicationRisks(status).map(
      ({ group, node, why }) => `If ${node} fails, ${group} is not served, because ${why}.`,
    ),
  ];
}

class Play {
  private lines: Happening[] = [];
  private readonly outages: Outages;
  private readonly narrator: Narrator;
  private startMs = 0;
  /** The time of the last change. */
  private changedMs = 0;
  private readonly quietMs: number;
  private readonly limitMs: number;

  constructor(
    private readonly cluster: SimulatedCluster,
    { scene }: Setting,
  ) {
    this.quietMs = Math.max(SHORTEST_QUIET_MS, QUIET_DEADTIMES * scene.deadMs);
    this.limitMs = (scene.patienceMs ?? 0) + 10 * scene.deadMs;
    this.outages = new Outages(cluster, { needsPrimary: true });
    this.narrator = new Narrator(cluster);
    cluster.observers.push(this.narrator, this.outages);
  }

  /** How long it took; undefined: it never was stable. */
  boot(status: StatusDocument | undefined): number | undefined {
    if (!this.settle()) return undefined;
    if (status !== undefined)
      enterState(
        this.cluster,
        status,
        () => this.settle(),
        (group) => this.servers(group),
      );
    this.startMs = this.cluster.nowMs;
    this.narrator.take();
    return this.changedMs;
  }

  servers(group: string): readonly string[] {
    return this.outages.servers(group);
  }

  faults(steps: readonly TimedStep[]): Act {
    const before = this.outages.times();
    for (const step of steps) {
      const waitMs = this.startMs + step.atMs - this.cluster.nowMs;
      if (waitMs > 0) this.cluster.run(waitMs);
      this.say(describeStep(step));
      befallStep(this.cluster, step);
      this.outages.moment(this.cluster.nowMs);
    }
    return this.end("What happens", before, 0);
  }

  /** Repairs the faults at once: network, power, daemons, and standby. Nodes that were offline or in standby before stay so. */
  recovery(steps: readonly TimedStep[], status: StatusDocument | undefined): Act {
    const offline = status === undefined ? [] : offlineNodes(status).map(({ name }) => name);
    const { cluster } = this;
    const beginMs = cluster.nowMs;
    const before = this.outages.times();
    this.say("everything is put back");
    cluster.heal();
    for (const node of cluster.nodes.values()) if (node.alive && node.frozen) cluster.thaw(node.name);
    for (const node of cluster.nodes.values())
      if (!node.alive && !offline.includes(node.name)) cluster.start(node.name);
    for (const { deed, names } of steps) {
      const [name] = names;
      if (deed !== "standby" || name === undefined || status?.record?.modes[name] === "standby") continue;
      if (cluster.node(name).alive)
        cluster.ask(name, { kind: "record", change: { kind: "mode", node: name, mode: "online" } });
    }
    return this.end("When everything is put back", before, beginMs - this.startMs);
  }

  private end(title: string, before: readonly GroupTimes[], beginMs: number): Act {
    const settled = this.settle();
    this.take();
    const { lines } = this;
    this.lines = [];
    const tookMs = Math.max(0, this.changedMs - this.startMs - beginMs);
    return { title, lines, settled, tookMs, groups: this.groups(before) };
  }

  /** Adds a line about a fault or repair. */
  private say(what: string): void {
    this.take();
    this.lines.push({ atMs: this.cluster.nowMs - this.startMs, who: "", what });
  }

  private take(): void {
    for (const one of this.narrator.take()) this.lines.push({ ...one, atMs: one.atMs - this.startMs });
  }

  /** Runs until nothing has changed for a while; false: the time limit came first. */
  private settle(): boolean {
    const { cluster } = this;
    const untilMs = cluster.nowMs + this.limitMs;
    this.changedMs = cluster.nowMs;
    let before = situation(cluster);
    while (cluster.nowMs < untilMs) {
      cluster.run(STEP_MS);
      const now = situation(cluster);
      if (now !== before || !cluster.stable() || isFencing(cluster)) this.changedMs = cluster.nowMs;
      before = now;
      if (cluster.nowMs - this.changedMs >= this.quietMs) return true;
    }
    return false;
  }

  private groups(before: readonly GroupTimes[]): readonly GroupEnd[] {
    const { cluster, outages } = this;
    return outages.times().map(({ group, unservedMs, twiceMs }, index) => {
      const servedBy = outages.servers(group);
      const teller =
        servedBy[0] ?? [...cluster.nodes.values()].find(({ alive, frozen }) => alive && !frozen)?.name;
      const view = teller === undefined ? undefined : cluster.view(teller);
      return {
        group,
        servedBy,
        why: view?.groups.find(({ key }) => key === group)?.why,
        unservedMs: unservedMs - (before[index]?.unservedMs ?? 0),
        twiceMs: twiceMs - (before[index]?.twiceMs ?? 0),
      };
    });
  }
}

const STEP_MS = 100;

/** Everything that a person would call a change. */
function situation(cluster: SimulatedCluster): string {
  const nodes = [...cluster.nodes.values()].map(({ alive, powered, running, engine }) => {
    const { nodes: heard, groups } = engine.view();
    const states = heard.map(({ name, state }) => `${name} ${state}`);
    return [alive, powered, [...running], states, groups.map(({ owner, state }) => [owner, state])];
  });
  return JSON.stringify(nodes);
}

function befallStep(cluster: SimulatedCluster, { deed, names }: TimedStep): void {
  const [first = "", second = ""] = names;
  const node = cluster.nodes.get(first);
  switch (deed) {
    case "cut":
      return cluster.cut(first, second);
    case "isolate":
      return cluster.isolate(first);
    case "power-off":
      return cluster.kill(first, true);
    case "kill":
      return cluster.kill(first);
    case "freeze":
      return cluster.freeze(first);
    case "stop":
      return cluster.stop(first);
    case "standby":
      if (node?.alive === true)
        cluster.ask(first, { kind: "record", change: { kind: "mode", node: first, mode: "standby" } });
  }
}

/** Nothing changes while a watchdog is waited for. */
function isFencing({ nodes }: SimulatedCluster): boolean {
  return [...nodes.values()]
    .flatMap(({ alive, frozen, engine }) => (alive && !frozen ? (engine.view().fencing ?? []) : []))
    .some(({ phase, nextInMs }) => (phase === "under-way" || phase === "delayed") && nextInMs !== 0);
}
