// Describes a cluster to simulate: the engine, framing and media of each node, its groups and its quorums. `designedPlan` makes such a plan from a
// few settings, without configuration files.
import { type Carrier, Framing, OPERATION_TIMEOUT_MS } from "@systole/core";
import {
  arbiterPolicy,
  type Continuation,
  createEngine,
  type Engine,
  haresourcesPolicy,
  heartbeatMembership,
  placementPolicy,
} from "@systole/core/engine";
import type {
  Authenticator,
  Failback,
  FencingRules,
  GroupSpec,
  IsolationPolicy,
  MembershipTimings,
  Message,
  PlacementRules,
  QuorumAnswer,
  QuorumQuestion,
  ResourceAction,
  VotingRule,
  WatchdogRules,
} from "@systole/core/ports";
import { createHeartbeat } from "./heartbeat-node/heartbeat-node.js";
import { lengthenReports } from "./long-reports.js";

/** The engine of a node: Systole's own, or a modelled heartbeat. */
export type NodeEngine = Pick<Engine, "step" | "deadline" | "view"> &
  Partial<Pick<Engine, "snapshot" | "resume" | "preview" | "plan" | "picture" | "continuation">>;

/** The values with which a daemon starts. */
export interface NodeLife {
  /** Higher than at every earlier start of the node, unless its disk was lost. */
  readonly generation: number;
  readonly seed: number;
  /** The state that the previous daemon has saved of its claims. Undefined: the node starts for the first time, or has lost its disk. */
  readonly policy: unknown;
  /** The node list that the previous daemon has saved. */
  readonly nodes: unknown;
  /** Set when the daemon goes on where a killed one has ended. `atMs`: when that one was last heard, on the node's monotonic clock. */
  readonly continues?: { readonly left: Continuation; readonly atMs: number };
}

export interface NodePlan {
  readonly name: string;
  /** Media and ping media, in the order of the configuration. */
  readonly carriers: readonly Carrier[];
  /** Creates the engine of a daemon that starts. */
  engine(life: NodeLife): NodeEngine;
  framing(): Framing;
  /** Nodes with the same label have the same keys, so that a frame is opened once for all of them. Absent: each node opens every frame itself. */
  readonly opensAs?: string;
  /** Changes a message before it is framed. Absent: messages are sent unchanged. */
  says?(message: Message): Message;
  /** The node runs heartbeat 3.0.6: it has no address guard, and reboots when it cannot stop a resource. Absent: it runs Systole. */
  readonly isHeartbeat?: boolean;
}

/** Decides which part of a cluster may serve. It may call `report` later, or never. */
export interface SimulatedQuorum {
  ask(question: QuorumQuestion, report: (answer: QuorumAnswer) => void): void;
  /** Answers `quorum.check`: why the node does not reach the host that decides. Absent: there is no such host. */
  check?(node: string): string | undefined;
  /** Answers `witness.call`. Absent: it is no voter. */
  vote?(from: string, call: unknown, report: (answer: unknown) => void): void;
  /** It has lost its store, and has accepted no record since. */
  hasForgotten?(): boolean;
}

export interface ClusterPlan {
  readonly nodes: readonly NodePlan[];
  /** Each group once, even if it runs on many nodes. */
  readonly groups: readonly GroupSpec[];
  /** Placement rules. Absent: each group has a home node. */
  readonly placement?: PlacementRules;
  /** The interval between heartbeats. */
  readonly keepaliveMs: number;
  /** A node that was unreachable for so long is dead. Several times `keepaliveMs`. */
  readonly deadMs: number;
  /**
   * The address guard removes a node's addresses when its daemon has sent no status message for so long, and immediately when the daemon ends in a
   * state in which no other could go on (docs/explanation/virtual-ips.md). Less than `deadMs`, so that the addresses are gone before another node takes over. Absent: nodes have no guard.
   */
  readonly guardAfterMs?: number;
  /** True: frames between two nodes arrive in order, except those that `Impairment.lateShare` delays. Default false. */
  readonly inOrder?: boolean;
  /** True: a frame that is larger than a packet of its medium is lost, as on a path that drops IP fragments. Default false. */
  readonly dropsFragments?: boolean;
  /** Absent: no fence ends in the watchdog. With `byMailbox` the shared disk is the only fence device. */
  readonly watchdog?: WatchdogRules;
  /** Quorums by the names under which the engine knows them. */
  readonly quorums: ReadonlyMap<string, SimulatedQuorum>;
  /** Further places that an isolated node does not reach, such as a witness that one of `quorums` asks. */
  readonly ends?: readonly string[];
}

