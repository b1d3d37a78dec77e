// Requests of operators under the home rule: moves that happen once, and what a change of the cluster state would do.
import {
  advised,
  type ClusterRecord,
  type GroupSet,
  type OperatorRequest,
  type PolicyOutput,
  type RecordChange,
  type RequestPlan,
} from "../../ports/index.js";
import { refusalOf } from "../forecast/outlook.js";
import { type Answer, groupsText, namedGroups, PendingRequests } from "../operator-requests.js";
import { mayRunUnheard, rivalFor } from "../ownership/decide.js";
import type { GroupClaim, GroupFacts } from "../ownership/group-claim.js";
import { isLossless, UNCONSTRAINED } from "../ownership/planned-change.js";
import { isJoining, isReady, peerOf, type World } from "../ownership/world.js";
import { inSequence, type RequestStep } from "../placement/request-plan.js";
import type { Owned } from "../placement/strategy.js";
import { because, cannotServe, firstOnes } from "../reason.js";
import { maintenanceOf } from "../settings/operator-settings.js";
import {
  barOn,
  disabled,
  eligible,
  exclusionOf,
  firstInLine,
  isExhausted,
  mayReturn,
  movedTo,
  obstacleOn,
} from "./home-director.js";
import { outlookOf } from "./home-outlook.js";

export type MoveRequest =
  | Extract<OperatorRequest, { kind: "standby" | "takeover" | "move" }>
  /** The node takes back the groups whose home it is, except those that the record holds elsewhere. */
  | { readonly kind: "node online"; readonly to: string };

interface Move {
  readonly group: GroupClaim;
  readonly to: string;
}

interface Moves {
  readonly verb: MoveRequest["kind"];
  readonly moves: readonly Move[];
  readonly earlier: Answer | undefined;
}

export interface AskedMove {
  readonly id: number;
  readonly request: MoveRequest;
  readonly untilMs: number;
  /** The answer to the change of the record with which the request began. */
  readonly earlier?: Answer;
}

/** Moves that operators request: finds the groups and their new nodes, refuses what is impossible, and reports the result. */
export class OperatorMoves {
  private readonly requests: PendingRequests<Moves>;

  constructor(emit: (output: PolicyOutput) => void) {
    this.requests = new PendingRequests(emit);
  }

  ask(
    { id, request, untilMs, earlier }: AskedMove,
    { groups, world, move }: Owned,
    record: ClusterRecord,
  ): void {
    const { self } = world();
    const plan = planMoves(request, groups, world(), record);
    // Checked before any claim is made, because a refused move must not happen later.
    const full = "moves" in plan ? this.requests.whyFull() : undefined;
    if (full !== undefined) this.requests.refuse(id, full);
    else if ("moves" in plan) {
      for (const { group, to } of plan.moves) {
        if (to === self) group.forgetFailure();
        move(group, to, because("operator", [self], `an operator asked ${self} for ${request.kind}`));
      }
      this.requests.add(id, { verb: request.kind, moves: plan.moves, earlier }, untilMs);
    } else this.requests.answer(id, after(earlier, plan.ok ? { ...plan, changed: false } : plan));
  }

  advance(world: World, nowMs: number): void {
    this.requests.advance((moves, isLate) => {
      const outcome = outcomeOf(moves, world, isLate);
      return outcome && after(moves.earlier, outcome);
    }, nowMs);
  }

  areUnderWay(): boolean {
    return !this.requests.isEmpty();
  }

  deadline(): number {
    return this.requests.deadline();
  }
}

/** The answer to a request that has ended the standby of a node before it moved groups. */
function after(earlier: Answer | undefined, answer: Answer): Answer {
  if (earlier === undefined || answer.changed === true) return answer;
  return answer.ok ? earlier : { ...answer, reason: `${earlier.reason}; ${answer.reason}` };
}

/** The stops and starts of a move that happens once. */
export function planOfMoves(
  request: MoveRequest,
  { groups, world }: Owned,
  record: ClusterRecord,
): RequestPlan {
  const plan = planMoves(request, groups, world(), record);
  if (!("moves" in plan)) return plan.ok ? { actions: [] } : { refused: plan.reason };
  return inSequence(plan.moves.flatMap(({ group, to }) => stepsOf(group, group.claim.owner, to, world())));
}

