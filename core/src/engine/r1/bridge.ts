// Connects heartbeat's R1 protocol with the runners of the groups. The protocol says which group to start or stop, one at a time, and is told the
// result.
import type {
  IsolationView,
  NodeView,
  PolicyInit,
  PolicyInput,
  PolicyOutput,
  PolicyView,
} from "../../ports/index.js";
import type { FencingCases } from "../fencing/fencing.js";
import { doubtMs, livingOf, type Race } from "../fencing/race.js";
import { IsolationWatch, UNWATCHED } from "../isolation/isolation.js";
import { peersIn } from "../nodes.js";
import type { Groups } from "../ownership/groups.js";
import type { Protocol } from "../protocol.js";
import type { StartFailure } from "../runner/member.js";
import type { Runner } from "../runner/runner.js";
import { R1Machine } from "./protocol.js";
import type { R1Input, R1Output } from "./state.js";

export interface BridgeInit {
  readonly policy: PolicyInit;
  readonly groups: Groups;
  readonly fencing: FencingCases;
  readonly isolation: IsolationWatch;
  readonly emit: (output: PolicyOutput) => void;
  /** This node was active before, under another protocol. */
  readonly active: boolean;
}

/** heartbeat neither stops its groups when it is isolated nor uses a quorum, so a node that did would only be missing beside it. */
const HELD: IsolationView = {
  policy: "hold",
  rule: "beside-heartbeat",
  serves: true,
  why: "a peer runs heartbeat 3.0.6, whose protocol always holds",
  quorum: [],
};

export class R1Bridge implements Protocol {
  private readonly machine: R1Machine;
  /** `failure`: why the start failed. Kept here, because the runner may forget it while it stops the other resources. */
  private pending:
    | { readonly key: string; readonly wish: "run" | "stop"; failure: StartFailure | undefined }
    | undefined;
  /** Groups that were offered to the peer because they failed here, and until when they are not offered again. */
  private readonly offered = new Map<string, number>();
  /** Inputs for the protocol that are processed first in the next step. */
  private readonly news: R1Input[] = [];
  /** What `held` was at each request of an operator that is not answered, by its id. */
  private readonly heldBefore = new Map<number, string>();

  constructor(private readonly init: BridgeInit) {
    const { self, nodes, groups, failback, keepaliveMs, ipfail, fencing } = init.policy;
    const held = init.groups.all.map(({ runner }) => runner).filter((runner) => runner.wanted() === "run");
    this.machine = new R1Machine({
      self,
      nodes,
      groups,
      failback,
      keepaliveMs,
      ipfail,
      fencing,
      holding: held.map(({ key }) => key),
      unfinished: held.filter((runner) => runner.state() !== "started").map(({ key }) => key),
      stable: init.active,
    });
  }

  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void {
    // heartbeat's protocol works without isolation, but fencing by this node depends on it.
    this.init.isolation.step(nodes, UNWATCHED, nowMs, true);
    // It has no planned changes either.
    for (const { runner } of this.init.groups.all) {
      runner.standBy(false, nowMs);
      const stage = runner.handover.hasIdle() ? "cut" : "none";
      if (stage !== runner.handover.stage) runner.enter(stage, undefined, Infinity, nowMs);
    }
    for (const input of this.news.splice(0)) this.feed(input, nodes, nowMs);
    const translated = this.translate(input);
    if (translated !== undefined) this.feed(translated, nodes, nowMs);
    if (input.kind === "node.changed") this.fenceIdle(input, nodes, nowMs);
    for (const outcome of this.init.fencing.takeOutcomes())
      this.feed({ kind: "fence.reported", ...outcome }, nodes, nowMs);
    this.settle(nodes, nowMs);
    for (const { runner } of this.init.groups.all) this.offer(runner, nodes, nowMs);
  }

  cleaned(key: string): void {
    this.offered.delete(key);
    this.news.push({ kind: "group.cleaned", key });
  }

  /** This node was suspended for longer than the peers wait. */
  wasSuspended(): void {
    this.news.push({ kind: "self.away" });
  }

  deadline(): number {
    return this.machine.deadline();
  }

  isCalm(): boolean {
    return false;
  }

  /** A new daemon adopts groups by their claims, and this protocol has none. */
  mayContinue(): boolean {
    return false;
  }

  violations(): readonly string[] {
    return [];
  }

  view(): PolicyView {
    const { stable, why, groups, phase } = this.machine.view();
    return {
      stable,
      why,
      isolation: HELD,
      groups: groups.map(({ key, home, state, owner }) => {
        const runner = this.init.groups.find(key)?.runner;
        const local = runner?.resources() ?? [];
        const here = owner === undefined || owner === this.init.policy.self;
        const own = runner?.state() ?? state;
        // After a failed start the runner has stopped the group, which waits for its next attempt.
        const shown = !here ? "started" : state === "failed" && own === "stopped" ? state : own;
        const isLeft = phase === "shutdown" && owner === undefined;
        return {
          key,
          home,
          owner,
          state: shown,
          epoch: 0,
          why:
            (here ? runner?.note() : undefined) ??
            (isLeft
              ? "the peer takes it over by heartbeat's protocol"
              : `heartbeat's protocol, phase ${phase}`),
          resources: here ? local : local.map(({ name, agent }) => ({ name, agent, state: "started" })),
        };
      }),
    };
  }

  private translate(input: PolicyInput): R1Input | undefined {
    switch (input.kind) {
      case "operator.requested": {
        const { id, request } = input;
        const { kind } = request;
        if (kind === "move") return this.refuseMove(id);
        if (kind !== "standby" && kind !== "takeover" && kind !== "stop") return undefined;
        if (kind !== "stop") this.heldBefore.set(id, this.held());
        return { kind: input.kind, id, request };
      }
      case "node.changed":
        if (input.node !== this.init.policy.self) return input;
        return input.to === "active" ? { kind: "self.active" } : undefined;
      case "message.delivered":
      case "tick":
        return input;
      default:
        return undefined;
    }
  }

