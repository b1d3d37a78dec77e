// The majority: a side with more than half of the votes of the configured nodes may serve, and a side with exactly half if a tie breaker decides for
// it. Two sides without a common node never both win.
import type { ClusterAccess, Quorum, QuorumAnswer, QuorumQuestion, Voting } from "@systole/sdk";
import { WEIGHT } from "./majority-config.js";
import { countVotes, type TieBreaker, votesOf } from "@systole/sdk/internal/votes";

export interface MajorityInit {
  readonly weights?: Readonly<Record<string, number>>;
  readonly tieBreaker?: TieBreaker;
  /** Another quorum that decides if a side has exactly half of the votes. It grants only one side at a time. */
  readonly device?: Quorum;
}

export class Majority implements Quorum {
  readonly voting: Voting;
  readonly isLocal: boolean;
  readonly #init: MajorityInit;
  /** The device has granted this side, and must be asked again when all nodes are back, so that it can end the grant. */
  #hasGrant = false;

  constructor(init: MajorityInit = {}) {
    this.#init = init;
    const { weights = {}, tieBreaker = [], device } = init;
    this.isLocal = !asksOthers(device);
    this.voting = {
      ...(Object.keys(weights).length > 0 && { weights }),
      ...(tieBreaker.length > 0 && { tieBreaker }),
      ...witnessesOf(device, "tie"),
    };
  }

  async ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    if (signal.aborted) return { kind: "unreachable", reason: "the question was cancelled" };
    const { nodes, alive } = question;
    const { weights = {}, tieBreaker = [], device } = this.#init;
    // A node that has joined without being configured has no vote, because the other side may not know it.
    const count = countVotes(votesOf(nodes, weights, WEIGHT), alive, tieBreaker);
    const isWhole = nodes.every((node) => alive.includes(node));
    if (device !== undefined && (count === "tied" || (this.#hasGrant && isWhole))) {
      const answer = await device.ask(question, signal);
      this.#hasGrant = answer.kind === "granted" && !isWhole;
      if (count === "tied") return answer;
    }
    return count === "won" ? { kind: "granted" } : { kind: "denied" };
  }

  /** The majority itself always answers, so only the device is checked. */
  async check(signal: AbortSignal): Promise<string | undefined> {
    const reason = await this.#init.device?.check?.(signal);
    return reason && `its tie-breaker fails: ${reason}`;
  }
}

function asksOthers(quorum: Quorum | undefined): boolean {
  return quorum?.check !== undefined && quorum.isLocal !== true;
}

/** The witnesses of a quorum that the majority consults. One that is the only voter stays that. */
function witnessesOf(quorum: Quorum | undefined, role: "tie" | "pair"): Voting | undefined {
  const { witnesses = [], witnessRole } = quorum?.voting ?? {};
  if (witnesses.length === 0) return undefined;
  return { witnesses, witnessRole: witnessRole === "only" ? "only" : role };
}

/** Two nodes have no majority that survives the loss of either, so another quorum decides for them. */
export class ByNumberOfNodes implements Quorum {
  readonly voting: Voting;
  readonly isLocal: boolean;

  constructor(
    private readonly ofTwo: Quorum,
    private readonly ofOthers: Quorum,
    private readonly cluster: Pick<ClusterAccess, "view">,
  ) {
    this.isLocal = !asksOthers(ofTwo);
    const { voting = {} } = ofOthers;
    const ofPair = witnessesOf(ofTwo, "pair") ?? { splitsInTwo: true };
    // Witnesses that break every tie also break that of two nodes.
    const breakEveryTie = ofPair.witnesses !== undefined && ofPair.witnesses === voting.witnesses;
    this.voting = breakEveryTie || voting.witnessRole === "only" ? voting : { ...voting, ...ofPair };
  }

  ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    return this.#quorumOf(question.nodes).ask(question, signal);
  }

  async check(signal: AbortSignal): Promise<string | undefined> {
    return this.#quorumOf(this.cluster.view().nodes.filter(({ kind }) => kind !== "ping")).check?.(signal);
  }

  #quorumOf(nodes: readonly unknown[]): Quorum {
    return nodes.length === 2 ? this.ofTwo : this.ofOthers;
  }
}

/** Grants to every node that has a link. */
export const WHILE_LINKED: Quorum = {
  ask: ({ isCutOff }) =>
    Promise.resolve(
      isCutOff === true ? { kind: "unreachable", reason: "this node has no link" } : { kind: "granted" },
    ),
};
