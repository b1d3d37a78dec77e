// The operations that are running for a group: one, or the same step of neighbouring addresses side by side. Each can be cancelled, and is answered
// exactly once. Results take effect in the order in which the operations began, as if they had run one after the other.
import type {
  AgentAction,
  AgentOrder,
  OperationResult,
  PolicyOutput,
  ResourceAction,
  RunState,
} from "../../ports/index.js";
import type { Member } from "./member.js";

/**
 * `look` finds out what state a resource is in before the runner acts; `monitor` checks a resource that was started. For a switchover `prepare`
 * starts a resource without serving the group, `release` leaves a resource running without serving, and `quit` stops such a resource.
 * `preheat` is `prepare` for a takeover that may never come.
 */
export type ResourceStep =
  | "look"
  | "monitor"
  | "start"
  | "adopt"
  | "stop"
  | "warm"
  | "preheat"
  | "prepare"
  | "release"
  | "quit"
  | "promote"
  | "demote"
  | "reload";

export type NextStep = readonly [readonly Member[], ResourceStep] | undefined;

export function stepOf(members: readonly Member[], step: ResourceStep): NextStep {
  return members.length === 0 ? undefined : [members, step];
}

/** The first resource that matches. If it is an address, also those that match among the addresses directly after it. */
export function firstOf(members: readonly Member[], matches: (member: Member) => boolean): readonly Member[] {
  const found: Member[] = [];
  for (const member of members) {
    if (found.length > 0 && !member.isAddress) break;
    if (!matches(member)) continue;
    found.push(member);
    if (!member.isAddress) break;
  }
  return found;
}

/** Like `firstOf`, from the end of the group. */
export function lastOf(members: readonly Member[], matches: (member: Member) => boolean): readonly Member[] {
  return members.some(matches) ? firstOf(members.toReversed(), matches) : [];
}

export function isUnknown({ state }: Member): boolean {
  return state === "unknown";
}

/** The action of the agent in each step. */
const ACTIONS: Readonly<Record<ResourceStep, AgentAction>> = {
  look: "status",
  monitor: "status",
  start: "start",
  adopt: "adopt",
  stop: "stop",
  warm: "warm",
  preheat: "warm",
  prepare: "warm",
  release: "warm",
  quit: "stop",
  promote: "promote",
  demote: "demote",
  reload: "reload",
};

export interface Operation {
  readonly id: number;
  readonly member: Member;
  readonly step: ResourceStep;
  /** Its result must be ignored. */
  cancelled: boolean;
  /** Set when its agent has answered. */
  result?: OperationResult;
}