/** The agent for addresses, which the address guard removes. */
export const GUARDED_AGENT = "ipaddr";
/** The agent that can promote its resources. */
export const PROMOTING_AGENT = "replica";

/** The settings of a simulated cluster, for tests and random lives. */
export interface Design {
  readonly nodes: readonly string[];
  readonly groups: readonly GroupSpec[];
  readonly authenticator: Authenticator;
  /** See `ClusterPlan`, also for `deadMs`. */
  readonly keepaliveMs: number;
  readonly deadMs: number;
  /** Default: `eth0`. */
  readonly media?: readonly string[];
  readonly pingNodes?: readonly string[];
  /** Default `on`. */
  readonly failback?: Failback;
  /** Groups move to the node that reaches more ping nodes. Default false. */
  readonly ipfail?: boolean;
  /** Each node has a power switch. Default false. */
  readonly fencing?: boolean;
  readonly fencingRules?: FencingRules;
  /** See `ClusterPlan.watchdog`. */
  readonly watchdog?: WatchdogRules;
  /** Limits the timeout of every operation of an agent. Default: the timeouts of the daemon. */
  readonly agentsTakeMs?: number;
  /** Absent: messages are framed without compression and inner signatures, and every message fits. */
  readonly frames?: FrameDesign;
  /** All agents except those for addresses can prepare a start (`warm`). Default false. */
  readonly warm?: boolean;
  /** The second node has the uuid of the first, as after copying its disk. Default false. */
  readonly copiedDisk?: boolean;
  /** Each ping node is a ping group. Default false. */
  readonly pingGroup?: boolean;
  /** Default `hold`. */
  readonly isolation?: IsolationPolicy;
  /** Default: no quorums. */
  readonly quorums?: ReadonlyMap<string, SimulatedQuorum>;
  /** Stateless groups whose addresses have `canProbe` may be taken over early. Default true. */
  readonly earlyTakeover?: boolean;
  /** Who votes on the cluster state. Default: nobody. */
  readonly voting?: VotingRule;
  /** Saving takes `SimNode.flushMs`, and a daemon that ends meanwhile loses the write. Default false. */
  readonly slowDisks?: boolean;
  /** Placement rules. Default: each group has a home node. */
  readonly placement?: PlacementRules;
  /** See `ClusterPlan.guardAfterMs`. */
  readonly guardAfterMs?: number;
  /** The one of `nodes` that only votes. `placement` must not have it. Default: none. */
  readonly arbiter?: string;
  /** Nodes that run a modelled heartbeat 3.0.6. Default: none. */
  readonly heartbeats?: readonly string[];
  /** Systole nodes whose messages lack the field `systole`, so that their peers take them for heartbeats. Default: none. */
  readonly speaksAsHeartbeat?: (node: string) => boolean;
  /** Returns the engine of a Systole node, for example a changed one. Default: the engine that `make` creates. */
  readonly engine?: (make: () => Engine) => Engine;
}

/** How messages are framed. */
export interface FrameDesign {
  /** Messages above 200 bytes are compressed as a whole. */
  readonly traditional: boolean;
  /** Messages carry a signature of their own besides that of the frame (`msgfmt classic`). */
  readonly innerSignatures: boolean;
  /** The nodes are also connected by a serial line, `ttyS0`, which carries lines of text. */
  readonly serial: boolean;
  /** Reports take several pieces, as those of some hundred groups do. Default false. */
  readonly longReports?: boolean;
  /** The largest frame of every medium. Default: 65 507 bytes, the largest UDP datagram. */
  readonly maxFrameBytes?: number;
}

const COMPRESSION = { traditional: true, thresholdBytes: 200 };
const SERIAL_LINE = "ttyS0";
const MAX_FRAME_BYTES = 65_507;
/** As for UDP. */
const PACKET_BYTES = 1200;

