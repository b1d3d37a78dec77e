// A random life that holds forecasts to their word. Each round has some faults and commands, asks what the loss of a node would do, causes that loss,
// and compares. Then an operator leads the cluster out, and accepts a loss only if machines are gone.
import { type Life, order, restart } from "./life.js";
import { type ModelNode, SPEC } from "./model-cluster.js";
import { OperatedCluster, type Shape, SHAPES } from "./operated-cluster.js";

const ROUNDS = 2;
/** Longer than a copy that hangs is waited for, so that an alarm is a lasting one. */
const SETTLE_MS = 45_000;

type Act = (cluster: OperatedCluster, node: ModelNode, other: ModelNode) => unknown;

const HARMLESS: Readonly<Record<string, Act>> = {
  "power off": (cluster, node) => cluster.powerOff(node),
  "no daemon": (cluster, node) => (cluster.hasFencing ? cluster.powerOff(node) : cluster.killDaemon(node)),
  boot: (cluster) => cluster.nodes.forEach((node) => node.daemon ?? restart(cluster, node)),
  "server ends": (_, { server }) => server.isHung || server.crash(),
  "disk hangs": (_, { server }) => (server.isHung = true),
  "state disk is full": (_, node) => (node.isDiskFull = true),
  "stream is cut": ({ cuts }, node, other) => cuts.servers.add(`${node.name} ${other.name}`),
  maintenance: (_, node) => (node.isMaintained = true),
  move: (cluster, node) => (cluster.preferred = node),
  recopy: (_, { daemon }) => void daemon?.replicas.order(SPEC.name, "copy"),
};

const DESTRUCTIVE: Readonly<Record<string, Act>> = {
  replaced: (cluster, node) => (cluster.hasFencing && cluster.powerOff(node), cluster.replace(node)),
  reinstalled: (cluster, node) => (cluster.powerOff(node), node.disk.clear(), restart(cluster, node)),
  "all others deleted by force": (cluster, node) => {
    const others = cluster.nodes.filter((one) => one !== node);
    for (const one of others) cluster.powerOff(one);
    for (const server of cluster.leftovers) server.crash();
    cluster.delete(others, true);
    for (const { name } of others) restart(cluster, cluster.join(name));
  },
};
const ACTS = { ...HARMLESS, ...DESTRUCTIVE };

export async function liveWithForecasts(seed: number): Promise<Life> {
  const shapes = Object.keys(SHAPES) as Shape[];
  const cluster = await OperatedCluster.open(shapes[seed % shapes.length] as Shape, seed);
  const { time, complaints, events } = cluster;
  for (let round = 0; round < ROUNDS && complaints.length === 0; round += 1) {
    const acts = Array.from({ length: time.pick([1, 2, 3, 4]) }, () => time.pick(Object.keys(ACTS)));
    for (const act of acts) {
      const node = victim(cluster);
      const other = time.pick(cluster.nodes.filter((one) => one !== node));
      // Without a machine that knows the database, the others would be a new cluster.
      const left = act.startsWith("all") ? [node] : cluster.nodes.filter((one) => one !== node);
      if (act in DESTRUCTIVE && !left.some(({ disk }) => disk.has("replica-db"))) continue;
      events.push(`${Math.round(time.nowMs())} ${act}: ${node.name}, ${other.name}`);
      ACTS[act]?.(cluster, node, other);
      await time.run(time.between(0, time.pick([300, 10_000])));
    }
    await time.run(SETTLE_MS);
    await checkForecast(cluster);
    if (
      !(await leadOut(
        cluster,
        acts.some((act) => act in DESTRUCTIVE),
      ))
    )
      break;
  }
  for (const node of cluster.nodes) cluster.killDaemon(node);
  return { complaints: complaints.slice(0, 3), acknowledged: cluster.acknowledged.length, events };
}

function victim(cluster: OperatedCluster): ModelNode {
  const primary = cluster.nodes.find(({ name }) => name === cluster.view()?.primary);
  return (cluster.time.chance(0.4) ? primary : undefined) ?? cluster.time.pick(cluster.nodes);
}

async function checkForecast(cluster: OperatedCluster): Promise<void> {
  const [{ time, complaints, events }, node, view] = [cluster, victim(cluster), cluster.view()];
  if (view?.primary === undefined || node.daemon === undefined) return;
  if ((view.outage === undefined) !== (await cluster.serves(5000)))
    complaints.push(`the outage is wrong: ${JSON.stringify(view)}`);
  const how = node.isMaintained ? "lost" : time.pick(["lost", "lost", "stopped"] as const);
  const asked = time.pick(cluster.nodes.flatMap(({ daemon }) => daemon ?? []));
  const forecast = asked.replicas.forecast(SPEC.name, { nodes: [node.name], how });
  events.push(`${Math.round(time.nowMs())} ${how}: ${node.name} ${JSON.stringify(forecast)}`);
  if (how === "stopped") await cluster.stop(node);
  else cluster.powerOff(node);
  const isServed = await cluster.serves(SETTLE_MS);
  if (isServed !== (forecast?.why === undefined))
    complaints.push(
      `${isServed ? "a false alarm" : "a broken promise"}: ${JSON.stringify([view, cluster.view()])}`,
    );
}

/** Returns whether the cluster is whole again. It is no fault if no machine has the data any more. */
async function leadOut(cluster: OperatedCluster, mayLose: boolean): Promise<boolean> {
  cluster.events.push(`${Math.round(cluster.time.nowMs())} all is mended`);
  cluster.cuts.servers.clear();
  cluster.preferred = undefined;
  for (const server of cluster.leftovers) if (server.isPrimary) server.crash();
  for (const node of cluster.nodes) {
    node.isMaintained = node.isDiskFull = node.server.isHung = false;
    if (node.daemon !== undefined) continue;
    restart(cluster, node);
    order(node, "demote");
  }
  if (await cluster.becomesWhole(SETTLE_MS)) return true;
  const whole = cluster.nodes.find(({ server }) => server.identity !== undefined);
  if (mayLose && whole === undefined) return false;
  if (mayLose && whole && cluster.view()?.primary === undefined) await cluster.acceptLoss(whole);
  await cluster.time.run(10_000);
  for (const { node, state } of cluster.view()?.copies ?? [])
    if (mayLose && state === "blocked") void cluster.node(node).daemon?.replicas.order(SPEC.name, "copy");
  if (await cluster.becomesWhole()) return true;
  cluster.complaints.push(`there is no way out: ${JSON.stringify(cluster.view())}`);
  return false;
}
