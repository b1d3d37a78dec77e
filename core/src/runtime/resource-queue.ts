// When an operation begins: one at a time for each resource, and a few at a time on the whole node, the most urgent first. Two simultaneous
// operations of one resource would conflict: a stop that overtakes a start reports "stopped" and leaves the resource running.
import type { AgentAction, Clock, OperationResult } from "../ports/index.js";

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
  /** The queue has asked `Admission` to begin its next operation. */
  #applies = false;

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
      };
      const cancelled = (): void =>
        giveUp(`the ${turn.action} of ${this.resource} was cancelled before it began`);
      let cancelWait = (): void => undefined;
      const watch = (): void => {
        cancelWait = this.clock.wakeAt(this.clock.nowMs() + turn.timeoutMs + GRACE_MS, () => {
          waiting.isOverdue = true;
          if (this.#current === undefined) watch();
          else
            giveUp(
              `the ${turn.action} of ${this.resource} could not begin: its ${this.#current.action} has not ended`,
            );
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
      watch();
      turn.controller.signal.addEventListener("abort", cancelled, { once: true });
      this.#waiting.push(waiting);
      this.#next();
    });
  }

  #silence(by: AgentAction): void {
    const turns = [this.#current, ...this.#waiting.map(({ turn }) => turn)];
    for (const turn of turns)
      if (turn?.action === "announce" || turn?.action === "elsewhere")
        turn.controller.abort(new Error(`gave way to a ${by}`));
  }

  #next(): void {
    if (this.#current !== undefined || this.#applies || this.#waiting.length === 0) return;
    this.#applies = true;
    this.admission.apply({
      rank: () => rankOf(this.#waiting[0]),
      begin: () => {
        this.#applies = false;
        const next = this.#waiting.shift();
        if (next === undefined) return;
        this.#current = next.turn;
        next.begin();
      },
    });
  }

  async #begin(turn: Turn, resolve: (result: OperationResult) => void): Promise<void> {
    const { action, timeoutMs, controller } = turn;
    const beganMs = this.clock.nowMs();
    const ended = this.admission.begun();
    const overdue = new Error(`${action} of ${this.resource} took longer than ${timeoutMs} ms`);
    const cancelTimeout = this.clock.wakeAt(beganMs + timeoutMs, () => controller.abort(overdue));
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

/** Maximum number of operations of the node that began within `LATELY_MS` and have not ended. Most take milliseconds. */
const AT_ONCE = 6;
/** An operation that takes longer than this is waiting for something, and no longer delays others. */
const LATELY_MS = 1000;

/** A queue that wants to begin its next operation. */
export interface Applicant {
  /** The lowest rank begins first. Called each time, because the next operation of a queue can change. */
  readonly rank: () => number;
  readonly begin: () => void;
}

/**
 * Limits how many operations begin at the same time. A node that takes over hundreds of groups starts hundreds of programs, and must be able to send
 * and receive status messages meanwhile.
 */
export class Admission {
  private readonly waiting = new Set<Applicant>();
  private lately = 0;

  constructor(private readonly clock: Clock) {}

  /** `begin` is called once, now or later. */
  apply(applicant: Applicant): void {
    this.waiting.add(applicant);
    this.admit();
  }

  /** Must be called when an operation begins. Returns a function to call when it has ended. */
  begun(): () => void {
    this.lately += 1;
    let counts = true;
    const forget = (): void => {
      if (!counts) return;
      counts = false;
      this.lately -= 1;
      this.admit();
    };
    const cancel = this.clock.wakeAt(this.clock.nowMs() + LATELY_MS, forget);
    return () => {
      cancel();
      forget();
    };
  }

  private admit(): void {
    while (this.waiting.size > 0 && this.lately < AT_ONCE) {
      const first = [...this.waiting].reduce((best, one) => (one.rank() < best.rank() ? one : best));
      this.waiting.delete(first);
      first.begin();
    }
  }
}
