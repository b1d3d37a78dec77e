// Placement by rules that an operator has configured, on any number of nodes. One node, the coordinator, decides for all (scored-director.ts).
import type {
  ClusterRecord,
  GroupSpec,
  NodeView,
  OperatorRequest,
  PlacementRules,
  PlannedAction,
  PolicyInit,
  PolicyInput,
  PolicyOutput,
  PolicyView,
  RecordChange,
  RecordedWish,
  RequestPlan,
} from "../../ports/index.js";
import { placerByRules } from "../forecast/by-rules.js";
import type { Placer } from "../forecast/outlook.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import type { World } from "../ownership/world.js";
import { restartPlan } from "../placement/request-plan.js";
import { type Configured, type Owned, PlacementStrategy } from "../placement/strategy.js";
import { changedRecord } from "../record/change-record.js";
import { attributesForever } from "../replicas/cooperation.js";
import { groupViews, OwnGroups, withCopies } from "../replicas/copies.js";
import type { PromotionScores } from "../replicas/election.js";
import type { Reported } from "../replicas/notifications.js";
import type { PlacementStatus } from "../replicas/placement-status.js";
import type { PlacementState } from "../rules/situation.js";
import type { OperationInit } from "../runner/operation.js";
import type { Runner } from "../runner/runner.js";
import {
  judgeChange,
  recordedBy,
  type Successor,
  successorIn,
  wouldLeave,
} from "../settings/operator-settings.js";
import { ScoredDirector } from "./scored-director.js";
import { withoutNeedlessObstacles, withUnfitCopies } from "./spare-views.js";

/** The field of heartbeats. */
export const PLACEMENT_FIELD = "systole-placement";

export class ScoredStrategy extends PlacementStrategy {
  readonly speaksR1 = false;
  readonly director: ScoredDirector;
  private readonly own: OwnGroups;
  /** The configured groups. */
  private configured: readonly GroupSpec[] = [];
  /** The same groups, expanded to copies and promotion claims. */
  private copies: readonly GroupSpec[] = [];

  constructor(init: PolicyInit, emit: (output: PolicyOutput) => void) {
    super({ ...init, emit, names: { field: PLACEMENT_FIELD, saved: "record" } });
    const { self } = init;
    const attribute = (name: string): string | undefined =>
      this.cooperation.attributes.of(self)[name] ?? attributesForever(self, this.rules, this.record())[name];
    this.own = new OwnGroups(self, () => this.rules, attribute);
    this.director = new ScoredDirector({
      rules: () => this.rules,
      record: () => this.record(),
      scores: () => this.allScores(),
      attributes: () => this.cooperation.attributes.all(),
      elections: this.cooperation.elections,
      emit,
      isBehind: () => this.agreed.isBehind(),
      isPeerBehind: (node) => (this.told.get(node)?.follows ?? Infinity) < this.record().version,
      lacksRecord: (world, isStateless) => this.lacksRecord(world, isStateless),
    });
  }

  configure(configured: Configured): Pick<Configured, "groups" | "failback"> {
    this.configureRecord(configured);
    this.configured = configured.groups;
    this.copies = withCopies(configured.groups, this.rules, this.init.self);
    // Failback is part of the rules of placement.
    return { groups: this.copies, failback: "off" };
  }

  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner {
    if (init.group.copyOf === undefined) return this.own.runnerOf(init);
    const emit = (output: PolicyOutput): void =>
      this.cooperation.notifications.fromRunner(init.group, output);
    return this.own.runnerOf({ ...init, emit });
  }

  override follow(groups: readonly GroupClaim[]): void {
    this.own.follow(groups);
  }

  override passesOn(reported: Reported): boolean {
    return this.cooperation.notifications.fromAgent(reported);
  }

  override heldResults(): readonly Reported[] {
    return this.cooperation.notifications.takeResults();
  }

  override prepare(owned: Owned, nodes: readonly NodeView[], nowMs: number): void {
    super.prepare(owned, nodes, nowMs);
    this.upkeep.keepFailures(this.own.all, nodes[0]?.state === "active", nowMs);
  }

