// Decides where groups run by the rules of placement. One node, the coordinator, computes the placement and makes the claims for all nodes. Every
// node enforces the order of starts and stops itself.
import { eventEffect } from "../../events/index.js";
import type {
  ClusterRecord,
  PlacementRules,
  PlannedAction,
  PolicyOutput,
  RecordChange,
  RequestPlan,
} from "../../ports/index.js";
import { isLive } from "../nodes.js";
import { ForeseenHandovers } from "../order/foreseen-handovers.js";
import { HandoverOrder } from "../order/handover-order.js";
import { Order } from "../order/order.js";
import type { Claim } from "../ownership/claim-report.js";
import { promotedBy } from "../ownership/copy-claims.js";
import { ownerGone } from "../ownership/decide.js";
import type { Director, HandoverTerms } from "../ownership/director.js";
import type { GroupClaim, GroupFacts, NextClaim } from "../ownership/group-claim.js";
import { UNCONSTRAINED } from "../ownership/planned-change.js";
import {
  hasLookedFor,
  heardElsewhere,
  isReadyNode,
  type Peer,
  peerOf,
  type World,
} from "../ownership/world.js";
import { coordinatorOf, writerOf } from "../placement/coordinator.js";
import { because, joined, type Reason } from "../reason.js";
import type { Elections, PromotionScores } from "../replicas/election.js";
import { isMust } from "../rules/dependencies.js";
import { type Places, placements } from "../rules/place.js";
import { type PlacementState, type Situation, situationOf } from "../rules/situation.js";
import { obstacleTo } from "../settings/operator-settings.js";
import { NOTHING } from "../settings/operator-views.js";
import { hasLostPrimary, LACKS_RECORD, newOwnerWaits } from "../settings/record-applier.js";
import { type Assigned, assignmentOf } from "./assignment.js";
import { assignmentBlocker, heldOn, type Known, stateOf } from "./cluster-facts.js";
import { SlicedPlacement } from "./sliced-placement.js";
import { Successors } from "./successors.js";

export interface DirectorInit {
  readonly rules: () => PlacementRules;
  readonly record: () => ClusterRecord;
  readonly scores: () => PromotionScores;
  readonly attributes: () => Known["attributes"];
  readonly elections: Elections;
  readonly emit: (output: PolicyOutput) => void;
  /** This node does not use the configuration in the cluster state yet, so it neither starts groups nor decides. */
  readonly isBehind: () => boolean;
  /** This node may lack confirmed changes of the record, with the same consequences for a group of that kind. */
  readonly lacksRecord: (world: World, isStateless?: boolean) => boolean;
  /** That peer does not use the configuration of this node's record yet. */
  readonly isPeerBehind: (node: string) => boolean;
}

const RESTARTED = because("operator", [], "an operator restarts it");

export class ScoredDirector implements Director {
  coordinator: string | undefined;
  /** Groups on this node that an operator restarts, each after the groups that start after it have stopped. */
  readonly restarts = new Map<string, "waits" | "begun">();
  private groups: readonly GroupClaim[] = [];
  private lacksRecord = false;
  private world: World | undefined;
  private readonly readySinceMs = new Map<string, number>();
  /** Nodes that cannot serve some group. */
  private readonly obstructed = new Set<string>();
  /** The last decision. Undefined: this node is not the coordinator, may not decide, or has not finished. */
  private decided: Decided | undefined;
  // Caches, which are not part of the snapshot.
  #byKey: ReadonlyMap<string, GroupClaim> | undefined;
  #order: Order | undefined;
  /** Undefined: this node does not decide. */
  #placement: SlicedPlacement | undefined;
  /** What `decided` was made from. */
  #places: Places | undefined;
  readonly #successors = new Successors();
  #handoverOrder: HandoverOrder | undefined;
  #situated:
    | { readonly rules: PlacementRules; readonly record: ClusterRecord; readonly situation: Situation }
    | undefined;

  constructor(private readonly init: DirectorInit) {}

