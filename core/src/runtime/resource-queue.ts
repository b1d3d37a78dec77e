// Runs the operations of one resource one at a time. Two simultaneous operations would conflict: a stop that overtakes a start reports "stopped" and
// leaves the resource running.
import { type AgentAction, type Clock, type OperationResult, errorText } from "../ports/index.js";
import type { Admission, Applicant } from "./admission.js";

/** An operation that is waiting or running. */
interface Turn {
  readonly action: AgentAction;
  /** Another node may run the resource already. */
  readonly urgent: boolean;
  readonly isMonitor?: boolean;
  /** Time limit, counted from the beginning of the operation. It may wait for its turn just as long. */
  readonly timeoutMs: number;
  readonly controller: AbortController;
  /** Calls the agent. The operation lasts until this promise settles, even if its result was reported earlier. `limitTo` replaces `timeoutMs`. */
  readonly perform: (signal: AbortSignal, limitTo: (timeoutMs: number) => void) => Promise<OperationResult>;
}

/** How long an agent may take to end after the time limit, before the operation is reported as hanging. */
const GRACE_MS = 5000;
/** @limit Resources: Operations that wait for one resource. Further ones fail. */
const MAX_WAITING = 16;
/** The order in which waiting operations begin, the most important first. */
const RANKS: readonly AgentAction[] = [
  "demote",
  "stop",
  "adopt",
  "start",
  "promote",
  "notify",
  "reload",
  "announce",
  "elsewhere",
  "status",
  "warm",
];

interface Waiting {
  readonly turn: Turn;
  readonly resolve: (result: OperationResult) => void;
  cancelTimer?: () => void;
  /** It has waited so long for other resources that it now begins before them. */
  isOverdue: boolean;
}

/**
 * Runs the operations of one resource one at a time, in the order of the calls to `run`. The next one begins when the agent has ended the previous
 * one, even if that was cancelled or is late; after `GRACE_MS` its result is reported, but the next one still waits. An announcement is aborted when
 * a start or stop is requested, because it would soon be wrong. The same applies to the question whether another host runs the resource.
 */
export class ResourceQueue {
  readonly #waiting: Waiting[] = [];
  #current: Turn | undefined;
  readonly #applicant: Applicant = {
    rank: () => rankOf(this.#waiting[0]),
    begin: () => {
      const next = this.#waiting.shift();
      this.#current = next?.turn;
      next?.cancelTimer?.();
      if (next !== undefined) void this.#begin(next.turn, next.resolve);
    },
  };

  constructor(
    private readonly resource: string,
    private readonly clock: Clock,
    private readonly admission: Admission,
  ) {}

  /** Aborts the waiting and running operations that match. They are answered nevertheless. */
  cancel(matches: (turn: Turn) => boolean, reason: () => Error): void {
    for (const waiting of this.#waiting.filter(({ turn }) => matches(turn)))
      this.#giveUp(waiting, "was cancelled before it began");
    if (this.#current !== undefined && matches(this.#current)) this.#current.controller.abort(reason());
  }

  /**
   * Always answers and never rejects. An operation that waits for another one of its resource fails after its time limit plus `GRACE_MS`. One that
   * waits because the node is busy does not fail, but then begins before the others.
   */
  run(turn: Turn): Promise<OperationResult> {
    if (this.#waiting.length >= MAX_WAITING) {
      const reason = `${MAX_WAITING} operations wait for ${this.resource} already`;
      return Promise.resolve({ ok: false, kind: "error", reason });
    }
    if (turn.action === "start" || turn.action === "stop")
      this.cancel(
        ({ action }) => action === "announce" || action === "elsewhere",
        () => new Error(`gave way to a ${turn.action}`),
      );
    return new Promise((resolve) => {
      const waiting: Waiting = { turn, resolve, isOverdue: false };
      const isNext = this.#current === undefined && this.#waiting.length === 0;
      this.#waiting.push(waiting);
      this.#next();
      if (this.#waiting.includes(waiting) && !(isNext && this.admission.isPrompt)) this.#watch(waiting);
    });
  }

  #watch(waiting: Waiting): void {
    waiting.cancelTimer = this.clock.wakeAt(this.clock.nowMs() + waiting.turn.timeoutMs + GRACE_MS, () => {
      waiting.isOverdue = true;
      if (this.#current !== undefined)
        return this.#giveUp(waiting, `could not begin: its ${this.#current.action} has not ended`);
      this.#watch(waiting);
      this.#next();
    });
  }

  #giveUp(waiting: Waiting, why: string): void {
    const index = this.#waiting.indexOf(waiting);
    if (index < 0) return;
    this.#waiting.splice(index, 1);
    waiting.cancelTimer?.();
    waiting.resolve({
      ok: false,
      kind: "timeout",
      reason: `the ${waiting.turn.action} of ${this.resource} ${why}`,
    });
    this.#next();
  }

  #next(): void {
    if (this.#current === undefined && this.#waiting.length > 0) this.admission.apply(this.#applicant);
  }

  async #begin(turn: Turn, resolve: (result: OperationResult) => void): Promise<void> {
    const { action, controller } = turn;
    const beganMs = this.clock.nowMs();
    const ended = this.admission.begun(turn.isMonitor);
    let cancelTimer: (() => void) | undefined;
    const limitTo = (timeoutMs: number): void => {
      cancelTimer?.();
      cancelTimer = this.clock.wakeAt(beganMs + timeoutMs, () => {
        cancelTimer = this.clock.wakeAt(beganMs + timeoutMs + GRACE_MS, () => {
          const reason = `the agent does not end its ${action} of ${this.resource}`;
          resolve({ ok: false, kind: "timeout", reason });
        });
        controller.abort(new Error(`${action} of ${this.resource} took longer than ${timeoutMs} ms`));
      });
    };
    limitTo(turn.timeoutMs);
    try {
      resolve(await turn.perform(controller.signal, limitTo));
    } catch (error) {
      const reason = errorText(error);
      resolve({ ok: false, kind: "error", reason });
    } finally {
      cancelTimer?.();
      ended();
      this.#current = undefined;
      this.#next();
    }
  }
}

/** Operations that were cancelled, and urgent ones, come first. */
function rankOf(first: Waiting | undefined): number {
  if (first === undefined || first.turn.urgent) return -1;
  return first.isOverdue ? 0 : RANKS.indexOf(first.turn.action);
}
