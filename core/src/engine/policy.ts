// The resource policy of a node: which groups it runs. Read this file first; it only puts the parts together. A full step (`decide`) asks in turn:
//   placement   which node should run each group: by the home rule (home/), or by scores (scores/)
//   protocol    whether this node may run it, so that no two do: by claims (ownership/), or by heartbeat 3.0.6's messages (r1/)
//   fencing     which silent node must be ended before its groups are taken (fencing/, watchdog/), as far as isolation/ permits
// The runners (runner/) start, monitor and stop the resources. While nothing changes, steps are cut short (rest.ts).
import { eventEffect } from "../events/index.js";
import {
  type FormerDaemon,
  type Message,
  type NodeView,
  type ObstaclesChanged,
  type OperatorRequest,
  type PlacementRules,
  type PlannedAction,
  type PolicyInit,
  type PolicyInput,
  type PolicyMachine,
  type PolicyOutput,
  type PolicyView,
  type Reconfigured,
  type RequestPlan,
  type ResourcePolicy,
  textField,
} from "../ports/index.js";
import { Announcements } from "./announcements.js";
import { BlindFences } from "./fencing/blind-fences.js";
import { FencingCases } from "./fencing/fencing.js";
import { livingOf } from "./fencing/race.js";
import { type LeftWatchdog, WatchdogFencing } from "./fencing/watchdog-fencing.js";
import type { HostFacts, Picture } from "./forecast/forecast.js";
import { HomeStrategy } from "./home/home-strategy.js";
import { IsolationWatch } from "./isolation/isolation.js";
import { isLive, isRelayed, peersIn } from "./nodes.js";
import { encodeReport, REPORT_FIELD } from "./ownership/claim-report.js";
import { cleanUp } from "./ownership/cleanup.js";
import type { LeftPromises } from "./ownership/giving-way.js";
import type { LeftGroup } from "./ownership/group-claim.js";
import { type Configuration, Groups } from "./ownership/groups.js";
import { Ownership } from "./ownership/ownership.js";
import { restoredEpochs } from "./ownership/report-publisher.js";
import { withPastReasons } from "./ownership/view.js";
import type { Owned, PlacementStrategy } from "./placement/strategy.js";
import type { Protocol } from "./protocol.js";
import { R1Bridge } from "./r1/bridge.js";
import { isQuestion, isRoutine, Rest } from "./rest.js";
import { withKinds } from "./rules/stateless.js";
import { Restarts } from "./runner/restarts.js";
import { ScoredStrategy } from "./scores/scored-strategy.js";
import { watchdogObstacles } from "./watchdog/protection.js";
import { readState, stateIn, writeState } from "./whole-state.js";

/** Groups have a home node, as in heartbeat's file haresources. */
export const haresourcesPolicy: ResourcePolicy = { create: (init) => new Policy(init, HomeStrategy) };

/** Groups run where the rules of placement say, on any number of nodes. */
export const placementPolicy: ResourcePolicy = { create: (init) => new Policy(init, ScoredStrategy) };

type StrategyClass = new (init: PolicyInit, emit: (output: PolicyOutput) => void) => PlacementStrategy;

/** Keys of the continuation that no group can have. */
const LEFT_BY_PLACEMENT = "";
const LEFT_BY_WATCHDOG = " ";
const LEFT_BY_PEERS = "  ";

class Policy implements PolicyMachine {
  /** Must stay the first field: a snapshot writes an object where it meets it first, and the other fields refer to the groups. */
  private readonly groups: Groups;
  private readonly placement: PlacementStrategy;
  private readonly ownership: Ownership;
  private readonly fencing: FencingCases;
  private readonly isolation: IsolationWatch;
  private readonly watchdog: WatchdogFencing | undefined;
  private readonly restarts: Restarts;
  /** As the host has reported them last. */
  private obstacles: ObstaclesChanged["obstacles"] = [];
  /** Set while a peer runs heartbeat 3.0.6. */
  private r1: R1Bridge | undefined;
  private readonly announcements = new Announcements();
  private readonly outputs: PolicyOutput[] = [];
  private lastId = 0;
  private leaving = false;
  private nowMs = 0;
  private readonly init: Configuration;
  readonly #rest: Rest;
  readonly #hasFenceDevices: boolean;
  /** Valid until the next full step. */
  #cached: { view?: PolicyView; continuation?: object } = {};

