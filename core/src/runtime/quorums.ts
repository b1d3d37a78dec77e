// Asks every configured quorum, each with a time limit, and reports all answers. The engine combines them.
import { checkedWitness, type EngineInput } from "../engine/index.js";
import {
  type Clock,
  type NamedQuorumAnswer,
  type Quorum,
  type QuorumAnswer,
  type QuorumCheck,
  type QuorumQuestion,
  type Voting,
  type VotingRule,
  waitFor,
} from "../ports/index.js";
import { aborted, boundedCall, isQuorumAnswer, noAnswer, reasonOf } from "./plugin-call.js";
import { WitnessVoters } from "./witness-voters.js";

const QUORUM_LIMITS = {
  /** @limit Fencing and quorum: Time for the answer of a quorum, if `deadtime` is not shorter. It counts as not reached. */
  askMs: 10_000,
  /** Time limit for a command that shows the state of the quorums. */
  checkMs: 2000,
  /** While all is well, a check reads the votes of the witnesses at most this often, because each read may be charged for. */
  readAgainMs: 30_000,
  /** How long a check waits for that. */
  readMs: 1000,
  /** How long a question may take to end after it was aborted. */
  releaseMs: 1000,
} as const;

export interface NamedQuorum {
  readonly name: string;
  readonly quorum: Quorum;
}

interface QuorumsInit {
  readonly clock: Clock;
  readonly quorums: readonly NamedQuorum[];
  readonly deadMs: number;
  readonly report: (id: number, answers: readonly NamedQuorumAnswer[]) => void;
  /** Gets what a check has read from a witness. Absent: none is read. */
  readonly input?: (input: EngineInput) => void;
}

/** The calls to one quorum. */
interface Line {
  /** Aborts the latest question. */
  giveUp: AbortController;
  /** The call that is running. */
  busy?: Promise<void> | undefined;
  /** A call did not end after it was aborted. No further question is asked until it does. */
  hangs: boolean;
}

export function votingOf(quorums: readonly NamedQuorum[]): Voting | undefined {
  return quorums.find(({ quorum }) => quorum.voting !== undefined)?.quorum.voting;
}

export function checksOutside({ quorum }: NamedQuorum): boolean {
  return quorum.check !== undefined && quorum.isLocal !== true;
}

export function ruleOf(voting: Voting): VotingRule {
  return { ...voting, witnesses: (voting.witnesses ?? []).map(({ name }) => name) };
}

export class Quorums {
  readonly witnesses: WitnessVoters;
  private readonly ended = new AbortController();
  private readonly lines = new Map<string, Line>();
  private readonly known = new Map<string, QuorumCheck>();
  private readAtMs = -Infinity;

  constructor(private readonly init: QuorumsInit) {
    this.witnesses = new WitnessVoters(
      votingOf(init.quorums)?.witnesses ?? [],
      init.clock,
      this.ended.signal,
    );
  }

  /** Asks all quorums. Answered by `report` with the same id, exactly once. */
  ask(id: number, question: QuorumQuestion): void {
    const answers = this.init.quorums.map((quorum) => this.askOne(quorum, question));
    void Promise.all(answers).then((all) => this.init.report(id, all));
  }

  /** Carries out `quorum.check`. A quorum that is being asked is left out, because a check would abort the question. */
  checkOutside(id: number): void {
    const idle = this.init.quorums.filter(({ name }) => this.lines.get(name)?.busy === undefined);
    const answers = idle.filter(checksOutside).map(async (quorum): Promise<NamedQuorumAnswer> => {
      const { name } = quorum;
      const { answers: isReached = false, reason = "" } = (await this.checkOne(quorum)) ?? {};
      return { name, answer: isReached ? { kind: "granted" } : { kind: "unreachable", reason } };
    });
    void Promise.all(answers).then((all) => this.init.report(id, all));
  }

  /** Aborts running questions. They are answered nevertheless. */
  close(): void {
    this.ended.abort(new Error("this node has left"));
  }

  /**
   * Whether each quorum would answer. For one that is being asked now, its last result is returned; one that cannot tell is left out. Never rejects.
   * A new question aborts a check.
   */
  async check(): Promise<readonly QuorumCheck[]> {
    await Promise.all(this.init.quorums.map((quorum) => this.checkOne(quorum)));
    const read = this.readWitnesses();
    if (this.silence() === undefined)
      await waitFor(read, { limitMs: QUORUM_LIMITS.readMs, clock: this.init.clock });
    return this.init.quorums.flatMap(({ name }) => this.known.get(name) ?? []);
  }

  votings(): readonly (VotingRule | undefined)[] {
    return this.init.quorums.map(({ quorum: { voting } }) => voting && ruleOf(voting));
  }

  /** Why a quorum did not answer its last check or question. */
  silence(): string | undefined {
    return [...this.known.values()].find(({ answers }) => !answers)?.reason;
  }

