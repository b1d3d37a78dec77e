// Draws the clusters in which random lives take place.
import { contradictionsIn } from "@systole/core/engine";
import type { GroupMember, GroupSpec, PlacementConstraint } from "@systole/core/ports";
import {
  type GroupPlace,
  GUARDED_AGENT,
  PROMOTING_AGENT,
  type Random,
  rulesIn,
  type Scene,
  type ScenePlacement,
  type Protection,
  TIMINGS,
} from "@systole/sim";

const PLACED_AROUND: readonly Protection[] = ["majority", "majority", "witness", "fencing", "nothing"];

const PLACED_GROUPS = ["db", "cache", "queue", "batch", "index"] as const;

const MOST_CONSTRAINTS = 4;

/** Keepalive and deadtime of `init`, without a preset and with `vm`. */
const INIT_TIMINGS = [
  [200, 4000],
  [500, 5000],
] as const;

export const NAMES = [
  "alpha",
  "bravo",
  "charlie",
  "delta",
  "echo",
  "foxtrot",
  "golf",
  "hotel",
  "india",
] as const;

export const ADDRESS = {
  agent: GUARDED_AGENT,
  tellsElsewhere: true,
  canProbe: true,
  isAddress: true,
  canHandOver: true,
} as const;

export const AROUND: readonly Protection[] = ["nothing", "ping", "fencing", "witness", "majority"];

export const COUNTS = [3, 3, 3, 3, 3, 3, 5, 5, 5, 9] as const;

export const CLONES: readonly string[] = ["exporter", "proxy"];

/** Services that may run on two nodes during a planned change. */
export const STATELESS: readonly string[] = ["nginx", "cache", "batch", "index"];

export const PROMOTABLE = "store";

/** Chooses a cluster without placement rules. `count`: the number of nodes, by default two, three or five; with a majority at least three. */
export function randomScene(random: Random, count: number = random.pick([2, 2, 3, 3, 5])): Scene {
  const around = random.pick(AROUND);
  const [keepaliveMs, deadMs] = random.pick(TIMINGS);
  const nodes = NAMES.slice(0, around === "majority" ? Math.max(3, count) : count);
  return {
    around,
    nodes,
    groups: groupsOf(random, nodes),
    failback: random.pick(["on", "off"]),
    keepaliveMs,
    deadMs,
    media: random.chance(0.3) ? ["eth0", "eth1"] : ["eth0"],
    operationMs: random.pick([10, 10, 100]),
  };
}

/** Returns the scene without its last node; undefined if it already has the fewest nodes possible. */
export function smallerScene(scene: Scene): Scene | undefined {
  if (scene.nodes.length <= (scene.around === "majority" ? 3 : 2)) return undefined;
  const nodes = scene.nodes.slice(0, -1);
  return { ...scene, nodes };
}

// Clusters with placement rules: three, five or nine nodes, up to ten groups, and realistic rules.

/** Chooses a cluster with placement rules that do not contradict each other. */
export function placedScene(random: Random): Scene {
  const base = randomScene(random, random.pick(COUNTS));
  const { nodes } = base;
  const groups = placedGroups(random, nodes);
  const places = groups.map(({ key }) => [key, placementOf(random, key, nodes)] as const);
  const sites = nodes.map((node) => [node, random.pick(["north", "south"])] as const);
  const around = random.pick(PLACED_AROUND);
  const scene = { ...base, around, groups, ...(around === "fencing" && additionalQuorum(random)) };
  let placement: ScenePlacement = {
    sites: Object.fromEntries(sites),
    groups: Object.fromEntries(places),
    constraints: [],
  };
  const chosen = Array.from({ length: random.below(MOST_CONSTRAINTS + 1) }, () =>
    constraintOf(random, groups),
  );
  for (const constraint of [...chosen, ...usualConstraints(random, groups)]) {
    const more = { ...placement, constraints: [...placement.constraints, constraint] };
    // The daemon refuses rules that contradict each other.
    if (contradictionsIn(rulesIn(scene, more)).length === 0) placement = more;
  }
  return { ...scene, placement };
}

/** Chooses a cluster that `init` and `join` make. Some have got a witness or a second group since. */
export function initScene(random: Random): Scene {
  const nodes = NAMES.slice(0, random.pick([2, 2, 2, 3, 3, 3, 3, 4, 5]));
  const hasWitness = nodes.length === 2 && random.chance(0.5);
  const [keepaliveMs, deadMs] = random.pick(INIT_TIMINGS);
  return {
    around: hasWitness ? "witness" : nodes.length === 2 ? "nothing" : "majority",
    nodes,
    groups: groupsOf(random, nodes),
    failback: "off",
    keepaliveMs,
    deadMs,
    media: ["eth0"],
    operationMs: random.pick([10, 100]),
    special: ["init"],
    placement: { sites: {}, groups: {}, constraints: [] },
  };
}

/** Some clusters with fencing also have a quorum. Only then every isolation policy is possible. */
function additionalQuorum(random: Random): Pick<Scene, "special"> {
  const isolation = random.pick(["hold", "release", "fence", "freeze"] as const);
  return isolation === "hold" ? {} : { special: ["majority-too", `isolation-${isolation}`] };
}

