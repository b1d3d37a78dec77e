// Ends all faults, starts all nodes, gives the cluster time to recover, and returns the remaining problems.
import type { EngineEffect, EngineInput } from "@systole/core/engine";
import { EMPTY_RECORD, type RecordChange } from "@systole/core/ports";
import { serviceProblems, unrest } from "../checks/liveness.js";
import { claimedGroups } from "../checks/claimed-groups.js";
import type { SimulatedCluster } from "../cluster.js";
import { NO_IMPAIRMENT } from "../network.js";
import type { SimulatedWitness } from "../quorums.js";
import { observeAll } from "./fault.js";
import type { Scene } from "./scene.js";
import type { SimNode } from "../node.js";
import type { Observer } from "../observer.js";

/** Time for power switches that were slow before the faults ended. */
const LATE_SWITCHES_MS = 5000;
/** Longer than any pause of the engine: it tries a failed start again after 30 s. */
const LONGEST_PAUSE_MS = 45_000;
/** The cluster has recovered when it had no problem for so many deadtimes. */
const RECOVERED_DEADTIMES = 3;
/** The longest time between two status checks of a resource, with jitter. */
const LONGEST_MONITOR_MS = 3300;
/** A group may move so often after the last fault: to a node that was missing, to its home node, and away from a node where it still fails. */
const MAX_MOVES = 6;

function hasStopOnFailure({ plan }: SimulatedCluster): boolean {
  return plan.groups.some(({ resources }) => resources.some(({ rules }) => rules?.onFail === "stop"));
}

/** Starts resources with `on-fail ignore` where their group runs, as an operator would: the engine does not restart them. */
function restartIgnored(cluster: SimulatedCluster): void {
  for (const { key, ignored } of claimedGroups(cluster.plan)) {
    for (const node of cluster.nodes.values()) {
      if (ignored.length === 0 || !node.alive) continue;
      const here = node.engine.view().groups.find((group) => group.key === key);
      if (here?.owner !== node.name || here.state !== "started") continue;
      for (const resource of ignored) node.running.add(resource);
    }
  }
}

/** Checks the other groups while some groups or nodes are still in maintenance. */
function problemsInMaintenance(
  cluster: SimulatedCluster,
  asked: string,
  { around, deadMs }: Scene,
): readonly string[] {
  const { modes, maintenance } = cluster.view(asked).record ?? EMPTY_RECORD;
  if (maintenance.length === 0 && !Object.values(modes).includes("maintenance")) return [];
  const untilMs = cluster.nowMs + LONGEST_PAUSE_MS + 10 * deadMs;
  for (;;) {
    cluster.run(deadMs);
    for (const name of cluster.names) if (!cluster.node(name).alive) cluster.start(name);
    const problems = serviceProblems(cluster, around);
    if (problems.length === 0 || cluster.nowMs >= untilMs)
      return problems.map((what) => `during maintenance: ${what}`);
  }
}

/** Ends all maintenance and standby. Moves and bans stay only with placement rules, by which the checks know where groups belong. */
function endMaintenance(cluster: SimulatedCluster, by: string): void {
  const isPlaced = cluster.plan.placement !== undefined;
  if (!isPlaced && cluster.names.every((name) => !cluster.view(name).record?.version)) return;
  const groups = cluster.plan.groups.map(({ key: group }) => ({ group }));
  const changes: readonly RecordChange[] = [
    ...cluster.names.map((node) => ({ kind: "mode", node, mode: "online" }) as const),
    ...[{}, ...groups].map((which) => ({ kind: "maintenance", on: false, ...which }) as const),
    ...(isPlaced ? [] : [{ kind: "clear" } as const]),
  ];
  for (const change of changes) cluster.ask(by, { kind: "record", change });
}

/** Requests each fence again that a node has given up, as an operator does after repairing the device. */
function retryFencing(cluster: SimulatedCluster): void {
  for (const { name, alive, engine } of cluster.nodes.values()) {
    const cases = alive ? (engine.view().fencing ?? []) : [];
    for (const { node, phase } of cases) if (phase === "given-up") cluster.fenceBy(name, "fence", node);
  }
}

/**
 * Ends all faults, starts every node, and returns the problems that remain. `whole`: run for the longest time even if the cluster has recovered, to
 * find problems that come back.
 */