function stepsOf(
  group: GroupClaim,
  from: string | undefined,
  to: string | undefined,
  world: World,
): readonly RequestStep[] {
  const why = `an operator ${to === undefined ? "stops" : from === undefined ? "starts" : "moves"} it`;
  const handover =
    from !== undefined && to !== undefined && isLossless(group, { from, to }, world, UNCONSTRAINED);
  const step = (kind: RequestStep["kind"], node: string | undefined): readonly RequestStep[] =>
    node === undefined ? [] : [{ kind, group: group.spec.key, node, why, ...(handover && { handover }) }];
  return from === to ? [] : [...step("stop", from), ...step("start", to)];
}

/** Undefined: the move is not finished, and its time limit not reached. */
function outcomeOf({ verb, moves }: Moves, world: World, isLate: boolean): Answer | undefined {
  const open: string[] = [];
  for (const { group, to } of moves) {
    const { claim } = group;
    // Compares the owner and not the epoch, because another claim with the same epoch may have won.
    if (claim.owner !== to) {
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
    return { ok: true, reason: firstOnes(moved).join("; "), changed: true };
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
  record: ClusterRecord,
): { readonly moves: readonly Move[] } | Answer {
  if (!world.active || world.leaving) {
    const why = world.leaving ? "this node is leaving" : "this node is not active yet";
    return { ok: false, reason: `${why}; see \`systole status\`` };
  }
  const takes = request.kind === "takeover" || ("to" in request && request.to === world.self);
  if (!world.standing.serves || (takes && world.standing.take === "no"))
    return { ok: false, reason: world.standing.why };
  const concerned = groups.filter((group) => concerns(group, request, world.self, record));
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
    const named = takes ? world.self : "to" in request ? request.to : undefined;
    const held = heldInMaintenance(group, record) ?? heldByOperator(facts.key, named, record);
    if (held !== undefined) return { ok: false, reason: held };
    const heard = takes ? (mayRunUnheard(facts, world) ?? rivalFor(facts, idleRivals, world)) : undefined;
    if (heard !== undefined) return { ok: false, reason: `${group.spec.key}: ${heard.text}` };
    const to = takes ? world.self : targetOf(named, facts, world, record);
    if (to === undefined) {
      const who = named === undefined ? "no other node can" : `${named} cannot`;
      return {
        ok: false,
        reason: `${group.spec.key}: ${who} take it (${othersOf(world, group, record, named)})`,
      };
    }
    const obstacle = obstacleOn(facts, world, to);
    if (obstacle !== undefined)
      return { ok: false, reason: `${group.spec.key}: ${cannotServe(to, obstacle).text}` };
    moves.push({ group, to });
  }
  return { moves };
}

function heldInMaintenance(
  { spec: { key }, claim: { owner } }: GroupClaim,
  record: ClusterRecord,
): string | undefined {
  const why = maintenanceOf(key, owner ?? "", record);
  return why && `${key} stays ${owner === undefined ? "as it is" : `on ${owner}`}: ${why}`;
}

/** Which setting would undo a move to that node, or to any, and how to end it. */
function heldByOperator(key: string, to: string | undefined, record: ClusterRecord): string | undefined {
  const wanted = movedTo(key, record);
  if (disabled(key, record) !== undefined)
    return `${key} is disabled; ${advised`systole enable ${key}`} ends that`;
  if (wanted !== undefined && wanted !== to)
    return `an operator moved ${key} to ${wanted}; ${advised`systole clear ${key}`} ends that`;
  const why = to === undefined ? undefined : exclusionOf(key, to, record);
  const remedy =
    why?.cause === "node-mode" ? advised`systole node online ${to}` : advised`systole unban ${key} ${to}`;
  return why && `${key}: ${why.text}; ${remedy} ends that`;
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
function targetOf(
  to: string | undefined,
  facts: GroupFacts,
  world: World,
  record: ClusterRecord,
): string | undefined {
  if (to === undefined) return firstInLine(facts, world, record, facts.claim.owner);
  return eligible(facts, world, record, to) ? to : undefined;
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

function concerns(group: GroupClaim, request: MoveRequest, self: string, record: ClusterRecord): boolean {
  if (request.kind === "move") return namedGroups([group.spec], request.group).length > 0;
  const { key, home } = group.spec;
  if (request.kind === "node online") {
    const isAway = home === request.to && group.claim.owner !== home;
    return isAway && (heldInMaintenance(group, record) ?? heldByOperator(key, home, record)) === undefined;
  }
  if (!inSet(home, request.set, self) || disabled(key, record) !== undefined) return false;
  const mine = group.claim.owner === self;
  return request.kind === "standby" ? mine : !mine;
}

/** Why the peers cannot take the group; with `only`, why that one cannot. */
function othersOf(world: World, group: GroupClaim, record: ClusterRecord, only?: string): string {
  const reasons = world.order
    .filter((name) => name !== world.self && name === (only ?? name))
    .map((name) => {
      const peer = peerOf(world, name);
      if (peer === undefined || !isReady(peer))
        return `${name} is ${peer?.state === "dead" ? "offline" : "not ready"}`;
      const reported = peer.report?.groups.get(group.spec.key);
      return (
        exclusionOf(group.spec.key, name, record)?.text ??
        `${name} failed to start it: ${reported?.reason ?? "unknown reason"}`
      );
    });
  return reasons.length === 0 ? "there is no other node" : reasons.join("; ");
}

// Changes of the record.

/** Why the change that results in `next` cannot take effect now. Undefined: it can. */
export function obstacleToChange(
  change: RecordChange,
  next: ClusterRecord,
  { groups, world }: Owned,
): string | undefined {
  const stays = (meant: (group: GroupClaim) => boolean): string | undefined =>
    groups.filter(meant).flatMap((group) => heldInMaintenance(group, next) ?? [])[0];
  const refusalFor = (group: GroupClaim, known: World): string | undefined => {
    const facts = group.facts(known.nowMs);
    const isServed = obstacleOn(facts, known, group.claim.owner ?? "") === undefined;
    return isServed ? refusalOf(facts.key, outlookOf(facts, known, next)) : undefined;
  };
  const isNotLeft = (meant: (group: GroupClaim) => boolean): string | undefined =>
    stays(meant) ?? groups.filter(meant).flatMap((group) => refusalFor(group, world()) ?? [])[0];
  if (change.kind === "mode" && change.mode === "standby")
    return isNotLeft(({ claim }) => claim.owner === change.node);
  if (change.kind === "disable" && change.on) return stays(({ spec }) => spec.key === change.group);
  if (change.kind !== "wish") return undefined;
  const { kind, group: key, node } = change.wish;
  if (kind === "ban") return isNotLeft(({ spec, claim }) => spec.key === key && claim.owner === node);
  const group = groups.find(({ spec }) => spec.key === key);
  if (group === undefined || group.claim.owner === node) return undefined;
  const why = unfitness(group, node, world(), next);
  return heldInMaintenance(group, next) ?? (why && `${key} cannot run on ${node}: ${why}`);
}

/** Why the rule would not move the group to that node. A node that is joining will be able to take it soon. */
function unfitness(group: GroupClaim, node: string, world: World, record: ClusterRecord): string | undefined {
  const [facts, peer] = [group.facts(world.nowMs), peerOf(world, node)];
  if (peer !== undefined && !isReady(peer)) return isJoining(peer) ? undefined : `${node} is offline`;
  const hasFailed = !eligible(facts, world, record, node) || isExhausted(facts, world, node);
  const failure = hasFailed ? "it has failed there; `systole cleanup` clears that" : undefined;
  return disabled(facts.key, record)?.text ?? obstacleOn(facts, world, node) ?? failure;
}

/** The stops and starts that follow when `next` replaces `record`. `online`: a node that takes back its groups. */
export function planOfChange(
  record: ClusterRecord,
  next: ClusterRecord,
  owned: Owned,
  online?: string,
): RequestPlan {
  const world = owned.world();
  const running = new Map(owned.view().groups.map(({ key, owner }) => [key, owner]));
  return inSequence(
    owned.groups.flatMap((group) => {
      const facts = group.facts(world.nowMs);
      const { key, home } = facts;
      const from = running.get(key);
      if (maintenanceOf(key, from ?? "", next) !== undefined) return [];
      const first = firstInLine(facts, world, next);
      const returns = online === home || (world.failback !== "off" && mayReturn(facts, record, next));
      const isDrawn = first === (movedTo(key, next) ?? (returns ? home : undefined));
      const holder = from ?? facts.claim.owner ?? "";
      const stays =
        from !== undefined ? barOn(key, from, next) === undefined : eligible(facts, world, next, holder);
      const to = stays && (!isDrawn || first === undefined) ? holder : first;
      return stepsOf(group, from, disabled(key, next) === undefined ? to : undefined, world);
    }),
  );
}
