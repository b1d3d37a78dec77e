// Runs the operations of one resource one at a time. Two simultaneous operations would conflict: a stop that overtakes a start reports "stopped" and
// leaves the resource running.
import type { AgentAction, Clock, OperationResult } from "../ports/index.js";
import type { Admission, Applicant } from "./admission.js";

/** An operation that is waiting or running. */
interface Turn {
  readonly action: AgentAction;
  /** Another node may run the resource already. */
  readonly urgent: boolean;
  /** Time limit, counted from the beginning of the operation. It may wait for its turn just as long. */
  readonly timeoutMs: number;
  readonly controller: AbortController;
  /** Calls the agent. The operation lasts until this promise settles, even if its result was reported earlier. */
  readonly perform: (signal: AbortSignal) => Promise<OperationResult>;
}

/** How long an agent may take to end after the time limit, before the operation is reported as hanging. */
const GRACE_MS = 5000;
/** Operations that may wait for one resource. The engine requests one at a time, and announcements may be added. */
const MAX_WAITING = 16;
/** The order in which waiting operations begin, the most important first. */
const RANKS: readonly AgentAction[] = [
  "demote",
  "stop",
  "adopt",
  "start",
  "promote",
  "announce",
  "elsewhere",
  "status",
  "warm",
];

interface Waiting {
  readonly turn: Turn;
  readonly begin: () => void;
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
      next?.begin();
    },
  };

  constructor(
    private readonly resource: string,
    private readonly clock: Clock,
    private readonly admission: Admission,
  ) {}

  /** Aborts all waiting and running operations. They are answered nevertheless. */
  cancelAll(reason: Error): void {
    const turns = [this.#current, ...this.#waiting.map(({ turn }) => turn)];
    for (const turn of turns) turn?.controller.abort(reason);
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
    if (turn.action === "start" || turn.action === "stop") this.#silence(turn.action);
    return new Promise((resolve) => {
      const giveUp = (reason: string): void => {
        const index = this.#waiting.indexOf(waiting);
        if (index < 0) return;
        this.#waiting.splice(index, 1);
        settleWait();
        resolve({ ok: false, kind: "timeout", reason });
        this.#next();
      };
      const cancelled = (): void =>
        giveUp(`the ${turn.action} of ${this.resource} was cancelled before it began`);
      let cancelWait = (): void => undefined;
      const watch = (): void => {
        cancelWait = this.clock.wakeAt(this.clock.nowMs() + turn.timeoutMs + GRACE_MS, () => {
          waiting.isOverdue = true;
          if (this.#current !== undefined)
            return giveUp(
              `the ${turn.action} of ${this.resource} could not begin: its ${this.#current.action} has not ended`,
            );
          watch();
          this.#next();
        });
      };
      const settleWait = (): void => {
        cancelWait();
        turn.controller.signal.removeEventListener("abort", cancelled);
      };
      const begin = (): void => {
        settleWait();
        void this.#begin(turn, resolve);
      };
      const waiting: Waiting = { turn, begin, isOverdue: false };
      this.#waiting.push(waiting);
      this.#next();
      if (!this.#waiting.includes(waiting)) return;
      watch();
      turn.controller.signal.addEventListener("abort", cancelled, { once: true });
    });
  }

  #silence(by: AgentAction): void {
    const turns = [this.#current, ...this.#waiting.map(({ turn }) => turn)];
    for (const turn of turns)
      if (turn?.action === "announce" || turn?.action === "elsewhere")
        turn.controller.abort(new Error(`gave way to a ${by}`));
  }

  #next(): void {
    if (this.#current === undefined && this.#waiting.length > 0) this.admission.apply(this.#applicant);
  }

  async #begin(turn: Turn, resolve: (result: OperationResult) => void): Promise<void> {
    const { action, timeoutMs, controller } = turn;
    const beganMs = this.clock.nowMs();
    const ended = this.admission.begun();
    const cancelTimeout = this.clock.wakeAt(beganMs + timeoutMs, () =>
      controller.abort(new Error(`${action} of ${this.resource} took longer than ${timeoutMs} ms`)),
    );
    const cancelGrace = this.clock.wakeAt(beganMs + timeoutMs + GRACE_MS, () => {
      const reason = `the agent does not end its ${action} of ${this.resource}`;
      resolve({ ok: false, kind: "timeout", reason });
    });
    try {
      resolve(await turn.perform(controller.signal));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      resolve({ ok: false, kind: "error", reason });
    } finally {
      cancelTimeout();
      cancelGrace();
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
