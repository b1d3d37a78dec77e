// A placement decides where groups run; whatever it decides, ownership prevents two nodes from running one group. There is always exactly one: home/
// or scores/. This is what both share: the cluster state, the requests that change it, the configuration in it, and attributes.
import { nameOfVoter } from "../record/voters.js";
import { eventEffect } from "../../events/index.js";
import {
  type ClusterRecord,
  type GroupSpec,
  isRecord,
  type NodeView,
  type OperatorRequest,
  type PlacementRules,
  type PlannedAction,
  type PolicyInit,
  type PolicyInput,
  type PolicyOutput,
  type PolicyView,
  type RecordChange,
  type RecordedWish,
  type RequestPlan,
} from "../../ports/index.js";
import type { Picture } from "../forecast/forecast.js";
import type { Placer } from "../forecast/outlook.js";
import type { RecordFacts } from "../isolation/isolation.js";
import { LIMITS } from "../limits.js";
import { isLive } from "../nodes.js";
import type { Director } from "../ownership/director.js";
import { GroupClaim } from "../ownership/group-claim.js";
import { isReached, type World } from "../ownership/world.js";
import type { Reason } from "../reason.js";
import { changedRecord } from "../record/change-record.js";
import { RecordKeeper } from "../record/record-keeper.js";
import { isAboutRecord } from "../record/record-messages.js";
import { overfull, tooLongForWitness } from "../record/record-size.js";
import { isWrite } from "../replicas/confirmed-writes.js";
import { Cooperation } from "../replicas/cooperation.js";
import type { Reported } from "../replicas/notifications.js";
import {
  encodePlacementStatus,
  type PlacementStatus,
  readPlacementStatus,
} from "../replicas/placement-status.js";
import type { PlacementState } from "../rules/situation.js";
import type { OperationInit } from "../runner/operation.js";
import { Runner } from "../runner/runner.js";
import { judgeChange } from "../settings/operator-settings.js";
import { withOperatorSettings } from "../settings/operator-views.js";
import { RecordApplier } from "../settings/record-applier.js";
import { RecordRequests } from "../settings/record-requests.js";

/** The parts of the configuration that decide where groups run. */
export type Configured = Pick<PolicyInit, "nodes" | "groups" | "failback"> & {
  readonly placement?: PlacementRules | undefined;
};

/** What a placement can see and do. */
export interface Owned {
  /** In the order of the configuration. */
  readonly groups: readonly GroupClaim[];
  /** What this node knows now. */
  readonly world: () => World;
  /** Gives a group to a node. */
  readonly move: (group: GroupClaim, to: string, why: Reason) => void;
  readonly view: () => PolicyView;
  /** A peer that runs heartbeat, while its protocol is used instead of claims. */
  readonly heartbeat: string | undefined;
}

interface PlacementStrategyInit extends PolicyInit {
  /**
   * The field of heartbeats, and the key in the saved state. Each placement has its own, so that a cluster that changes its policy does not go
   * on with a configuration that was agreed on for the other.
   */
  readonly names: { readonly field: string; readonly saved: string };
  readonly emit: (output: PolicyOutput) => void;
}

export abstract class PlacementStrategy implements RecordFacts {
  abstract readonly director: Director;
  /** Whether the node may use heartbeat's protocol while a peer runs heartbeat. */
  abstract readonly speaksR1: boolean;
  protected readonly keeper: RecordKeeper;
  protected readonly requests: RecordRequests;
  protected readonly agreed: AgreedConfiguration;
  protected readonly upkeep: RecordApplier;
  protected readonly cooperation: Cooperation;
  protected rules: PlacementRules = { nodes: [], groups: [], constraints: [] };
  /** What each peer publishes about placement. */
  protected readonly told = new Map<string, PlacementStatus>();
  private nodes: readonly string[] = [];
  /** See `PlacementStatus`. */
  private settled = 0;
  private follows = 0;
  /** A node that needs the whole record in one datagram. */
  /** Until when changed resources wait for the claims that follow from a new configuration. */
  private changesHeldUntilMs: number | undefined;
  /** Of the present step. */
  #owned: Owned | undefined;

