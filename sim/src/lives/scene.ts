// Describes the cluster of a simulated life as plain data, which can be printed and reduced, chooses such clusters at random, and creates them.
import { contradictionsIn, type Engine } from "@systole/core/engine";
import type {
  Authenticator,
  Failback,
  FencingRules,
  GroupMember,
  GroupSpec,
  IsolationPolicy,
  PlacementConstraint,
  PlacementGroup,
  PlacementRules,
  VotingRule,
} from "@systole/core/ports";
import type { Random } from "../random.js";
import {
  designedPlan,
  type FrameDesign,
  GUARDED_AGENT,
  PROMOTING_AGENT,
  type SimulatedQuorum,
} from "../cluster-plan.js";
import { SimulatedCluster } from "../cluster.js";
import { majorityOf, reachedOf, SimulatedWitness } from "../quorums.js";

/** The fencing or quorum of a cluster. The promises of a cluster depend on it (docs/safety.md). */
export type Surroundings = "nothing" | "ping" | "fencing" | "witness" | "majority";

/**
 * Settings of special lives:
 * - `compression`: messages above 200 bytes are compressed as a whole (`traditional_compression`).
 * - `inner-signatures`: messages carry a signature of their own (`msgfmt classic`).
 * - `serial`: a serial line, which carries lines of text, connects the nodes too.
 * - `small-frames`: no medium carries more than 1200 bytes, not even for older nodes.
 * - `long-reports`: reports take several pieces, as those of some hundred groups do.
 * - `warm`: agents prepare starts.
 * - `few-attempts`: fencing is given up after two attempts.
 * - `isolation-fence`, `isolation-release`, `isolation-freeze`: another isolation policy than usual; `freeze` only with placement rules.
 * - `majority-too`: a majority of the nodes is required too.
 * - `copied-disk`: the first two nodes have the same uuid.
 * - `ping-group`: the ping node is a ping group.
 * - `ipfail`: groups move to the node that reaches more ping nodes.
 * - `watchdog`: fencing by watchdog, which needs a witness or a majority. `shared-disk`: fencing by a message on a shared disk.
 * - `init`: the quorum and the voters are those that `systole init` and `systole witness add` configure, and disks take their time.
 * - `gateway`: with `init`, either of two nodes serves alone only while it reaches the gateway.
 */
export const SPECIALITIES = [
  "compression",
  "inner-signatures",
  "serial",
  "small-frames",
  "long-reports",
  "warm",
  "few-attempts",
  "isolation-fence",
  "isolation-release",
  "isolation-freeze",
  "majority-too",
  "copied-disk",
  "ping-group",
  "ipfail",
  "watchdog",
  "shared-disk",
  "init",
  "gateway",
] as const;

export type Speciality = (typeof SPECIALITIES)[number];

export interface Scene {
  readonly around: Surroundings;
  readonly nodes: readonly string[];
  readonly groups: readonly GroupSpec[];
  readonly failback: Failback;
  /** The interval between status messages. */
  readonly keepaliveMs: number;
  /** A node that was not heard for so long is dead. Five times `keepaliveMs` or more. */
  readonly deadMs: number;
  readonly media: readonly string[];
  /** How long an agent takes to start or stop a resource. */
  readonly operationMs: number;
  /** Absent: the life is not special. */
  readonly special?: readonly Speciality[];
  /** Nodes that run a modelled heartbeat 3.0.6. Absent: none. */
  readonly heartbeats?: readonly string[];
  /** Absent: each group has a home node. */
  readonly placement?: ScenePlacement;
  /** Names besides the nodes that can be cut off. Absent: the ping node or the witness, if `around` names one. */
  readonly ends?: readonly string[];
  /** Additional time for recovery after the last fault, for configurations with long pauses. Default 0. */
  readonly patienceMs?: number;
}

const NAMES = ["alpha", "bravo", "charlie", "delta", "echo", "foxtrot", "golf", "hotel", "india"] as const;
const ADDRESS = {
  agent: GUARDED_AGENT,
  tellsElsewhere: true,
  canProbe: true,
  isAddress: true,
  canHandOver: true,
} as const;
const AROUND: readonly Surroundings[] = ["nothing", "ping", "fencing", "witness", "majority"];
/** Pairs of keepalive and deadtime, in milliseconds. */
const TIMINGS = [
  [200, 1000],
  [500, 2500],
  [1000, 5000],
  [100, 1000],
] as const;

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

