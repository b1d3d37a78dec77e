// Placement by rules that an operator has configured, on any number of nodes. One node, the coordinator, decides for all (scored-director.ts).
// Settings for the whole cluster are kept in the cluster record, of which every node has a copy.
import {
  type ClusterRecord,
  type GroupSpec,
  type NodeView,
  type OperatorRequest,
  type PlacementRules,
  type PlannedAction,
  type RequestPlan,
  type PolicyInit,
  type PolicyInput,
  type PolicyOutput,
  type PolicyView,
  type RecordChange,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { livingOf } from "../fencing/race.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { isReached } from "../ownership/world.js";
import { RecordKeeper } from "../record/record-keeper.js";
import { readRecordMessage } from "../record/record-messages.js";
import { changedRecord, overfull } from "../record/write-record.js";
import type { OperationInit } from "../runner/operation.js";
import type { Runner } from "../runner/runner.js";
import { isGone } from "./cluster-facts.js";
import { isWrite } from "./confirmed-writes.js";
import { attributesForever, Cooperation } from "./cooperation.js";
import { groupViews, OwnGroups, withCopies } from "./copies.js";
import type { Reported } from "./notifications.js";
import { withOperatorSettings } from "./operator-views.js";
import {
  encodePlacementStatus,
  PLACEMENT_FIELD,
  type PlacementStatus,
  readPlacementStatus,
} from "./placement-status.js";
import { RecordApplier } from "./record-applier.js";
import { judgeChange, recordedBy, RecordRequests } from "./recorded-wishes.js";
import { restartPlan } from "./request-plan.js";
import { ScoredDirector } from "./scored-director.js";
import { withoutNeedlessObstacles, withUnfitCopies } from "./spare-views.js";
import type { Configured, Owned, PlacementStrategy } from "./strategy.js";

export class ScoredStrategy implements PlacementStrategy {
  readonly speaksR1 = false;
  readonly director: ScoredDirector;
  private readonly keeper: RecordKeeper;
  private readonly requests: RecordRequests;
  private readonly agreed: AgreedConfiguration;
  private readonly own: OwnGroups;
  private readonly upkeep: RecordApplier;
  private readonly cooperation: Cooperation;
  private rules: PlacementRules = { nodes: [], groups: [], constraints: [] };
  /** The configured groups. */
  private configured: readonly GroupSpec[] = [];
  /** The same groups, expanded to copies and promotion claims. */
  private copies: readonly GroupSpec[] = [];
  private nodes: readonly string[] = [];
  /** What each peer publishes about placement. */
  private readonly told = new Map<string, PlacementStatus>();
  /** See `Told`: the versions of the record that this node publishes as `settled` and `follows`. */
  private settled = 0;
  private follows = 0;
  /** A node that needs the whole record in one datagram. */
  private olderNode: string | undefined;
  /** Until when changed resources wait for the claims that follow from a new configuration. */
  private changesHeldUntilMs: number | undefined;

  constructor(
    private readonly init: PolicyInit,
    emit: (output: PolicyOutput) => void,
  ) {
    const { self, restored, requestTimeoutMs: timeoutMs } = init;
    const judge = (change: RecordChange, record: ClusterRecord): ReturnType<typeof judgeChange> =>
      this.judge(change, record);
    this.keeper = new RecordKeeper({ self, restored: recordIn(restored), timeoutMs, emit, judge });
    this.requests = new RecordRequests({ keeper: this.keeper, timeoutMs, emit });
    const record = (): ClusterRecord => this.keeper.record();
    this.agreed = new AgreedConfiguration(record, emit);
    const attribute = (name: string): string | undefined =>
      this.cooperation.attributes.of(self)[name] ?? attributesForever(self, this.rules, record())[name];
    this.own = new OwnGroups(self, () => this.rules, attribute);
    const timeoutOf = (copy: string, resource: string): number =>
      this.own.all.find(({ spec }) => spec.key === copy)?.runner.timeoutOf(resource, "notify") ??
      init.operationTimeoutMs.start;
    this.cooperation = new Cooperation({
      self,
      keeper: this.keeper,
      requests: this.requests,
      timeoutMs,
      emit,
      timeoutOf,
    });
    this.upkeep = new RecordApplier(self, this.keeper, this.own);
    this.director = new ScoredDirector({
      rules: () => this.rules,
      record,
      scores: () => this.scores(),
      attributes: () => this.cooperation.attributes.all(),
      elections: this.cooperation.elections,
      emit,
      isBehind: () => this.agreed.isBehind(),
    });
  }

  configure({ nodes, groups, placement }: Configured): Pick<Configured, "groups" | "failback"> {
    this.upkeep.forget(this.nodes.filter((name) => !nodes.includes(name)));
    this.nodes = [...nodes];
    this.rules = placement ?? rulesFor(nodes, groups);
    this.configured = groups;
    this.copies = withCopies(groups, this.rules, this.init.self);
    // Failback is part of the rules of placement.
    return { groups: this.copies, failback: "off" };
  }

  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner {
    if (init.group.copyOf === undefined) return this.own.runnerOf(init);
    const emit = (output: PolicyOutput): void =>
      this.cooperation.notifications.fromRunner(init.group, output);
    return this.own.runnerOf({ ...init, emit });
  }

  follow(groups: readonly GroupClaim[]): void {
    this.own.follow(groups);
  }

  handle(input: PolicyInput, owned: Owned, nowMs: number): PolicyInput {
    switch (input.kind) {
      case "status.heard": {
        const told = readPlacementStatus(input.message);
        if (told === undefined) return input;
        this.told.set(input.from, told);
        this.cooperation.hear(input.from, told.agents);
        this.keeper.heardStamp(input.from, told.stamp, nowMs);
        return input;
      }
      case "node.changed":
        if (input.to !== "dead" || input.node === this.init.self) return input;
        this.told.delete(input.node);
        this.cooperation.died(input.node);
        return input;
      case "message.delivered":
        this.keeper.delivered(input.from, input.message, nowMs);
        return input;
      case "operator.requested":
        if (input.request.kind === "stop") this.upkeep.leave();
        return this.requested(input.id, input.request, owned, nowMs) ? { kind: "tick" } : input;
      case "reconfigured":
        this.agreed.follow(input.agreed);
        this.cooperation.notifications.rename(input.former);
        if (input.agreed !== undefined) this.holdChanges(nowMs + LIMITS.claimMs, nowMs);
        return input;
      default:
        return input;
    }
  }

  passesOn(reported: Reported): boolean {
    return this.cooperation.notifications.fromAgent(reported);
  }

  heldResults(): readonly Reported[] {
    return this.cooperation.notifications.takeResults();
  }

  prepare(nodes: readonly NodeView[], nowMs: number): void {
    const living = livingOf(nodes, this.nodes, this.init.self);
    this.olderNode = nodes.find(({ older }) => older)?.name;
    this.keeper.step(this.director.writer(), living, nowMs);
    this.upkeep.step(nodes[0]?.state === "active", nowMs);
  }

  conclude(owned: Owned, nowMs: number): void {
    const world = owned.world();
    const lost = world.peers.filter((peer) => peer.stopped !== true && isGone(peer, world));
    this.keeper.lose(lost.map(({ name }) => name));
    this.cooperation.advance(owned.groups, world);
    this.settled = this.director.settledVersion();
    this.follows = this.agreed.step();
    const coordinator = this.told.get(this.director.coordinator ?? "");
    const followed = Math.min(this.follows, ...[...this.told.values()].map((one) => one.follows));
    const settled = this.settled || (coordinator?.settled ?? 0);
    const heldUntilMs = this.changesHeldUntilMs ?? Infinity;
    if (heldUntilMs < Infinity && (settled >= this.follows || nowMs >= heldUntilMs))
      this.holdChanges(undefined, nowMs);
    if (this.requests.isEmpty()) return;
    const absent = world.peers.filter((peer) => !isReached(peer)).map(({ name }) => name);
    const versions = world.peers.filter(isReached).map(({ name }) => this.told.get(name)?.stamp.version);
    const known = Math.min(...versions.filter((version) => version !== undefined));
    this.requests.advance({ settled, followed, known, absent }, () => this.view(owned.view()), nowMs);
  }

  rests(input: PolicyInput, nowMs: number): boolean {
    this.director.passTime(nowMs);
    if (this.cooperation.isBusy()) return false;
    return input.kind !== "message.delivered" || readRecordMessage(input.message) === undefined;
  }

  private holdChanges(untilMs: number | undefined, nowMs: number): void {
    this.changesHeldUntilMs = untilMs;
    for (const { runner } of this.own.all) runner.holdChanges(untilMs !== undefined, nowMs);
  }

  published(): Readonly<Record<string, string>> {
    const { settled, follows } = this;
    const said = { stamp: this.keeper.stamp(), settled, scores: this.own.scores(), follows };
    return { [PLACEMENT_FIELD]: encodePlacementStatus({ ...said, agents: this.cooperation.published() }) };
  }

  persisted(): Readonly<Record<string, unknown>> {
    return { record: this.keeper.persisted() };
  }

  left(): unknown {
    return this.cooperation.left();
  }

  adopt(left: unknown): void {
    this.cooperation.adopt(left);
  }

  isMoving(): boolean {
    return !this.requests.isEmpty();
  }

  view(seen: PolicyView): PolicyView {
    const { coordinator } = this.director;
    const groups = seen.groups.map((group) => {
      const waiting = group.state === "started" ? undefined : this.director.waitsElsewhere(group.key);
      if (waiting === undefined) return group;
      const { text: why, cause, about } = waiting;
      return { ...group, why, cause, about };
    });
    const record = this.keeper.record();
    const attributes = this.cooperation.attributesView(this.rules, record);
    const copies = this.cooperation.withRoles(groupViews(groups, this.copies, this.configured));
    const views = withOperatorSettings(
      withUnfitCopies(copies, () => this.scores()),
      this.rules,
      record,
    );
    return {
      ...seen,
      groups: withoutNeedlessObstacles(views, this.rules, attributes),
      attributes,
      ...(coordinator !== undefined && { coordinator }),
      record,
    };
  }

  deadline(): number {
    const parts = [this.director, this.keeper, this.requests, this.cooperation];
    return Math.min(this.changesHeldUntilMs ?? Infinity, ...parts.map((part) => part.deadline()));
  }

  preview(rules: PlacementRules): readonly PlannedAction[] {
    return this.director.preview(rules);
  }

  plan(request: OperatorRequest, { view }: Owned): RequestPlan | undefined {
    const { director } = this;
    const record = this.keeper.record();
    const { groups } = this.view(view());
    if (request.kind === "restart")
      return restartPlan(request.name, groups, director.followersOf(request.name));
    if (request.kind === "cleanup") return director.planCleanup(request.name);
    const change = recordedBy(request, this.init.self, () => groups);
    if (change === undefined || "refused" in change) return change;
    const judged = judgeChange(change, this.rules, record);
    return "refused" in judged ? judged : director.planChange(judged, changedRecord(record, judged));
  }

  /** Refuses changes that cannot take effect now, because they would take effect later, after the operator was told that they are refused. */
  private judge(change: RecordChange, record: ClusterRecord): ReturnType<typeof judgeChange> {
    const judged = judgeChange(change, this.rules, record);
    if ("refused" in judged) return judged;
    const next = changedRecord(record, judged);
    if (next === record) return judged;
    const obstacle = overfull(record, next, this.olderNode) ?? this.director.obstacleTo(judged, next);
    return obstacle === undefined ? judged : { refused: obstacle };
  }

  private scores(): ReadonlyMap<string, PlacementStatus["scores"]> {
    const told = [...this.told].map(([node, { scores }]) => [node, scores] as const);
    return new Map([...told, [this.init.self, this.own.scores()]]);
  }

  /** Returns whether the request was handled as a change of the record. */
  private requested(id: number, request: OperatorRequest, owned: Owned, nowMs: number): boolean {
    const recorded = recordedBy(request, this.init.self, () => this.view(owned.view()).groups);
    if (recorded === undefined) return false;
    if ("refused" in recorded) this.requests.refuse(id, recorded.refused);
    else if (request.kind === "record" && isWrite(request)) this.cooperation.writes.ask(id, request, nowMs);
    else this.requests.ask(id, recorded, nowMs);
    return true;
  }
}

function recordIn(restored: unknown): unknown {
  const isObject = typeof restored === "object" && restored !== null;
  return isObject && "record" in restored ? restored.record : undefined;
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
 * The configuration that the cluster has agreed on is stored as text in the cluster record. The host reads it and reconfigures this node. Until then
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
      this.emit({
        kind: "event",
        event: { name: "configuration.agreed", level: "info", fields: { version } },
      });
    }
    return this.version;
  }
}
