// Describes the cluster of a simulated life as plain data, which can be printed and reduced, and creates it.
import type { Engine } from "@systole/core/engine";
import type {
  Authenticator,
  Failback,
  FencingRules,
  GroupSpec,
  IsolationPolicy,
  PlacementConstraint,
  PlacementGroup,
  PlacementRules,
  VotingRule,
} from "@systole/core/ports";
import { designedPlan, type FrameDesign, type SimulatedQuorum } from "../cluster-plan.js";
import { SimulatedCluster } from "../cluster.js";
import { majorityOf, reachedOf, SimulatedWitness } from "../quorums.js";

/** The fencing or quorum of a cluster. The promises of a cluster depend on it (docs/explanation/safety.md). */
export type Protection = "nothing" | "ping" | "fencing" | "witness" | "majority";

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
  readonly around: Protection;
  readonly nodes: readonly string[];
  readonly groups: readonly GroupSpec[];
  readonly failback: Failback;
  /** The interval between heartbeats. */
  readonly keepaliveMs: number;
  /** A node that was unreachable for so long is dead. Five times `keepaliveMs` or more. */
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

/** Pairs of keepalive and deadtime, in milliseconds. */
export const TIMINGS = [
  [200, 1000],
  [500, 2500],
  [1000, 5000],
  [100, 1000],
] as const;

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

/** Returns the placement rules of a scene in the form of the engine; undefined: each group has a home node. */
export function rulesOf(scene: Scene): PlacementRules | undefined {
  return scene.placement === undefined ? undefined : rulesIn(scene, scene.placement);
}

export function rulesIn(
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
