// The one sequence of a planned change. It begins whenever a healthy group runs on a node that leaves, or that its claim no longer names, whatever
// the cause and whichever placement has made the claim. Each node derives its stage from claims and reports; no message belongs to the sequence.
// A stateless group also enters the sequence when the next node has taken it over early, or when its node loses the quorum.
//
// On the old node:
//   stage           what holds                                                   it ends when
//   awaiting-trial  it serves, and tries new resources of it or a bound group    they have passed, or the change is undone
//   awaiting-claim  the node leaves, and still serves                            the coordinator has named a new owner
//   demoting        a primary is demoted here; its addresses answer              the demotion is over
//   offered         it serves, and invites the new owner (`moves`)               that node is prepared
//   released        addresses are silent, services run; reported as stopped      the new owner has started the group
//   yielding        another node may answer already; addresses fall silent       all are released; else `cut`
//   holding         as `released`, but for no node in particular                 the quorum is back, and the claim decides
//   draining        the same; older connections end                              the last byte of all bound addresses is delivered
//   stopping        an ordinary stop, after a drain or without a handover        nothing of the group runs
//   cut             idle resources stop at once, without a drain                 nothing of the group runs
// On the new node:
//   invited         it waits for its peers, and the groups that this one needs   they confirm the claim; they run, or are prepared
//   preparing       services run, addresses are silent (`prepared`)              the group has started
//
// Invariants:
// 1. Claims keep their meaning: the new owner starts the group, and so answers for its addresses, only after the old one has reported it stopped.
//    The exception is an early takeover.
// 2. Only resources that may run on two nodes (`canHandOver`) are prepared or released.
// 3. Whatever serves the connections of an address, in its group or in a bound one, runs until that address has drained.
// 4. No node prepares an address while the primary that it belongs to may still be promoted elsewhere: it would capture the replication.
// 5. A node that leaves prepares nothing, and gives up what it has prepared. An isolated node cuts all but the stateless groups that it has served.
// 6. The old node releases nothing to a node on which a service has failed to start, unless no other node can take the group.
// 7. Every wait for another node has a time limit, after which the group stops in the ordinary way. A fence, without which no node could start
//    the group, is awaited beyond that limit unless the old node leaves.
// 8. The new node begins to prepare only if it could start once the old one has released the group.
import { eventEffect, type FieldsOf } from "../../events/index.js";
import type { GroupMember, PolicyOutput } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isAmong } from "../lookups.js";
import { isLive } from "../nodes.js";
import { because, type Reason } from "../reason.js";
import type { Stage } from "../runner/handover.js";
import { type GroupReport, sameClaim } from "./claim-report.js";
import { unheardBlocker } from "./decide.js";
import type { Decision, GroupClaim } from "./group-claim.js";
import { isReached, isReady, peerOf, reportOn, type World } from "./world.js";
import type { HandoverTerms } from "./director.js";

export const UNCONSTRAINED: HandoverTerms = {
  claimsComeLater: false,
  isCoordinatorBehind: false,
  obstacle: () => undefined,
  demotion: () => undefined,
  mayPrepare: () => true,
  isBound: () => false,
  areBound: () => false,
  awaitsFollower: () => false,
};

interface PlannedChangesInit {
  readonly groups: readonly GroupClaim[];
  readonly terms: () => HandoverTerms;
  /** Whether the group may fall silent instead of stopping. */
  readonly mayYield: (group: GroupClaim) => boolean;
  /** The time limit of `yielding`. */
  readonly yieldMs: number;
  readonly emit: (output: PolicyOutput) => void;
}

export class PlannedChanges {
  /** The groups that have a stage. A cache, which is not part of the snapshot. */
  #underWay = new Set<GroupClaim>();
  /** The groups that try a change. Also a cache. */
  #onTrial: readonly GroupClaim[] = [];

  constructor(private readonly init: PlannedChangesInit) {}

  /** Called before the groups are decided. */
  update(): void {
    this.#underWay = new Set(this.init.groups.filter(({ runner }) => runner.handover.stage !== "none"));
    this.#onTrial = this.init.groups.filter((group) => group.triesChange());
  }

