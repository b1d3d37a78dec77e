// Checks that `systole doctor` runs on every node.
import { token, type Token } from "./plugin.js";

/** Something that will go wrong at the next failover. The three texts are sentences for operators, without a full stop. */
export interface Finding {
  /** `outage`: users are not served now. `degraded`: they are, and an operator should act. */
  readonly level: "outage" | "degraded";
  /** For programs: the same for each finding of this kind, such as `certificate-expires`. */
  readonly name: string;
  /** The groups, resources, nodes or files that it is about. */
  readonly about: readonly string[];
  /** What was found. */
  readonly text: string;
  /** Why that matters when a node fails. */
  readonly matters: string;
  /** What to do. */
  readonly advice: string;
}

/** Every provider is run, as root, in a process beside the daemon. That process has no cluster: only this node is alive in it, and no group runs. */
export interface Check {
  /** Changes nothing. Empty: all is well. A rejection, or no answer within 30 s, is shown as a finding. */
  examine(signal: AbortSignal): Promise<readonly Finding[]>;
}

export const Check: Token<Check> = token<Check>("check", 1);
