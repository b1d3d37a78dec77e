// heartbeat's rule for one group: it runs on its home node, or else on the next node in the order of the configuration, and returns home according to
// `failback`. Each node applies the rule itself, within what the cluster state allows:
//
//   in the record              the rule
//   standby of a node, a ban   skips the node; if it owns the group, it gives it away, or stops it
//   a move                     puts the node before the home node
//   maintenance of a node      skips the node; what runs there stays while the node is heard
//   maintenance of a group     makes no claim
//   a disabled group           goes on, but the owner does not run the group
//
// Invariant: nodes with the same version of the record apply the same settings, and a node that reaches a peer with a later one waits for it.
import { type ClusterRecord, EMPTY_RECORD } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { sameClaim } from "../ownership/claim-report.js";
import { ownerGone, takeoverBlocker } from "../ownership/decide.js";
import type { Director, HandoverTerms } from "../ownership/director.js";
import type { GroupClaim, GroupFacts, NextClaim } from "../ownership/group-claim.js";
import { UNCONSTRAINED } from "../ownership/planned-change.js";
import { hasLookedFor, heardElsewhere, isJoining, isReady, peerOf, type World } from "../ownership/world.js";
import { coordinatorOf, writerOf } from "../placement/coordinator.js";
import { because, cannotServe, joined, type Reason } from "../reason.js";
import { isMaintained, isMaintainedOn } from "../record/maintained.js";
import { disabledText } from "../rules/allocation.js";
import { LACKS_RECORD, newOwnerWaits } from "../settings/record-applier.js";

export interface HomeDirectorInit {
  readonly record: () => ClusterRecord;
  /** This node may lack confirmed changes of the record, and must not decide about a group of that kind. */
  readonly lacksRecord: (world: World, isStateless?: boolean) => boolean;
  /** The node has this record, and uses the configuration in it. */
  readonly follows: (node: string) => boolean;
}

export const LEFT_ALONE = because("node-mode", [], "it is in maintenance, and is left as it is");
const LACKS_CONFIGURATION = because(
  "configuration",
  [],
  "the configuration of the cluster is being read here",
);

export class HomeDirector implements Director {
  readonly restarts = new Map<string, "waits" | "begun">();
  coordinator: string | undefined;
  writer: string | undefined;
  lacksRecord = false;
  /** As of the last `update`. */
  private record = EMPTY_RECORD;

  constructor(private readonly init: HomeDirectorInit) {}

  update(groups: readonly GroupClaim[], world: World): void {
    this.coordinator = coordinatorOf(world);
    this.writer = writerOf(this.coordinator, world);
    this.lacksRecord = this.init.lacksRecord(world);
    const [before, record] = [this.record, this.init.record()];
    this.record = record;
    if (record === before) return;
    for (const group of groups) if (mayReturn(group.spec, before, record)) group.goHome(world, world.nowMs);
  }

  nextClaim(group: GroupFacts, world: World): NextClaim {
    const { record } = this;
    if (isMaintained(group.key, record)) return { waiting: LEFT_ALONE };
    if (this.lacksRecordFor(group, world) && !world.leaving) return { waiting: LACKS_RECORD };
    const { owner = "" } = group.claim;
    if (owner === world.self && record.modes[owner] === "maintenance" && !world.leaving)
      return { waiting: inMode(owner, "maintenance") };
    const next =
      owner === world.self
        ? claimAway(group, world, record, this.init.follows)
        : claimHere(group, world, record);
    const waiting = disabled(group.key, record) ?? exclusionOf(group.key, owner, record);
    return next ?? (waiting && { waiting });
  }

  runBlocker(group: GroupFacts, world: World): Reason | undefined {
    const { record } = this;
    const { key, runningHere } = group;
    const bar = barOn(key, world.self, record);
    // A group that another node can take is served until it is handed over.
    const mustStop = bar !== undefined && (!runningHere || firstInLine(group, world, record) === undefined);
    const forbidden = disabled(key, record) ?? (mustStop ? bar : undefined);
    if (forbidden !== undefined || runningHere) return forbidden;
    if (this.lacksRecordFor(group, world)) return LACKS_RECORD;
    return this.init.follows(world.self) ? undefined : LACKS_CONFIGURATION;
  }

  private lacksRecordFor({ isStateless }: GroupFacts, world: World): boolean {
    return this.lacksRecord && this.init.lacksRecord(world, isStateless);
  }