  override rests(input: PolicyInput, nowMs: number): boolean {
    this.director.passTime(nowMs);
    return super.rests(input, nowMs);
  }

  view(seen: PolicyView): PolicyView {
    const { coordinator } = this.director;
    const groups = seen.groups.map((group) => {
      const waiting = group.state === "started" ? undefined : this.director.waitsElsewhere(group.key);
      if (waiting === undefined) return group;
      const { text: why, cause, about } = waiting;
      return { ...group, why, cause, about };
    });
    const copies = this.cooperation.withRoles(groupViews(groups, this.copies, this.configured));
    const view = this.withRecord({ ...seen, groups: withUnfitCopies(copies, () => this.allScores()) });
    return {
      ...view,
      groups: withoutNeedlessObstacles(view.groups, this.rules, view.attributes),
      ...(coordinator !== undefined && { coordinator }),
    };
  }

  override deadline(): number {
    return Math.min(super.deadline(), this.director.deadline());
  }

  override preview(rules: PlacementRules): readonly PlannedAction[] {
    return this.director.preview(rules);
  }

  plan(request: OperatorRequest, { view, world }: Owned): RequestPlan | undefined {
    const { director } = this;
    const record = this.record();
    const { groups } = this.view(view());
    if (request.kind === "restart")
      return restartPlan(request.name, groups, director.followersOf(request.name));
    if (request.kind === "cleanup") return director.planCleanup(request.name);
    const change = recordedBy(request, this.init.self, () => groups, this.successors(world));
    if (change === undefined || "refused" in change) return change;
    const judged = judgeChange(change, this.rules, record);
    return "refused" in judged ? judged : director.planChange(judged, changedRecord(record, judged));
  }

  protected placer(_groups: Owned["groups"], world: World): Placer {
    return placerByRules(this.rules, this.director.stateBy(this.rules, world));
  }

  protected writer(): string | undefined {
    return this.director.writer();
  }

  protected settledVersions(): { readonly here: number; readonly everywhere: number } {
    const here = this.director.settledVersion();
    return { here, everywhere: here || (this.told.get(this.director.coordinator ?? "")?.settled ?? 0) };
  }

  protected obstacleTo(change: RecordChange, next: ClusterRecord): string | undefined {
    return this.director.obstacleTo(change, next);
  }

  protected requested(id: number, request: OperatorRequest, owned: Owned, nowMs: number): boolean {
    const groups = (): PolicyView["groups"] => this.view(owned.view()).groups;
    const change = recordedBy(request, this.init.self, groups, this.successors(owned.world));
    if (change === undefined) return false;
    if (request.kind === "move" && request.forMs === undefined && "wish" in change) {
      const { promotion: ratings } = this.director.stateBy(this.rules, owned.world());
      this.requests.move(id, change.wish, { groups: groups(), ratings }, nowMs);
    } else this.ask(id, request, change, nowMs);
    return true;
  }

  protected override isNeeded(
    move: RecordedWish,
    ratings: PlacementState["promotion"],
    world: World,
  ): boolean {
    const { rules } = this;
    const record = changedRecord(this.record(), { kind: "revoke", wish: move });
    return wouldLeave({ rules, state: this.director.stateBy(rules, world, record) }, move, ratings);
  }

  private successors(world: Owned["world"]): Successor {
    return (group, from) => {
      const { rules } = this;
      const record = changedRecord(this.record(), { kind: "wish", wish: { kind: "ban", group, node: from } });
      return successorIn(
        { rules, record, state: this.director.stateBy(rules, world(), record) },
        group,
        from,
      );
    };
  }

  protected override scores(): PlacementStatus["scores"] {
    return this.own.scores();
  }

  private allScores(): PromotionScores {
    const told = [...this.told].map(([node, { scores }]) => [node, scores] as const);
    return new Map([...told, [this.init.self, this.scores()]]);
  }
}