  /** Moves the group to its next stage. Returns `decision` as that stage changes it. */
  advance(group: GroupClaim, decision: Decision, world: World): Decision {
    const { runner } = group;
    const { handover } = runner;
    const { nowMs } = world;
    const stage = this.nextStage(group, decision, world);
    const isNew = stage !== handover.stage || (stage === "offered" && handover.to !== group.claim.owner);
    if (isNew) {
      this.#underWay.add(group);
      if (stage === "offered" || stage === "preparing" || stage === "released")
        this.reportStage(group, stage);
      const limitMs =
        stage === "yielding" ? this.init.yieldMs : limitOf(stage, group, world, this.init.terms());
      runner.enter(stage, group.claim.owner, nowMs + limitMs, nowMs);
    }
    handover.drain(stage === "draining" || this.servesDrain(group));
    if (stage === "none" && !isNew)
      return this.servesHeldAddress(group, world) ? { ...decision, wish: "run" } : decision;
    // Other groups may wait for this stage, so everything is decided again at once.
    const untilMs = handover.untilMs > nowMs ? handover.untilMs : Infinity;
    const nextMs = Math.min(untilMs, forgiveFailure(group, nowMs), decision.againAtMs ?? Infinity);
    const againAtMs = isNew ? nowMs : nextMs;
    return { ...decisionIn(stage, group, decision), againAtMs };
  }