  newOwnerWaits(group: GroupClaim, self: string): boolean {
    return newOwnerWaits(group, self, this.record);
  }

  isMaintained({ spec, claim }: GroupClaim): boolean {
    return isMaintainedOn(claim.owner ?? "", spec.key, this.record);
  }

  isNextInLine(group: GroupFacts, world: World): boolean {
    const { record } = this;
    const next = firstInLine(group, world, record, group.claim.owner);
    return next === world.self && disabled(group.key, record) === undefined;
  }

  // Groups are independent of each other.

  isConstrained(): boolean {
    return false;
  }

  stopBlocker(): undefined {
    return undefined;
  }

  reasonToKeepRunning(): undefined {
    return undefined;
  }

  handoverTerms(): HandoverTerms {
    return UNCONSTRAINED;
  }
}

// What the record says about one group.

export function disabled(key: string, record: ClusterRecord): Reason | undefined {
  return record.disabled?.includes(key) === true
    ? because("operator", [key], disabledText(key, key))
    : undefined;
}

/** The node to which an operator has moved the group. */
export function movedTo(key: string, { wishes }: ClusterRecord): string | undefined {
  return wishes.find(({ kind, group }) => kind === "move" && group === key)?.node;
}

/** Why the group must not run on the node. Undefined: it may. */
export function barOn(key: string, node: string, { modes, wishes }: ClusterRecord): Reason | undefined {
  if (modes[node] === "standby") return inMode(node, "standby");
  const isBanned = wishes.some((wish) => wish.kind === "ban" && wish.group === key && wish.node === node);
  return isBanned ? because("operator", [node], `an operator has banned it from ${node}`) : undefined;
}

/** Why the node does not get the group. Undefined: it may. */
export function exclusionOf(key: string, node: string, record: ClusterRecord): Reason | undefined {
  return record.modes[node] === "maintenance" ? inMode(node, "maintenance") : barOn(key, node, record);
}

function inMode(node: string, mode: "standby" | "maintenance"): Reason {
  return because("node-mode", [node], `${node} is in ${mode}`);
}

/** The last setting that kept the group from its home node has ended, so failback applies. */
export function mayReturn(
  { key, home }: Pick<GroupFacts, "key" | "home">,
  before: ClusterRecord,
  after: ClusterRecord,
): boolean {
  const keepsAway = (record: ClusterRecord): boolean =>
    (movedTo(key, record) ?? home) !== home || exclusionOf(key, home, record) !== undefined;
  return keepsAway(before) && !keepsAway(after);
}

// The rule.

/** The claim that this node, which is not the owner, must make, or what must be waited for. Undefined: the group stays with its owner. */
function claimHere(group: GroupFacts, world: World, record: ClusterRecord): NextClaim {
  const { owner } = group.claim;
  const gone = ownerGone(group, world) ?? ownerIdle(group, world, record);
  if (gone === undefined) return undefined;
  const heard = owner === undefined ? undefined : heardElsewhere(owner, world);
  if (heard !== undefined) return { waiting: heard };
  // When the cluster starts, the home node may be a moment late. Waiting for it avoids moving its group twice.
  const home = peerOf(world, group.home);
  if (owner === undefined && home !== undefined && isJoining(home))
    return { waiting: because("node-joining", [group.home], `${group.home} is joining`) };
  const candidate = firstInLine(group, world, record);
  if (candidate === undefined) return { waiting: joined(`${gone.text}, and no node can take it`, gone) };
  if (candidate !== world.self)
    return { waiting: joined(`${gone.text}, so ${candidate} takes it over`, gone) };
  return takeoverBlocker(group, gone, world) ?? { owner: world.self, why: gone };
}

/** Why the owner, which does not run the group, will not start it either. */
function ownerIdle({ key, claim }: GroupFacts, world: World, record: ClusterRecord): Reason | undefined {
  const { owner = "" } = claim;
  const why = exclusionOf(key, owner, record);
  const reported = why && peerOf(world, owner)?.report?.groups.get(key);
  return reported?.state === "stopped" && sameClaim(reported.claim, claim) ? why : undefined;
}

/**
 * The claim that this node, the owner, makes for another node: because it leaves, the group failed, an operator wants it elsewhere, this node cannot
 * serve it or reaches fewer ping nodes, or failback is due.
 */