export function leaveInPeace(
  cluster: SimulatedCluster,
  scene: Scene,
  witness: SimulatedWitness | undefined,
  whole: boolean,
): readonly string[] {
  const { around, deadMs, patienceMs = 0 } = scene;
  endFaults(cluster, witness);
  // Earlier requests to frozen nodes and slow power switches take effect in this time.
  cluster.run(2 * deadMs + (around === "fencing" ? LATE_SWITCHES_MS : 0));
  for (const name of cluster.names) if (cluster.nodes.get(name)?.alive === false) cluster.start(name);
  cluster.run(deadMs);
  // heartbeat has no cleanup command.
  const first = cluster.names.find((name) => {
    const { alive, plan } = cluster.node(name);
    return alive && plan.isHeartbeat !== true;
  });
  if (first !== undefined) cluster.cleanup(first);
  retryFencing(cluster);
  const meanwhile = first === undefined ? [] : problemsInMaintenance(cluster, first, scene);
  if (meanwhile.length > 0) return meanwhile;
  if (first !== undefined) endMaintenance(cluster, first);
  restartIgnored(cluster);
  // A resource with `on-fail stop` may have failed without being noticed yet. It needs a cleanup after its next status check.
  let cleanupAtMs = hasStopOnFailure(cluster)
    ? cluster.nowMs + LONGEST_MONITOR_MS + 2 * deadMs
    : Number.POSITIVE_INFINITY;
  const moves = new MoveCounter();
  const isPlaced = cluster.plan.placement !== undefined;
  if (isPlaced) cluster.observers.push(moves);
  const untilMs = cluster.nowMs + LONGEST_PAUSE_MS + 10 * deadMs + patienceMs;
  let problems: readonly string[] = [];
  const neededDeadtimes = whole ? Number.POSITIVE_INFINITY : RECOVERED_DEADTIMES;
  for (let goodDeadtimes = 0; cluster.nowMs < untilMs && goodDeadtimes < neededDeadtimes;) {
    cluster.run(deadMs);
    // A node may have stopped only now after an earlier request of an operator.
    for (const name of cluster.names) if (!cluster.node(name).alive) cluster.start(name);
    problems = [...unrest(cluster), ...moves.takeNew()];
    goodDeadtimes = problems.length === 0 ? goodDeadtimes + 1 : 0;
    if (goodDeadtimes > 0 || first === undefined || cluster.nowMs < cleanupAtMs) continue;
    cleanupAtMs = Number.POSITIVE_INFINITY;
    cluster.cleanup(first);
  }
  return [...problems, ...moves.tooMany(MAX_MOVES)];
}

/** Repairs network, agents, power switches, clocks and the witness, and wakes frozen nodes. Nodes that are down stay down. */
export function endFaults(cluster: SimulatedCluster, witness: SimulatedWitness | undefined): void {
  cluster.cuts.clear();
  cluster.network.impairment = NO_IMPAIRMENT;
  cluster.failures.clear();
  cluster.squatted.clear();
  cluster.probeLoss = 0;
  cluster.switches.clear();
  if (witness !== undefined) witness.away = false;
  for (const node of cluster.nodes.values()) {
    node.slowMs = 0;
    cluster.watchdogOf(node.name).behaviour = "works";
    node.clock.run(1, cluster.nowMs);
    if (node.alive && !node.frozen) node.dueMs = node.clock.worldMs(node.engine.deadline());
    if (node.alive && node.frozen) cluster.thaw(node.name);
  }
  observeAll(cluster);
}

/** Counts the moves of each group after the last fault. A group that keeps moving shows a conflict of rules. */
class MoveCounter implements Observer {
  /** For each group, its owners in the order of time. */
  private readonly claims = new Map<string, string[]>();
  private since: string[] = [];

  stepped(_node: SimNode, _input: EngineInput, effects: readonly EngineEffect[]): void {
    for (const effect of effects) {
      if (effect.kind !== "event" || effect.event.name !== "group.claimed") continue;
      const { group, owner } = effect.event.fields;
      const owners = this.claims.get(String(group)) ?? [];
      this.claims.set(String(group), [...owners, String(owner ?? "no node")]);
      this.since.push(`${String(group)} was given to ${String(owner ?? "no node")}`);
    }
  }

  /** Returns the moves since the last call as sentences. */
  takeNew(): readonly string[] {
    const { since } = this;
    this.since = [];
    return since;
  }

  /** Returns the groups that moved more than `max` times. */
  tooMany(max: number): readonly string[] {
    return [...this.claims]
      .filter(([, owners]) => owners.length > max)
      .map(([group, owners]) => `${group} moved ${owners.length} times: to ${owners.join(", ")}`);
  }
}