  /** Bound groups count as prepared together, so that the old node releases them together. */
  prepared(): readonly string[] {
    const isPrepared = ({ runner }: GroupClaim): boolean =>
      runner.handover.isPrepared() && runner.startFailure === undefined;
    const isLagging = (group: GroupClaim): boolean =>
      group.runner.handover.isIn("invited", "preparing") && !group.runningHere() && !isPrepared(group);
    return [...this.#underWay]
      .filter((group) => isPrepared(group) && !this.isBoundTo(group, isLagging))
      .map(({ spec }) => spec.key);
  }

  private nextStage(group: GroupClaim, decision: Decision, world: World): Stage {
    const { handover } = group.runner;
    const mayServe = world.active && world.standing.serves;
    const stays = group.claim.owner === world.self && !world.leaving;
    if (mayServe && stays && decision.wish === "run")
      return handover.isIn("preparing") && group.runner.state() !== "started" ? "preparing" : "none";
    if (this.mustYield(group, world)) return "yielding";
    if (handover.isIn("yielding")) {
      if (group.runner.state() === "stopped") return "holding";
      return handover.hasFailedToRelease(world.nowMs) ? "cut" : "yielding";
    }
    if (!mayServe) return this.holds(group, world) ? "holding" : handover.hasIdle() ? "cut" : "none";
    if (group.runningHere()) return stays ? "none" : this.whileServing(group, decision, world);
    if (isInvited(group, world))
      return handover.isIn("preparing") || (isConfirmed(group, world) && this.init.terms().mayPrepare(group))
        ? "preparing"
        : "invited";
    const startsSoon = stays && group.failedAtMs === undefined && group.down === undefined;
    if (startsSoon && handover.isIn("preparing", "released", "holding") && world.nowMs < handover.untilMs)
      return handover.stage;
    return this.afterServing(group, world);
  }

  /** The group works here, and another node has taken it over early, or may take it over because this node has lost its quorum. */
  private mustYield(group: GroupClaim, world: World): boolean {
    const { runner, takenFrom, down, obstacle } = group;
    const isDue = world.standing.serves ? takenFrom === world.self && group.isContested() : mayHold(world);
    if (!isDue || !group.runningHere() || runner.isMaintained() || !this.init.mayYield(group)) return false;
    return isSound(group, { state: runner.state(), down: down !== undefined, obstacle });
  }

  /** This node has no quorum, and keeps the connections of a group that it has released. */
  private holds(group: GroupClaim, world: World): boolean {
    const { handover } = group.runner;
    if (!mayHold(world)) return false;
    if (handover.isIn("holding")) return world.nowMs < handover.untilMs;
    const isReleased = handover.isIn("released", "draining") && group.runner.state() === "stopped";
    return isReleased && this.init.mayYield(group);
  }

  /** A stateless copy serves the connections of a bound address, which this node keeps without a quorum. */
  private servesHeldAddress(copy: GroupClaim, world: World): boolean {
    const { isStateless, copyOf } = copy.spec;
    if (world.standing.serves || isStateless !== true || copyOf === undefined) return false;
    if (!copy.runningHere() || copy.claim.owner !== world.self) return false;
    const isHeld = (group: GroupClaim): boolean =>
      group.runner.handover.isIn("yielding") || this.mustYield(group, world) || this.holds(group, world);
    return this.init.groups.some((group) => isHeld(group) && this.init.terms().areBound(copy, group));
  }

  /** The group runs here, and must leave. */
  private whileServing(group: GroupClaim, decision: Decision, world: World): Stage {
    const { handover } = group.runner;
    if (this.awaitsTrial(group, world)) return "awaiting-trial";
    if (handover.isIn("stopping") || !isPlanned(group, world)) return "stopping";
    const terms = this.init.terms();
    if (terms.demotion(group) === "pending" && group.spec.resources[0]?.isAddress === true) return "demoting";
    const { owner } = group.claim;
    if (owner === undefined || (world.leaving && !world.peers.some(isReady))) return "stopping";
    if (owner === world.self && !terms.claimsComeLater) return "stopping";
    const obstacle = obstacleTo(group, owner, world, terms);
    if (obstacle !== undefined) {
      this.reportCut(group, obstacle);
      return "stopping";
    }
    if (owner === world.self) return "awaiting-claim";
    const isPrepared = isAmong(group.spec.key, peerOf(world, owner)?.report?.prepared);
    // Resources that really stop must wait for the groups that start after them.
    if (!isPrepared || !(handover.isWhole() || decision.wish === "stop")) return "offered";
    const unable = handover.firstUnable();
    if (unable !== undefined) this.reportCut(group, unableText(unable));
    return "released";
  }

  /** The new node could not prepare the group behind a resource that may not work, and a change that fails is undone. */
  private awaitsTrial(group: GroupClaim, world: World): boolean {
    const { handover } = group.runner;
    const mayWait = handover.isIn("awaiting-trial")
      ? world.nowMs < handover.untilMs
      : handover.isIn("none", "awaiting-claim");
    if (!mayWait || group.claim.owner === undefined) return false;
    if (world.leaving && !world.peers.some(isReady)) return false;
    if (this.#onTrial.includes(group)) return isPlanned(group, world, "started");
    return isPlanned(group, world) && this.#onTrial.some((one) => this.init.terms().areBound(group, one));
  }

  /** The group does not serve here, and is not about to. */
  private afterServing(group: GroupClaim, world: World): Stage {
    const { runner } = group;
    const { handover } = runner;
    const terms = this.init.terms();
    if (handover.isIn("demoting") && terms.demotion(group) === "pending") return "demoting";
    if (!handover.hasIdle() && !handover.isIn("released")) return "none";
    if (handover.isIn("stopping", "cut")) return handover.stage;
    const obstacle = handover.isIn("released", "draining") ? terms.obstacle(group) : undefined;
    if (obstacle !== undefined) {
      this.reportCut(group, obstacle);
      return "cut";
    }
    if (handover.isIn("released") && awaitsStart(group, world)) return "released";
    if (!handover.isIn("draining")) return runner.state() === "stopped" ? "draining" : "none";
    const isNeeded = (one: GroupClaim): boolean => one.runner.handover.hasConnections();
    const waits = isNeeded(group) || this.isBoundTo(group, isNeeded) || terms.awaitsFollower(group);
    return waits ? "draining" : "stopping";
  }

  /** A copy of a clone serves the connections of a bound address that drains. */
  private servesDrain(group: GroupClaim): boolean {
    if (this.#underWay.size === 0 || group.spec.copyOf === undefined || !group.runningHere()) return false;
    return this.isBoundTo(group, ({ runner: { handover } }) => {
      return handover.isIn("draining") && handover.hasConnections();
    });
  }

  private isBoundTo(group: GroupClaim, matches: (other: GroupClaim) => boolean): boolean {
    const terms = this.init.terms();
    if (!terms.isBound(group)) return false;
    for (const other of this.#underWay) if (terms.areBound(group, other) && matches(other)) return true;
    return false;
  }

  private reportStage({ spec, claim }: GroupClaim, stage: FieldsOf<"group.handover">["stage"]): void {
    const fields = { group: spec.key, stage, to: claim.owner };
    this.init.emit(eventEffect("group.handover", fields));
  }

  /** Only groups with an address have connections to lose. */
  private reportCut({ spec }: GroupClaim, why: string): void {
    if (!spec.resources.some(({ isAddress }) => isAddress)) return;
    const fields = { group: spec.key, why };
    this.init.emit(eventEffect("group.not-handed-over", fields));
  }
}

/** A node that has stood still for deadtime has lost its addresses already. */
function mayHold({ active, leaving, standing }: World): boolean {
  return active && !leaving && standing.rule !== "returned";
}

/** Only the old node's release stands in the way of the start. While another peer holds the start up, the old node goes on serving. */
function isConfirmed(group: GroupClaim, world: World): boolean {
  const { spec, claim } = group;
  if (world.mustBeFenced.size > 0 || unheardBlocker(group.facts(world.nowMs), world) !== undefined)
    return false;
  return world.peers
    .filter(isReached)
    .every(({ report }) => sameClaim(report?.groups.get(spec.key)?.claim ?? claim, claim));
}

function limitOf(
  stage: Stage,
  { runner: { handover } }: GroupClaim,
  { leaving }: World,
  terms: HandoverTerms,
): number {
  switch (stage) {
    case "awaiting-trial":
      return LIMITS.awaitTrialMs + (leaving ? 0 : handover.longestPreparationMs());
    case "awaiting-claim":
      return terms.isCoordinatorBehind ? LIMITS.handoverMs : LIMITS.claimMs;
    // Whatever stops the daemon has a time limit of its own.
    case "offered":
      return LIMITS.handoverMs + (leaving ? 0 : handover.longestPreparationMs());
    case "released":
      return LIMITS.handoverMs;
    case "holding":
      return LIMITS.holdMs;
    // The new node outwaits both stages of the old one.
    case "preparing":
      return 2 * LIMITS.handoverMs + handover.longestPreparationMs();
    default:
      return Infinity;
  }
}

/**
 * A service that cannot be prepared counts as a failed start, so that the claim goes to another node while the old one still serves. If no node gets
 * it in time, the move goes on, because the service may start once it has stopped elsewhere. Returns when to decide again.
 */
function forgiveFailure(group: GroupClaim, nowMs: number): number {
  if (group.failedAtMs === undefined || !group.runner.handover.isIn("invited", "preparing")) return Infinity;
  const atMs = group.failedAtMs + LIMITS.claimMs;
  if (nowMs >= atMs) group.forgetFailure();
  return Math.max(atMs, nowMs);
}

function decisionIn(stage: Stage, { claim, runner }: GroupClaim, decision: Decision): Decision {
  const { owner } = claim;
  const demoted = because("stop-order", [], "its addresses stay until the primary is demoted");
  switch (stage) {
    case "awaiting-trial":
      return {
        wish: "run",
        waiting: because("stop-order", [], "it moves when the new resources have been tried"),
      };
    case "awaiting-claim":
      return { wish: "run", waiting: because("node-leaving", [owner], "it runs until another node gets it") };
    case "offered":
      return { wish: "run", waiting: preparing(owner) };
    case "demoting":
      return runner.handover.servesByItself()
        ? { wish: "run", waiting: demoted }
        : { waiting: demoted, ...decision };
    case "released":
    case "yielding":
      return decision.wish === "run" ? { wish: "stop" } : decision;
    default:
      return decision;
  }
}

export function preparing(node: string | undefined): Reason {
  return because("placement", [node], `${node} prepares to take it over`);
}

/** A move that a plan foresees. */
export interface ForeseenMove {
  readonly from: string;
  readonly to: string;
  /** The reason that its claim would have. Absent: an operator moves the group. */
  readonly why?: Reason;
}

/** Whether the sequence would hand over all of the group. Any node can tell, from reports and from `terms` as they would be on the old node. */
export function isLossless(
  group: GroupClaim,
  { from, to, why }: ForeseenMove,
  world: World,
  terms: HandoverTerms,
): boolean {
  const report = reportOn(group, from, world);
  if (report === undefined || !isSound(group, report)) return false;
  if (why !== undefined && isEmergency(why, from)) return false;
  return group.runner.handover.isWhole() && obstacleTo(group, to, world, terms) === undefined;
}

/** A group that has failed here, that users cannot reach, or that another node runs already, stops at once. */
function isPlanned(group: GroupClaim, { self }: World, state = group.runner.state()): boolean {
  const { runner, claim, why, down, obstacle } = group;
  const here = { state, down: down !== undefined, obstacle };
  if (!isSound(group, here) || runner.isMaintained() || group.isContested()) return false;
  return claim.owner === self || !isEmergency(why, self);
}

/** The group runs on one node, and works there. */
function isSound(
  { spec, isRetired }: GroupClaim,
  { state, down, obstacle }: Pick<GroupReport, "state" | "down"> & { readonly obstacle?: unknown },
): boolean {
  if (spec.copyOf !== undefined || spec.resources.length === 0 || isRetired) return false;
  return state === "started" && !down && obstacle === undefined;
}

/** Whether the reason of a claim says that the group does not work on `node`. */
export function isEmergency({ cause, about }: Reason, node: string): boolean {
  if (cause === "failed") return about[0] === node;
  return ["pings", "unheard", "partition-healed", "isolation", "fencing"].includes(cause);
}

/** Why nothing of a sound group can be handed over to that node. */
function obstacleTo(group: GroupClaim, to: string, world: World, terms: HandoverTerms): string | undefined {
  const { handover } = group.runner;
  const [first] = group.spec.resources;
  if (terms.demotion(group) !== undefined && !handover.servesByItself())
    return "it follows a primary, which cannot run on two nodes";
  if (first !== undefined && first.canHandOver !== true) return unableText(first);
  const isLate = world.nowMs >= handover.untilMs;
  const awaitsFence = world.mustBeFenced.size > 0 && !world.leaving;
  if (isLate && handover.isIn("offered") && !awaitsFence) return `${to} has not prepared it in time`;
  if (isLate && handover.isIn("awaiting-claim") && to === world.self)
    return "no other node was given it in time";
  return terms.obstacle(group);
}

function unableText({ name, isAddress }: Pick<GroupMember, "name" | "isAddress">): string {
  if (isAddress === true) return `the handover of ${name} is turned off, or its agent has none`;
  return `${name} must stop before it starts on another node, which cuts the connections that need it; if it may run on two nodes for a moment, set \`handover: true\` for it`;
}

function isInvited({ spec, isRetired }: GroupClaim, { self, peers, leaving }: World): boolean {
  if (leaving || isRetired) return false;
  return peers.some((peer) => isLive(peer) && peer.report?.moves?.get(spec.key) === self);
}

/** The node to which the group was released has not started it yet, and still may. If that node has died, the group may come back here. */
function awaitsStart({ spec, claim, runner: { handover } }: GroupClaim, world: World): boolean {
  const peer = peerOf(world, claim.owner ?? "");
  if (peer === undefined || peer.name !== handover.to || world.nowMs >= handover.untilMs) return false;
  if (!isLive(peer)) return !world.leaving;
  const { report } = peer;
  return report === undefined || (report.ready && report.groups.get(spec.key)?.state !== "started");
}
