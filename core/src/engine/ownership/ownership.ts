// Prevents two nodes from running the same group. Nodes exchange claims, each of which names the owner of a group. A node runs a group only while the
// highest claim that it knows names it, and starts the group only when every living node has confirmed the claim and has stopped the group. Which
// node should own a group is decided by placement.
import { eventEffect } from "../../events/index.js";
import type { NodeView, PolicyInit, PolicyInput, PolicyOutput, PolicyView } from "../../ports/index.js";
import { fenceMessage } from "../fencing/fence-message.js";
import type { FencingCases } from "../fencing/fencing.js";
import type { Load, WatchdogFencing } from "../fencing/watchdog-fencing.js";
import { type IsolationWatch, patienceOf, type Standing } from "../isolation/isolation.js";
import { LIMITS } from "../limits.js";
import { hasLeft } from "../nodes.js";
import type { Protocol } from "../protocol.js";
import { because, type Reason } from "../reason.js";
import { answerOfOtherGroups, type ElsewhereAnswer } from "../runner/elsewhere.js";
import type { Runner } from "../runner/runner.js";
import { decodeUnheard, type GroupReport, relayedStops, reportReader } from "./claim-report.js";
import { decideGroup } from "./decide.js";
import type { Director } from "./director.js";
import { earlyClaim, EarlyRules } from "./early-takeover.js";
import { GivingWay } from "./giving-way.js";
import type { Decision, GroupClaim } from "./group-claim.js";
import { PlannedChanges } from "./planned-change.js";
import { ReportPublisher } from "./report-publisher.js";
import { raceAgainst, SilentNodes } from "./silent-nodes.js";
import { Suspicion } from "./suspicion.js";
import { UnreadablePeers } from "./unreadable-peers.js";
import { viewOf } from "./view.js";
import { standsBy } from "./warm-standby.js";
import { deadAmong, PeerReports, pingsOf, unheardAmong, type World, worldOf } from "./world.js";

export class Ownership implements Protocol {
  private readonly groups: readonly GroupClaim[];
  readonly reports: PeerReports;
  readonly unreadable: UnreadablePeers;
  private standing: Standing;
  private readonly accusations: SilentNodes;
  private leaving = false;
  /** This node neither owns nor runs a group. */
  private isIdle = true;
  private released = false;
  private readonly fenceWish: FenceRequests;
  private readonly outlet: ReportPublisher;
  private readonly verdicts: GroupDecisions;
  readonly givingWay: GivingWay;
  readonly suspicion: Suspicion;
  /** A cache, which is not part of the snapshot. */
  readonly #read = reportReader();