  constructor(protected readonly init: PlacementStrategyInit) {
    const { self, restored, requestTimeoutMs: timeoutMs, names, emit } = init;
    const keeper = (this.keeper = new RecordKeeper({
      ...init,
      restored: isRecord(restored) ? restored[names.saved] : undefined,
      timeoutMs,
      emit,
      judge: (change, record) => this.judge(change, record),
    }));
    const requests = (this.requests = new RecordRequests({
      keeper,
      timeoutMs,
      emit: (output) => this.answer(output),
      isNeeded: (move, ratings) =>
        this.#owned !== undefined && this.isNeeded?.(move, ratings, this.#owned.world()) === true,
    }));
    this.agreed = new AgreedConfiguration(() => keeper.record(), emit);
    const timeoutOf = (copy: string, resource: string): number =>
      this.#owned?.groups.find(({ spec }) => spec.key === copy)?.runner.timeoutOf(resource, "notify") ??
      init.operationTimeoutMs.start;
    this.cooperation = new Cooperation({ self, keeper, requests, timeoutMs, emit, timeoutOf });
    this.upkeep = new RecordApplier(self, keeper);
  }

  /** Applies a configuration and returns it as ownership needs it. Called first, and again after each change. */
  abstract configure(configured: Configured): Pick<Configured, "groups" | "failback">;
  abstract runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner;
  abstract view(seen: PolicyView): PolicyView;
  /** As `PolicyMachine.plan`. */
  abstract plan(request: OperatorRequest, owned: Owned): RequestPlan | undefined;
  /** As `PolicyMachine.preview`. */
  preview?(rules: PlacementRules): readonly PlannedAction[];
  /** Sets the groups of this node. */
  follow?(groups: readonly GroupClaim[]): void;
  /** Returns false for the result of an agent that no runner gets now. */
  passesOn?(reported: Reported): boolean;
  /** Results that were held back, and are now due for their runners. */
  heldResults?(): readonly Reported[];
  /** See `RecordRequestsInit`. Absent: a move without a time limit is not recorded. */
  protected isNeeded?(move: RecordedWish, ratings: PlacementState["promotion"], world: World): boolean;
  protected abstract placer(groups: Owned["groups"], world: World): Placer;
  /** The node that may change the record. Undefined: this node knows none. */
  protected abstract writer(): string | undefined;
  /** The version of the record according to which this node has made its claims, and the one according to which all nodes have. 0: none. */
  protected abstract settledVersions(world: World): { readonly here: number; readonly everywhere: number };
  /** Why the change that results in `next` cannot take effect now. Undefined: it can. */
  protected abstract obstacleTo(change: RecordChange, next: ClusterRecord, owned: Owned): string | undefined;
  /** Returns whether placement takes care of the request. */
  protected abstract requested(id: number, request: OperatorRequest, owned: Owned, nowMs: number): boolean;

  /** The record that is in force. */
  protected record(): ClusterRecord {
    return this.keeper.record();
  }

  members(): readonly string[] | undefined {
    const { members } = this.keeper.record();
    return members && Object.keys(members);
  }

  /** Completes `localView` with the placement and the cluster state. */
  picture(
    groups: Owned["groups"],
    world: World,
    localView: Omit<Picture["localView"], "node" | "present" | "roll">,
  ): Omit<Picture, "quorum" | "early" | "views"> {
    // A peer without a quorum of its own still counts for that of this node.
    const peers = world.peers.flatMap((peer) =>
      isLive(peer) && peer.deafFromMs === undefined ? peer.name : [],
    );
    const [present, roll] = [[world.self, ...peers], this.keeper.roll()];
    return {
      localView: { ...localView, node: world.self, present, roll },
      apart: peers.filter((name) => !reachedAmong(world.peers).includes(name)),
      rules: this.rules,
      record: this.record(),
      placer: this.placer(groups, world),
    };
  }

  abstains(): boolean {
    return this.keeper.cannotCatchUp();
  }

  isVoter(node: string): boolean {
    return Object.keys(this.keeper.roll().voters).some((id) => nameOfVoter(id) === node);
  }

  /** This node may lack confirmed changes, so it must not decide. If no one is left to ask, a stateless group is better served by an older record than not at all. */
  protected lacksRecord({ peers, standing }: World, isStateless = false): boolean {
    // With these rules the operator has chosen to serve although the quorum does not answer.
    const reliesOnQuorum = standing.take !== "no" && standing.rule !== "held" && standing.rule !== "fencing";
    const waits = this.keeper.mustCatchUp() && !(isStateless && this.keeper.hasForgetfulWitnesses());
    return (reliesOnQuorum && waits) || this.keeper.isBehind(reachedAmong(peers));
  }

  protected scores(): PlacementStatus["scores"] {
    return {};
  }

  /** Gets the answers to requests for changes of the record. */
  protected answer(output: PolicyOutput): void {
    this.init.emit(output);
  }

  protected configureRecord({ nodes, groups, placement }: Configured): void {
    this.upkeep.forget(this.nodes.filter((name) => !nodes.includes(name)));
    this.rules = placement ?? rulesFor(nodes, groups);
    this.nodes = acrossSites(nodes, this.rules);
  }