export interface OperationInit {
  readonly timeoutMs: Readonly<Record<ResourceAction, number>>;
  /** Fence devices are configured. Absent: none is. */
  readonly canFence?: boolean;
  /** Ids are unique among all runners of a policy. */
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export class CurrentOperations {
  /** By id, in the order in which they began. All have the same step. */
  private readonly open = new Map<number, Operation>();

  constructor(private readonly init: OperationInit) {}

  isRunning(): boolean {
    return this.open.size > 0;
  }

  step(): ResourceStep | undefined {
    return this.open.values().next().value?.step;
  }

  find(id: number): Operation | undefined {
    return this.open.get(id);
  }

  begin(
    members: readonly Member[],
    step: ResourceStep,
    { early = false, ...ofStops }: Pick<AgentOrder, "urgent" | "killAfterMs" | "restarts" | "early"> = {},
  ): void {
    const how = {
      ...((step === "stop" || step === "quit") && ofStops),
      ...((step === "preheat" || step === "prepare" || step === "release") && { handover: true }),
      ...(step === "preheat" && { standby: true }),
      ...(step === "start" && { early }),
    };
    for (const member of members) {
      if (step === "start") member.state = "starting";
      if (step === "stop" || step === "release") member.state = "stopping";
      if (step === "start" || step === "reload") member.mustReload = false;
      if (step === "monitor") member.mustMonitor = false;
      else if (step !== "look") member.doubt = undefined;
      const id = this.init.nextId();
      this.open.set(id, { id, member, step, cancelled: false });
      this.ask(member, ACTIONS[step], id, step === "monitor" ? { monitor: member.monitoring() } : how);
    }
  }

  /** Notes a result, and calls `settle` for each operation that has ended after all before it. Returns whether the id is one of these operations. */
  end(
    id: number,
    result: OperationResult,
    settle: (operation: Operation, result: OperationResult) => void,
  ): boolean {
    const ended = this.open.get(id);
    if (ended === undefined) return false;
    ended.result = result;
    for (const operation of this.open.values()) {
      if (operation.result === undefined) break;
      this.open.delete(operation.id);
      settle(operation, operation.result);
    }
    return true;
  }

  /** Cancels the operations if their step is one of these; with `matches`, only some. Their agents still report an end. */
  cancel(steps: readonly ResourceStep[], matches?: (member: Member) => boolean): void {
    for (const operation of this.open.values()) {
      if (!steps.includes(operation.step)) return;
      if (operation.cancelled || matches?.(operation.member) === false) continue;
      operation.cancelled = true;
      if (operation.result === undefined) this.init.emit({ kind: "agent.cancel", id: operation.id });
    }
  }

  /** Runs an action beside the current operation. Returns its id; its result is ignored. */
  runUntracked(
    member: Member,
    action: AgentAction,
    how?: Pick<AgentOrder, "urgent" | "endsForwarding">,
  ): number {
    const id = this.init.nextId();
    this.ask(member, action, id, how);
    return id;
  }

  cancelUntracked(id: number): void {
    this.init.emit({ kind: "agent.cancel", id });
  }

  /** A drain does not have the resource's own limit of a stop, which may be short. */
  timeoutOf({ rules }: Member, action: AgentAction): number {
    if (action === "drain") return this.init.timeoutMs.stop;
    return rules.operationTimeoutMs[limitOf(action)] ?? this.init.timeoutMs[limitOf(action)];
  }

  private ask(member: Member, action: AgentAction, id: number, options: Partial<AgentOrder> = {}): void {
    const { urgent, killAfterMs, restarts, handover, standby, monitor, early, endsForwarding } = options;
    const limited = handover ? "start" : action;
    const isDefault = limited !== "drain" && member.rules.operationTimeoutMs[limitOf(limited)] === undefined;
    const order = {
      id,
      resource: member.name,
      action,
      timeoutMs: this.timeoutOf(member, limited),
      ...(isDefault && { isDefaultTimeout: true }),
    };
    const how = { ...(urgent && { urgent }), ...(restarts && { restarts }), ...(handover && { handover }) };
    this.init.emit({
      kind: "agent.run",
      ...order,
      ...how,
      ...(killAfterMs !== undefined && { killAfterMs }),
      ...(standby && { standby }),
      ...(monitor && { monitor }),
      ...(early && member.isAddress && { early }),
      ...(endsForwarding && { endsForwarding }),
    });
  }
}

/** The action whose time limit applies. */
function limitOf(action: Exclude<AgentAction, "drain">): ResourceAction {
  return action === "adopt" || action === "notify" || action === "reload" ? "start" : action;
}

/** What determines the state of a group as a whole. */
interface GroupFactors {
  readonly members: readonly Member[];
  readonly shouldRun: boolean;
  /** The group was running, and a failed resource is being restarted. */
  readonly recovering: boolean;
  /** A resource cannot be stopped. */
  readonly stuck: boolean;
}

/** Called several times for each group in each step, so it looks at each resource only once. */
export function groupState({ members, shouldRun, recovering, stuck }: GroupFactors): RunState {
  let stopped = 0;
  let started = 0;
  let unknown = 0;
  let confirmed = true;
  for (const member of members) {
    if (member.state === "stopped") stopped += 1;
    else if (member.state === "started") started += 1;
    else if (member.state === "unknown") unknown += 1;
    confirmed &&= member.confirmed && !member.isPaused();
  }
  if (stopped === members.length) return shouldRun && recovering ? "starting" : "stopped";
  if (started === members.length) {
    if (!shouldRun) return "stopping";
    return confirmed ? "started" : "starting";
  }
  if (stuck) return "failed";
  if (stopped + unknown === members.length) return "unknown";
  return shouldRun ? "starting" : "stopping";
}
