// Placement of groups that have a home node (haresources): heartbeat's rule decides where they run, and operators can move them.
import type {
  GroupSet,
  GroupSpec,
  OperatorRequest,
  PlannedAction,
  RequestPlan,
  PolicyInit,
  PolicyInput,
  PolicyOutput,
  PolicyView,
  RecoveryRules,
} from "../../ports/index.js";
import { type Answer, groupsText, namedGroups, PendingRequests } from "../operator-requests.js";
import { because, cannotServe, firstOnes, joined } from "../reason.js";
import { mayRunUnheard, ownerGone, rivalFor, takeoverBlocker } from "../ownership/decide.js";
import type { GroupClaim, GroupFacts, NextClaim } from "../ownership/group-claim.js";
import { UNCONSTRAINED } from "../ownership/planned-change.js";
import { hasLookedFor, heardElsewhere, isJoining, isReady, peerOf, type World } from "../ownership/world.js";
import type { OperationInit } from "../runner/operation.js";
import { Runner } from "../runner/runner.js";
import { inSequence, restartPlan, type Step } from "./request-plan.js";
import type { Configured, Director, Owned, PlacementStrategy } from "./strategy.js";
import { LIMITS } from "../limits.js";

export class HomeStrategy implements PlacementStrategy {
  readonly speaksR1 = true;
  readonly director = homeDirector();
  private readonly moves: OperatorMoves;

  constructor({ requestTimeoutMs }: PolicyInit, emit: (output: PolicyOutput) => void) {
    this.moves = new OperatorMoves(requestTimeoutMs, emit);
  }

  configure(configured: Configured): Configured {
    return configured;
  }

  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner {
    return new Runner({ ...init, movesAfter });
  }

  follow(): void {
    return;
  }

  handle(input: PolicyInput, owned: Owned, nowMs: number): PolicyInput {
    if (input.kind !== "operator.requested") return input;
    return this.moves.ask(input.id, input.request, owned, nowMs) ? { kind: "tick" } : input;
  }

  passesOn(): boolean {
    return true;
  }

  heldResults(): readonly [] {
    return [];
  }

  left(): undefined {
    return undefined;
  }

  adopt(): void {
    return;
  }

  prepare(): void {
    return;
  }

  conclude(owned: Owned, nowMs: number): void {
    if (this.isMoving()) this.moves.advance(owned.world(), nowMs);
  }

  rests(): boolean {
    return true;
  }

  published(): Readonly<Record<string, string>> {
    return {};
  }

  persisted(): Readonly<Record<string, unknown>> {
    return {};
  }

  isMoving(): boolean {
    return this.moves.areUnderWay();
  }

  view(seen: PolicyView): PolicyView {
    return seen;
  }

  deadline(): number {
    return this.moves.deadline();
  }

  plan(request: OperatorRequest, { groups, world, view }: Owned): RequestPlan | undefined {
    if (request.kind === "restart") return restartPlan(request.name, view().groups, []);
    if (request.kind !== "standby" && request.kind !== "takeover" && request.kind !== "move")
      return undefined;
    const plan = planMoves(request, groups, world());
    if (!("moves" in plan)) return plan.ok ? { actions: [] } : { refused: plan.reason };
    return inSequence(
      plan.moves.flatMap(({ group: { spec, claim }, to }): Step[] => {
        const start: Step = { kind: "start", group: spec.key, node: to, why: "an operator moves it" };
        return claim.owner === undefined ? [start] : [{ ...start, kind: "stop", node: claim.owner }, start];
      }),
    );
  }

  preview(): readonly PlannedAction[] | undefined {
    return undefined;
  }
}

/** Groups are independent of each other, and heartbeat's rule applies to each separately. */
export function homeDirector(): Director {
  return {
    restarts: new Map(),
    stopBlocker: () => undefined,
    update: () => undefined,
    nextClaim,
    runBlocker: () => undefined,
    reasonToKeepRunning: () => undefined,
    newOwnerWaits: () => false,
    isMaintained: () => false,
    handoverTerms: () => UNCONSTRAINED,
  };
}