  /** Requests the change that `request` stands for. */
  protected ask(
    id: number,
    request: OperatorRequest,
    change: ReturnType<typeof judgeChange>,
    nowMs: number,
  ): void {
    if ("refused" in change) this.requests.refuse(id, change.refused);
    else if (request.kind === "record" && isWrite(request)) this.cooperation.writes.ask(id, request, nowMs);
    else this.requests.ask(id, change, nowMs);
  }

  /** Handles inputs that concern only placement, such as a request to move a group. Returns the input that the rest of the policy must handle. */
  handle(input: PolicyInput, owned: Owned, nowMs: number): PolicyInput {
    this.#owned = owned;
    switch (input.kind) {
      case "status.heard": {
        const told = readPlacementStatus(input.message, this.init.names.field);
        if (told === undefined) return input;
        this.told.set(input.from, told);
        this.cooperation.hear(input.from, told.agents);
        this.keeper.heard(input.from, { stamp: told.stamp, status: told.status });
        return input;
      }
      case "node.changed":
        if (input.to !== "dead" || input.node === this.init.self) return input;
        this.told.delete(input.node);
        this.keeper.heard(input.node, undefined);
        this.cooperation.died(input.node);
        return input;
      case "message.delivered":
        this.keeper.delivered(input.from, input.message, nowMs);
        return input;
      case "state.saved":
        this.keeper.saved(input.receipt, nowMs);
        return { kind: "tick" };
      case "witness.answered":
        this.keeper.witnessAnswered(input.id, input.answer, nowMs);
        return { kind: "tick" };
      case "operator.requested":
        if (input.request.kind === "stop") this.upkeep.leave();
        return this.requested(input.id, input.request, owned, nowMs) ? { kind: "tick" } : input;
      case "reconfigured":
        this.agreed.follow(input.agreed);
        this.cooperation.notifications.rename(input.former);
        if (input.agreed !== undefined) this.holdChanges(owned, nowMs + LIMITS.claimMs, nowMs);
        return input;
      default:
        return input;
    }
  }

  /** Called before groups are decided. */
  prepare(owned: Owned, _nodes: readonly NodeView[], nowMs: number): void {
    this.keeper.step(nowMs);
    this.upkeep.step(this.record(), owned.groups, nowMs);
  }

  /** Called after groups were decided: answers requests of operators. */
  conclude(owned: Owned, nowMs: number): void {
    const world = owned.world();
    this.cooperation.advance(owned.groups, world);
    const { here, everywhere: settled } = this.settledVersions(world);
    this.settled = here;
    this.follows = this.agreed.step();
    this.observe(world);
    const heldUntilMs = this.changesHeldUntilMs ?? Infinity;
    if (heldUntilMs < Infinity && (settled >= this.follows || nowMs >= heldUntilMs))
      this.holdChanges(owned, undefined, nowMs);
    if (this.requests.isEmpty()) return;
    const followed = Math.min(this.follows, ...[...this.told.values()].map((one) => one.follows));
    const absent = world.peers.filter((peer) => !isReached(peer)).map(({ name }) => name);
    const known = Math.min(...this.toldBy(world).map(({ stamp }) => stamp.version));
    this.requests.advance({ settled, followed, known, absent }, () => this.view(owned.view()), nowMs);
  }

  /** What the peers publish that this node reaches. */
  protected toldBy({ peers }: World): readonly PlacementStatus[] {
    return peers.filter(isReached).flatMap(({ name }) => this.told.get(name) ?? []);
  }

  /** Called in place of `handle`, `prepare` and `conclude` while the policy rests. Returns false when the input needs a full step. */
  rests(input: PolicyInput, _nowMs: number): boolean {
    if (this.cooperation.isBusy()) return false;
    return input.kind !== "message.delivered" || !isAboutRecord(input.message);
  }

  /** Fields about placement in this node's heartbeats. */
  published(): Readonly<Record<string, string>> {
    const { settled, follows } = this;
    const said = {
      stamp: this.keeper.stamp(),
      status: this.keeper.status(),
      settled,
      scores: this.scores(),
      follows,
      agents: this.cooperation.published(),
    };
    return { [this.init.names.field]: encodePlacementStatus(said) };
  }

  /** What placement saves to the disk. */
  persisted(): Readonly<Record<string, unknown>> {
    const saved = this.keeper.persisted();
    return saved === undefined ? {} : { [this.init.names.saved]: saved };
  }

  /** For the `state.persist` that saves it. */
  receipt(): unknown {
    return this.keeper.receipt();
  }

