// How the nodes agree on which of them runs each group: by claims (ownership/), or by heartbeat 3.0.6's messages while a peer runs it (r1/).
import type { NodeView, PolicyInput, PolicyView } from "../ports/index.js";

export interface Protocol {
  /** Tells the runners which groups to run, and the peers how fences have ended. */
  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): void;
  /** An operator has cleared the failures of a group. `isAskedHere`: this node has received the command. */
  cleaned(key: string, isAskedHere: boolean): void;
  deadline(nowMs: number): number;
  view(nodes: readonly NodeView[], nowMs: number): PolicyView;
  /** No decision depends on the time, but for the deadline and for isolation, so the policy may rest. */
  isCalm(nowMs: number): boolean;
  /** A new daemon could go on from here. */
  mayContinue(): boolean;
  /** As `PolicyMachine.violations`. */
  violations(): readonly string[];
}
