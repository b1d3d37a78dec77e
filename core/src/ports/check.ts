// Checks that `systole doctor` runs on every node.
import { token, type Token } from "./plugin.js";
import type { Finding } from "./problems.js";

/** Every provider is run, as root, in a process beside the daemon. That process has no cluster: only this node is alive in it, and no group runs. */
export interface Check {
  /** Changes nothing. Empty: all is well. A rejection, or no answer within 5 s, is shown as a finding. */
  examine(signal: AbortSignal): Promise<readonly Finding[]>;
}

export const Check: Token<Check> = token<Check>("check", 1);
