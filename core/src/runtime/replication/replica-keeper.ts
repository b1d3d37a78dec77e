// Drives one copy of a replicated resource: observes it, asks the engine's `Replica` for the next step, and has the agent, the disk or the cluster
// record carry that out. Makes no decisions.
import type { Facts, Note, ReplicaStep, Report } from "../../engine/replication/facts.js";
import { Replica } from "../../engine/replication/replica.js";
import { ReachedPositions } from "../../engine/replication/rollback.js";
import { newEvent } from "../../events/index.js";
import {
  type Clock,
  type CopyState,
  type EngineEvent,
  errorText,
  pause,
  type Processes,
  type ReplicatingAgent,
  type ResourceSpec,
  type Store,
  waitFor,
} from "../../ports/index.js";
import type { ClusterFacts, OfCluster } from "./cluster-facts.js";
import { NoteDisk } from "./saved-note.js";
import { SharedSettings } from "./shared-settings.js";
import { eventOfStep } from "./step-events.js";

export interface KeeperInit {
  readonly clock: Clock;
  readonly store: Store;
  readonly processes: Pick<Processes, "watch">;
  readonly event: (event: EngineEvent) => void;
}

export type KnownFacts = Facts & OfCluster;

/** The pause between two observations is a sixth of the time since something happened, within these bounds. */
const OBSERVE_MS = { least: 30, most: 1000 } as const;
const INSPECT_MS = 10_000;
const REUSE_MS = 300;
const REPEAT_MS = 100;
const UPKEEP_MS = 5000;
const SETTINGS_MS = 10_000;
/** Steps that wait for another machine. They have no time limit, and the copy is observed meanwhile. */
const LONG_STEPS: readonly ReplicaStep["kind"][] = ["confirm", "rewind", "copy"];
const STEP_MS = 600_000;
/** After so long any other step may hang, and the copy is observed too. */
const SLOW_STEP_MS = 2000;

export class ReplicaKeeper {
  readonly replica = new Replica();
  readonly settings: SharedSettings;
  /** Both are undefined until the first observation. */
  facts: KnownFacts | undefined;
  report: Report | undefined;
  private wish: Facts["wish"] | undefined;
  private isUrgent = false;
  /** The calls of `stopsUntil` that are under way. */
  private stops = 0;
  private note: Note | undefined;
  private readonly disk: NoteDisk;
  private readonly reached = new ReachedPositions();
  private copy: CopyState = { server: "silent" };
  /** Until then, `copy` serves for further steps that do not touch the server. */
  private observationEndsMs = -Infinity;
  private running: Promise<void> | undefined;
  private readonly closing = new AbortController();
  private readonly listeners = new Set<(isIdle: boolean) => void>();
  private wakeUp = (): void => undefined;
  private isWoken = false;
  private happenedAtMs = 0;
  private lastUpkeep: { readonly atMs: number; readonly notice?: string | undefined } = { atMs: -Infinity };
  private watched: { readonly pid: number | undefined; readonly end: (() => void) | undefined } | undefined;
  private lastNetwork = "";
  private lastStep = "";
  private lastFailure: string | undefined;

  constructor(
    /** A changed configuration replaces it. */
    public target: { readonly spec: ResourceSpec; readonly agent: ReplicatingAgent },
    readonly cluster: ClusterFacts,
    private readonly init: KeeperInit,
  ) {
    const { name: resource } = target.spec;
    this.disk = new NoteDisk(() => this.target, init);
    this.settings = new SharedSettings({
      recorded: () => cluster.settings(),
      publish: (settings) => this.within(SETTINGS_MS, (signal) => cluster.publishSettings(settings, signal)),
      take: (values) =>
        this.within(SETTINGS_MS, async (signal) => {
          await waitFor(Promise.resolve(this.target.agent.takeSettings?.(this.target.spec, values, signal)), {
            signal,
          });
          signal.throwIfAborted();
        }),
      replaced: (names) => init.event(newEvent("replica.settings-replaced", { resource, names: [...names] })),
    });
  }