  /** A witness that answers may still have lost its vote. */
  private async readWitnesses(): Promise<void> {
    const { quorums, clock, input } = this.init;
    const isSilent = this.silence() !== undefined;
    if (input === undefined || (!isSilent && clock.nowMs() < this.readAtMs)) return;
    this.readAtMs = isSilent ? -Infinity : clock.nowMs() + QUORUM_LIMITS.readAgainMs;
    const reads = (votingOf(quorums)?.witnesses ?? []).map(async ({ name }) => {
      const answer = await this.witnesses.call(name, {});
      if ("failure" in answer && answer.isUnsupported !== true) this.readAtMs = -Infinity;
      if (!this.ended.signal.aborted) input(checkedWitness(name, answer));
    });
    await Promise.all(reads);
  }

  /** Undefined: no check was made. */
  private async checkOne({ name, quorum }: NamedQuorum): Promise<QuorumCheck | undefined> {
    if (quorum.check === undefined || this.lines.get(name)?.busy !== undefined) return undefined;
    const deadlineMs = Math.min(QUORUM_LIMITS.checkMs, this.init.deadMs);
    const called = await this.call(name, deadlineMs, async (signal) => quorum.check?.(signal));
    if ("abandoned" in called) return undefined;
    // What a check says when it is aborted at the deadline names the service that is silent.
    this.learn(name, "reason" in called ? (called.late ?? called.reason) : called.answer);
    return this.known.get(name);
  }

  private learn(name: string, reason: string | undefined): void {
    this.known.set(name, reason === undefined ? { name, answers: true } : { name, answers: false, reason });
  }

  private async askOne({ name, quorum }: NamedQuorum, question: QuorumQuestion): Promise<NamedQuorumAnswer> {
    const deadlineMs = Math.min(QUORUM_LIMITS.askMs, this.init.deadMs);
    const called = await this.call(name, deadlineMs, (signal) => quorum.ask(question, signal));
    const answer: QuorumAnswer =
      "reason" in called
        ? { kind: "unreachable", reason: called.reason }
        : isQuorumAnswer(called.answer)
          ? called.answer
          : { kind: "unreachable", reason: noAnswer(quorum, "ask", called.answer) };
    // While every node is heard, a quorum may grant without asking its service, which does not show whether the service answers.
    const isNeeded = question.nodes.some((node) => !question.alive.includes(node));
    if (isNeeded && !("abandoned" in called))
      this.learn(name, answer.kind === "unreachable" ? answer.reason : undefined);
    return { name, answer };
  }

  /** Makes one call at a time to each quorum. A new call aborts the previous one. */
  private async call<Answer>(
    name: string,
    deadlineMs: number,
    ask: (signal: AbortSignal) => Promise<Answer>,
  ): Promise<Called<Answer>> {
    const bounds = { deadlineMs, releaseMs: QUORUM_LIMITS.releaseMs };
    const line = this.lines.get(name) ?? { giveUp: new AbortController(), hangs: false };
    this.lines.set(name, line);
    if (line.hangs) return { reason: "an earlier question still hangs" };
    // The answer to the previous question is no longer needed.
    line.giveUp.abort(new Error("a later question was asked"));
    line.giveUp = new AbortController();
    const outer = AbortSignal.any([this.ended.signal, line.giveUp.signal]);
    const got: { answer?: Answer } = {};
    const asked = async (signal: AbortSignal): Promise<void> => {
      while (line.busy !== undefined && !signal.aborted) await Promise.race([line.busy, aborted(signal)]);
      if (signal.aborted) return;
      const call = started(ask, signal);
      line.busy = endOf(call, line);
      got.answer = await call;
    };
    const outcome = await boundedCall(this.init.clock, bounds, outer, asked);
    if ("ending" in outcome && outcome.ending.kind === "hung") line.hangs = line.busy !== undefined;
    switch (outcome.kind) {
      case "done":
        return { answer: got.answer };
      case "failed":
        return { reason: reasonOf(outcome.error) };
      case "timeout":
        return { reason: `it did not answer within ${deadlineMs} ms`, late: got.answer };
      case "aborted":
        return { reason: "the question was cancelled", abandoned: true };
    }
  }
}

/** The answer of a plugin, which is not checked yet, or why there is none. */
type Called<Answer> =
  | { readonly answer: Answer | undefined }
  | { readonly reason: string; readonly abandoned?: true; readonly late?: Answer | undefined };

/** Turns a synchronous exception into a rejection. */
async function started<Answer>(
  ask: (signal: AbortSignal) => Promise<Answer>,
  signal: AbortSignal,
): Promise<Answer> {
  return ask(signal);
}

async function endOf(call: Promise<unknown>, line: Line): Promise<void> {
  await call.catch(() => undefined);
  line.busy = undefined;
  line.hangs = false;
}
