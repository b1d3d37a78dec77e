// Undoes an `apply` that has cost a group its service. The daemon does it, not the command, because the operator's connection may be among the losses.
import { firstOnes, type ClusterModel, isSameData } from "@systole/core";
import type { GroupView, Clock } from "@systole/core/ports";
import { background, pause, pauseWhile, timeLimit } from "../../kit/time.js";
import type { Answer } from "../control/cluster-handle.js";
import type { Agreed } from "./agree-on-configuration.js";
import type { Change } from "./configuration-change.js";

const LOOK_EVERY_MS = 100;
const ASK_EVERY_MS = 5000;
/** @limit Resources: Time for which a failure undoes an `apply`. The change stays in force. */
export const LONGEST_WATCH_MS = 900_000;
/** @limit Resources: Time for which the stop or restart of a daemon waits for an `apply` on its node. Another node undoes the change, unless it needed new daemons. */
const LAST_WATCH_MS = 30_000;
const STOPPING: Answer = {
  ok: false,
  reason:
    "nothing was changed, because this daemon is stopping, and could not undo the change; run the command on another node",
};

export interface ChangeOnTrial {
  readonly view: () => { readonly stable: boolean; readonly groups: readonly GroupView[] };
  /** Resolves when the cluster is at rest, or when `signal` aborts. */
  readonly apply: (signal: AbortSignal) => Promise<Agreed>;
  /** Why nodes have failed on the change, which may keep the cluster from coming to rest. Empty: none has. */
  readonly unusable?: () => Promise<string>;
  /** The only groups that the change can harm. Absent: it can harm any. */
  readonly groups?: readonly string[] | undefined;
  /** The groups before the change. Absent: as they are now. */
  readonly before?: readonly GroupView[];
  /** It is not enough that the cluster comes to rest without a group. */
  readonly needsFailure?: boolean;
  /** The cluster record has the change, and no later one. */
  readonly isInForce: () => boolean;
  /** Applies the former configuration. `why` is a sentence. Undefined: the change stays, and the operator is only told. */
  readonly undo: ((why: string) => Promise<Answer>) | undefined;
}

/**
 * A change has failed if a group that was served is not, and either a resource has failed since, or the cluster has come to rest like that. It is
 * watched beyond `signal`, because a start may fail after the operator has stopped waiting.
 */
export async function applyOrUndo(clock: Clock, change: ChangeOnTrial, signal: AbortSignal): Promise<Answer> {
  const losses = new Losses(change.before ?? change.view().groups, change.groups);
  const hasFailed = new AbortController();
  let answer: Agreed | undefined;
  let unusable = "";
  const applied = change.apply(AbortSignal.any([signal, hasFailed.signal])).then((done) => (answer = done));
  for (let watchedMs = 0; watchedMs < LONGEST_WATCH_MS; watchedMs += LOOK_EVERY_MS) {
    const paused = pause(background(clock), LOOK_EVERY_MS);
    await (answer === undefined ? Promise.race([applied, paused]) : paused);
    const { stable, groups } = change.view();
    const isInForce = change.isInForce();
    const isOver =
      answer !== undefined &&
      answer.isPending?.() !== true &&
      (answer.mayStillHappen !== true || stable || !isInForce);
    if (isInForce && watchedMs > 0 && watchedMs % ASK_EVERY_MS === 0)
      void change.unusable?.().then((why) => (unusable = why));
    const countsRest = isOver && change.undo !== undefined && change.needsFailure !== true;
    const why = answer?.unusable || unusable || losses.look(groups, countsRest);
    if (why !== undefined && isInForce) {
      hasFailed.abort();
      await applied;
      // The nodes are no longer reserved, so the operator can correct it at once.
      if (change.undo === undefined)
        return { ok: false, reason: `the change stays, but ${why}`, mayStillHappen: true };
      return undone(why, await change.undo(why));
    }
    if (isOver) break;
  }
  return applied;
}

/** The changes whose command waits for this daemon, so that it must not end before them. */
export class Watches {
  private count = 0;
  private departures = 0;
  private readonly closed = new AbortController();

  constructor(private readonly clock: Clock) {}

  async applyOrUndo(change: ChangeOnTrial, signal: AbortSignal): Promise<Answer> {
    const { undo: restore } = change;
    if (restore === undefined) return applyOrUndo(this.clock, change, signal);
    // A node that leaves does not see the cluster come to rest.
    const undo = async (why: string): Promise<Answer> => {
      const answer = await restore(why);
      return this.closed.signal.aborted && !change.isInForce() ? { ...answer, ok: true } : answer;
    };
    await pauseWhile(this.clock, () => this.departures > 0, LOOK_EVERY_MS, signal);
    if (this.departures > 0 || this.closed.signal.aborted) return STOPPING;
    this.count += 1;
    try {
      return await applyOrUndo(
        this.clock,
        { ...change, undo },
        AbortSignal.any([signal, this.closed.signal]),
      );
    } finally {
      this.count -= 1;
    }
  }