  /** Until the first wish, a server that runs keeps its role. */
  want(wish: Facts["wish"], isUrgent = false): void {
    [this.wish, this.isUrgent] = [wish, isUrgent];
    this.happenedAtMs = this.init.clock.nowMs();
    this.wake();
  }

  /** No decision has been made under the present wish. */
  isBehind(): boolean {
    return this.facts?.wish !== this.wish;
  }

  wake(): void {
    this.isWoken = true;
    this.wakeUp();
  }

  /** Resolves to true when a decision under the present wish meets the condition; to false when the signal aborts first, or after `limitMs`. */
  async until(
    holds: (facts: KnownFacts, report: Report, isIdle: boolean) => boolean,
    signal: AbortSignal | undefined,
    limitMs?: number,
  ): Promise<boolean> {
    let listener = (_isIdle: boolean): void => undefined;
    const met = new Promise<true>((resolve) => {
      listener = (isIdle) => {
        const { facts, report } = this;
        if (
          facts !== undefined &&
          report !== undefined &&
          facts.wish === this.wish &&
          holds(facts, report, isIdle)
        )
          resolve(true);
      };
    });
    this.listeners.add(listener);
    this.running ??= this.run();
    this.wake();
    return (
      (await waitFor(met, {
        signal,
        clock: this.init.clock,
        ...(limitMs !== undefined && { limitMs }),
      }).finally(() => this.listeners.delete(listener))) ?? false
    );
  }

  /** As `until`, for a demotion or a stop. Placement orders these in maintenance only if it does not hold, as when the node is isolated or leaves. */
  async stopsUntil(...wait: Parameters<ReplicaKeeper["until"]>): Promise<boolean> {
    this.stops += 1;
    return this.until(...wait).finally(() => (this.stops -= 1));
  }

  /** Leaves the server as it is. */
  async close(): Promise<void> {
    this.closing.abort();
    this.watched?.end?.();
    this.wakeUp();
    await this.running;
  }

  private async run(): Promise<void> {
    while (!this.closing.signal.aborted) {
      try {
        await this.turn();
      } catch (error) {
        this.failed("read the state of", errorText(error));
        await this.rest(OBSERVE_MS.most);
      }
    }
  }

  private async turn(): Promise<void> {
    const { spec } = this.target;
    if (this.note === undefined) {
      const { note, settings } = await this.disk.read();
      [this.note, this.settings.had] = [note, this.settings.had ?? settings];
    }
    if (this.init.clock.nowMs() >= this.observationEndsMs) {
      await this.inspect();
      this.observationEndsMs = this.init.clock.nowMs() + REUSE_MS;
    }
    const isFirst = this.wish === undefined;
    this.wish ??= wishFor(this.copy);
    const facts = this.factsNow(this.note, this.wish);
    const reason = this.replica.observe(facts);
    if (isFirst && this.wish === "primary") this.replica.adopt(facts);
    if (reason !== undefined) this.init.event(newEvent("replica.ended", { resource: spec.name, reason }));
    // The facts are old after that.
    if (await this.settings.keep(facts, this.replica.isServing(facts)))
      return void (this.observationEndsMs = -Infinity);
    this.disk.keepBesideData({ note: facts.note, settings: this.settings.had });
    const step = this.decide(facts, true);
    if (this.closing.signal.aborted) return;
    if (step.kind !== "save" && step.kind !== "record") this.observationEndsMs = -Infinity;
    const before = this.lastStep;
    this.lastStep = JSON.stringify(step);
    if (step.kind === "wait") return this.upkeep(facts).then(() => this.rest());
    await this.carryOut(step, facts);
    // A step that succeeds without effect must not keep the processor busy.
    if (before === this.lastStep) await pause(this.init.clock, REPEAT_MS, this.closing.signal);
  }

  private factsNow(note: Note, wish: Facts["wish"]): KnownFacts {
    const { clock } = this.init;
    const ofCluster = this.cluster.now();
    const isUrgent = this.isUrgent || ofCluster.isIsolated;
    return {
      ...ofCluster,
      isStopOrdered: this.stops > 0,
      note,
      reached: this.reached.note({ ...ofCluster, note }, this.report),
      cannotSave: this.disk.isFailing(),
      copy: this.copy,
      wish,
      isUrgent,
      nowMs: clock.nowMs(),
      wallMs: clock.wallMs(),
    };
  }

