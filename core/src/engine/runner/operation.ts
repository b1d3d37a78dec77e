// The operation that is running for a group. There is at most one; it can be cancelled, and is answered exactly once.
import type { AgentAction, AgentOrder, PolicyOutput, ResourceAction, RunState } from "../../ports/index.js";
import type { Member } from "./member.js";

/**
 * `look` finds out what state a resource is in before the runner acts; `monitor` checks a resource that was started. For a planned move `prepare`
 * starts a resource without serving the group, `release` leaves a resource running without serving, and `quit` stops such a resource.
 */
export type Step =
  | "look"
  | "monitor"
  | "start"
  | "adopt"
  | "stop"
  | "warm"
  | "prepare"
  | "release"
  | "quit"
  | "promote"
  | "demote";

export type NextStep = readonly [Member, Step] | undefined;

/** The action of the agent in each step. */
const ACTIONS: Readonly<Record<Step, AgentAction>> = {
  look: "status",
  monitor: "status",
  start: "start",
  adopt: "adopt",
  stop: "stop",
  warm: "warm",
  prepare: "warm",
  release: "warm",
  quit: "stop",
  promote: "promote",
  demote: "demote",
};

export interface Operation {
  readonly id: number;
  readonly member: Member;
  readonly step: Step;
  /** Its result must be ignored. */
  cancelled: boolean;
}

export interface OperationInit {
  readonly timeoutMs: Readonly<Record<ResourceAction, number>>;
  /** Ids are unique among all runners of a policy. */
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export class CurrentOperation {
  current: Operation | undefined;

  constructor(private readonly init: OperationInit) {}

  isRunning(): boolean {
    return this.current !== undefined;
  }

  begin(member: Member, step: Step, ofStops: Pick<AgentOrder, "urgent" | "restarts"> = {}): void {
    if (step === "start") member.state = "starting";
    if (step === "stop" || step === "release") member.state = "stopping";
    const id = this.init.nextId();
    this.current = { id, member, step, cancelled: false };
    this.ask(member, ACTIONS[step], id, {
      ...((step === "stop" || step === "quit") && ofStops),
      ...((step === "prepare" || step === "release") && { handover: true }),
    });
  }

  /** Ends the operation if it has this id, and returns it. */
  end(id: number): Operation | undefined {
    const { current } = this;
    if (current?.id !== id) return undefined;
    this.current = undefined;
    return current;
  }

  /** Cancels the operation if it is one of these steps. Its agent still reports an end. */
  cancel(steps: readonly Step[]): void {
    const { current } = this;
    if (current === undefined || current.cancelled || !steps.includes(current.step)) return;
    current.cancelled = true;
    this.init.emit({ kind: "agent.cancel", id: current.id });
  }

  /** Runs an action beside the current operation. Returns its id; its result is ignored. */
  runUntracked(member: Member, action: AgentAction): number {
    const id = this.init.nextId();
    this.ask(member, action, id);
    return id;
  }

  cancelUntracked(id: number): void {
    this.init.emit({ kind: "agent.cancel", id });
  }

  /** A drain does not have the resource's own limit of a stop, which may be short. */
  timeoutOf({ rules }: Member, action: AgentAction): number {
    if (action === "drain") return this.init.timeoutMs.stop;
    const limited = action === "adopt" ? "start" : action;
    return rules.operationTimeoutMs[limited] ?? this.init.timeoutMs[limited];
  }

  private ask(
    member: Member,
    action: AgentAction,
    id: number,
    { urgent = false, restarts = false, handover = false }: Partial<AgentOrder> = {},
  ): void {
    const order = {
      id,
      resource: member.name,
      action,
      timeoutMs: this.timeoutOf(member, handover ? "start" : action),
    };
    const how = { ...(urgent && { urgent }), ...(restarts && { restarts }), ...(handover && { handover }) };
    this.init.emit({ kind: "agent.run", ...order, ...how });
  }
}

/** What determines the state of a group as a whole. */
interface GroupFactors {
  readonly members: readonly Member[];
  readonly shouldRun: boolean;
  /** The group was running, and a failed resource is being restarted. */
  readonly recovering: boolean;
  /** Stopping a resource has failed more than `LIMITS.stopRetries` times. */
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
    confirmed &&= member.confirmed;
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