  /** Which groups should run here, as a text to compare. */
  private held(): string {
    return this.init.groups.all.map(({ runner }) => runner.wanted()).join();
  }

  /** heartbeat's protocol can only move all groups with the same home node together. */
  private refuseMove(id: number): undefined {
    const reason =
      "a peer runs heartbeat 3.0.6, whose protocol moves groups together: run `systole standby` or `systole takeover`";
    this.init.emit({ kind: "operator.answered", id, ok: false, reason });
    return undefined;
  }

  private feed(input: R1Input, nodes: readonly NodeView[], nowMs: number): void {
    for (const output of this.machine.step(input, nodes, nowMs)) this.perform(output, nodes, nowMs);
  }

  /** Reports the result for the group that the protocol waits for, which may start or stop the next one. */
  private settle(nodes: readonly NodeView[], nowMs: number): void {
    for (let outcome = this.outcome(); outcome !== undefined; outcome = this.outcome()) {
      this.pending = undefined;
      this.feed(outcome, nodes, nowMs);
    }
  }

  /**
   * A group that fails too often here is moved in heartbeat's way: as a standby for all groups with the same home. This happens once until the
   * failures are forgotten, because heartbeat might return the group without a reason.
   */
  private offer(runner: Runner, nodes: readonly NodeView[], nowMs: number): void {
    const why = runner.recovery.reasonToMove();
    if (why === undefined || (this.offered.get(runner.key) ?? 0) > nowMs) return;
    if (!peersIn(nodes).some(({ state }) => state === "active") || !this.machine.view().stable) return;
    this.offered.set(runner.key, runner.recovery.failuresExpireAtMs());
    this.feed({ kind: "group.failing", key: runner.key, reason: why }, nodes, nowMs);
  }

  private outcome(): R1Input | undefined {
    const { pending } = this;
    const runner = pending === undefined ? undefined : this.init.groups.find(pending.key)?.runner;
    if (pending === undefined || runner === undefined) return undefined;
    const { key } = pending;
    const state = runner.state();
    pending.failure = runner.startFailure ?? pending.failure;
    const { failure } = pending;
    if (pending.wish === "run" && failure !== undefined && state === "stopped") {
      return {
        kind: "group.reported",
        key,
        state: "failed",
        reason: `${failure.resource} failed to start (${failure.reason})`,
      };
    }
    if (pending.wish === "run" && state === "started")
      return { kind: "group.reported", key, state: "started" };
    if (pending.wish === "stop" && state === "stopped")
      return { kind: "group.reported", key, state: "stopped" };
    if (pending.wish === "stop" && runner.stuck()) {
      return { kind: "group.reported", key, state: "failed", reason: "it cannot be stopped" };
    }
    return undefined;
  }

  private perform(output: R1Output, nodes: readonly NodeView[], nowMs: number): void {
    switch (output.kind) {
      case "group.start":
      case "group.stop": {
        const wish = output.kind === "group.start" ? "run" : "stop";
        this.pending = { key: output.key, wish, failure: undefined };
        const urgent = output.kind === "group.stop" && output.urgent === true;
        this.init.groups.find(output.key)?.runner.want(wish, nowMs, urgent);
        return;
      }
      case "group.announce":
        this.init.groups.find(output.key)?.runner.announce();
        return;
      case "fence.request":
        return this.fence(output.node, nodes, nowMs);
      case "released": {
        const stuck = this.init.groups.all.some(({ runner }) => runner.stuck());
        this.init.emit({ kind: "released", clean: !stuck });
        return;
      }
      case "operator.answered": {
        const before = this.heldBefore.get(output.id);
        const tells = this.heldBefore.delete(output.id) && output.ok;
        return this.init.emit({ ...output, ...(tells && { changed: before !== this.held() }) });
      }
      case "message.send":
      case "event":
        this.init.emit(output);
    }
  }

  /**
   * The protocol considers this fence unneeded, because the peer ran nothing. But a peer that is only isolated would fence this node and take over.
   */
  private fenceIdle(
    { node, to, reason }: PolicyInput & { kind: "node.changed" },
    nodes: readonly NodeView[],
    nowMs: number,
  ): void {
    const { self, nodes: order, fencing } = this.init.policy;
    if (!fencing || to !== "dead" || reason !== "silent" || node === self || !order.includes(node)) return;
    this.init.fencing.died(this.raceAgainst(node, nodes, true), nowMs);
  }

  private fence(node: string, nodes: readonly NodeView[], nowMs: number): void {
    const { fencing } = this.init;
    if (!fencing.isFenced(node)) return fencing.died(this.raceAgainst(node, nodes, false), nowMs);
    const reason = "it was fenced before it fell silent";
    this.feed({ kind: "fence.reported", node, ok: true, reason }, nodes, nowMs);
  }

  private raceAgainst(victim: string, nodes: readonly NodeView[], idle: boolean): Race {
    const { policy } = this.init;
    const { self, nodes: order } = policy;
    const owners = this.machine.view().groups.map(({ owner }) => owner);
    const groupsHere = owners.filter((owner) => owner === self).length;
    const wasHeard = nodes.some(({ name, generation }) => name === victim && generation > 0);
    const groupsThere = wasHeard ? owners.length - groupsHere : undefined;
    const living = livingOf(nodes, order, self);
    return { victim, order, living, groupsHere, groupsThere, idle, doubtMs: doubtMs(victim, nodes, policy) };
  }
}