export function designedPlan(design: Design): ClusterPlan {
  const { groups, keepaliveMs, deadMs, guardAfterMs, quorums = new Map(), heartbeats = [] } = design;
  return {
    nodes: design.nodes.map((name) => nodePlan(design, name)),
    groups,
    keepaliveMs,
    deadMs,
    quorums,
    inOrder: heartbeats.length > 0,
    dropsFragments: heartbeats.length === 0,
    ...(guardAfterMs !== undefined && { guardAfterMs }),
    ...(design.watchdog !== undefined && { watchdog: design.watchdog }),
    ...(design.placement !== undefined && { placement: design.placement }),
  };
}

function nodePlan(design: Design, name: string): NodePlan {
  const { pingNodes = [], speaksAsHeartbeat, heartbeats = [], frames } = design;
  const maxFrameBytes = frames?.maxFrameBytes ?? MAX_FRAME_BYTES;
  const carriers: readonly Carrier[] = [
    ...mediaOf(design).map((medium) => ({
      medium,
      supports: {
        maxFrameBytes,
        ...(medium === SERIAL_LINE ? { form: "string" as const } : { packetBytes: PACKET_BYTES }),
      },
    })),
    ...pingNodes.map((probe) => ({ medium: probe, supports: { maxFrameBytes: MAX_FRAME_BYTES, probe } })),
  ];
  return {
    name,
    carriers,
    opensAs: "the same keys",
    isHeartbeat: heartbeats.includes(name),
    engine: (life) =>
      heartbeats.includes(name)
        ? heartbeatEngine(design, name, life)
        : designedEngine(design, name, life, carriers),
    framing: () => framingOf(design, name),
    says: (message) => (speaksAsHeartbeat?.(name) === true ? asHeartbeatMessage(message) : message),
  };
}

function mediaOf({ media = ["eth0"], frames }: Design): readonly string[] {
  return frames?.serial === true ? [...media, SERIAL_LINE] : media;
}

function framingOf({ authenticator, frames }: Design, self: string): Framing {
  const compression = frames?.traditional === true ? COMPRESSION : undefined;
  return new Framing({
    self,
    authenticator,
    innerSignature: frames?.innerSignatures === true,
    compression,
  });
}

/** Returns a function that tells whether a message fits into frames; undefined: every message fits. */
function fitsIn(
  design: Design,
  self: string,
  carriers: readonly Carrier[],
): ((message: Message, whole: boolean) => boolean) | undefined {
  if (design.frames === undefined) return undefined;
  const framing = framingOf(design, self);
  return (message, whole) => framing.fits(message, carriers, whole);
}

function designedEngine(design: Design, name: string, life: NodeLife, carriers: readonly Carrier[]): Engine {
  const make = (): Engine => systoleEngine(design, name, life, carriers);
  return design.engine === undefined ? make() : design.engine(make);
}

function heartbeatEngine(design: Design, self: string, life: NodeLife): NodeEngine {
  const { nodes, groups, failback = "on", fencing = false, media = ["eth0"], agentsTakeMs } = design;
  return createHeartbeat({
    self,
    nodes,
    groups,
    failback,
    fencing,
    media,
    timings: timingsOf(design),
    generation: life.generation,
    uuid: uuidOf(design, self),
    seed: life.seed,
    restored: life.policy,
    ...(agentsTakeMs !== undefined && { scriptTimeoutMs: agentsTakeMs }),
  });
}