function movesAfter({ migrationThreshold }: RecoveryRules): number {
  return migrationThreshold === 0 ? Number.POSITIVE_INFINITY : migrationThreshold;
}

type MoveRequest = Extract<OperatorRequest, { kind: "standby" | "takeover" | "move" }>;

interface Move {
  readonly group: GroupClaim;
  readonly to: string;
}

interface Moves {
  readonly verb: MoveRequest["kind"];
  readonly moves: readonly Move[];
}

/** Moves that operators request: finds the groups and their new nodes, refuses what is impossible, and reports the result. */
class OperatorMoves {
  private readonly requests: PendingRequests<Moves>;

  constructor(
    /** Time limit after which an unfinished request is answered with the reason. */
    private readonly timeoutMs: number,
    emit: (output: PolicyOutput) => void,
  ) {
    this.requests = new PendingRequests(emit);
  }

  /** Returns whether the request was one to move groups. */
  ask(id: number, request: OperatorRequest, { groups, world, move }: Owned, nowMs: number): boolean {
    if (request.kind !== "standby" && request.kind !== "takeover" && request.kind !== "move") return false;
    const { self } = world();
    const plan = planMoves(request, groups, world());
    // Checked before any claim is made, because a refused move must not happen later.
    const full = "moves" in plan ? this.requests.whyFull() : undefined;
    if (full !== undefined) this.requests.refuse(id, full);
    else if ("moves" in plan) {
      for (const { group, to } of plan.moves) {
        if (to === self) group.forgetFailure();
        move(group, to, because("operator", [self], `an operator asked ${self} for ${request.kind}`));
      }
      this.requests.add(id, { verb: request.kind, moves: plan.moves }, nowMs + this.timeoutMs);
    } else this.requests.answer(id, plan);
    return true;
  }

  advance(world: World, nowMs: number): void {
    this.requests.advance((moves, isLate) => outcomeOf(moves, world, isLate), nowMs);
  }

  areUnderWay(): boolean {
    return !this.requests.isEmpty();
  }

  deadline(): number {
    return this.requests.deadline();
  }
}

/** Undefined: the move is not finished, and its time limit not reached. */
function outcomeOf({ verb, moves }: Moves, world: World, isLate: boolean): Answer | undefined {
  const open: string[] = [];
  for (const { group, to } of moves) {
    const { claim } = group;
    // Compares the owner and not the epoch, because another claim with the same epoch may have won.
    if (claim.owner !== to && group.move?.to !== to) {
      return {
        ok: false,
        reason: `${group.spec.key} went to ${claim.owner ?? "no node"} instead: ${group.why.text}`,
      };
    }
    const progress = progressOf(group, to, world);
    if (progress?.kind === "failed")
      return { ok: false, reason: `${group.spec.key} on ${to}: ${progress.reason}` };
    if (progress === undefined)
      open.push(`${group.spec.key}${group.waiting === undefined ? "" : ` (${group.waiting.text})`}`);
  }
  if (open.length === 0) {
    const moved = moves.map(({ group, to }) => `${group.spec.key} runs on ${to}`);
    return { ok: true, reason: firstOnes(moved).join("; ") };
  }
  if (!isLate) return undefined;
  const reason = `${verb} was not finished in time, and continues; still waiting for ${firstOnes(open).join(", ")}`;
  return { ok: false, reason, mayStillHappen: true };
}

