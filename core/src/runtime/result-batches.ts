// Passes the results of many agents to the engine together. After each input the engine decides about all groups and sends their state to all peers,
// which then decide too. Doing that for each result of 1000 groups would leave no node the time to hear its peers.
import type { Clock, OperationResult, PolicyInput } from "../ports/index.js";

/** With at most so many resources, each result is passed on at once. */
const FEW_RESOURCES = 32;
/** How long a result waits for others: the engine's time for an input grows with the number of resources. */
const WAIT_PER_RESOURCE_MS = 0.5;
const LONGEST_WAIT_MS = 500;

type AgentReported = Extract<PolicyInput, { readonly kind: "agent.reported" }>;

export interface ResultBatchesInit {
  readonly clock: Clock;
  readonly resourceCount: () => number;
  readonly input: (input: AgentReported) => void;
}

export class ResultBatches {
  private readonly waiting: AgentReported[] = [];
  private cancelTimer: (() => void) | undefined;

  constructor(private readonly init: ResultBatchesInit) {}

  /** `expectsMore`: further results are likely to follow soon. */
  add(id: number, result: OperationResult, expectsMore: boolean): void {
    const { clock, resourceCount } = this.init;
    this.waiting.push({ kind: "agent.reported", id, result });
    if (resourceCount() <= FEW_RESOURCES || !expectsMore) return this.passOn();
    const waitMs = Math.min(LONGEST_WAIT_MS, resourceCount() * WAIT_PER_RESOURCE_MS);
    this.cancelTimer ??= clock.wakeAt(clock.nowMs() + waitMs, () => this.passOn());
  }

  private passOn(): void {
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    const batch = this.waiting.splice(0);
    for (const one of batch) this.init.input(one === batch.at(-1) ? one : { ...one, moreFollow: true });
  }
}