  /** A change that comes meanwhile waits until `depart` has refused, or until the process ends. Its command then asks the next daemon. */
  async beforeRestart(depart: () => Promise<Answer>): Promise<Answer> {
    let answer: Answer | undefined;
    this.departures += 1;
    try {
      await this.ended();
      answer = await depart();
      return answer;
    } finally {
      if (answer?.ok !== true) this.departures -= 1;
    }
  }

  /**
   * Afterwards no change is admitted. `triesHere`: this node tries the change. Its engine then waits for the result itself, and must know that the
   * node leaves, or it would restart services on a machine that shuts down.
   */
  async beforeStop(triesHere: () => boolean): Promise<void> {
    await this.ended(triesHere);
    this.closed.abort();
  }

  private async ended(isEnough = (): boolean => false): Promise<void> {
    const waits = (): boolean => this.count > 0 && !isEnough();
    if (waits()) await pauseWhile(this.clock, waits, LOOK_EVERY_MS, timeLimit(this.clock, LAST_WATCH_MS));
  }
}

function undone(why: string, { ok, reason }: Answer): Answer {
  if (ok)
    return {
      ok: false,
      reason: `the change was undone, because ${why}; your version is in systole.yaml.former`,
    };
  return { ok: false, reason: `${why}, and the change could not be undone: ${reason}`, mayStillHappen: true };
}

class Losses {
  private readonly wereServed: ReadonlySet<string>;
  private failures: ReadonlyMap<string, number>;
  private hasNewFailure = false;
  /** As the keys of `failures`: the nodes that have had each group. */
  private readonly owners = new Set<string>();

  constructor(before: readonly GroupView[], concerned: readonly string[] | undefined) {
    // A group that moves, or whose service a package restarts, is about to be served.
    const starting = before.filter(
      (group) => group.state === "starting" && !group.promotable && !isFailingGroup(group),
    );
    this.wereServed = new Set(
      [...servedAmong(before), ...starting.map(({ key, copyOf = key }) => copyOf)].filter(
        (name) => concerned?.includes(name) ?? true,
      ),
    );
    this.failures = failuresOf(before);
    this.noteOwners(before);
  }

  /** Why the change has failed. Undefined: it has not, so far. */
  look(groups: readonly GroupView[], isAtRest: boolean): string | undefined {
    const [before, served] = [this.failures, servedAmong(groups)];
    this.failures = failuresOf(groups);
    this.noteOwners(groups);
    // A node that returns brings its old failures along.
    const ownerless = failuresOf(groups.filter(({ owner }) => owner === undefined));
    this.hasNewFailure ||= [...this.failures].some(
      ([key, count]) => count > (before.get(key) ?? 0) && (this.owners.has(key) || ownerless.has(key)),
    );
    const lost = groups.filter(
      ({ key, copyOf: name = key, disabledBy }) =>
        this.wereServed.has(name) && !served.has(name) && disabledBy === undefined,
    );
    const isFailing = this.hasNewFailure && groups.some(isFailingGroup);
    if (lost.length === 0 || !(isAtRest || isFailing)) return undefined;
    const told = new Set([...lost, ...groups.filter(isFailingGroup)]);
    return firstOnes([...told].map(({ key, why }) => `${key} did not start with it (${why})`)).join(", ");
  }

  private noteOwners(groups: readonly GroupView[]): void {
    for (const { key, owner } of groups) this.owners.add(`${key} ${owner}`);
  }
}

function isFailingGroup({ state, failures = [] }: GroupView): boolean {
  return state !== "started" && failures.length > 0;
}

/** One running copy is enough; of a promotable group it must be a promoted one. */
function servedAmong(groups: readonly GroupView[]): ReadonlySet<string> {
  const serving = groups.filter(
    ({ state, promotable, role }) => state === "started" && (!promotable || role),
  );
  return new Set(serving.map(({ key, copyOf = key }) => copyOf));
}

function failuresOf(groups: readonly GroupView[]): ReadonlyMap<string, number> {
  return new Map(
    groups.flatMap(({ key, failures = [] }) => failures.map(({ node, count }) => [`${key} ${node}`, count])),
  );
}

/** A group may depend on another by a rule, or on a resource that stops without any rule saying so. One that is removed is meant to stop. */
export function groupsAtRisk(
  before: ClusterModel,
  {
    next: {
      model: { placement, groups: staying },
    },
    groups,
  }: Change,
): ChangeOnTrial["groups"] {
  const hasRules =
    (placement?.constraints.length ?? 0) > 0 || !isSameData(before.placement?.nodes, placement?.nodes);
  return hasRules || groups.some(({ stops }) => stops.length > 0)
    ? staying.map(({ key }) => key)
    : groups.map(({ group }) => group);
}