  private decide(facts: KnownFacts, mayBegin: boolean): ReplicaStep {
    const step = this.replica.next(facts);
    if (mayBegin) this.replica.begins(step, facts.nowMs);
    const states = ({ peers }: Facts): string => peers.map(({ report }) => report?.state).join();
    if ((mayBegin && step.kind !== "wait") || states(facts) !== states(this.facts ?? facts))
      this.happenedAtMs = facts.nowMs;
    [this.facts, this.report] = [facts, this.settings.addedTo(this.replica.report(facts), facts)];
    this.cluster.publish(this.report, facts.nowMs);
    for (const listener of this.listeners) listener(mayBegin && step.kind === "wait");
    return step;
  }

  private async carryOut(step: ReplicaStep, facts: KnownFacts): Promise<void> {
    const { clock } = this.init;
    const [controller, isLong] = [new AbortController(), LONG_STEPS.includes(step.kind)];
    const run = { hasEnded: false, isSuperseded: false };
    const ended = this.within(
      isLong ? undefined : STEP_MS,
      (signal) => this.perform(step, facts, signal),
      controller,
    )
      .then((isPossible) => this.done(step, facts, isPossible))
      .catch((error: unknown) => {
        // A write to the record that has met another one is decided anew.
        const isOvertaken =
          step.kind === "record" && this.cluster.now().recordedVersion !== facts.recordedVersion;
        // A write that has failed may be on the disk all the same.
        if (step.kind === "save") this.note = undefined;
        if (isOvertaken || run.isSuperseded || this.closing.signal.aborted) return;
        this.replica.failed(step, errorText(error), clock.nowMs());
        this.failed(step.kind === "found" ? "take over" : step.kind, errorText(error));
      })
      .finally(() => ((run.hasEnded = true), this.wake()));
    let { note } = facts;
    for (await this.rest(); !run.hasEnded && !this.closing.signal.aborted; await this.rest()) {
      if (isLong || clock.nowMs() - facts.nowMs >= SLOW_STEP_MS) await this.inspect();
      if (run.hasEnded) break;
      note = this.note ?? note;
      const now = this.factsNow(note, this.wish ?? facts.wish);
      const next = this.decide(now, false);
      run.isSuperseded ||= Replica.supersedes(next, step);
      if (run.isSuperseded) controller.abort();
      const beside = "note" in step ? undefined : this.replica.noteBesideStep(now);
      if (beside !== undefined && this.note !== undefined) await this.carryOut(beside, now);
    }
    await ended;
  }

  private done(step: ReplicaStep, facts: KnownFacts, isPossible: boolean): void {
    this.replica.done(step, facts, isPossible);
    if (step.kind === "stop") this.lastFailure = undefined;
    const event = eventOfStep(this.target.spec.name, step, facts, this.init.clock.nowMs());
    if (isPossible && event !== undefined) this.init.event(event);
  }

  private async perform(step: ReplicaStep, facts: KnownFacts, signal: AbortSignal): Promise<boolean> {
    const { agent, spec } = this.target;
    if (step.kind === "rewind") return agent.rewind(spec, step.source, signal);
    if (step.kind === "copy") return (await agent.copy(spec, step.source, signal, step.expendable)) !== false;
    if (step.kind === "start" && step.mayBeDormant && (await agent.keepDormant?.(spec, signal))) return true;
    if (step.kind === "start" && step.settingsFrom !== undefined)
      await agent.fetchSettings?.(spec, step.settingsFrom, signal).catch(() => undefined);
    if (step.kind === "save") {
      await this.disk.save(step.note);
      this.note = step.note;
    } else if (step.kind === "remember") this.note = this.disk.remembered = step.note;
    else if (step.kind === "start" || step.kind === "stop") {
      const result = await agent[step.kind](spec, signal, {
        node: facts.self,
        ...("urgent" in step && { urgent: step.urgent }),
      });
      if (!result.ok) throw new Error(result.reason);
    } else if (step.kind === "record") await this.cluster.record(step.ledger, facts.recordedVersion, signal);
    else if (step.kind === "found") await agent.found(spec, signal, step.isForced);
    else if (step.kind === "restart") await agent.restart?.(spec, signal);
    else if (step.kind === "follow") await agent.follow(spec, step.source, signal);
    else if ("confirmers" in step) await agent[step.kind](spec, step.confirmers, signal);
    return true;
  }

