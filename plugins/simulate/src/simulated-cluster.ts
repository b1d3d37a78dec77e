// Builds the simulated cluster of a configuration, with its quorums, witness and fence devices.
import type { ClusterModel, Blueprint } from "@systole/core";
import {
  DISK,
  SimulatedCluster,
  SimulatedWitness,
  type ClusterPlan,
  type Scene,
  type SimulatedQuorum,
  type Stage,
  type Protection,
} from "@systole/sim";
import { majoritySettings } from "@systole/daemon/internal/host";
import { decidingQuorums, MAJORITY, simulatedQuorums, WITNESS } from "./simulated-quorums.js";

export interface ConfiguredNode {
  readonly model: ClusterModel;
  readonly blueprint: Blueprint;
}

export interface Setting {
  /** The cluster as random lives need it. */
  readonly scene: Scene;
  /** Returns a cluster that has not been started. The same seed gives the same cluster. */
  readonly stage: (seed: number) => Stage;
  /** Assumptions of the simulation, as sentences. */
  readonly assumptions: readonly string[];
}

export function settingOf(
  nodes: readonly [ConfiguredNode, ...ConfiguredNode[]],
  signs: boolean,
  agentsTakeMs: number,
): Setting {
  const [{ model, blueprint }] = nodes;
  const { timings, failback, pingNodes } = model;
  const scene: Scene = {
    around: protectionOf(model, blueprint.watchdog !== undefined),
    nodes: model.nodes,
    groups: blueprint.groups,
    failback,
    keepaliveMs: timings.keepaliveMs,
    deadMs: timings.deadMs,
    media: blueprint.carriers.flatMap(({ medium, supports }) =>
      supports.probe === undefined ? [medium] : [],
    ),
    operationMs: agentsTakeMs,
    ends: [
      ...pingNodes.map(({ name }) => name),
      ...decidingQuorums(model).filter((name) => name !== MAJORITY),
      ...(blueprint.watchdog?.byMailbox === true ? [DISK] : []),
    ],
    patienceMs: recoveryLimitOf(model),
  };
  return {
    scene,
    stage: (seed) => stageOf(nodes, seed, agentsTakeMs),
    assumptions: assumptionsOf(nodes[0], signs, agentsTakeMs),
  };
}

const devicesOf = ({ providers }: ClusterModel): readonly string[] => providers.fenceDevices ?? [];

/** Watchdogs have checks of their own. */
function protectionOf(model: ClusterModel, hasWatchdog: boolean): Protection {
  const quorums = decidingQuorums(model);
  if (devicesOf(model).length > 0 && !hasWatchdog) return "fencing";
  if (quorums.includes(WITNESS)) return "witness";
  if (quorums.includes(MAJORITY)) return "majority";
  return quorums.length > 0 || model.pingNodes.length > 0 ? "ping" : "nothing";
}

function stageOf(nodes: readonly ConfiguredNode[], seed: number, agentsTakeMs: number): Stage {
  const quorums = new Map<string, SimulatedQuorum>();
  const [first] = nodes;
  if (first === undefined) throw new Error("a cluster without nodes");
  const {
    model,
    blueprint: { groups, watchdog },
  } = first;
  const guardAfterMs = guardOf(model);
  const plan: ClusterPlan = {
    nodes: nodes.map(({ model: { self }, blueprint }) => ({
      name: self,
      carriers: blueprint.carriers,
      opensAs: "the same keys",
      engine: (life) => blueprint.engine(life),
      framing: () => blueprint.framing(),
    })),
    groups,
    ...(model.placement !== undefined && { placement: model.placement }),
    keepaliveMs: model.timings.keepaliveMs,
    deadMs: model.timings.deadMs,
    quorums,
    ends: decidingQuorums(model),
    ...(watchdog !== undefined && { watchdog }),
    ...(guardAfterMs !== undefined && { guardAfterMs }),
  };
  const cluster = new SimulatedCluster(plan, seed);
  cluster.operationMs = agentsTakeMs;
  // Agents rate all nodes the same, so the rules decide which instance is promoted.
  for (const { promotable, resources } of model.placement?.groups ?? [])
    for (const { name } of promotable === undefined ? [] : resources)
      for (const node of model.nodes) cluster.promotionScores.set(`${node} ${name}`, 1);
  const witness = decidingQuorums(model).includes(WITNESS) ? witnessOf(model) : undefined;
  witness?.attach(cluster);
  for (const [name, quorum] of simulatedQuorums(model, cluster, witness)) quorums.set(name, quorum);
  return { cluster, witness };
}