  constructor(given: PolicyInit, Strategy: StrategyClass) {
    const { emit, nextId } = this;
    const init = { ...given, fencing: given.fencing || given.watchdog !== undefined };
    this.#hasFenceDevices = given.fencing;
    this.placement = new Strategy(init, emit);
    const { groups, failback } = this.placement.configure({
      ...init,
      groups: withKinds(init.groups, init.placement),
    });
    const configuration = { ...init, groups: [...groups], nodes: [...init.nodes], failback };
    this.init = configuration;
    this.groups = new Groups({
      configuration,
      runnerOf: (parts) => this.placement.runnerOf(parts),
      epochs: restoredEpochs(init.restored),
      nextId,
      emit,
    });
    const { self, fencing: configured, fencingRules: rules, requestTimeoutMs: timeoutMs } = init;
    this.watchdog = WatchdogFencing.of(init, () => this.fencing);
    const watchdog = this.watchdog && { verdicts: this.watchdog.verdicts, isOnlyWay: !given.fencing };
    const blind = given.fencing ? new BlindFences({ policy: this.init, groups: this.groups.all }) : undefined;
    this.fencing = new FencingCases({ self, configured, watchdog, rules, blind, nextId, emit });
    const { isolation = "hold", quorum = false } = init;
    const [record, lease] = [this.placement, this.watchdog?.lease];
    this.isolation = new IsolationWatch({ ...configuration, isolation, quorum, record, lease, nextId, emit });
    const { director } = this.placement;
    this.restarts = new Restarts({
      groups: configuration.groups,
      runnerOf: (key) => this.groups.find(key)?.runner,
      timeoutMs,
      emit,
      followers: director,
    });
    this.#rest = new Rest([REPORT_FIELD, ...Object.keys(this.placement.published())]);
    if (init.continues !== undefined) this.adopt(init.continues);
    this.ownership = new Ownership({
      policy: configuration,
      groups: this.groups.all,
      director,
      fencing: this.fencing,
      isolation: this.isolation,
      watchdog: this.watchdog,
      nextId,
      emit,
    });
    const left = init.continues?.state as Readonly<Record<string, LeftPromises>> | undefined;
    this.ownership.givingWay.adopt(left?.[LEFT_BY_PEERS]);
  }