function groupsOf(random: Random, nodes: readonly string[]): readonly GroupSpec[] {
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

/** Returns the scene without its last node; undefined if it already has the fewest nodes possible. */
export function smallerScene(scene: Scene): Scene | undefined {
  if (scene.nodes.length <= (scene.around === "majority" ? 3 : 2)) return undefined;
  const nodes = scene.nodes.slice(0, -1);
  return { ...scene, nodes };
}

// Clusters with placement rules: three, five or nine nodes, up to ten groups, and realistic rules.

/** The placement settings of a group. */
export type GroupPlace = Omit<PlacementGroup, "name" | "resources">;

/** The placement rules of a scene, without its nodes and groups. */
export interface ScenePlacement {
  /** The site of each node. Nodes without a site are missing. */
  readonly sites: Readonly<Record<string, string>>;
  /** The settings of each group. Groups without settings are missing. */
  readonly groups: Readonly<Record<string, GroupPlace>>;
  readonly constraints: readonly PlacementConstraint[];
}

const COUNTS = [3, 3, 3, 3, 3, 3, 5, 5, 5, 9] as const;
const PLACED_AROUND: readonly Surroundings[] = ["majority", "majority", "witness", "fencing", "nothing"];
const PLACED_GROUPS = ["db", "cache", "queue", "batch", "index"] as const;
const CLONES: readonly string[] = ["exporter", "proxy"];
/** Services that may run on two nodes during a planned change. */
const STATELESS: readonly string[] = ["nginx", "cache", "batch", "index"];
const PROMOTABLE = "store";
const MOST_CONSTRAINTS = 4;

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

/** Keepalive and deadtime of `init`, without a preset and with `vm`. */
const INIT_TIMINGS = [
  [200, 4000],
  [500, 5000],
] as const;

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

/** Returns the placement rules of a scene in the form of the engine; undefined: each group has a home node. */
export function rulesOf(scene: Scene): PlacementRules | undefined {
  return scene.placement === undefined ? undefined : rulesIn(scene, scene.placement);
}

function rulesIn(
  { nodes, groups }: Pick<Scene, "nodes" | "groups">,
  { sites, groups: places, constraints }: ScenePlacement,
): PlacementRules {
  return {
    nodes: nodes.map((name) => {
      const site = sites[name];
      return { name, weight: 1, attributes: {}, ...(site !== undefined && { site }) };
    }),
    groups: groups.map(({ key, resources }) => ({
      ...places[key],
      name: key,
      resources: resources.map(({ name, rules }) => ({ name, ...(rules !== undefined && { rules }) })),
    })),
    constraints,
  };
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

function placementOf(random: Random, key: string, nodes: readonly string[]): GroupPlace {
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

function constraintOf(random: Random, groups: readonly GroupSpec[]): PlacementConstraint {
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

function shuffled(random: Random, items: readonly string[]): readonly string[] {
  const left = [...items];
  return items.map(() => left.splice(random.below(left.length), 1)[0] ?? "");
}

/** A simulated cluster, and the witness that some scenes have. */
export interface Stage {
  readonly cluster: SimulatedCluster;
  readonly witness: SimulatedWitness | undefined;
}

const FENCING_RULES: FencingRules = {
  delayMs: {},
  priorityDelayMs: 800,
  retryMs: 500,
  longestRetryMs: 4000,
  attempts: 0,
};
/** Limits the timeouts of agents, so that an agent that hangs does not use up a whole life. */
const AGENTS_TAKE_MS = 8000;
/** The delay of the address guard, as the daemon computes it: `deadtime` minus `keepalive` minus a margin. */
const guardAfterMs = ({ deadMs, keepaliveMs }: Scene): number =>
  deadMs - keepaliveMs - Math.min(200, Math.max(50, deadMs * 0.2));

export const watchdogMsOf = ({ deadMs }: Scene): number => Math.max(3000, deadMs);

const SMALL_FRAME_BYTES = 1200;
/** The promotion score on the first node. Each further node has one less. */
const BEST_SCORE = 100;

function isolationIn({ around, special = [] }: Scene): IsolationPolicy {
  if (special.includes("isolation-fence")) return "fence";
  if (special.includes("isolation-release") || special.includes("init")) return "release";
  if (special.includes("isolation-freeze")) return "freeze";
  return around === "nothing" || around === "fencing" ? "hold" : "release";
}

function votingIn({ around, special = [] }: Scene): VotingRule | undefined {
  const isInit = special.includes("init");
  if (around === "witness") return { witnesses: ["witness"], ...(!isInit && { witnessRole: "any" }) };
  if (isInit) return { tieBreaker: "lowest", splitsInTwo: true };
  return around === "majority" ? {} : undefined;
}

function framesOf(special: readonly Speciality[]): FrameDesign {
  return {
    traditional: special.includes("compression"),
    innerSignatures: special.includes("inner-signatures"),
    serial: special.includes("serial"),
    longReports: special.includes("long-reports"),
    ...(special.includes("small-frames") && { maxFrameBytes: SMALL_FRAME_BYTES }),
  };
}

/** Creates the cluster of a scene. `engine`: see `Design.engine`. */
export function clusterOf(
  scene: Scene,
  seed: number,
  authenticator: Authenticator,
  engine?: (make: () => Engine) => Engine,
): Stage {
  const { around, nodes, groups, failback, keepaliveMs, deadMs, media, operationMs } = scene;
  const { heartbeats = [], special = [] } = scene;
  const witness =
    around === "witness"
      ? new SimulatedWitness({ ttlMs: 3 * deadMs, marginMs: 0.3 * deadMs, patienceMs: deadMs })
      : undefined;
  const quorums = new Map<string, SimulatedQuorum>();
  const [placement, voting, isInit] = [rulesOf(scene), votingIn(scene), special.includes("init")];
  const [byQuorum, byMailbox] = [special.includes("watchdog"), special.includes("shared-disk")];
  const plan = designedPlan({
    nodes,
    groups,
    failback,
    keepaliveMs,
    deadMs,
    media,
    heartbeats,
    authenticator,
    quorums,
    ...(voting !== undefined && { voting }),
    slowDisks: isInit,
    guardAfterMs: guardAfterMs(scene),
    pingNodes: around === "ping" ? ["gateway"] : [],
    fencing: around === "fencing" || byMailbox,
    ...((byQuorum || byMailbox) && { watchdog: { timeoutMs: watchdogMsOf(scene), byQuorum, byMailbox } }),
    fencingRules: special.includes("few-attempts") ? { ...FENCING_RULES, attempts: 2 } : FENCING_RULES,
    agentsTakeMs: AGENTS_TAKE_MS,
    isolation: isolationIn(scene),
    ...(scene.special !== undefined && { frames: framesOf(special) }),
    warm: special.includes("warm"),
    copiedDisk: special.includes("copied-disk"),
    pingGroup: special.includes("ping-group"),
    ipfail: special.includes("ipfail"),
    ...(placement !== undefined && { placement }),
    ...(engine !== undefined && { engine }),
  });
  const hasGateway = special.includes("gateway");
  const cluster = new SimulatedCluster(hasGateway ? { ...plan, ends: ["gateway"] } : plan, seed);
  cluster.operationMs = operationMs;
  const promotable = groups.flatMap(({ resources }) => resources).filter(({ canPromote }) => canPromote);
  for (const { name } of promotable)
    for (const [index, node] of nodes.entries())
      cluster.promotionScores.set(`${node} ${name}`, BEST_SCORE - index);
  for (const { name } of promotable) cluster.notified.add(name);
  witness?.attach(cluster);
  if (witness !== undefined) quorums.set("witness", isInit ? majorityOf(cluster, witness) : witness);
  if (isInit ? witness === undefined : around === "majority" || special.includes("majority-too"))
    quorums.set(
      "majority",
      majorityOf(cluster, hasGateway ? reachedOf(cluster, "gateway") : isInit ? "init" : undefined),
    );
  return { cluster, witness };
}
