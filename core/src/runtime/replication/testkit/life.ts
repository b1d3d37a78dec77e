// One random life of a replicated resource. At first everything goes wrong, and placement orders anything of any node at any time. Then all is mended,
// and placement follows the scores. No acknowledged write may be lost, and in the end all copies must follow one primary without an operator.
import { type ModelNode, ModelCluster, REPEAT_MS, SPEC } from "./model-cluster.js";
import { SeededClock } from "./seeded-clock.js";

export const NAMES = ["alpha", "bravo", "charlie", "delta", "echo"];
const FAULTS_MS = 60_000;
const RECOVERY_MS = 120_000;

const SHAPES = [
  { nodes: 3, consensus: "always" },
  { nodes: 2, consensus: "always" },
  { nodes: 2, consensus: "never" },
  { nodes: 2, consensus: "never", hasFencing: true },
  { nodes: 3, consensus: "disputed" },
  { nodes: 2, consensus: "disputed" },
  { nodes: 5, consensus: "always" },
  { nodes: 4, consensus: "always" },
] as const;

export interface Life {
  /** Empty: all is well. */
  readonly complaints: readonly string[];
  readonly acknowledged: number;
  readonly events: readonly string[];
}

export async function live(seed: number): Promise<Life> {
  const time = new SeededClock(seed);
  const shape: { nodes: number; consensus: string; hasFencing?: boolean } =
    SHAPES[seed % SHAPES.length] ?? SHAPES[0];
  const cluster = new ModelCluster(
    time,
    NAMES.slice(0, shape.nodes),
    shape.consensus !== "never",
    shape.hasFencing === true,
  );
  const pace = time.pick([300, 1000, 3000]);
  if (await recovers(cluster, time)) {
    cluster.slowestMs = time.pick([100, 1000, 5000]);
    cluster.failures = time.pick([0, 0.01, 0.05]);
    for (
      const untilMs = time.nowMs() + FAULTS_MS;
      time.nowMs() < untilMs;
      await time.run(time.between(0, pace))
    )
      inject(cluster, time, shape.consensus === "disputed");
    await recovers(cluster, time);
  }
  for (const node of cluster.nodes) cluster.killDaemon(node);
  return {
    complaints: cluster.complaints.slice(0, 3),
    acknowledged: cluster.acknowledged.length,
    events: cluster.events,
  };
}

function inject(cluster: ModelCluster, time: SeededClock, isDisputed: boolean): void {
  const { nodes, cuts } = cluster;
  const leader = nodes.find(({ server }) => server.isPrimary && server.state === "running");
  const node = (time.chance(0.3) ? leader : undefined) ?? time.pick(nodes);
  const other = time.pick(nodes.filter((one) => one !== node));
  const cut = (links: Set<string>): void => void links.add(`${node.name} ${other.name}`);
  const isolate = (): void => {
    for (const { name } of nodes)
      for (const links of [cuts.daemons, cuts.servers])
        links.add(`${node.name} ${name}`).add(`${name} ${node.name}`);
  };
  const mend = (): void => (cuts.daemons.clear(), cuts.servers.clear(), void (node.server.isFrozen = false));
  const start = (): void => nodes.forEach((one) => time.chance(0.7) && restart(cluster, one));
  time.pick([
    ...[0, 1, 2].map(() => mend),
    ...[0, 1, 2].map(() => start),
    isolate,
    ...[0, 1, 2].map(() => () => order(other, "promote")),
    () => order(node, time.pick(["demote", "demote", "stop"] as const)),
    () => cut(cuts.daemons),
    () => cut(cuts.servers),
    () => node.server.crash(),
    () => void (node.server.isFrozen = node.server.state !== "stopped"),
    () => cluster.killDaemon(node),
    () => (cluster.killDaemon(node), node.server.crash()),
    () => (cluster.hasFencing ? (cluster.fence(node, other), order(other, "promote")) : undefined),
    () => void (isDisputed && (node.hasConsensus = !node.hasConsensus)),
    () => {
      node.server.hasUnlogged = node.server.isPrimary;
      void node.daemon?.replicas.order(SPEC.name, node.server.isPrimary ? "restart" : "copy");
    },
  ])();
}

export function restart(cluster: ModelCluster, node: ModelNode): void {
  cluster.startDaemon(node);
  order(node, "start");
}

export function order(
  { daemon }: ModelNode,
  action: "start" | "stop" | "promote" | "demote",
  then?: () => void,
): void {
  if (daemon === undefined) return;
  daemon.operation.abort();
  daemon.operation = new AbortController();
  void daemon.agent[action]?.(SPEC, daemon.operation.signal).then(then);
}

/** Mends everything, and promotes by the scores as placement does. */
async function recovers(cluster: ModelCluster, time: SeededClock): Promise<boolean> {
  const { nodes, cuts } = cluster;
  [cluster.slowestMs, cluster.failures] = [20, 0];
  for (const links of [cuts.daemons, cuts.servers]) links.clear();
  for (const node of nodes) {
    [node.hasConsensus, node.server.isFrozen] = [nodes[0]?.hasConsensus === true, false];
    cluster.startDaemon(node);
    order(node, "demote");
  }
  await time.run(REPEAT_MS);
  const scoreOf = ({ name, daemon }: ModelNode): number =>
    Number(daemon?.attributes[name]?.["replica.db"] ?? -1);
  const viewOf = (): ReturnType<NonNullable<ModelNode["daemon"]>["replicas"]["views"]>[number] | undefined =>
    nodes[0]?.daemon?.replicas.views()[0];
  let holder: ModelNode | undefined;
  for (const untilMs = time.nowMs() + RECOVERY_MS; time.nowMs() < untilMs;) {
    if (holder === undefined || scoreOf(holder) < 0) {
      if (holder !== undefined) order(holder, "demote");
      holder = nodes.find((node) => scoreOf(node) >= 0);
      if (holder !== undefined) order(holder, "promote");
    }
    const before = cluster.acknowledged.length;
    await time.run(REPEAT_MS);
    const { primary, copies = [] } = viewOf() ?? {};
    const isWhole = copies.every(
      ({ node, state, isSynchronous }) => node === primary || (state === "following" && isSynchronous),
    );
    if (primary !== undefined && isWhole && cluster.acknowledged.length > before) return true;
  }
  cluster.complaints.push(`it has not recovered: ${JSON.stringify(viewOf())}`);
  return false;
}