/** The plugin's defaults. */
const WITNESS_MS = { ttlMs: 10_000, marginMs: 1000, askMs: 10_000 };

function witnessOf(model: ClusterModel): SimulatedWitness {
  const config = configOf(model, "quorum-witness");
  return new SimulatedWitness({
    ttlMs: numberIn(config, "ttlMs") ?? WITNESS_MS.ttlMs,
    marginMs: numberIn(config, "marginMs") ?? WITNESS_MS.marginMs,
    patienceMs: Math.min(WITNESS_MS.askMs, model.timings.deadMs),
    name: WITNESS,
  });
}

/** How long after the last heartbeat addresses are removed, by the guard process or by the kernel. */
function guardOf(model: ClusterModel): number | undefined {
  const config = configOf(model, "agent-ipaddr");
  return numberIn(config, "guardMs") ?? numberIn(config, "leaseMs");
}

function configOf(model: ClusterModel, plugin: string): unknown {
  return model.plugins.find(({ use, from }) => use === plugin || from?.specifier === plugin)?.with;
}

function numberIn(config: unknown, name: string): number | undefined {
  const value: unknown =
    typeof config === "object" && config !== null ? Reflect.get(config, name) : undefined;
  return typeof value === "number" ? value : undefined;
}

/** The longest time that this configuration may need to recover: a start after a long silence, an agent that hangs, fencing. */
function recoveryLimitOf({
  timings,
  operationTimeoutMs,
  requestTimeoutMs,
  groups,
  fencing,
}: ClusterModel): number {
  const agents = groups.flatMap(({ resources }) =>
    resources.flatMap(({ rules }) => Object.values(rules?.operationTimeoutMs ?? {})),
  );
  const longestAgentMs = Math.max(...Object.values(operationTimeoutMs), ...agents);
  const fenceMs = fencing?.rules.longestRetryMs ?? 0;
  return timings.initialDeadMs + 2 * longestAgentMs + requestTimeoutMs + 2 * fenceMs;
}

function assumptionsOf(
  { model, blueprint: { watchdog } }: ConfiguredNode,
  signs: boolean,
  agentsTakeMs: number,
): readonly string[] {
  const devices = devicesOf(model);
  const known = new Set([MAJORITY, WITNESS, "ping"]);
  const others = decidingQuorums(model).filter((name) => !known.has(name));
  const config = configOf(model, "agent-ipaddr");
  return [
    `every start and every stop of a resource takes ${agentsTakeMs / 1000} s`,
    ...(model.placement?.groups.some(
      ({ rules, promotable }) => (rules ?? promotable?.rules) !== undefined,
    ) === true
      ? ["agents set no attributes, so rules see only those that are configured or given"]
      : []),
    ...(model.arbiter === undefined ? [] : [`${model.arbiter.name}: simulated without the delay of calls`]),
    ...(signs ? [] : ["the nodes accept each other's keys"]),
    ...(devices.length > 0
      ? [
          `${devices.join(", ")}: simulated as one ${watchdog?.byMailbox === true ? "shared disk" : "switch that works, within 0.2 s"}`,
        ]
      : []),
    ...(watchdog === undefined
      ? []
      : [`each node has a watchdog of ${watchdog.timeoutMs / 1000} s, and stays off after a reset`]),
    ...(majoritySettings(model.plugins).waitForAll || majoritySettings(model.plugins).lastManStanding
      ? ["the majority counts all nodes: waitForAll and lastManStanding are not simulated"]
      : []),
    ...(others.length > 0 ? [`${others.join(", ")}: grants every node that reaches it`] : []),
    ...(guardOf(model) === undefined && config !== undefined
      ? [
          "the virtual IPs of a dead daemon stay on its node, because it has neither a guard nor a lease (docs/explanation/virtual-ips.md)",
        ]
      : []),
  ];
}