  constructor(private readonly init: OwnershipInit) {
    const { policy, emit } = init;
    this.reports = new PeerReports(policy);
    this.unreadable = new UnreadablePeers({ ...policy, emit });
    this.groups = init.groups;
    this.standing = init.isolation.current();
    this.accusations = new SilentNodes(init.fencing, (node, nodes) =>
      raceAgainst(node, this.groups, this.reports.byName().get(node), nodes, policy),
    );
    this.fenceWish = new FenceRequests(policy.self, policy.fencing, emit);
    this.outlet = new ReportPublisher(emit);
    const early = new EarlyRules(policy);
    this.suspicion = new Suspicion({ ...init, early, reports: this.reports });
    this.verdicts = new GroupDecisions(this.groups, { ...init, early, suspicion: this.suspicion });
    this.givingWay = new GivingWay(policy);
  }

  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    this.init.fencing.exchange(input, nodes, nowMs);
    if (input.kind === "status.heard") this.hear(input, nodes, nowMs);
    if (input.kind === "reconfigured") this.reports.tellNewGroups(this.groups, nodes, nowMs);
    if (input.kind === "message.delivered") this.givingWay.delivered(input.from, input.message);
    if (input.kind === "node.changed") this.nodeChanged(input, nodes, nowMs);
    if (input.kind === "operator.requested" && input.request.kind === "stop") this.leave(input.id);
    const { self } = this.init.policy;
    const ours = this.groups.filter(({ claim }) => claim.owner === self).length;
    // An early takeover must not help this node to win the lease of a witness.
    this.isIdle = this.groups.every(
      (group) => (group.takenFrom ?? self) !== self || (group.claim.owner !== self && !group.runningHere()),
    );
    // Peers may take the groups that this node has reported as stopped while it is isolated. This uses the standing of the previous step, so that it
    // also covers a claim that arrives with the message that ends the isolation.
    if (!this.standing.serves)
      for (const group of this.groups) if (group.runner.state() === "stopped") group.distrustClaim();
    this.standing = this.judgeIsolation(nodes, nowMs);
    this.init.watchdog?.judgePeers(nodes, (node) => this.suspect(node, nodes), nowMs);
    this.accusations.addUnheard(
      () => this.world(nodes, nowMs),
      nodes,
      (node) => this.isDeleted(node),
    );
    // A fence would end a peer that is known to run.
    if (this.awaited(nowMs) === undefined)
      this.accusations.advance(this.standing, ours < this.groups.length, nodes, nowMs);
    this.reports.comparePings(pingsOf(nodes), nowMs);
    const isOff = (node: string): boolean => this.init.fencing.isFenced(node);
    this.givingWay.forgetOff(isOff);
    for (const group of this.groups) {
      group.forgetOff(isOff);
      this.noteFailure(group, nowMs);
    }
    this.suspicion.step(nodes, this.standing, nowMs);
    const world = this.world(nodes, nowMs);
    this.init.director.update(this.groups, world);
    this.verdicts.decideAll(world, nowMs);
    const mayLeave = this.leaving && this.givingWay.mayLeave(this.groups, world.peers, nowMs);
    // Claims are saved before they are published.
    this.outlet.persist(this.groups, this.givingWay.to);
    this.publish(nodes, nowMs);
    this.init.watchdog?.decided(this.load(), nodes, (node) => this.accusations.has(node));
    if (mayLeave) this.release();
    // So that no peer fences the same node again, or keeps waiting for it.
    for (const outcome of this.init.fencing.takeOutcomes())
      this.init.emit({ kind: "message.send", message: fenceMessage(outcome) });
  }

  /** Even a node that has left in order may have served since, unless it has promised not to. */
  private suspect(node: NodeView, nodes: readonly NodeView[]): void {
    if (!hasLeft(node) || !this.givingWay.by.has(node.name)) this.accusations.died(node.name, nodes);
  }

  /** A node that was added at run time may own a group without being a member. */
  private isDeleted(node: string): boolean {
    return (
      !this.init.isolation.members().includes(node) && !this.groups.some(({ claim }) => claim.owner === node)
    );
  }

  private load(): Load {
    if (this.groups.some(({ runner }) => runner.wantsFence())) return "lost";
    return this.groups.every(({ runner }) => runner.isAtMostWarm()) ? "nothing" : "groups";
  }

  /** A new daemon would not know the silent nodes that wait to be fenced, or that another node may be about to take over. */
  mayContinue(): boolean {
    const { serves, take } = this.init.isolation.current();
    return serves && take === "yes" && this.init.fencing.rivals().size === 0;
  }

  isCalm(nowMs: number): boolean {
    const { leaving, standing, reports, groups } = this;
    if (!this.unreadable.isEmpty() || !this.suspicion.isCalm()) return false;
    if (leaving || reports.leaving.size > 0 || standing.take === "after a fence") return false;
    return (
      ![...reports.byName().values()].some(({ alone }) => alone) &&
      groups.every((group) => group.isCalm(nowMs))
    );
  }

  /** All that a node at rest has to do in a step. */
  judgeIsolation(nodes: readonly NodeView[], nowMs: number): Standing {
    const { reports, givingWay, isIdle: idle } = this;
    const [deaf, hasGivenWay] = [reports.notHearingThisNode(nowMs), givingWay.to.length > 0];
    const [gaveWay, promises] = [givingWay.by, givingWay.promises(nodes)];
    const watched = { idle, deaf, leaving: reports.leaving, gaveWay, promises, hasGivenWay };
    return this.init.isolation.step(nodes, watched, nowMs);
  }

  deadline(nowMs: number): number {
    let next = Math.min(
      this.reports.deadline(nowMs),
      this.givingWay.deadline(nowMs),
      this.unreadable.deadline(),
      this.suspicion.deadline(nowMs),
    );
    for (const group of this.groups) next = Math.min(next, group.deadline(nowMs));
    return next;
  }

  view(nodes: readonly NodeView[], nowMs: number): PolicyView {
    const world = this.world(nodes, nowMs);
    return viewOf(this.groups, this.reports.byName(), world, this.init.isolation.view(), (group) =>
      this.init.director.isMaintained(group),
    );
  }

  /** A node that runs a group, and does not stop it, although a higher claim names another owner is in an inconsistent state. */
  violations(): readonly string[] {
    return this.groups
      .filter((group) => group.runningHere() && group.claim.owner !== this.init.policy.self)
      .filter((group) => !group.isOnItsWayOut())
      .map(
        (group) =>
          `${group.spec.key} runs here although claim ${group.claim.epoch} gives it to ${group.claim.owner ?? "no node"}`,
      );
  }

  /** Claims all groups that already run here: the cluster changes from heartbeat's protocol to claims. */
  claimRunningGroups(): void {
    this.outlet.publishAnew();
    for (const group of this.groups) {
      if (group.runningHere())
        group.take(
          this.init.policy.self,
          because("protocol", [], "it was running here when the last heartbeat 3.0.6 left the cluster"),
        );
    }
  }

  /** If the group stays stopped under its claim, a new claim ends that on every node. */
  cleaned(key: string, isAskedHere: boolean): void {
    const group = isAskedHere ? this.groups.find(({ spec }) => spec.key === key) : undefined;
    group?.forgetFailure();
    if (group?.down === undefined) return;
    this.claim(group, group.claim.owner, because("cleanup", [], "an operator cleaned up its failures"));
  }

  /** Makes a claim with a higher epoch than every claim that this node knows. */
  claim(group: GroupClaim, owner: string | undefined, why: Reason): void {
    group.take(owner, why);
    this.verdicts.claimed(group);
  }

  /** This node was suspended or isolated: the reports that it heard before are out of date. */
  forgetReports(nodes: readonly NodeView[]): void {
    this.reports.forgetAll();
    for (const group of this.groups) group.distrustClaim();
    for (const node of this.init.fencing.forgetFenced()) this.accusations.died(node, nodes);
  }

  private hear(
    input: PolicyInput & { kind: "status.heard" },
    nodes: readonly NodeView[],
    nowMs: number,
  ): void {
    const report = this.#read(input.from, input.message);
    if (report === undefined)
      return this.reports.hearUnheard(input.from, decodeUnheard(input.message), nowMs);
    const before = this.reports.hear(input.from, report, nowMs);
    this.givingWay.hear(input.from, report);
    this.suspicion.hear(input.from, report, nodes);
    this.accusations.heard(before, report, nodes);
    for (const name of this.accusations.heardAgain()) this.givingWay.returned(name);
    if ([...report.groups.values()].some(({ fence }) => fence)) this.init.fencing.asked(input.from, nowMs);
    else this.init.fencing.recovered(input.from);
    for (const group of this.groups) {
      const reported = report.groups.get(group.spec.key);
      const wasHere = group.claim.owner === this.init.policy.self;
      const wasTakenFromHome = group.takenFrom === input.from && group.spec.home === input.from;
      if (reported !== undefined && group.hear(input.from, reported, this.init.policy.self, nowMs))
        group.runner.announce();
      if (wasHere && group.takenFrom === this.init.policy.self)
        this.init.emit(
          eventEffect("group.taken-early", { group: group.spec.key, by: group.claim.owner ?? "" }),
        );
      if (wasTakenFromHome && group.takenFrom === undefined) group.goHome(this.init.policy, nowMs);
      // A node that is leaving may hand over a group before it has heard that the group's home node is back.
      if (!wasHere && !report.ready && group.hasHomeBeside(input.from, nodes))
        group.goHome(this.init.policy, nowMs);
      const wasObstructed = before?.groups.get(group.spec.key)?.obstacle !== undefined;
      if (wasObstructed && reported?.obstacle === undefined && group.spec.home === input.from)
        group.goHome(this.init.policy, nowMs);
    }
    const pings = pingsOf(nodes);
    const caughtUp = before !== undefined && before.pings < pings && report.pings >= pings;
    const rejoined = before?.alone === true && report.alone !== true;
    // It has just become active. Groups that were claimed a moment before may have gone to another node.
    if (before?.ready === false && report.ready) this.goHome(input.from, nowMs);
    if (caughtUp || rejoined) this.goHome(input.from, nowMs + 2 * this.init.policy.keepaliveMs);
  }

  private nodeChanged(
    { node, to, reason }: PolicyInput & { kind: "node.changed" },
    nodes: readonly NodeView[],
    nowMs: number,
  ): void {
    if (node === this.init.policy.self) return;
    if (to === "dead") {
      if (reason === "silent") this.accusations.died(node, nodes);
      this.reports.forget(node);
      for (const group of this.groups) {
        group.forget(node);
        // That node may have taken the group over early, and attracted its clients.
        if (reason === "silent" && this.suspicion.mayBeTakenUnheard(group, nodes)) group.runner.announce();
      }
    } else if (to === "up" || to === "active") {
      this.accusations.returned(node);
      if (to === "active") this.goHome(node, nowMs);
    }
  }

  /** Groups on this node whose home is `node` move there as soon as possible. */
  private goHome(node: string, atMs: number): void {
    for (const group of this.groups) if (group.spec.home === node) group.goHome(this.init.policy, atMs);
  }

  private noteFailure(group: GroupClaim, nowMs: number): void {
    this.fenceWish.watch(group.runner);
    if (group.takenFrom === this.init.policy.self && group.runner.state() === "stopped")
      group.takenFrom = undefined;
    if (!group.noteOutcome(nowMs)) return;
    const fields = { group: group.spec.key, reason: group.failureReason };
    this.init.emit(eventEffect("group.start-failed", fields));
  }

  private leave(id: number): void {
    this.leaving = true;
    const reason = "this node stops its groups or hands them over, and then leaves the cluster";
    this.init.emit({ kind: "operator.answered", id, ok: true, reason });
  }

  private publish(nodes: readonly NodeView[], nowMs: number): void {
    const reportOf = (group: GroupClaim): GroupReport =>
      this.suspicion.couldTake(group, nowMs) ? { ...group.report(), early: true } : group.report();
    const groups = new Map(this.groups.map((group) => [group.spec.key, reportOf(group)]));
    const [ready, alone] = [nodes[0]?.state === "active" && !this.leaving, !this.standing.serves];
    const ignored = this.givingWay.withheldFrom(nodes);
    const unheard = [...new Set([...unheardAmong(nodes), ...this.standing.missing, ...ignored])];
    const quorum = this.reports.leaving.size === 0 ? undefined : this.init.isolation.quorumAnswers(nowMs);
    this.outlet.publish({
      ready,
      pings: pingsOf(nodes),
      alone,
      unheard,
      late: this.suspicion.late(),
      ...(quorum !== undefined && { quorum: quorum ? "answers" : "silent" }),
      givesWayTo: this.givingWay.to,
      prepared: this.verdicts.changes.prepared(),
      moves: new Map(
        this.groups.flatMap((group) => {
          const to = group.invites();
          return to === undefined ? [] : [[group.spec.key, to]];
        }),
      ),
      serves: this.groups.filter(({ runner }) => runner.keepsServing()).map(({ spec }) => spec.key),
      relayed: relayedStops(groups, this.reports.byName()),
      groups,
    });
  }

  private release(): void {
    if (this.released) return;
    const stuck = this.groups.some((group) => group.runner.stuck());
    this.released = true;
    // Tells the peers that no group runs here any more, so that they may take over at once. Without it they wait, and fence this node.
    if (!stuck) this.init.emit({ kind: "message.send", message: this.givingWay.goodbye() });
    this.init.emit({ kind: "released", clean: !stuck });
  }

  /** Everything that this node knows, as input for decisions. */
  world(nodes: readonly NodeView[], nowMs: number): World {
    return worldOf(this.init.policy, nodes, {
      peers: this.reports.peers(nodes, this.accusations.heardAgain(), nowMs),
      mustBeFenced: this.unsettled(nodes),
      rivals: this.init.fencing.rivals(),
      unreadable: this.awaited(nowMs),
      suspects: this.suspicion.suspects(),
      behindSinceMs: this.reports.behindSinceMs(),
      leaving: this.leaving,
      standing: this.standing,
      protection: this.init.watchdog?.protection(nowMs),
      nowMs,
    });
  }

  /** By group: the nodes that could take it over early. */
  earlyTakers(nowMs: number): readonly (readonly [string, readonly string[]])[] {
    return this.groups.flatMap((group) => {
      const { key } = group.spec;
      const peers = [...this.reports.byName()].filter(([, { groups }]) => groups.get(key)?.early === true);
      const own = this.suspicion.couldTake(group, nowMs) ? [this.init.policy.self] : [];
      const nodes = [...own, ...peers.map(([name]) => name)];
      return nodes.length === 0 ? [] : [[key, nodes] as const];
    });
  }

  /** As `World.unreadable`. */
  private awaited(nowMs: number): ReadonlyMap<string, string> | undefined {
    if (this.unreadable.isEmpty() || this.init.isolation.hasSoleQuorum(nowMs)) return undefined;
    const awaited = this.unreadable.awaited();
    return awaited.size === 0 ? undefined : awaited;
  }

  /** Includes nodes that fell silent in this step, because `node.changed` follows the other inputs of the step. */
  private unsettled(nodes: readonly NodeView[]): ReadonlySet<string> {
    const { fencing, policy } = this.init;
    const accused = fencing.mustBeFenced();
    const silent = policy.fencing ? deadAmong(nodes).filter((name) => this.reports.byName().has(name)) : [];
    return silent.length === 0 ? accused : new Set([...accused, ...silent]);
  }
}

