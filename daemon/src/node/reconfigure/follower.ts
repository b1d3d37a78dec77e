// The one loop that makes this node run what the record wants: the candidate, or else the current revision. It is the same at the start of the daemon,
// after an absence, and after a change. Each turn of it
//
//   1. fetches what the revision names, and takes over all of it that a running daemon can,
//   2. stores the revision for the next daemon, and brings the operator's files up to date,
//   3. replaces the daemon if the rest needs that, when the record says that it is this node's turn.
//
// A node gives a candidate up if it fails on it, or at the deadline. It then runs the current revision, and its report has the candidate dropped. If it
// cannot run the current revision, it runs as much of it as it can, and tries again later.
import { durationText } from "@systole/core/durations";
import { errorText } from "@systole/core/errors";
import { Mutex } from "@systole/core/ports";
import { type Cancel, after, background, waitFor } from "../../kit/time.js";
import { newAlert } from "../problems/problems.js";
import { type Report, wantedIn } from "./decide.js";
import { fetchRevision } from "./fetch-revision.js";
import { fitnessOf, heardPeers, judge } from "./new-daemon.js";
import { pluginChanges } from "./plugin-changes.js";
import { type Probation, ProbationFile } from "./probation-file.js";
import type { RevisionKeeper } from "./revision-keeper.js";
import { type Candidate, type Revision, type SharedState, recordedIn, writeState } from "./revision.js";
import type { PendingRestart } from "./running-configuration.js";
import type { SharedContext } from "./shared-context.js";
import type { StartingConfiguration } from "./starting-configuration.js";
import type { StoredState } from "./stored-state.js";

/** A node that could not use the current revision tries again after this time, because an operator may have installed what was missing. */
const RETRY_MS = 30_000;
/** The pause after a refused restart, and after an examination that has not finished. */
const AGAIN_MS = 1000;
const JUDGE_EVERY_MS = 200;
/** A daemon refuses its replacement while an agent works, or a peer has only just come back. */
const RESTART_MS = 15_000;
/** How often the examination of a revision may break off, before the node has failed on it. */
const ATTEMPTS = 10;
/** A disk that takes longer does not hold up a change. */
const DISK_MS = 3000;

const STAYS =
  "this node serves what it can; correct the problem on this machine, or run `systole config rollback`";
const LEAVES =
  "this node leaves the cluster; correct the problem on this machine, or run `systole config rollback` on another node, and start the daemon again";

export class Follower {
  /** Why this node does not run all of the current revision. */
  failure: { readonly revision: string; readonly reason: string; readonly retryAtMs: number } | undefined;
  private probation: Probation | undefined;
  private deadline: { readonly revision: string; readonly atMs: number } | undefined;
  /** What `apply --local` has loaded, and the record at that time. */
  private local: { readonly state: StoredState; readonly over: string | undefined } | undefined;
  private attempts = 0;
  private refusedSinceMs: number | undefined;
  private readonly turns = new Mutex();
  private nextTurn: Promise<void> | undefined;
  private cancelTimer: Cancel | undefined;
  private isWriting = false;
  private readonly startedMs: number;
  private readonly probationFile: ProbationFile;

  constructor(
    private readonly context: SharedContext,
    private readonly keeper: RevisionKeeper,
    { stored, probation }: Omit<StartingConfiguration, "loaded">,
  ) {
    const { machine, handle, directories } = context;
    this.probation = probation;
    this.probationFile = new ProbationFile(machine.files, directories.state);
    this.startedMs = machine.clock.nowMs();
    if (stored?.isLocal === true) this.local = { state: stored, over: recordedIn(handle.status())?.encoded };
    handle.problemSources.add(({ self: node }) =>
      this.failure ? [newAlert("configuration-unusable", [node], { node, reason: this.failure.reason })] : [],
    );
    handle.onRecord(() => void this.wake());
  }

  /** Resolves when this node has done what it can do now. Never rejects. */
  wake(): Promise<void> {
    const { machine, signal, log } = this.context;
    return (this.nextTurn ??= this.turns.run(async () => {
      this.nextTurn = undefined;
      this.cancelTimer?.();
      if (signal.aborted) return;
      const againMs = await this.converge().catch((error: unknown) => {
        log.error("daemon.service.failed", { service: "apply", reason: errorText(error) });
        return RETRY_MS;
      });
      if (againMs < Infinity)
        this.cancelTimer = after(background(machine.clock), Math.max(0, againMs), () => void this.wake());
    }));
  }

  /** The state that this node goes by. Undefined: it shares no configuration, or was deleted, and then keeps its files. */
  state(): SharedState | undefined {
    const status = this.context.handle.status();
    const recorded = recordedIn(status);
    if (Object.hasOwn(status.policy.record?.deleted ?? {}, status.self)) return undefined;
    const { state, over } = this.local ?? {};
    // A later change of the cluster counts more than the file that was loaded here.
    if (recorded && recorded.encoded !== over && recorded.state.current.id !== state?.current.parent)
      this.local = undefined;
    return this.local?.state ?? recorded?.state ?? this.keeper.stored;
  }