  /** What placement leaves to the next daemon of this node, which gets it in `adopt`. Undefined: nothing. */
  left(): unknown {
    return this.cooperation.left();
  }

  adopt(left: unknown): void {
    this.cooperation.adopt(left);
  }

  /** A request of an operator is not finished. */
  isMoving(): boolean {
    return !this.requests.isEmpty();
  }

  protected withRecord(seen: PolicyView): PolicyView & Required<Pick<PolicyView, "attributes" | "record">> {
    const record = this.keeper.record();
    const groups = withOperatorSettings(seen.groups, this.rules, this.record());
    return {
      ...seen,
      groups,
      attributes: this.cooperation.attributesView(this.rules, record),
      record,
      agreement: this.keeper.view(),
    };
  }

  deadline(): number {
    const { keeper, requests, cooperation, changesHeldUntilMs = Infinity } = this;
    return Math.min(changesHeldUntilMs, keeper.deadline(), requests.deadline(), cooperation.deadline());
  }

  private observe({ peers, active, standing, mustBeFenced, rivals }: World): void {
    const isAsking = standing.serves && (standing.rule === "asked" || standing.rule === "in-part-asked");
    this.keeper.observe({
      coordinator: this.writer(),
      nodes: this.nodes,
      reached: reachedAmong(peers),
      isActive: active,
      awaitsFence: mustBeFenced.size + rivals.size > 0,
      isApart: !active || (standing.take === "no" && !isAsking),
      follows: this.follows,
    });
  }

  private holdChanges({ groups }: Owned, untilMs: number | undefined, nowMs: number): void {
    this.changesHeldUntilMs = untilMs;
    for (const { runner } of groups) runner.holdChanges(untilMs !== undefined, nowMs);
  }

  /** Refuses changes that cannot take effect now, because they would take effect later, after the operator was told that they are refused. */
  private judge(change: RecordChange, record: ClusterRecord): ReturnType<typeof judgeChange> {
    const judged = judgeChange(change, this.rules, record);
    if ("refused" in judged) return judged;
    const next = changedRecord(record, judged);
    if (next === record) return judged;
    const obstacle =
      overfull(record, next) ??
      (this.init.voting?.witnessRole === "only" ? tooLongForWitness(record, next) : undefined) ??
      (this.#owned && this.obstacleTo(judged, next, this.#owned));
    return obstacle === undefined ? judged : { refused: obstacle };
  }
}

function reachedAmong(peers: World["peers"]): readonly string[] {
  return peers.filter(isReached).map(({ name }) => name);
}

/** The first node of each site, then the second of each, and so on, so that no site has most of the voters. An arbiter comes last. */
function acrossSites(nodes: readonly string[], rules: PlacementRules): readonly string[] {
  const places = new Map(
    rules.nodes.map(({ name, site }, index) => [
      name,
      rules.nodes.slice(0, index).filter((one) => one.site === site).length,
    ]),
  );
  const placeOf = (name: string): number => places.get(name) ?? nodes.length;
  return nodes.toSorted((one, other) => placeOf(one) - placeOf(other));
}

/** Default rules when none are configured: each group prefers its home node. */
function rulesFor(nodes: readonly string[], groups: readonly GroupSpec[]): PlacementRules {
  return {
    nodes: nodes.map((name) => ({ name, weight: 1, attributes: {} })),
    groups: groups.map(({ key, home, resources }) => ({
      name: key,
      resources: resources.map(({ name, rules }) => ({ name, ...(rules !== undefined && { rules }) })),
      prefer: [home],
    })),
    constraints: [],
  };
}

/**
 * The configuration that the cluster has agreed on is stored as text in the cluster state. The host reads it and reconfigures this node. Until then
 * this node starts no groups and decides nothing for others.
 */
class AgreedConfiguration {
  private followed: string | undefined;
  /** The latest version of the record whose configuration this node uses. */
  private version = 0;
  private asked: string | undefined;

  constructor(
    private readonly record: () => ClusterRecord,
    private readonly emit: (output: PolicyOutput) => void,
  ) {}

  /** Called when the host has applied a configuration. Undefined: it did not come from the record. */
  follow(text: string | undefined): void {
    if (text !== undefined) this.followed = text;
  }

  isBehind(): boolean {
    const { configuration } = this.record();
    return configuration !== undefined && configuration !== this.followed;
  }

  /** Called once in each step. Returns the latest version of the record whose configuration this node uses. */
  step(): number {
    const { configuration, version } = this.record();
    if (!this.isBehind()) this.version = version;
    else if (this.asked !== configuration) {
      this.asked = configuration;
      this.emit(eventEffect("configuration.agreed", { version }));
    }
    return this.version;
  }
}
