// Lifeguard's local health: how much this node doubts that it receives well.
import { LIMITS } from "./swim-limits.js";

/** The longest answer time is multiplied by this factor with each new answer, so that it is forgotten slowly. */
const DECAY = 0.9;

/**
 * Measures how well this node works. A node that reads late or gets answers late would mistake its own delay for a failure of its peers. So it waits
 * longer for them, the worse its health is.
 */
export class Health {
  /** 0 is healthy. */
  private points = 0;
  /** The longest recent answer time. */
  private answerMs = 0;
  private slowAnswerAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly keepaliveMs: number,
    private readonly deadMs: number,
  ) {}

  worse(by = 1): void {
    this.points = Math.min(LIMITS.health, this.points + by);
  }

  better(): void {
    this.points = Math.max(0, this.points - 1);
  }

  /** Records how long an answer took, even if it came too late. */
  answered(sentMs: number, nowMs: number): void {
    this.answerMs = Math.max(DECAY * this.answerMs, nowMs - sentMs);
    if (nowMs - sentMs > this.keepaliveMs) this.slowAnswerAtMs = nowMs;
  }

  /** Answers do arrive, but slowly, so frames wait somewhere. Silence is no sign of that. */
  isCongested(nowMs: number): boolean {
    return nowMs < this.slowAnswerAtMs + this.deadMs / 2;
  }

  /** How long to wait for an answer. Limited by `deadMs`, so that a death is noticed in time. */
  get waitMs(): number {
    const usualMs = (this.keepaliveMs / 2) * (1 + this.points);
    return Math.min(Math.max(usualMs, 2 * this.answerMs), Math.max(this.keepaliveMs / 2, this.deadMs / 4));
  }

  /** Factor for the time that a suspected node has to contradict, from 1 to 2. It is limited so that a takeover is not delayed for long. */
  get caution(): number {
    // With slow answers, a node that is cut off needs longer to find that out.
    const slowness = Math.min(1, (3 * this.answerMs) / this.deadMs);
    return 1 + Math.max(this.points / LIMITS.health, slowness);
  }
}