  private get protocol(): Protocol {
    return this.r1 ?? this.ownership;
  }

  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): readonly PolicyOutput[] {
    const { watchdog } = this;
    if (watchdog === undefined) return this.stepGroups(input, nodes, nowMs);
    const first = watchdog.absorb(input, nowMs);
    const outputs = this.stepGroups(input, nodes, nowMs);
    return [...first, ...outputs, ...watchdog.feed(nodes, this.r1 !== undefined, nowMs)];
  }

  stamp(status: Message, nodes: readonly NodeView[], nowMs: number): Record<string, string> | undefined {
    return this.watchdog?.noteFor(status, nodes, nowMs);
  }

  private stepGroups(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): readonly PolicyOutput[] {
    if (this.isForHost(input)) return [];
    this.nowMs = nowMs;
    if (input.kind === "agent.reported") {
      this.#rest.expect(this.groups.askerOf(input.id)?.runner, input.id, input.result);
      const isProbe = this.ownership.suspicion.probed(input.id, input.result, nowMs);
      if (!isProbe && this.placement.passesOn?.(input) !== false)
        this.groups.report(input.id, input.result, nowMs);
      if (!this.#rest.isResting()) this.#cached = {};
      if (input.moreFollow === true) return [];
    }
    if (input.kind === "quorum.reported") {
      this.isolation.reported(input.id, input.answers);
      this.ownership.suspicion.network.checked(input.id, input.answers, nowMs);
    }
    if (this.stepAtRest(input, nodes)) return this.outputs.splice(0);
    this.#cached = {};
    this.decide(input, nodes, nowMs);
    const ofFencing = { ...this.fencing.persisted(), ...this.watchdog?.persisted() };
    const outputs = this.announcements.inOrder(this.outputs.splice(0), this.placement, ofFencing);
    this.considerRest(input, nodes, outputs);
    return outputs;
  }

  /** Returns false when a full step must follow. */
  private stepAtRest(input: PolicyInput, nodes: readonly NodeView[]): boolean {
    const [rest, { nowMs, outputs }] = [this.#rest, this];
    if (!rest.lasts(nodes, nowMs) || !this.isRoutine(input) || !rest.knows(input)) return false;
    if (nowMs >= this.ownership.suspicion.watchLateness(nodes)) return false;
    if (!rest.monitor(nowMs) || !outputs.every(isQuestion)) return false;
    const isSame = rest.standsAsBefore(this.ownership.judgeIsolation(nodes, nowMs));
    return isSame && outputs.every(isQuestion) && this.watchdog?.needsFullStep() !== true;
  }

  /** Hosts may exchange a message for each group that starts, and a full step for each would take quadratic time. */
  private isForHost(input: PolicyInput): boolean {
    if (input.kind !== "message.delivered" || this.r1 !== undefined || this.#rest.isResting()) return false;
    return textField(input.message, "t") !== "shutdone" && this.isRoutine(input);
  }

  private isRoutine(input: PolicyInput): boolean {
    const isFenced = input.kind === "status.heard" && this.fencing.isFenced(input.from);
    return isRoutine(input) && !isFenced && this.placement.rests(input, this.nowMs);
  }

  /** Called after a full step. */
  private considerRest(
    input: PolicyInput,
    nodes: readonly NodeView[],
    outputs: readonly PolicyOutput[],
  ): void {
    const [rest, { nowMs }] = [this.#rest, this];
    const isBusy = this.placement.isMoving() || this.fencing.rivals().size > 0;
    if (isBusy || !this.isRoutine(input) || !outputs.every(isQuestion)) return rest.disturb();
    if (!this.protocol.isCalm(nowMs)) return rest.disturb();
    const basis = { nodes, standing: this.isolation.current(), untilMs: this.deadlineOfDecisions() };
    if (rest.settle(input, basis, nowMs)) rest.begin(this.groups.all.map(({ runner }) => runner));
  }

  private decide(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    this.chooseProtocol(nodes);
    this.ownership.unreadable.step(input, nodes, nowMs);
    const owned = this.owned(nodes);
    // Requests that concern placement, the cluster state, and changes of the configuration.
    const left = this.placement.handle(input, owned, nowMs);
    if (left.kind === "reconfigured") this.reconfigure(left);
    this.placement.prepare(owned, nodes, nowMs);
    if (this.groups.forgetStopped(nowMs)) this.placement.follow?.(this.groups.all);
    // Operations that are due.
    if (left.kind === "process.ended")
      for (const { runner } of this.groups.all) runner.suspect(left.resource);
    for (const { id, result } of this.placement.heldResults?.() ?? []) this.groups.report(id, result, nowMs);
    for (const { runner } of this.groups.all) runner.tick(nowMs);
    // Which node runs which group.
    this.handle(left, nodes);
    this.fencing.handle(left, nodes, nowMs);
    this.protocol.step(left, nodes, nowMs);
    this.fencing.watch(nodes, this.isolation.current().missing, nowMs);
    this.fencing.tick(livingOf(nodes, this.init.nodes, this.init.self), this.isolation.mayFence(), nowMs);
    this.restarts.advance(nowMs);
    const mayRunLater = nodes[0]?.state === "active" && !this.leaving;
    if (mayRunLater) for (const { runner } of this.groups.all) runner.warm();
    this.placement.conclude(owned, nowMs);
  }

  deadline(): number {
    const { nowMs } = this;
    let next = Math.min(
      this.isolation.deadline(nowMs),
      this.r1 === undefined ? this.ownership.suspicion.nextLateAtMs(nowMs) : Infinity,
      this.fencing.deadline(nowMs),
      this.watchdog?.deadline(nowMs) ?? Infinity,
    );
    if (this.#rest.isResting()) return Math.min(next, this.#rest.deadline());
    for (const { runner } of this.groups.all) next = Math.min(next, runner.deadline());
    return Math.min(next, this.deadlineOfDecisions());
  }

  private deadlineOfDecisions(): number {
    const { protocol, fencing, placement, restarts, nowMs } = this;
    return Math.min(
      protocol.deadline(nowMs),
      fencing.memoryDueMs(nowMs),
      placement.deadline(),
      restarts.deadline(),
    );
  }

  view(nodes: readonly NodeView[]): PolicyView {
    const view = this.viewOfGroups(nodes);
    return this.watchdog === undefined ? view : { ...view, watchdogs: this.watchdog.views(nodes) };
  }

  private viewOfGroups(nodes: readonly NodeView[]): PolicyView {
    const compute = (): PolicyView => withPastReasons(this.placement.view(this.groupsView(nodes)), nodes);
    if (this.#rest.isResting() && this.#rest.lasts(nodes, this.nowMs))
      return { ...(this.#cached.view ??= compute()), isolation: this.isolation.view() };
    const view = compute();
    if (!view.stable || this.r1 !== undefined || !this.placement.isMoving()) return view;
    return { ...view, stable: false, why: "a request of an operator is under way" };
  }

  preview(rules: PlacementRules): readonly PlannedAction[] | undefined {
    return this.placement.preview?.(rules);
  }

  plan(request: OperatorRequest, nodes: readonly NodeView[]): RequestPlan | undefined {
    return this.placement.plan(request, this.owned(nodes));
  }

  /** Undefined beside heartbeat, which reports too little. */
  picture(host: HostFacts, nodes: readonly NodeView[]): Picture | undefined {
    if (this.r1 !== undefined) return undefined;
    const { init, isolation, ownership, watchdog } = this;
    const world = ownership.world(nodes, this.nowMs);
    const fenceFailures = world.order.flatMap((node) => {
      const ofWatchdog = watchdog?.verdicts.whyNever(node);
      if (watchdog !== undefined && ofWatchdog === undefined) return [];
      const why = this.#hasFenceDevices ? host.fenceFailures?.get(node) : ofWatchdog;
      return why === undefined ? [] : [[node, why] as const];
    });
    const relayed = nodes.filter(isRelayed).map(({ name }) => name);
    const picture = this.placement.picture(this.groups.all, world, {
      ...(relayed.length > 0 && { relayed }),
      gaveWay: [...ownership.givingWay.by.keys()],
      promises: ownership.givingWay.promises(nodes),
      silence: host.silence,
      leaseHolder: isolation.leaseHolder(),
      pinged: isolation.pinged,
      unfenced: [...world.mustBeFenced, ...world.rivals],
      fenceFailures,
    });
    const quorum = {
      members: isolation.voting(),
      isolation: init.isolation ?? "hold",
      votings: host.votings ?? (init.quorum === true ? [init.voting] : []),
      leaseNeedsQuorum: watchdog?.lease.needsQuorum === true,
    };
    const early = ownership.earlyTakers(this.nowMs);
    return { ...picture, quorum, early, views: this.viewOfGroups(nodes).groups };
  }

  violations(): readonly string[] {
    return this.#rest.isResting() ? [] : this.protocol.violations();
  }

  snapshot(): unknown {
    return { version: 4, besideHeartbeat: this.r1 !== undefined, state: writeState(this, []) };
  }

  resume(snapshot: unknown): void {
    const state = stateIn(snapshot, 4);
    if ((snapshot as { readonly besideHeartbeat?: unknown }).besideHeartbeat === true)
      this.r1 = this.bridge(false);
    readState(this, state, []);
  }

  continuation(nowMs: number): unknown {
    if (this.leaving || !this.protocol.mayContinue()) return undefined;
    const left = (this.#cached.continuation ??= Object.fromEntries([
      ...this.groups.all.map((group) => [group.spec.key, group.left()]),
      [LEFT_BY_PLACEMENT, this.placement.left()],
      [LEFT_BY_PEERS, this.ownership.givingWay.left()],
    ]) as object);
    if (this.watchdog === undefined) return left;
    const watchdog = this.watchdog.left(nowMs);
    return watchdog && { ...left, [LEFT_BY_WATCHDOG]: watchdog };
  }

  private adopt({ state, atMs }: FormerDaemon): void {
    const left = state as Readonly<Record<string, LeftGroup>>;
    this.placement.adopt(left[LEFT_BY_PLACEMENT]);
    this.watchdog?.adopt(left[LEFT_BY_WATCHDOG] as LeftWatchdog | undefined, atMs);
    for (const group of this.groups.all) {
      const former = left[group.spec.key];
      if (former !== undefined) group.adopt(former, atMs);
    }
  }

  /** The groups as the protocol sees them. */
  private groupsView(nodes: readonly NodeView[]): PolicyView {
    const view = this.protocol.view(nodes, this.nowMs);
    const fencing = this.fencing.views(this.nowMs);
    return fencing.length === 0 ? view : { ...view, fencing };
  }

  private owned(nodes: readonly NodeView[]): Owned {
    return {
      groups: this.groups.all,
      world: () => this.ownership.world(nodes, this.nowMs),
      move: (group, to, why) => this.ownership.claim(group, to, why),
      view: () => this.groupsView(nodes),
      heartbeat: this.r1 && (nodes.find(({ dialect }) => dialect === "heartbeat")?.name ?? "a peer"),
    };
  }

  private reconfigure(change: Reconfigured): void {
    const { init } = this;
    const { nodes = [...init.nodes], failback = init.failback, placement } = change;
    const groups = withKinds(change.groups, placement);
    const configured = this.placement.configure({ groups, nodes, failback, placement });
    init.failback = configured.failback;
    this.isolation.configured(nodes);
    init.nodes.splice(0, init.nodes.length, ...nodes);
    this.groups.change({ ...change, groups: configured.groups }, this.nowMs);
    this.placement.follow?.(this.groups.all);
  }

  /**
   * A living peer that runs heartbeat selects heartbeat's protocol. Living peers that all run Systole select claims. Without a living peer nothing
   * changes.
   */
  private chooseProtocol(nodes: readonly NodeView[]): void {
    if (!this.placement.speaksR1) return;
    const dialects = peersIn(nodes)
      .filter(isLive)
      .map(({ dialect }) => dialect);
    if (dialects.includes("heartbeat")) {
      if (this.r1 !== undefined) return;
      this.r1 = this.bridge(nodes[0]?.state === "active");
      // Peers that run Systole must not rely on this node's claims from now on.
      const fields = { [REPORT_FIELD]: encodeReport({ ready: false, pings: 0, groups: new Map() }) };
      this.emit({ kind: "publish", fields });
      this.emit(eventEffect("protocol.chosen", { protocol: "r1", why: "a peer runs heartbeat 3.0.6" }));
    } else if (dialects.includes("systole") && this.r1 !== undefined) {
      this.r1 = undefined;
      this.ownership.claimRunningGroups();
      this.emit(
        eventEffect("protocol.chosen", { protocol: "claims", why: "every living node runs Systole" }),
      );
    }
  }

  private bridge(active: boolean): R1Bridge {
    const { init: policy, groups, fencing, isolation, emit } = this;
    return new R1Bridge({ policy, groups, fencing, isolation, emit, active });
  }

  /** Inputs that are handled alike in both protocols. */
  private handle(input: PolicyInput, nodes: readonly NodeView[]): void {
    const { init: policy, groups, protocol, emit, nowMs } = this;
    cleanUp(input, { policy, groups, protocol, emit }, nowMs);
    switch (input.kind) {
      case "obstacles.changed":
        this.obstacles = input.obstacles;
        return this.noteObstacles(input.passed);
      case "reconfigured":
      case "watchdog.reported":
        return this.watchdog && this.noteObstacles();
      case "self.judged":
        this.ownership.reports.wasAway(input.self.awayMs, nowMs);
        this.ownership.suspicion.network.judged(input.self, nowMs);
        if (!this.isolation.judged(input.self, nowMs)) return;
        this.ownership.forgetReports(nodes);
        return this.r1?.wasSuspended();
      case "operator.requested":
        if (input.request.kind === "restart") this.restarts.ask(input.id, input.request.name, nowMs);
        if (input.request.kind === "stop") this.leave();
        return;
      default:
        return;
    }
  }

  private noteObstacles(passed: readonly string[] = []): void {
    const { init, watchdog, nowMs } = this;
    const unprotected = watchdog === undefined ? [] : watchdogObstacles(init, watchdog.protection(nowMs));
    const obstacles = new Map([...this.obstacles, ...unprotected]);
    for (const group of this.groups.all) group.noteObstacles(obstacles, passed, nowMs);
  }

  private leave(): void {
    this.leaving = true;
    this.fencing.leave();
    for (const { runner } of this.groups.all) runner.stopWarmed(this.nowMs);
  }

  private readonly emit = (output: PolicyOutput): void => void this.outputs.push(output);

  private readonly nextId = (): number => (this.lastId += 1);
}