export interface OwnershipInit {
  readonly policy: PolicyInit;
  /** Shared with the policy, and always current. */
  readonly groups: readonly GroupClaim[];
  readonly director: Director;
  readonly fencing: FencingCases;
  readonly isolation: IsolationWatch;
  readonly watchdog: WatchdogFencing | undefined;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

/** Decides for every group until no claim changes any more, and carries out the decisions. */
class GroupDecisions {
  /** For groups that have no address of their own. */
  private answerOfOthers: ElsewhereAnswer | undefined;
  readonly changes: PlannedChanges;
  /** The network was asked in this step. */
  #hasAsked = false;

  constructor(
    private readonly groups: readonly GroupClaim[],
    private readonly init: Pick<OwnershipInit, "policy" | "director" | "emit"> & {
      readonly early: EarlyRules;
      readonly suspicion: Suspicion;
    },
  ) {
    this.changes = new PlannedChanges({
      groups,
      terms: () => init.director.handoverTerms(),
      mayYield: (group) => init.suspicion.mayOverlap(group),
      yieldMs: init.early.yieldMs,
      emit: init.emit,
    });
  }

  /** Called once in each step. */
  decideAll(world: World, nowMs: number): void {
    this.answerOfOthers = answerOfOtherGroups(
      this.groups.map(({ elsewhere }) => elsewhere),
      nowMs,
    );
    this.#hasAsked = false;
    this.changes.update();
    // The first round does not act on new claims, because what a group does next depends on where the others go.
    let changed = this.groups.map((group) => this.decide(group, world, nowMs)).includes(true);
    for (let round = 0; changed && round < LIMITS.decisionRounds; round += 1)
      changed = this.groups.map((group) => this.settle(group, world, nowMs)).includes(true);
  }