/** Two groups with an address, some without, and sometimes groups with copies. */
function placedGroups(random: Random, nodes: readonly string[]): readonly GroupSpec[] {
  const home = nodes[0] ?? "";
  const rules = { monitorEveryMs: random.pick([1000, 3000]), failureTimeoutMs: 10_000 };
  const address = (name: string): GroupMember => ({ name, ...ADDRESS, rules });
  const service = (name: string): GroupMember => ({
    name,
    agent: name,
    rules,
    ...(STATELESS.includes(name) && { canHandOver: true }),
  });
  const others = PLACED_GROUPS.slice(0, random.below(Math.min(PLACED_GROUPS.length, nodes.length) + 1));
  const clones = random.chance(0.5) ? CLONES.slice(0, 1 + random.below(CLONES.length)) : [];
  const store = { name: PROMOTABLE, agent: PROMOTING_AGENT, rules, canPromote: true };
  return [
    { key: "web", home, resources: [address("web"), service("nginx")] },
    { key: "mail", home, resources: [address("mail")] },
    ...others.map((key) => {
      const disk = random.chance(0.3) ? [service(`${key}-disk`)] : [];
      return { key, home, resources: [...disk, service(key)] };
    }),
    ...clones.map((key) => ({ key, home, resources: [service(key)] })),
    ...(random.chance(0.3) ? [{ key: PROMOTABLE, home, resources: [store] }] : []),
  ];
}

/** The layouts that people run most: an address beside a proxy, and the address of a primary. */
function usualConstraints(random: Random, groups: readonly GroupSpec[]): readonly PlacementConstraint[] {
  return [{ after: "proxy" }, { after: PROMOTABLE, role: "promoted" as const }]
    .filter(({ after }) => groups.some(({ key }) => key === after) && random.chance(0.6))
    .flatMap(({ after, ...role }): readonly PlacementConstraint[] => {
      const start = random.pick(["web", "mail"]);
      const order = random.chance(0.5) ? [{ kind: "start-after", start, after, ...role } as const] : [];
      return [{ kind: "together", names: [after, start], ...role }, ...order];
    });
}

export function groupsOf(random: Random, nodes: readonly string[]): readonly GroupSpec[] {
  const rules = { monitorEveryMs: random.pick([1000, 3000]), failureTimeoutMs: 10_000 };
  const web: GroupSpec = {
    key: "web",
    home: nodes[0] ?? "",
    resources: [
      { name: "web", ...ADDRESS, rules },
      { name: "nginx", agent: "nginx", rules, canHandOver: true },
    ],
  };
  const mail: GroupSpec = {
    key: "mail",
    home: nodes[1] ?? "",
    resources: [{ name: "mail", ...ADDRESS, rules }],
  };
  return random.chance(0.7) ? [web, mail] : [web];
}

export function placementOf(random: Random, key: string, nodes: readonly string[]): GroupPlace {
  const order = shuffled(random, nodes);
  const preferred = order.slice(0, 1 + random.below(3));
  const scores = Object.fromEntries(preferred.map((node) => [node, 10 * (1 + random.below(20))]));
  const never = order.at(-1);
  return {
    ...(random.chance(0.7) && { prefer: random.chance(0.7) ? preferred : scores }),
    ...(random.chance(0.2) && never !== undefined && !preferred.includes(never) && { never: [never] }),
    ...(random.chance(0.4) && { stickiness: random.pick([0, 10, 200]) }),
    ...(random.chance(0.5) && { failback: random.pick(["auto", "manual", { afterMs: 5000 }] as const) }),
    ...(CLONES.includes(key) && { clone: cloneOf(random, nodes.length) }),
    ...(key === PROMOTABLE && { promotable: { promoted: random.pick([1, 1, 2]) } }),
  };
}

function cloneOf(random: Random, nodes: number): NonNullable<GroupPlace["clone"]> {
  return {
    ...(random.chance(0.4) && { max: 1 + random.below(nodes) }),
    ...(random.chance(0.3) && { perNode: 2 }),
  };
}

export function constraintOf(random: Random, groups: readonly GroupSpec[]): PlacementConstraint {
  const [first = "", second = ""] = shuffled(
    random,
    groups.map(({ key }) => key),
  );
  const score = random.chance(0.3) ? { score: 10 * (1 + random.below(20)) } : {};
  const by = random.chance(0.25) ? { by: "site" } : {};
  const after = second === PROMOTABLE ? { role: "promoted" as const } : {};
  const beside = first === PROMOTABLE ? { role: "promoted" as const } : {};
  return random.pick<PlacementConstraint>([
    { kind: "start-after", start: first, after: second, ...score },
    { kind: "start-after", start: first, after: second, ...after },
    { kind: "together", names: [first, second], ...score, ...by, ...beside },
    { kind: "apart", names: [first, second], ...score, ...by },
  ]);
}

function shuffled(random: Random, items: readonly string[]): readonly string[] {
  const left = [...items];
  return items.map(() => left.splice(random.below(left.length), 1)[0] ?? "");
}
