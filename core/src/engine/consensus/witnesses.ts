// A witness is a voter that only stores. The node that calls it applies the rules on its behalf, between a read and a compare-and-write.
import type { PolicyInput, PolicyOutput } from "../../ports/index.js";
import { RECORD_LIMITS } from "../limits.js";
import { accept, castVote, learn, type Proposal, type Report, type Voter } from "./rules.js";

/** Without `report` the witness is only read. */
export interface WitnessCall<Value> {
  readonly report?: Report | undefined;
  readonly accepted?: Proposal<Value> | undefined;
  readonly committed?: Proposal<Value> | undefined;
  /** Values are encrypted with it. */
  readonly secret?: string | undefined;
}

/** The value of a proposal is undefined if it cannot be decrypted. */
export type WitnessAnswer = (
  | { readonly voter: Voter<unknown> }
  | { readonly failure: string; readonly isUnsupported?: boolean }
) & {
  /** The name of the witness, if no call of the engine has asked for this answer. */
  readonly checked?: string;
};

/** The input for the answer of a witness that the host has read by itself. */
export function checkedWitness(
  checked: string,
  answer: WitnessAnswer,
): Extract<PolicyInput, { kind: "witness.answered" }> {
  return { kind: "witness.answered", id: 0, answer: { ...answer, checked } };
}

export function calledWitness<Value>(
  voter: Voter<Value>,
  { report, accepted, committed }: WitnessCall<Value>,
): Voter<Value> {
  const voted = report === undefined ? voter : castVote(voter, report);
  const informed = committed === undefined ? voted : learn(voted, committed);
  return accepted === undefined ? informed : accept(informed, accepted);
}

/** The last known state of a witness. Neither `report` nor `failure`: it has not been tried. */
export interface WitnessState {
  readonly name: string;
  report?: Report | undefined;
  failure?: Extract<WitnessAnswer, { readonly failure: string }> | undefined;
  /** The id of the call under way. */
  call?: number | undefined;
  /** The content of the last call. */
  said?: string;
  /** When the last call began or ended. */
  atMs: number;
}

type Seen = Pick<WitnessState, "report" | "failure">;

/** Makes one call at a time to each witness, and repeats those that fail. */
export class WitnessCalls {
  all: readonly WitnessState[] = [];
  dueMs = Infinity;
  private lastCall = 0;
  /** By name. No vote is counted from it. */
  readonly #seen = new Map<string, Seen>();

  constructor(
    private readonly init: {
      readonly names: readonly string[];
      readonly emit: (output: PolicyOutput) => void;
    },
  ) {
    this.forget();
  }

  /** Earlier answers, and those to calls under way, are out of date. */
  forget(): void {
    this.all = this.init.names.map((name) => ({ name, atMs: -Infinity }));
  }

  reports(): readonly Report[] {
    return this.all.flatMap(({ report }) => report ?? []);
  }

  answered(id: number, answer: Seen, nowMs: number): void {
    const witness = this.all.find(({ call }) => call === id);
    if (witness === undefined) return;
    this.#seen.set(witness.name, answer);
    Object.assign(witness, { report: undefined, failure: undefined, call: undefined, atMs: nowMs }, answer);
  }

  /** A witness that has changed since its last call is called at once, so that an emptied one gets its vote back. */
  checked(name: string, answer: Seen): void {
    this.#seen.set(name, answer);
    const witness = this.all.find((one) => one.name === name && one.call === undefined);
    if (witness !== undefined && witness.report?.id !== answer.report?.id) witness.atMs = -Infinity;
  }

  /** The result of the last call or check. */
  lastSeen(name: string): Seen | undefined {
    return this.#seen.get(name) ?? this.all.find((one) => one.name === name);
  }

  /** `callTo`: undefined while this node needs no witness. `isUrgent`: something waits for an answer. */
  step(
    callTo: ((witness: WitnessState) => WitnessCall<unknown>) | undefined,
    isUrgent: boolean,
    nowMs: number,
  ): void {
    this.dueMs = Infinity;
    if (callTo === undefined) return;
    for (const witness of this.all) {
      const call = callTo(witness);
      const positions = [call.accepted, call.committed].map((one) => [one?.term, one?.version]);
      const said = [call.report?.term, witness.report?.id, ...positions].join();
      if (nowMs >= witness.atMs + pauseMs(witness, said, isUrgent)) {
        const id = (this.lastCall += 1);
        Object.assign(witness, { call: id, said, atMs: nowMs });
        this.init.emit({ kind: "witness.call", id, witness: witness.name, call });
      }
      this.dueMs = Math.min(this.dueMs, witness.atMs + pauseMs(witness, said, isUrgent));
    }
  }
}

function pauseMs({ call, failure, said }: WitnessState, next: string, isUrgent: boolean): number {
  const { witnessCallMs, witnessUrgentMs, witnessRetryMs, witnessIdleMs } = RECORD_LIMITS;
  // The answer is lost if the invocation of a function ends early.
  if (call !== undefined) return 2 * witnessCallMs;
  if (failure === undefined && next !== said) return 0;
  if (isUrgent) return witnessUrgentMs;
  return failure === undefined ? witnessIdleMs : witnessRetryMs;
}