  /** Reports a claim that this node has made. */
  claimed({ claim, why, spec }: GroupClaim): void {
    const { cause, about, text } = why;
    const fields = { group: spec.key, owner: claim.owner, epoch: claim.epoch, why: text, cause, about };
    this.init.emit(eventEffect("group.claimed", fields));
  }

  /** Decides until the group's claim stays the same. Returns whether it changed. */
  private settle(group: GroupClaim, world: World, nowMs: number): boolean {
    for (let round = 0; round < LIMITS.decisionRounds; round += 1)
      if (!this.decide(group, world, nowMs)) return round > 0;
    return true;
  }

  /** Returns whether the claim changed, so that the group must be decided again. */
  private decide(group: GroupClaim, world: World, nowMs: number): boolean {
    const { askable, answer } = group.elsewhere;
    const facts = group.facts(nowMs, askable ? answer : this.answerOfOthers);
    const { director, suspicion } = this.init;
    const claim = earlyClaim(group, facts, world, { director, suspicion });
    const byClaims: Decision = claim ? { claim, wish: "stop" } : decideGroup(facts, world, director);
    const isSettled = byClaims.claim === undefined && byClaims.yieldTo === undefined && !byClaims.renews;
    const decision = isSettled ? this.changes.advance(group, byClaims, world) : byClaims;
    group.settle(decision, nowMs);
    if (decision.asks === true && !this.#hasAsked)
      for (const { elsewhere } of this.groups) elsewhere.ask(nowMs);
    this.#hasAsked ||= decision.asks === true;
    if (decision.yieldTo !== undefined) {
      const { owner, epoch } = decision.yieldTo;
      this.init.emit(eventEffect("group.yielded", { group: group.spec.key, to: owner, epoch }));
      group.accept(
        decision.yieldTo,
        because(
          "partition-healed",
          [owner],
          `the partition healed, and a newer claim gives it to ${owner ?? "no node"}`,
        ),
      );
      return true;
    }
    // A move that an operator requested makes a new claim anyway.
    if (decision.renews === true && decision.claim === undefined) {
      group.renew();
      return true;
    }
    if (decision.claim !== undefined) {
      const { owner, why } = decision.claim;
      group.take(owner, why);
      group.noteEarlyTakeover(world.self, nowMs);
      this.claimed(group);
      if (facts.reasonToMove !== undefined && owner !== world.self) {
        const fields = { group: group.spec.key, from: world.self, to: owner, why: why.text };
        this.init.emit(eventEffect("group.moved-after-failures", fields));
      }
      if (owner === world.self && group.runningHere()) group.runner.announce(claim !== undefined);
      return true;
    }
    if (decision.wish === "run" && group.runner.wanted() !== "run") group.forgetFailure();
    if (decision.wish === "stop") this.limitStop(group, world);
    // No client would notice how its services end.
    const isUnused = group.spec.isStateless === true && group.isUnreachable() && group.runningHere();
    group.runner.want(decision.wish, nowMs, this.isUrgent(group, world));
    if (isUnused && group.runner.urgent.isOn) group.runner.urgent.removeAddresses();
    group.runner.standBy(decision.wish === "stop" && standsBy(group, facts, world, director), nowMs);
    return false;
  }

  /** Without fencing, nothing but the end of its processes keeps an exclusive group from running twice. */
  private limitStop(group: GroupClaim, world: World): void {
    const { fencing, keepaliveMs, deadMs, quorum = false } = this.init.policy;
    if (fencing || deadMs === undefined || group.spec.isStateless === true) return;
    const untilTakeoverMs = deadMs - patienceOf(keepaliveMs, deadMs, quorum).silentAfterMs;
    if (mayRunElsewhere(group, world) && group.runner.state() !== "stopped")
      group.runner.urgent.limitTo(world.nowMs + untilTakeoverMs - LIMITS.urgentStopMs);
  }

  /** No user reaches the group, or another node may run it already, or only waits for the addresses. */
  private isUrgent(group: GroupClaim, world: World): boolean {
    const { self, peers } = world;
    // Maintenance protects the group on its owner, and not what is left of it on a former owner.
    const owner = group.runner.isMaintained()
      ? peers.find(({ name }) => name === group.claim.owner)
      : undefined;
    if (["started", "stopping"].includes(owner?.report?.groups.get(group.spec.key)?.state ?? "")) return true;
    if (group.runner.handover.isIn("yielding", "holding")) return false;
    if (mayRunElsewhere(group, world) || group.isUnreachable() || group.isAwaitedElsewhere(self)) return true;
    return this.init.director.newOwnerWaits(group, self);
  }
}

/** Now or soon. That does not hold for a joining node, which reaches no peer at first. */
function mayRunElsewhere(group: GroupClaim, { active, standing }: World): boolean {
  return group.isContested() || (active && !standing.serves);
}

/** Asks to be fenced when this node has lost control of a resource. Without configured fence devices it reports that nothing can be done. */
class FenceRequests {
  /** Groups for which this node has asked. */
  private readonly asked = new Set<string>();

  constructor(
    private readonly self: string,
    /** Whether fence devices are configured. */
    private readonly configured: boolean,
    private readonly emit: (output: PolicyOutput) => void,
  ) {}

  /** Asks once each time a group requires it. */
  watch(runner: Runner): void {
    const { key } = runner;
    if (!runner.wantsFence()) return void this.asked.delete(key);
    if (this.asked.has(key)) return;
    this.asked.add(key);
    const why = runner.note() ?? "a resource is out of control";
    const fields = { node: this.self, group: key, why };
    this.emit(
      this.configured
        ? eventEffect("fence.asked", fields)
        : eventEffect("fence.not-configured", fields, "error"),
    );
  }
}