/** Returns the moves to make, or the answer when there are none. */
function planMoves(
  request: MoveRequest,
  groups: readonly GroupClaim[],
  world: World,
): { readonly moves: readonly Move[] } | Answer {
  if (!world.active || world.leaving) {
    const why = world.leaving ? "this node is leaving" : "this node is not active yet";
    return { ok: false, reason: `${why}; see \`systole status\`` };
  }
  const takes = request.kind === "takeover" || (request.kind === "move" && request.to === world.self);
  if (!world.standing.serves || (takes && world.standing.take === "no"))
    return { ok: false, reason: world.standing.why };
  const concerned = groups.filter((group) => concerns(group, request, world.self));
  if (request.kind === "move") {
    const other = moveAnswer(request, concerned[0], groups, world);
    if (other !== undefined) return other;
  } else if (concerned.length === 0) {
    const those = request.kind === "standby" ? "this node runs no group" : "no other node has a group";
    return { ok: true, reason: `nothing to do: ${those} of that set` };
  }
  // A node that must be fenced because of its own groups delays the start of the group anyway, so only the other silent nodes are reason to refuse.
  const idleRivals = [...world.rivals].filter((name) => !world.mustBeFenced.has(name));
  const moves: Move[] = [];
  for (const group of concerned) {
    const facts = group.facts(world.nowMs);
    const heard = takes ? (mayRunUnheard(facts, world) ?? rivalFor(facts, idleRivals, world)) : undefined;
    if (heard !== undefined) return { ok: false, reason: `${group.spec.key}: ${heard.text}` };
    const to = takes ? world.self : targetOf(request, facts, world);
    if (to === undefined) {
      const named = request.kind === "move" ? request.to : undefined;
      const who = named === undefined ? "no other node can" : `${named} cannot`;
      return { ok: false, reason: `${group.spec.key}: ${who} take it (${othersOf(world, group, named)})` };
    }
    const obstacle = obstacleOn(facts, world, to);
    if (obstacle !== undefined)
      return { ok: false, reason: `${group.spec.key}: ${cannotServe(to, obstacle).text}` };
    moves.push({ group, to });
  }
  return { moves };
}

/** Whether the group runs on `to`, or has failed there. Undefined: neither yet. */
function progressOf(
  group: GroupClaim,
  to: string,
  world: World,
): { readonly kind: "started" } | { readonly kind: "failed"; readonly reason: string } | undefined {
  if (to === world.self) {
    if (group.failureReason !== undefined) return { kind: "failed", reason: group.failureReason };
    return group.runner.state() === "started" ? { kind: "started" } : undefined;
  }
  const reported = peerOf(world, to)?.report?.groups.get(group.spec.key);
  if (reported === undefined || reported.claim.epoch < group.claim.epoch) return undefined;
  if (reported.failed) return { kind: "failed", reason: reported.reason ?? "it failed there" };
  return reported.state === "started" ? { kind: "started" } : undefined;
}

/** Whether a group belongs to the set, from the point of view of `self`. */
function inSet(home: string, set: GroupSet, self: string): boolean {
  return set === "all" || (set === "local") === (home === self);
}

/** The node that the operator chose, or the next one in order. Undefined: no node can take the group. */
function targetOf(request: MoveRequest, facts: GroupFacts, world: World): string | undefined {
  if (request.kind !== "move") return firstInLine(facts, world, world.self);
  const { to } = request;
  if (to === undefined) return firstInLine(facts, world, facts.claim.owner);
  return eligible(facts, world, to) ? to : undefined;
}

/** The answer when the group or node does not exist, or the group already runs there. Undefined: the group must move. */
function moveAnswer(
  { group: name, to }: MoveRequest & { kind: "move" },
  group: GroupClaim | undefined,
  groups: readonly GroupClaim[],
  world: World,
): Answer | undefined {
  if (group === undefined) {
    const known = groupsText(groups.map(({ spec }) => spec));
    return { ok: false, reason: `there is no group ${name}; ${known}` };
  }
  if (to !== undefined && !world.order.includes(to))
    return { ok: false, reason: `there is no node ${to}; the nodes are ${world.order.join(", ")}` };
  const isThere =
    to !== undefined && group.claim.owner === to && progressOf(group, to, world)?.kind === "started";
  return isThere ? { ok: true, reason: `nothing to do: ${group.spec.key} runs on ${to}` } : undefined;
}

function concerns(group: GroupClaim, request: MoveRequest, self: string): boolean {
  if (request.kind === "move") return namedGroups([group.spec], request.group).length > 0;
  if (!inSet(group.spec.home, request.set, self)) return false;
  const mine = group.claim.owner === self;
  return request.kind === "standby" ? mine : !mine;
}

