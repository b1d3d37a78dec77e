// Quorum: decides which side of a divided cluster may run groups.
import { token, type Token } from "./plugin.js";

export interface QuorumQuestion {
  readonly self: string;
  /** All configured nodes, without ping nodes. */
  readonly nodes: readonly string[];
  /** The nodes that are heard now, this node included. */
  readonly alive: readonly string[];
  /** How long this node relies on a grant without `forMs`, counted from this question. Absent: not known. */
  readonly believedForMs?: number;
  /** No interface to the cluster has a link. Absent: false. */
  readonly isCutOff?: boolean;
}

/** `unreachable`: the quorum could not be asked, which is neither a grant nor a denial. */
export type QuorumAnswer =
  /**
   * `forMs`: the grant is valid for this time from the question on, and no other node gets one before that. Absent: it is valid as long as it is
   * renewed.
   */
  | { readonly kind: "granted"; readonly forMs?: number }
  | { readonly kind: "denied"; readonly holder?: string }
  | { readonly kind: "unreachable"; readonly reason: string };

/** The answer of one quorum, with the name of its provider. */
export interface NamedQuorumAnswer {
  readonly name: string;
  readonly answer: QuorumAnswer;
}

/** Decides whether this side of a divided cluster may run groups. Any error counts as `unreachable`. */
export interface Quorum {
  ask(question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer>;
  /**
   * Why the quorum would not answer now, as a sentence. Undefined: it would. For operators while every node is heard; a check must not grant, renew
   * or return anything. Absent: this can only be found out by asking.
   */
  check?(signal: AbortSignal): Promise<string | undefined>;
  /** In a cluster of two nodes `check` asks no other host, so it does not show that the network works. Absent: false. */
  readonly isLocal?: boolean;
  /** The voters on changes of the cluster state. Of several quorums, the first that has it counts. Absent: this quorum has no voters. */
  readonly voting?: Voting;
}

/** Chosen so that a side that is granted the quorum also has a majority of the voters. */
export interface Voting {
  /** Votes by the name of the node. Other nodes have one. */
  readonly weights?: Readonly<Record<string, number>>;
  /** The node that decides between equal halves: the one with the lowest name, or the first member in the list. */
  readonly tieBreaker?: "lowest" | readonly string[];
  /** Missing nodes lose their votes until they return. */
  readonly shrinks?: boolean;
  readonly witnesses?: readonly WitnessRegister[];
  /**
   * `tie`: the witnesses decide between equal halves. `pair`: the same, but only in a cluster of two nodes. `any`: they make a majority with any one
   * node. `only`: the nodes have no votes. Default `tie`.
   */
  readonly witnessRole?: "tie" | "pair" | "any" | "only";
  /** Either of two nodes may serve alone, so that a cluster of two has no voters. */
  readonly splitsInTwo?: boolean;
}

/** `Voting` as plain data, with the names of the witnesses. */
export type VotingRule = Omit<Voting, "witnesses"> & { readonly witnesses?: readonly string[] };

/** One text outside the nodes, in which a witness remembers its vote and the encrypted record. Both methods are linearizable, and throw if they fail. */
export interface WitnessRegister {
  /** For people, and the same on every node: `witness 192.0.2.9:8470`. It contains a space, so that no node has this name. */
  readonly name: string;
  /** The record is encrypted with this secret. Absent: with one that the nodes keep in their state. */
  secret?(): Promise<Uint8Array>;
  /** `text` is undefined before the first write. `unsupported`: the witness answers, but keeps only leases. */
  read(
    signal: AbortSignal,
  ): Promise<{ readonly text: string | undefined; readonly version: string } | "unsupported">;
  /** Resolves to true when the ASCII text is durable, and to false if the register no longer has the `version` that was read. */
  write(text: string, version: string, signal: AbortSignal): Promise<boolean>;
}

/** Whether a quorum would answer, with the name of its provider. */
export interface QuorumCheck {
  readonly name: string;
  readonly answers: boolean;
  /** Why it would not. */
  readonly reason?: string;
}

export const Quorum: Token<Quorum> = token<Quorum>("quorum", 1);