function claimAway(
  group: GroupFacts,
  world: World,
  record: ClusterRecord,
  follows: HomeDirectorInit["follows"],
): NextClaim {
  const other = firstInLine(group, world, record, world.self);
  if (other === undefined) {
    const wanted = world.leaving || group.reasonToMove !== undefined;
    return wanted ? { waiting: because("placement", [], "no other node can take it") } : undefined;
  }
  const { self } = world;
  if (world.leaving) return { owner: other, why: because("node-leaving", [self], `${self} is leaving`) };
  if (group.failedAtMs !== undefined)
    return { owner: other, why: because("failed", [self], `it failed on ${self}`) };
  const bar = barOn(group.key, self, record);
  if (bar !== undefined) return { owner: other, why: bar };
  const obstacle = obstacleOn(group, world, other);
  if (obstacle !== undefined)
    return group.reasonToMove === undefined ? undefined : { waiting: cannotServe(other, obstacle) };
  if (group.obstacle !== undefined) return { owner: other, why: cannotServe(self, group.obstacle) };
  const fresh = !isExhausted(group, world, other);
  // If the group has failed too often on every node it stays here, so that it does not move back and forth.
  if (group.reasonToMove !== undefined) {
    return fresh
      ? { owner: other, why: because("failed", [self], group.reasonToMove) }
      : { waiting: because("failed", [other], `it failed too often on ${other} too`) };
  }
  if (cutOff(world) && pingsOf(world, other) > world.pings) {
    const why = `${other} reached more ping nodes than ${self}`;
    return { owner: other, why: because("pings", [other, self], why) };
  }
  const why = attractionOf(other, group, self, record);
  if (why === undefined || !fresh || pingsOf(world, other) < world.pings) return undefined;
  return hasLookedFor(group.key, peerOf(world, other)) && follows(other) ? { owner: other, why } : undefined;
}

/** Why a group that works on this node should go to `other` all the same. */
function attractionOf(
  other: string,
  group: GroupFacts,
  self: string,
  record: ClusterRecord,
): Reason | undefined {
  const wanted = movedTo(group.key, record);
  if (other === wanted) return because("operator", [other], `an operator moved it to ${other}`);
  const returns = group.failbackDue && other === group.home && wanted !== self;
  return returns ? because("failback", [other], `${other} is its home node`) : undefined;
}

/**
 * The node that should take a group: that of an operator's move, the home node, then the order of the configuration. Nodes that cannot serve the
 * group, or on which it has failed too often, come last.
 */
export function firstInLine(
  group: GroupFacts,
  world: World,
  record: ClusterRecord,
  except?: string,
): string | undefined {
  let last: string | undefined;
  const judge = (name: string): boolean => {
    if (name === except || !eligible(group, world, record, name)) return false;
    last ??= name;
    return !isExhausted(group, world, name) && obstacleOn(group, world, name) === undefined;
  };
  const wanted = movedTo(group.key, record);
  if (wanted !== undefined && judge(wanted)) return wanted;
  if (judge(group.home)) return group.home;
  return world.order.find((name) => name !== group.home && judge(name)) ?? last;
}

export function isExhausted(group: GroupFacts, world: World, name: string): boolean {
  if (name === world.self) return group.exhausted;
  return peerOf(world, name)?.report?.groups.get(group.key)?.exhausted === true;
}

export function obstacleOn(group: GroupFacts, world: World, name: string): string | undefined {
  return name === world.self ? group.obstacle : peerOf(world, name)?.report?.groups.get(group.key)?.obstacle;
}

/** Whether the node could take the group now. */
export function eligible(group: GroupFacts, world: World, record: ClusterRecord, name: string): boolean {
  if (exclusionOf(group.key, name, record) !== undefined) return false;
  if (name === world.self) {
    if (world.leaving || !world.active) return false;
    return group.failedAtMs === undefined || world.nowMs >= group.failedAtMs + LIMITS.startRetryMs;
  }
  const peer = peerOf(world, name);
  return peer !== undefined && isReady(peer) && peer.report?.groups.get(group.key)?.failed !== true;
}

/** This node has reached fewer ping nodes than a peer for longer than a single lost ping takes. */
function cutOff(world: World): boolean {
  const since = world.behindSinceMs;
  return world.ipfail && since !== undefined && world.nowMs - since >= 2 * world.keepaliveMs;
}

function pingsOf(world: World, name: string): number {
  return peerOf(world, name)?.report?.pings ?? 0;
}