function systoleEngine(design: Design, self: string, life: NodeLife, carriers: readonly Carrier[]): Engine {
  const { nodes, groups, keepaliveMs, deadMs, failback = "on", ipfail = false, pingNodes = [] } = design;
  const { fencing = false, fencingRules, isolation = "hold", quorums = new Map() } = design;
  const fits = fitsIn(design, self, carriers);
  const { left, atMs = 0 } = life.continues ?? {};
  const membership = heartbeatMembership.create({
    self,
    nodes,
    pingNodes: pingNodes.map((name) => ({ name, group: design.pingGroup === true })),
    media: mediaOf(design),
    ...(fits !== undefined && { fits: (message) => fits(message, engine.sendsWhole()) }),
    timings: timingsOf(design),
    hopFudge: 1,
    generation: life.generation,
    uuid: uuidOf(design, self),
    seed: life.seed,
    published: {},
    restored: life.nodes,
    ...(left !== undefined && { continues: { state: left.membership, atMs } }),
  });
  const { placement, arbiter } = design;
  const ofNodes = placement === undefined ? haresourcesPolicy : placementPolicy;
  const policy = (self === arbiter ? arbiterPolicy : ofNodes).create({
    self,
    nodes,
    groups: design.warm === true ? groups.map(withWarmStart) : groups,
    failback,
    ipfail,
    keepaliveMs,
    operationTimeoutMs: timeouts(design.agentsTakeMs),
    requestTimeoutMs: 120_000,
    fencing,
    ...(fencingRules !== undefined && { fencingRules }),
    ...(design.watchdog !== undefined && { watchdog: design.watchdog }),
    isolation,
    deadMs,
    quorum: quorums.size > 0,
    checksOutside: [...quorums.values()].some((one) => one.check !== undefined),
    earlyTakeover: design.earlyTakeover !== false,
    ...(placement !== undefined && { placement }),
    restored: life.policy,
    entropy: life.seed.toString(16),
    confirmsSaves: design.slowDisks === true,
    ...(design.voting !== undefined && { voting: design.voting }),
    ...(left !== undefined && { continues: { state: left.policy, atMs } }),
  });
  if (design.frames?.longReports === true) lengthenReports(policy);
  const engine: Engine = createEngine({
    self,
    membership,
    policy,
    timings: { keepaliveMs, deadMs },
    arbiter,
    formerStatusAtMs: life.continues?.atMs,
  });
  return engine;
}

/** Returns the group with agents that can prepare a start. */
function withWarmStart(group: GroupSpec): GroupSpec {
  const resources = group.resources.map((member) => ({
    ...member,
    canWarm: member.tellsElsewhere !== true,
  }));
  return { ...group, resources };
}

function timingsOf({ keepaliveMs, deadMs }: Design): MembershipTimings {
  return {
    keepaliveMs,
    warnMs: deadMs / 2,
    deadMs,
    initialDeadMs: 2 * deadMs,
    pingDeadMs: deadMs,
    maxRetransmitDelayMs: 250,
  };
}

function uuidOf({ nodes, copiedDisk }: Design, self: string): Uint8Array {
  const index = nodes.indexOf(self);
  return new Uint8Array(16).fill((index === 1 && copiedDisk === true ? 0 : index) + 1);
}

function timeouts(longestMs = Number.POSITIVE_INFINITY): Readonly<Record<ResourceAction, number>> {
  const bounded = Object.entries(OPERATION_TIMEOUT_MS).map(([action, ms]) => [
    action,
    Math.min(ms, longestMs),
  ]);
  return Object.fromEntries(bounded) as Record<ResourceAction, number>;
}

/** Returns the message as a heartbeat would send it. */
function asHeartbeatMessage(message: Message): Message {
  return { fields: message.fields.filter((field) => field.name !== "systole" && field.name !== "wire") };
}

/** All limits of the simulator. */
export const SIM_LIMITS = {
  /** Frames that wait for a frozen node. The buffer of a socket holds about as many. */
  inbox: 512,
  /** Frames of a cluster that are kept for replays. Beyond it, a new frame replaces a random one. */
  rememberedFrames: 64,
  /** Events that a simulation keeps for tests, and operations. Beyond it, new ones are not kept. */
  remembered: 20_000,
  /** Pending events of a small cluster. More mean that events repeat without end, and the simulation ends. */
  pending: 20_000,
  /** Pending events for each pair of nodes. In a large cluster this limit applies, if it is higher than `pending`. */
  pendingOfPair: 100,
  /** Steps at the same moment. More mean that a node keeps asking to be woken immediately, and the simulation ends. */
  stepsAtOneMoment: 10_000,
  /** Events that a transcript shows for one block of commands. Further ones are only counted. */
  toldAtOnce: 400,
} as const;