  /** This daemon is about to be replaced. */
  get isRestartDue(): boolean {
    return this.context.configuration.pendingRestart !== undefined && this.failure === undefined;
  }

  /** `systole apply --local`. */
  load(state: StoredState): Promise<void> {
    this.local = { state, over: recordedIn(this.context.handle.status())?.encoded };
    return this.wake();
  }

  async report(): Promise<Report | undefined> {
    const { machine, handle, configuration } = this.context;
    await waitFor(
      machine.clock,
      this.wake().then(() => this.keeper.idle()),
      { limitMs: DISK_MS },
    );
    const [state, status] = [this.state(), handle.status()];
    if (state === undefined) return undefined;
    const { id } = wantedIn(state);
    const common = { revision: id, peers: heardPeers(status) };
    const probation = this.probationOf(id);
    const why = state.candidate ? probation?.failure : this.failure?.revision === id && this.failure.reason;
    if (why) return { ...common, state: "failed", why: `${status.self} cannot use it (${why})` };
    if (configuration.revision?.id !== id) return { ...common, state: "preparing" };
    if (configuration.pendingRestart !== undefined) return { ...common, state: "waiting" };
    const isNew = state.restarting === status.self && this.ageMs() <= configuration.model.timings.warnMs;
    return { ...common, state: isNew || (state.candidate && probation?.isStarted) ? "restarted" : "running" };
  }

  /** Returns the time until the next turn is due without a change of the record. */
  private async converge(): Promise<number> {
    const { machine, handle, configuration } = this.context;
    const state = this.state();
    if (state === undefined) return Infinity;
    const candidate = this.candidateIn(state);
    const revision = candidate?.revision ?? state.current;
    if (this.failure?.revision !== revision.id) this.failure = undefined;
    const isDue = machine.clock.nowMs() >= (this.failure?.retryAtMs ?? 0);
    if (isDue && configuration.revision?.id !== revision.id) return this.take(revision, candidate);
    const recorded = recordedIn(handle.status());
    if (recorded !== undefined) await configuration.confirm(handle, recorded.encoded);
    if (!isDue) return (this.failure?.retryAtMs ?? 0) - machine.clock.nowMs();

    this.failure = undefined;
    const isLocal = this.local && true;
    const stored = this.keeper.keep(
      { ...state, candidate, restarting: undefined, isLocal },
      !state.candidate,
    );
    if (isLocal) this.write({ ...recorded?.state, current: state.current, candidate: undefined });
    const { pendingRestart } = configuration;
    if (pendingRestart !== undefined) return this.restart(state, candidate, pendingRestart, stored);
    if (candidate !== undefined && this.probationOf(revision.id)?.isStarted) return this.prove(candidate);
    return isLocal ? AGAIN_MS : this.timeLeftMs(candidate);
  }

  /** Undefined: there is none, or this node has given it up. */
  private candidateIn({ candidate }: SharedState): Candidate | undefined {
    if (candidate === undefined) return undefined;
    const { id } = candidate.revision;
    if (this.deadline?.revision !== id)
      this.deadline = { revision: id, atMs: this.context.machine.clock.nowMs() + candidate.withinMs };
    if (this.probationOf(id)?.failure === undefined && this.timeLeftMs(candidate) <= 0)
      this.giveUp(candidate, `the change was not complete after ${durationText(candidate.withinMs)}`);
    return this.probationOf(id)?.failure === undefined ? candidate : undefined;
  }

  private async take(revision: Revision, candidate: Candidate | undefined): Promise<number> {
    const { handle, configuration } = this.context;
    const isWanted = (): boolean => {
      const state = this.state();
      return state !== undefined && (this.candidateIn(state)?.revision ?? state.current).id === revision.id;
    };
    const lacking = await fetchRevision(this.context, revision);
    const { ok, reason, mayStillHappen } =
      lacking === undefined
        ? await configuration.adopt(handle, revision, { isWanted })
        : { ok: false, reason: lacking, mayStillHappen: true };
    if (ok || !isWanted()) return (this.attempts = 0);
    if (mayStillHappen === true && (this.attempts += 1) < ATTEMPTS) {
      this.context.log.warn("daemon.configuration.unchecked", { reason, attempt: this.attempts });
      return AGAIN_MS;
    }
    this.attempts = 0;
    if (candidate !== undefined) return this.giveUp(candidate, reason);
    // The new rules without what this machine lacks: it then serves the other groups, and can coordinate.
    const partly = await configuration.adopt(handle, revision, { isWanted, isTolerant: true });
    const { self, policy } = handle.status();
    const serves = policy.groups.some(({ owner, state }) => owner === self && state === "started");
    // As a coordinator it would place groups by outdated rules.
    const stays = partly.ok || serves || !isWanted();
    if (!stays) await this.restartForPlugins(revision);
    this.fail(revision, reason, stays ? STAYS : LEAVES);
    if (!stays) void handle.stop();
    return stays ? 0 : Infinity;
  }