  update(groups: readonly GroupClaim[], world: World): void {
    this.groups = groups;
    this.world = world;
    this.#byKey = undefined;
    this.#successors.nextStep();
    const order = (this.#order = new Order(groups, world, this.situation(), this.init.record()));
    const coordinator = coordinatorOf(world);
    const [isBehind, isCoordinatorBehind] = [this.init.isBehind(), this.init.isPeerBehind(coordinator ?? "")];
    this.#handoverOrder = new HandoverOrder(order, isBehind, isCoordinatorBehind);
    this.noteReady(groups, world);
    if (coordinator !== this.coordinator) {
      this.coordinator = coordinator;
      const fields = { coordinator };
      this.init.emit(eventEffect("coordinator.changed", fields));
    }
    const mayDecide = world.standing.take !== "no" && !isBehind && !world.peers.some(isUnknown);
    this.lacksRecord = this.init.lacksRecord(world);
    const decides = coordinator === world.self && mayDecide && !this.init.lacksRecord(world, true);
    this.#placement = decides ? (this.#placement ?? new SlicedPlacement()) : undefined;
    this.decided = this.#placement && this.decide(order, this.#placement);
    if (!decides || this.lacksRecord) this.init.elections.resign();
  }

  /** Nothing else has changed since `update`. Plans are made for the present time. */
  passTime(nowMs: number): void {
    this.world &&= { ...this.world, nowMs };
  }

  nextClaim(group: GroupFacts, world: World): NextClaim {
    const { owner } = group.claim;
    const found = this.find(group.key);
    if (found !== undefined && hasLostPrimary(found, this.groups, world.self, this.init.record()))
      return {
        owner: undefined,
        why: because(
          "node-mode",
          [world.self],
          `${world.self} is in maintenance, and its instance is stopped`,
        ),
      };
    const spec = found?.spec;
    const assigned = this.lacksRecordFor(group, world) ? undefined : this.decided?.assigned.get(group.key);
    if (spec === undefined || assigned === undefined || !this.canChange(group.key, assigned, world))
      return this.waitFor(group, world);
    const heard = owner === undefined ? undefined : heardElsewhere(owner, world);
    if (heard !== undefined) return { waiting: heard };
    if (assigned.leftAlone && !this.isHeld(group.key, assigned, world)) return undefined;
    const election =
      assigned.owner === undefined ? this.init.elections.waitOf(promotedBy(group.key)) : undefined;
    const why = election ?? assigned.why;
    if (assigned.owner === owner) return owner === undefined ? { waiting: why } : undefined;
    // The group was claimed in this step for a node that cannot reach this one. The placement must be computed again before it is claimed again.
    if (this.decided?.claims.get(group.key) !== group.claim) return this.waitFor(group, world);
    const gone = owner === world.self ? undefined : ownerGone(group, world);
    const isTaken = gone !== undefined && spec.copyOf === undefined;
    if (isTaken && assigned.owner === undefined)
      return { waiting: joined(`${gone.text}, and ${why.text}`, gone, why) };
    const unready = gone === undefined ? this.notLookedYet(group.key, assigned.owner, world) : undefined;
    if (unready !== undefined) return unready;
    const reason = isTaken ? reasonAfterTakeover(owner, gone, why) : why;
    const claim = { owner: assigned.owner, why: this.afterFailedPrimary(group.key, reason) };
    return assignmentBlocker(group, spec, world) ?? claim;
  }

  /** Adds the failure of a primary to the reason of the next promotion, and of the groups that run with it. */
  private afterFailedPrimary(key: string, why: Reason): Reason {
    const leaders = this.situation()
      .colocationsOf(key)
      .flatMap(({ kind, role, names }) => (kind === "together" && role === "promoted" ? names[0] : []));
    const [failure] = [promotedBy(key) ?? "", ...leaders].flatMap(
      (one) => this.init.elections.failureOf(one) ?? [],
    );
    return failure === undefined ? why : { ...failure, text: `${failure.text}, and ${why.text}` };
  }

  private isHeld(key: string, { owner }: Assigned, world: World): boolean {
    const group = this.find(key);
    return group !== undefined && owner !== undefined && heldOn(group, world, this.init.record()) === owner;
  }

  /** A running group does not move to a node that has not checked yet whether it can run it. */
  private notLookedYet(key: string, to: string | undefined, world: World): NextClaim {
    if (to === undefined || to === world.self || hasLookedFor(key, peerOf(world, to))) return undefined;
    return { waiting: because("node-joining", [to], `${to} has not checked yet whether it can run it`) };
  }

  private lacksRecordFor({ isStateless }: GroupFacts, world: World): boolean {
    return this.lacksRecord && this.init.lacksRecord(world, isStateless);
  }

  runBlocker(facts: GroupFacts, world: World): Reason | undefined {
    const { key } = facts;
    const group = this.find(key);
    if (group === undefined) return undefined;
    if (!group.runningHere() && this.init.isBehind())
      return because("configuration", [], "the configuration of the cluster is being read here");
    if (!group.runningHere() && this.lacksRecordFor(facts, world)) return LACKS_RECORD;
    const waits = this.restarts.get(key) === "waits";
    return waits || this.isCopyToRestart(key) ? RESTARTED : this.order()?.runBlocker(group);
  }

  reasonToKeepRunning(key: string): Reason | undefined {
    // The group runs until its restart begins. Other nodes see it as stopping meanwhile, so that groups that start after it do not start in between.
    const isMine = this.find(key)?.claim.owner === this.world?.self;
    return this.stopBlocker(key) ?? (isMine && this.restarts.get(key) === "waits" ? RESTARTED : undefined);
  }

  newOwnerWaits(group: GroupClaim, self: string): boolean {
    return newOwnerWaits(group, self, this.init.record());
  }

  isMaintained(group: GroupClaim): boolean {
    return this.order()?.isMaintained(group, group.claim.owner ?? "") === true;
  }

  stopBlocker(key: string): Reason | undefined {
    const group = this.find(key);
    return group && (this.order()?.stopBlocker(group) ?? this.#handoverOrder?.holdsCopy(group));
  }

  awaitsPromotion(key: string): boolean {
    const promotions = this.order()?.promotionsOf(this.find(key)?.spec.copyOf ?? key) ?? [];
    return promotions.some(
      ({ claim, runner }) => claim.owner === this.world?.self && runner.state() !== "started",
    );
  }

  isNextInLine({ key, claim: { owner = "" } }: GroupFacts, world: World): boolean | undefined {
    const rules = this.init.rules();
    const lost = [owner, ...world.standing.missing];
    const instancesOf = this.#successors.after(lost, rules, () => this.stateBy(rules, world));
    return instancesOf?.(key).some(({ node }) => node === world.self);
  }

  isConstrained({ spec: { key } }: GroupClaim): boolean {
    const { colocationsOf, needsOf, dependentsOf } = this.situation();
    return [colocationsOf, needsOf, dependentsOf].some((constraintsOf) => constraintsOf(key).length > 0);
  }

  handoverTerms(): HandoverTerms {
    return this.#handoverOrder ?? UNCONSTRAINED;
  }

  /** Why a group does not run on its owner, another node, as far as this node can tell. */
  waitsElsewhere(key: string): Reason | undefined {
    const group = this.find(key);
    const owner = group?.claim.owner;
    if (group === undefined || owner === undefined || owner === this.world?.self) return undefined;
    return this.order()?.goesAfter(group);
  }

  /** When the placement must be computed again even if nothing happens until then. */
  deadline(): number {
    const decidesAtMs = this.decided?.againAtMs ?? this.#placement?.deadline() ?? Infinity;
    return Math.min(decidesAtMs, this.#successors.deadline());
  }

  /** The node that may change the cluster state. Undefined: this node knows none. */
  writer(): string | undefined {
    return this.world && writerOf(this.coordinator, this.world);
  }

  /** The version of the record according to which this node has claimed all groups. 0: not all are claimed, or this node does not decide. */
  settledVersion(): number {
    const { decided, world } = this;
    if (decided === undefined || world === undefined || this.init.elections.areUnderWay()) return 0;
    if (world.peers.some((peer) => !isLive(peer) && isFading(peer, world))) return 0;
    const isSettled = [...decided.assigned].every(([key, assigned]) => {
      const group = this.find(key);
      if (assigned.leftAlone || !this.canChange(key, assigned, world)) return true;
      return group === undefined ? assigned.owner === undefined : this.keepsClaim(group, assigned, world);
    });
    return isSettled ? decided.version : 0;
  }

  /** A group that must stay stopped keeps its claim, and so does one whose owner has failed while no other node can run it. */
  private keepsClaim(group: GroupClaim, { owner }: Assigned, world: World): boolean {
    if (group.claim.owner === owner || group.down !== undefined) return true;
    const isOrphan =
      owner === undefined && group.spec.copyOf === undefined && group.claim.owner !== world.self;
    return isOrphan && ownerGone(group.facts(world.nowMs), world) !== undefined;
  }

  /**
   * The claim on a copy changes only while the copy's node is ready. The exception is a clone with a maximum number of copies, where another node's
   * copy takes the place of one whose node is gone.
   */
  private canChange(key: string, { owner }: Assigned, world: World): boolean {
    const spec = this.find(key)?.spec;
    if (spec?.copyOf === undefined || isReadyNode(spec.home, world)) return true;
    const rule = this.situation().rulesOf(spec.copyOf)[0];
    return owner === undefined && rule?.clone?.max !== undefined;
  }

  /** The copy that this claim promotes is being restarted: it is demoted first, and promoted again afterwards. */
  private isCopyToRestart(key: string): boolean {
    const copyOf = promotedBy(key);
    if (copyOf === undefined) return false;
    return [...this.restarts.keys()].some((one) => this.find(one)?.spec.copyOf === copyOf);
  }

  /** What a group waits for while another node, or no node, decides. */
  private waitFor(group: GroupFacts, world: World): NextClaim {
    const { owner, epoch } = group.claim;
    if (owner === world.self) return undefined;
    const why = this.find(group.key)?.why;
    if (owner === undefined && epoch > 0 && why !== undefined) return { waiting: why };
    const gone = ownerGone(group, world);
    if (gone === undefined) return undefined;
    if (this.lacksRecordFor(group, world))
      return { waiting: joined(`${gone.text}, and ${LACKS_RECORD.text}`, gone) };
    const who = this.coordinator;
    if (owner === undefined && who !== undefined && this.find(group.key)?.spec.copyOf !== undefined)
      return { waiting: because("placement", [], `the coordinator ${who} has placed no instance there`) };
    const next = who === undefined ? world.standing.why : `${who} is choosing the next node`;
    return { waiting: joined(`${gone.text}, and ${next}`, gone) };
  }

  private decide(order: Order, placement: SlicedPlacement): Decided | undefined {
    const { groups, world } = order;
    const rules = this.init.rules();
    const scores = this.init.elections.admitted(this.init.scores(), order);
    const places = placement.advance(rules, this.stateBy(rules, world, undefined, scores));
    if (places === undefined) return undefined;
    const assigned =
      (places === this.#places ? this.decided?.assigned : undefined) ?? assignmentOf(groups, places);
    this.#places = places;
    const claims = new Map(groups.map(({ spec, claim }) => [spec.key, claim]));
    return { assigned, claims, version: this.init.record().version, againAtMs: places.againAtMs };
  }

  /** The actions to which other rules would lead now. */
  preview(rules: PlacementRules): readonly PlannedAction[] {
    if (this.world === undefined) return [];
    return this.actionsFor(rules, this.stateBy(rules, this.world), this.world);
  }

  /** The plan for the change that results in `record`. Any node can compute it. */
  planChange(change: RecordChange, record: ClusterRecord): RequestPlan {
    const { world } = this;
    if (world === undefined || this.writer() === undefined)
      return { refused: "no node can decide where groups run at the moment" };
    const rules = this.init.rules();
    const state = this.stateBy(rules, world, record);
    const refused = obstacleTo(change, { rules, state, record });
    return refused === undefined ? { actions: this.actionsFor(rules, state, world, record) } : { refused };
  }

  /** The plan for forgetting the failures of a group. Undefined: no group would move, but the owner may still start one again. */
  planCleanup(name: string | undefined): RequestPlan | undefined {
    const rules = this.init.rules();
    const resources = rules.groups.find((group) => group.name === name)?.resources;
    if (this.world === undefined || this.writer() === undefined || resources === undefined) return undefined;
    const state = this.stateBy(rules, this.world);
    const failures = state.failures.filter(({ resource }) => !resources.some((one) => one.name === resource));
    const actions = this.actionsFor(rules, { ...state, failures }, this.world);
    return actions.length === 0 ? undefined : { actions };
  }

  /** The groups that must stop before this one can, in the order in which they stop. */
  followersOf(name: string, seen = new Set<string>()): readonly string[] {
    seen.add(name);
    return this.situation()
      .dependentsOf(name)
      .flatMap((one) =>
        isMust(one) && !one.forPromotion && !seen.has(one.start)
          ? [...this.followersOf(one.start, seen), one.start]
          : [],
      );
  }

  /** Why the change that results in `record` cannot take effect now. Undefined: it can, or this node does not decide. */
  obstacleTo(change: RecordChange, record: ClusterRecord): string | undefined {
    const { world } = this;
    if ((this.decided ?? this.#placement) === undefined || world === undefined) return undefined;
    // Whether the groups of an unreachable node can move is known only when it is dead, or heard again.
    if (world.peers.some((peer) => isFading(peer, world))) return undefined;
    const rules = this.init.rules();
    const state = this.stateBy(rules, world, record);
    return obstacleTo(change, { rules, state, record });
  }

  /** The actions of a plan, in which the stop and the start of a handover are marked. */
  private actionsFor(
    rules: PlacementRules,
    state: PlacementState,
    world: World,
    record = this.init.record(),
  ): readonly PlannedAction[] {
    const situation = situationOf(rules, state);
    const placementWith = placements(situation);
    const placement = placementWith(new Set());
    const stops = new Map(
      placement.actions.flatMap(({ kind, group = "", node }) => (kind === "stop" ? [[group, node]] : [])),
    );
    const claims = assignmentOf(this.groups, placement);
    const handedOver = new ForeseenHandovers(new Order(this.groups, world, situation, record), {
      claims,
      stops,
    }).names();
    return placementWith(handedOver).actions.map((action) =>
      handedOver.has(action.group ?? "") ? { ...action, handover: true } : action,
    );
  }

  stateBy(
    rules: PlacementRules,
    world: World,
    record = this.init.record(),
    scores = this.init.scores(),
  ): PlacementState {
    const { groups, readySinceMs } = this;
    return stateOf({
      rules,
      groups,
      world,
      record,
      readySinceMs,
      scores,
      attributes: this.init.attributes(),
    });
  }

  private find(key: string): GroupClaim | undefined {
    this.#byKey ??= new Map(this.groups.map((group) => [group.spec.key, group]));
    return this.#byKey.get(key);
  }

  private order(): Order | undefined {
    const { groups, world } = this;
    if (world !== undefined) this.#order ??= new Order(groups, world, this.situation(), this.init.record());
    return this.#order;
  }

  /** The end of a node's obstacles counts as its return, so that `failback.afterMs` applies. */
  private noteReady(groups: readonly GroupClaim[], world: World): void {
    for (const name of world.order) {
      const here = name === world.self ? groups : [...(peerOf(world, name)?.report?.groups.values() ?? [])];
      const isObstructed = here.some(({ obstacle }) => obstacle !== undefined);
      const hasRecovered = !isObstructed && this.obstructed.delete(name);
      if (isObstructed) this.obstructed.add(name);
      if (!isReadyNode(name, world)) this.readySinceMs.delete(name);
      else if (hasRecovered || !this.readySinceMs.has(name)) this.readySinceMs.set(name, world.nowMs);
    }
  }

  /** The rules with the node attributes that operators have set, and without any running groups. */
  private situation(): Situation {
    const [rules, record] = [this.init.rules(), this.init.record()];
    const situated = this.#situated;
    if (situated?.record === record && situated.rules === rules) return situated.situation;
    const nodes = Object.entries(record.attributes).map(([name, attributes]) => {
      return { name, standing: "online" as const, attributes };
    });
    const situation = situationOf(rules, { ...NOTHING, nodes });
    this.#situated = { rules, record, situation };
    return situation;
  }
}

/** Names the former owner first, unless the reason of the placement does. */
function reasonAfterTakeover(owner: string | undefined, gone: Reason, why: Reason): Reason {
  if (owner === undefined || why.about[0] === owner) return why;
  if (gone.cause === "failed" && why.cause === "failed" && why.about.includes(owner)) return why;
  return joined(`${gone.text}, and ${why.text}`, gone, why);
}

/** The peer is heard but has not reported its groups yet. No group can start anywhere before it does, so a decision can wait. */
function isUnknown(peer: Peer): boolean {
  return isLive(peer) && peer.report === undefined;
}

/** No node hears the peer any more, but not all have declared it dead. */
function isFading(peer: Peer, world: World): boolean {
  const { name } = peer;
  if (isLive(peer)) return world.standing.missing.includes(name);
  const isHeard = world.peers.some(
    (other) => isLive(other) && other.report?.unheard?.includes(name) !== true,
  );
  return !isHeard && heardElsewhere(name, world) !== undefined;
}

interface Decided {
  readonly assigned: ReadonlyMap<string, Assigned>;
  /** By group: the claim that the decision was based on. */
  readonly claims: ReadonlyMap<string, Claim>;
  /** The version of the cluster state. */
  readonly version: number;
  readonly againAtMs: number;
}