/** Why the peers cannot take the group; with `only`, why that one cannot. */
function othersOf(world: World, group: GroupClaim, only?: string): string {
  const reasons = world.order
    .filter((name) => name !== world.self && name === (only ?? name))
    .map((name) => {
      const peer = peerOf(world, name);
      if (peer === undefined || !isReady(peer)) return `${name} is ${peer?.state ?? "unknown"}`;
      const reported = peer.report?.groups.get(group.spec.key);
      return `${name} failed to start it: ${reported?.reason ?? "unknown reason"}`;
    });
  return reasons.length === 0 ? "there is no other node" : reasons.join("; ");
}

// heartbeat's rule for one group: it runs on its home node, or else on the next node in the order of the configuration, and returns home according to
// `failback`.

/** The claim that this node must make, or what must be waited for. Undefined: the group is where it should be. */
function nextClaim(group: GroupFacts, world: World): NextClaim {
  const { owner } = group.claim;
  if (owner === world.self) return claimAway(group, world);
  const gone = ownerGone(group, world);
  if (gone === undefined) return undefined;
  const heard = owner === undefined ? undefined : heardElsewhere(owner, world);
  if (heard !== undefined) return { waiting: heard };
  // When the cluster starts, the home node may be a moment late. Waiting for it avoids moving its group twice.
  const home = peerOf(world, group.home);
  if (owner === undefined && home !== undefined && isJoining(home))
    return { waiting: because("node-joining", [group.home], `${group.home} is joining`) };
  const candidate = firstInLine(group, world);
  if (candidate === undefined) return { waiting: joined(`${gone.text}, and no node can take it`, gone) };
  if (candidate !== world.self) return { waiting: joined(`${gone.text}; ${candidate} takes it over`, gone) };
  return takeoverBlocker(group, gone, world) ?? { owner: world.self, why: gone };
}

/**
 * The claim that this node, the owner, makes for another node: because it leaves, the group failed, this node cannot serve it or reaches fewer
 * ping nodes, or failback is due.
 */
function claimAway(group: GroupFacts, world: World): NextClaim {
  const other = firstInLine(group, world, world.self);
  if (other === undefined) {
    const wanted = world.leaving || group.reasonToMove !== undefined;
    return wanted ? { waiting: because("placement", [], "no other node can take it") } : undefined;
  }
  const { self } = world;
  if (world.leaving) return { owner: other, why: because("node-leaving", [self], `${self} is leaving`) };
  if (group.failedAtMs !== undefined)
    return { owner: other, why: because("failed", [self], `it failed on ${self}`) };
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
    const why = `${other} reaches more ping nodes than ${self}`;
    return { owner: other, why: because("pings", [other, self], why) };
  }
  if (
    group.failbackDue &&
    group.home !== world.self &&
    other === group.home &&
    hasLookedFor(group.key, peerOf(world, other)) &&
    fresh &&
    pingsOf(world, other) >= world.pings
  ) {
    return { owner: other, why: because("failback", [other], `${other} is its home node`) };
  }
  return undefined;
}

/**
 * The node that should take a group: the home node first, then the order of the configuration. Nodes that cannot serve the group, or on which it
 * has failed too often, come last.
 */
function firstInLine(group: GroupFacts, world: World, except?: string): string | undefined {
  let last: string | undefined;
  const judge = (name: string): boolean => {
    if (name === except || !eligible(group, world, name)) return false;
    last ??= name;
    return !isExhausted(group, world, name) && obstacleOn(group, world, name) === undefined;
  };
  if (judge(group.home)) return group.home;
  return world.order.find((name) => name !== group.home && judge(name)) ?? last;
}

function isExhausted(group: GroupFacts, world: World, name: string): boolean {
  if (name === world.self) return group.exhausted;
  return peerOf(world, name)?.report?.groups.get(group.key)?.exhausted === true;
}

function obstacleOn(group: GroupFacts, world: World, name: string): string | undefined {
  return name === world.self ? group.obstacle : peerOf(world, name)?.report?.groups.get(group.key)?.obstacle;
}

/** Whether the node could take the group now. */
function eligible(group: GroupFacts, world: World, name: string): boolean {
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
