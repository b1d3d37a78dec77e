// The interface of a placement, which decides where groups run. There is always exactly one: `home` applies heartbeat's rule, `scored` applies rules
// that an operator has configured. Whatever a placement decides, ownership prevents two nodes from running one group.
import type {
  GroupSpec,
  NodeView,
  OperatorRequest,
  PlacementRules,
  PlannedAction,
  PolicyInit,
  PolicyInput,
  PolicyView,
  RequestPlan,
} from "../../ports/index.js";
import type { RecordFacts } from "../isolation/isolation.js";
import type { Director } from "../ownership/director.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import type { World } from "../ownership/world.js";
import type { Reason } from "../reason.js";
import type { Reported } from "../replicas/notifications.js";
import type { OperationInit } from "../runner/operation.js";
import type { Runner } from "../runner/runner.js";

/** The parts of the configuration that decide where groups run. */
export type Configured = Pick<PolicyInit, "nodes" | "groups" | "failback"> & {
  readonly placement?: PlacementRules | undefined;
};

/** What a placement can see and do. */
export interface Owned {
  /** In the order of the configuration. */
  readonly groups: readonly GroupClaim[];
  /** What this node knows now. */
  readonly world: () => World;
  /** Gives a group to a node. */
  readonly move: (group: GroupClaim, to: string, why: Reason) => void;
  readonly view: () => PolicyView;
  /** A peer that runs heartbeat, while its protocol is used instead of claims. */
  readonly heartbeat: string | undefined;
}

export interface PlacementStrategy extends RecordFacts {
  readonly director: Director;
  /** Whether the node may use heartbeat's protocol while a peer runs heartbeat. */
  readonly speaksR1: boolean;
  /** Applies a configuration and returns it as ownership needs it. Called first, and again after each change. */
  configure(configured: Configured): Pick<Configured, "groups" | "failback">;
  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner;
  /** Sets the groups of this node. */
  follow(groups: readonly GroupClaim[]): void;
  /** Handles inputs that concern only placement, such as a request to move a group. Returns the input that the rest of the policy must handle. */
  handle(input: PolicyInput, owned: Owned, nowMs: number): PolicyInput;
  /** Returns false for the result of an agent that no runner gets now. */
  passesOn(reported: Reported): boolean;
  /** Results that were held back, and are now due for their runners. */
  heldResults(): readonly Reported[];
  /** Called before groups are decided. */
  prepare(owned: Owned, nodes: readonly NodeView[], nowMs: number): void;
  /** Called after groups were decided: answers requests of operators. */
  conclude(owned: Owned, nowMs: number): void;
  /** Called in place of `handle`, `prepare` and `conclude` while the policy rests. Returns false when the input needs a full step. */
  rests(input: PolicyInput, nowMs: number): boolean;
  /** Fields about placement in this node's status messages. */
  published(): Readonly<Record<string, string>>;
  /** What placement saves to the disk. */
  persisted(): Readonly<Record<string, unknown>>;
  /** For the `state.persist` that saves it. */
  receipt(): unknown;
  /** What placement leaves to the next daemon of this node, which gets it in `adopt`. Undefined: nothing. */
  left(): unknown;
  adopt(left: unknown): void;
  /** A request of an operator is not finished. */
  isMoving(): boolean;
  view(seen: PolicyView): PolicyView;
  deadline(): number;
  /** The actions to which other rules would lead now. Changes nothing. Undefined: this placement has no rules. */
  preview(rules: PlacementRules): readonly PlannedAction[] | undefined;
  /** As `PolicyMachine.plan`. */
  plan(request: OperatorRequest, owned: Owned): RequestPlan | undefined;
}