  /**
   * A node that was away while a plugin came, and a group began to use it, can run the groups only with a new daemon. It serves nothing, so it need not
   * wait for its turn. Resolves only if this daemon stays.
   */
  private async restartForPlugins(current: Revision): Promise<void> {
    const { configuration, requests } = this.context;
    const { change, settings = [] } = await configuration.consider(undefined, { revision: current });
    if (change?.blockers.length !== 0 || settings.flatMap(pluginChanges).length === 0) return;
    if ((await this.keeper.keep({ current }, false)) !== undefined) return;
    const { ok } = await requests.restart({ isExamined: true, mayStartAnew: true });
    if (ok) await new Promise(() => undefined);
  }

  private async restart(
    state: SharedState,
    candidate: Candidate | undefined,
    pending: PendingRestart,
    stored: Promise<string | undefined>,
  ): Promise<number> {
    const { machine, handle, requests, model } = this.context;
    // Nobody could give this node its turn, and the new settings may be its way back.
    const isCutOff = candidate === undefined && heardPeers(handle.status()).length === 0;
    if (state.restarting !== model().self && !isCutOff && this.local === undefined) {
      if ((state.candidate ?? state.restarting) === undefined)
        this.write({ ...state, restarting: model().self });
      this.refusedSinceMs = undefined;
      return Math.min(AGAIN_MS, this.timeLeftMs(candidate));
    }
    const replace = async (): Promise<string | undefined> => {
      const revision = candidate?.revision.id;
      if (revision !== undefined)
        await this.probationFile.write({ revision, before: await fitnessOf(this.context, pending) });
      else if (this.probation !== undefined && state.candidate)
        await this.probationFile.write(this.probation);
      return stored;
    };
    const unsaved = await waitFor(
      machine.clock,
      replace().then(
        (why) => ({ why }),
        (error) => ({ why: errorText(error) }),
      ),
      { limitMs: DISK_MS },
    );
    const how = {
      isExamined: true,
      mayStartAnew: candidate === undefined,
      peersKeepaliveMs: pending.keepaliveMs,
    };
    const refusal = unsaved === undefined ? "its disk does not answer" : unsaved.why;
    const { ok, reason } =
      refusal === undefined ? await requests.restart(how) : { ok: false, reason: refusal };
    // The process is about to end.
    if (ok) return new Promise(() => undefined);
    if (machine.clock.nowMs() - (this.refusedSinceMs ??= machine.clock.nowMs()) < RESTART_MS) return AGAIN_MS;
    this.refusedSinceMs = undefined;
    const why = `its daemon cannot be replaced: ${reason}`;
    return candidate ? this.giveUp(candidate, why) : this.fail(state.current, why, STAYS);
  }

  /** This daemon has started with the candidate. */
  private async prove(candidate: Candidate): Promise<number> {
    const { before, revision = "" } = this.probation ?? {};
    const finding = before && (await judge(this.context, before, this.ageMs(), candidate.force));
    if (finding === "pending") return JUDGE_EVERY_MS;
    if (finding !== undefined) return this.giveUp(candidate, finding.failure);
    this.probation = { revision };
    void this.probationFile.write(this.probation).catch(() => undefined);
    return 0;
  }

  private giveUp({ revision: { id } }: Candidate, failure: string): number {
    this.probation = { revision: id, isStarted: true, failure };
    this.context.log.warn("daemon.configuration.given-up", { reason: failure });
    return 0;
  }

  private fail({ id }: Revision, reason: string, advice: string): number {
    const { machine, log } = this.context;
    if (this.failure?.reason !== reason) log.error("daemon.configuration.unusable", { reason, advice });
    this.failure = { revision: id, reason, retryAtMs: machine.clock.nowMs() + RETRY_MS };
    return 0;
  }

  /** The loop does not wait for the record, which this node may be unable to write. */
  private write(state: SharedState): void {
    const { handle, signal } = this.context;
    const status = handle.status();
    if (this.isWriting || status.policy.record?.conflicts?.["configuration"] !== undefined) return;
    this.isWriting = true;
    void writeState(handle, state, recordedIn(status), signal).then(() => (this.isWriting = false));
  }

  private probationOf(revision: string): Probation | undefined {
    return this.probation?.revision === revision ? this.probation : undefined;
  }

  private timeLeftMs(candidate: Candidate | undefined): number {
    return candidate && this.deadline ? this.deadline.atMs - this.context.machine.clock.nowMs() : Infinity;
  }

  private ageMs(): number {
    return this.context.machine.clock.nowMs() - this.startedMs;
  }
}