  private async inspect(): Promise<void> {
    const { agent, spec } = this.target;
    const silent = (reason: string): CopyState => ({
      ...this.copy,
      server: "silent",
      isDrained: false,
      reason,
    });
    const network = this.cluster.network();
    if (JSON.stringify(network) !== this.lastNetwork) this.lastUpkeep = { atMs: -Infinity };
    this.lastNetwork = JSON.stringify(network);
    const answer = await this.within(INSPECT_MS, (signal) =>
      waitFor(agent.inspect(spec, signal, network), { signal }),
    ).catch((error: unknown) => silent(errorText(error)));
    this.copy = answer ?? silent("its agent does not answer");
    const { pid } = this.copy;
    if (pid === this.watched?.pid) return;
    this.watched?.end?.();
    this.watched = {
      pid,
      end: pid === undefined ? undefined : this.init.processes.watch?.(pid, () => this.wake()),
    };
  }

  private async upkeep(facts: KnownFacts): Promise<void> {
    const [{ copy, peers, nowMs, isMaintained }, last] = [facts, this.lastUpkeep];
    const { notice } = peers.find(({ name }) => name === facts.note.ballot.leader)?.report ?? {};
    const isDue = nowMs >= last.atMs + UPKEEP_MS || (notice !== undefined && notice !== last.notice);
    if (copy.server !== "running" || copy.isDormant || isMaintained || !isDue || this.isWoken) return;
    this.lastUpkeep = { atMs: nowMs, notice };
    const { agent, spec } = this.target;
    const others = peers.map(({ name }) => name);
    await this.within(UPKEEP_MS, async (signal) =>
      waitFor(Promise.resolve(agent.upkeep?.(spec, others, signal, notice)), { signal }),
    ).catch((error: unknown) => this.failed("maintain", errorText(error)));
  }

  /** The signal of `work` aborts after `limitMs`, and when the keeper is closed. */
  private async within<Value>(
    limitMs: number | undefined,
    work: (signal: AbortSignal) => Promise<Value>,
    controller = new AbortController(),
  ): Promise<Value> {
    const { clock } = this.init;
    const abort = (): void => controller.abort(new Error("it has not ended in time"));
    const cancel = limitMs === undefined ? undefined : clock.wakeAt(clock.nowMs() + limitMs, abort);
    this.closing.signal.addEventListener("abort", abort);
    try {
      return await work(controller.signal);
    } finally {
      cancel?.();
      this.closing.signal.removeEventListener("abort", abort);
    }
  }

  /** Ends early when `wake` is called, or was since the last rest. */
  private async rest(forMs?: number): Promise<void> {
    const { clock } = this.init;
    const usualMs = Math.min(
      Math.max((clock.nowMs() - this.happenedAtMs) / 6, OBSERVE_MS.least),
      OBSERVE_MS.most,
    );
    const woken = new Promise<void>((resolve) => (this.wakeUp = resolve));
    if (!this.isWoken)
      await waitFor(woken, { clock, limitMs: forMs ?? usualMs, signal: this.closing.signal });
    this.isWoken = false;
  }

  private failed(step: string, reason: string): void {
    if (this.lastFailure !== step + reason)
      this.init.event(newEvent("replica.step-failed", { resource: this.target.spec.name, step, reason }));
    this.lastFailure = step + reason;
  }
}

function wishFor({ server, isPrimary, progress }: CopyState): Facts["wish"] {
  if (server === "stopped" || server === "unmanaged") return progress === undefined ? "stopped" : "standby";
  return isPrimary === true ? "primary" : "standby";
}
