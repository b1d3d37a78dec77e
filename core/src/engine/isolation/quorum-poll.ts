// Asks the quorum repeatedly while a node is silent, and tracks how long each answer is valid.
import type { NamedQuorumAnswer, PolicyOutput, QuorumAnswer } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { QuorumVote } from "./table.js";

export interface QuorumPollInit {
  readonly self: string;
  /** Nodes that have a vote. */
  readonly nodes: () => readonly string[];
  readonly isCutOff?: () => boolean;
  readonly deadMs: number;
  /** How long a node that owns groups waits for the answer before it must stop them, because its peers take over soon after. */
  readonly answerWithinMs: number;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export class QuorumPoll {
  private readonly pauseMs: number;
  private question:
    | { readonly id: number; readonly askedAtMs: number; readonly ours: readonly string[] }
    | undefined;
  /** The nodes on whose behalf the quorum was asked, without this one. */
  private side = "";
  private wantedSinceMs: number | undefined;
  private nextAtMs = 0;
  private patientForMs = 0;
  private grantedUntilMs = Number.NEGATIVE_INFINITY;
  /** The grant has an expiry time, so no other node can get it until then. */
  private ends = false;
  private giveBackAtMs = Number.POSITIVE_INFINITY;
  private denied = false;
  private answered = false;
  private answers: readonly NamedQuorumAnswer[] = [];

  constructor(private readonly init: QuorumPollInit) {
    const { shortestQuorumPauseMs, longestQuorumPauseMs } = LIMITS;
    this.pauseMs = Math.min(longestQuorumPauseMs, Math.max(shortestQuorumPauseMs, init.deadMs / 4));
  }

  /**
   * Asks if it is time to. `wanted`: a node besides the `certain` ones may be missing, so the quorum is needed. `idle`: this node owns no groups, and
   * can wait longer for the answer.
   */
  tick(wanted: boolean, certain: readonly string[], idle: boolean, nowMs: number): void {
    this.patientForMs = idle ? this.init.deadMs : this.init.answerWithinMs;
    // A grant for two nodes is not a grant for one of them.
    const side = certain.join(" ");
    if (!wanted || side !== this.side) {
      const ended = this.ends && nowMs < this.grantedUntilMs;
      this.forget();
      // Not returned at once, because a node that was denied may not have heard this one yet.
      if (!wanted && ended) this.giveBackAtMs = nowMs + this.init.deadMs;
    }
    if (wanted) this.giveBackAtMs = Number.POSITIVE_INFINITY;
    else if (nowMs >= this.giveBackAtMs) this.giveBack(certain);
    this.side = side;
    if (!wanted) return;
    this.wantedSinceMs ??= nowMs;
    if (nowMs < this.nextAtMs) return;
    const { self, nextId, emit, deadMs: believedForMs } = this.init;
    const nodes = this.init.nodes();
    const ours = [self, ...certain];
    this.question = { id: nextId(), askedAtMs: nowMs, ours };
    // Unless it is answered before.
    this.nextAtMs = nowMs + Math.max(this.init.deadMs, this.pauseMs);
    const question = {
      self,
      nodes,
      alive: ours,
      believedForMs,
      ...(this.init.isCutOff?.() && { isCutOff: true }),
    };
    emit({ kind: "quorum.ask", id: this.question.id, question });
  }

  /** A grant with an expiry time is no longer needed once every node has been heard for deadtime. A question without `believedForMs` returns it. */
  private giveBack(certain: readonly string[]): void {
    this.giveBackAtMs = Number.POSITIVE_INFINITY;
    const { self, nextId, emit } = this.init;
    const nodes = this.init.nodes();
    const alive = [self, ...certain];
    if (nodes.every((node) => alive.includes(node)))
      emit({ kind: "quorum.ask", id: nextId(), question: { self, nodes, alive } });
  }

  /** Ignores answers to older questions. */
  report(id: number, answers: readonly NamedQuorumAnswer[]): void {
    const { question } = this;
    if (question?.id !== id) return;
    this.question = undefined;
    this.answers = answers;
    this.answered = true;
    const answer = combineAnswers(answers, question.ours);
    const { askedAtMs } = question;
    const { deadMs } = this.init;
    if (answer.kind !== "unreachable") this.denied = answer.kind === "denied";
    if (answer.kind === "denied") this.grantedUntilMs = Number.NEGATIVE_INFINITY;
    if (answer.kind === "granted") {
      this.ends = answer.forMs !== undefined;
      this.grantedUntilMs = askedAtMs + (answer.forMs ?? deadMs);
    }
    this.nextAtMs = askedAtMs + this.pauseAfter(answer, askedAtMs);
  }

  private pauseAfter(answer: QuorumAnswer, askedAtMs: number): number {
    // A grant with an expiry time is renewed after half of it, not before, because no other node can get it meanwhile.
    if (answer.kind === "granted" && answer.forMs !== undefined) return answer.forMs / 2;
    // With a short deadtime, a grant would end within the shortest pause.
    return askedAtMs < this.grantedUntilMs ? Math.min(this.pauseMs, this.init.deadMs / 4) : this.pauseMs;
  }

  /** Earlier answers are out of date. */
  forget(): void {
    this.question = undefined;
    this.wantedSinceMs = undefined;
    this.nextAtMs = 0;
    this.grantedUntilMs = Number.NEGATIVE_INFINITY;
    this.ends = false;
    this.denied = false;
    this.answered = false;
    this.answers = [];
  }

  /**
   * A denial is valid until there is a grant or this node hears its peers again, even if the quorum stops answering. A grant is valid until it
   * expires; one without an expiry time for deadtime, within which it is renewed.
   */
  verdict(nowMs: number): QuorumVote {
    if (this.denied) return "denied";
    if (nowMs < this.grantedUntilMs) return "granted";
    const patient = this.wantedSinceMs === undefined || nowMs < this.wantedSinceMs + this.patientForMs;
    return patient && !this.answered ? "asked" : "unreachable";
  }

  /** When the last grant ends. */
  grantEndsAtMs(): number {
    return this.grantedUntilMs;
  }

  /** The grant has an expiry time, and no other node is granted the quorum until then. */
  grantsToOne(): boolean {
    return this.ends;
  }

  deadline(nowMs: number): number {
    if (this.wantedSinceMs === undefined) return this.giveBackAtMs;
    const ends = [this.grantedUntilMs, this.wantedSinceMs + this.patientForMs].filter((atMs) => atMs > nowMs);
    return Math.min(this.nextAtMs, ...ends);
  }

  /** The last answer of each quorum. */
  said(): readonly NamedQuorumAnswer[] {
    return this.answers;
  }
}

// Combines the answers of several quorums: all must grant, and a single denial is decisive.

/** `ours`: the nodes on this side. If one of them holds the quorum, the other side does not. */
export function combineAnswers(answers: readonly NamedQuorumAnswer[], ours: readonly string[]): QuorumAnswer {
  const judged = answers.map(({ name, answer }) => ({ name, answer: asSeenFrom(answer, ours) }));
  const denied = judged.find(({ answer }) => answer.kind === "denied");
  if (denied !== undefined) return denied.answer;
  const silent = judged.flatMap(({ name, answer }) =>
    answer.kind === "unreachable" ? [`${name}: ${answer.reason}`] : [],
  );
  if (silent.length > 0) return { kind: "unreachable", reason: silent.join("; ") };
  if (judged.length === 0) return { kind: "unreachable", reason: "there is no quorum to ask" };
  const ends = judged.flatMap(({ answer }) =>
    answer.kind === "granted" && answer.forMs !== undefined ? [answer.forMs] : [],
  );
  return ends.length === 0 ? { kind: "granted" } : { kind: "granted", forMs: Math.min(...ends) };
}

function asSeenFrom(answer: QuorumAnswer, ours: readonly string[]): QuorumAnswer {
  const isOurs = answer.kind === "denied" && answer.holder !== undefined && ours.includes(answer.holder);
  return isOurs ? { kind: "granted" } : answer;
}
