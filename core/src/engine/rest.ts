// Lets the policy skip its decisions about all groups while nothing changes, so that a node at rest does no work for each group.
//
//   state       a step                                          until
//   disturbed   decides about all groups                        a step has had no effect
//   settling    the same                                        the next one has brought nothing new either, and no group waits for a time
//   resting     judges isolation, and runs monitors when due    any news, a deadline, or a monitor that finds a change
//
// Invariant: a step at rest has the outputs that a full step would have. All of this is a cache, and no part of a snapshot.
import {
  type NodeView,
  type OperationResult,
  type PolicyInput,
  type PolicyOutput,
  textField,
} from "../ports/index.js";
import { readFenceMessage } from "./fencing/fence-message.js";
import type { Standing } from "./isolation/isolation.js";
import { readCleanup } from "./ownership/cleanup.js";
import type { Runner } from "./runner/runner.js";

/** What the last full step has based its decisions on. */
interface Basis {
  readonly nodes: readonly NodeView[];
  readonly standing: Standing;
  /** The next deadline of anything but the runners and isolation. */
  readonly untilMs: number;
}

export class Rest {
  /** Undefined: disturbed. */
  private basis: Basis | undefined;
  /** By peer: the fields of its status, once that was processed without effect. */
  private readonly heard = new Map<string, readonly (string | undefined)[]>();
  /** The deadline of each runner, in the order of the groups. Undefined: not resting. */
  private runners: Map<Runner, number> | undefined;
  private runnersDueMs = Infinity;
  /** Runners that got a result, and whose deadline is out of date. */
  private readonly answered = new Set<Runner>();

  /** `fields`: those of a status message that the policy reads. */
  constructor(private readonly fields: readonly string[]) {}

  isResting(): boolean {
    return this.runners !== undefined;
  }

  disturb(): void {
    this.wake();
    this.heard.clear();
    this.basis = undefined;
  }

  /** A full step has had no effect. Returns whether it has brought nothing new either, so that the rest may `begin`. */
  settle(input: PolicyInput, basis: Basis, nowMs: number): boolean {
    const isSame = this.lasts(basis.nodes, nowMs) && this.standsAsBefore(basis.standing);
    const isKnown = this.knows(input);
    if (!isSame) this.disturb();
    this.wake();
    this.basis = basis;
    if (input.kind !== "status.heard" || (isSame && isKnown)) return isSame;
    // What one peer reports can change the meaning of another one's report.
    if (this.heard.has(input.from)) this.heard.clear();
    this.heard.set(
      input.from,
      this.fields.map((name) => textField(input.message, name)),
    );
    return false;
  }

  begin(runners: readonly Runner[]): void {
    this.runners = new Map(runners.map((runner) => [runner, runner.deadline()]));
    this.findDeadline();
  }

  /** Neither the nodes nor the time are a reason to decide again. */
  lasts(nodes: readonly NodeView[], nowMs: number): boolean {
    return this.basis !== undefined && nowMs < this.basis.untilMs && sameNodes(nodes, this.basis.nodes);
  }

  standsAsBefore({ rule, serves, take, why, missing }: Standing): boolean {
    const was = this.basis?.standing;
    const isSame = rule === was?.rule && serves === was.serves && take === was.take && why === was.why;
    return isSame && missing.join() === was.missing.join();
  }

  /** False for a status that says something new. */
  knows(input: PolicyInput): boolean {
    if (input.kind !== "status.heard") return true;
    const known = this.heard.get(input.from);
    return (
      known !== undefined && this.fields.every((name, at) => textField(input.message, name) === known[at])
    );
  }

  deadline(): number {
    return Math.min(this.basis?.untilMs ?? 0, this.runnersDueMs);
  }

  /** Called before a runner gets a result. */
  expect(runner: Runner | undefined, id: number, result: OperationResult): void {
    if (this.basis === undefined) return;
    // `isSteady` looks at each resource, and a routine result does not change it.
    const confirms =
      runner?.isRoutine(id, result) === true && (this.answered.has(runner) || runner.isSteady());
    if (!confirms) this.disturb();
    else if (this.isResting()) this.answered.add(runner);
  }

  /** Begins the monitors that are due. Returns false, before any has begun, if a runner has other work. */
  monitor(nowMs: number): boolean {
    const { runners, answered } = this;
    if (runners === undefined) return false;
    if (answered.size === 0 && nowMs < this.runnersDueMs) return true;
    for (const runner of answered) runners.set(runner, runner.deadline());
    answered.clear();
    const due: Runner[] = [];
    runners.forEach((atMs, runner) => atMs <= nowMs && due.push(runner));
    if (!due.every((runner) => runner.isSteady() && nowMs < runner.recovery.failuresExpireAtMs())) {
      this.disturb();
      return false;
    }
    for (const runner of due) {
      runner.tick(nowMs);
      runners.set(runner, runner.deadline());
    }
    this.findDeadline();
    return true;
  }

  private findDeadline(): void {
    let dueMs = Infinity;
    this.runners?.forEach((atMs) => (dueMs = Math.min(dueMs, atMs)));
    this.runnersDueMs = dueMs;
  }

  private wake(): void {
    this.runners = undefined;
    this.answered.clear();
  }
}

/** Inputs that a node at rest gets too. */
export function isRoutine(input: PolicyInput): boolean {
  if (input.kind === "message.delivered")
    return (readCleanup(input.message) ?? readFenceMessage(input.message)) === undefined;
  return ["tick", "status.heard", "agent.reported", "quorum.reported", "mailbox.read"].includes(input.kind);
}

/** Outputs of a node at rest. Only their answers can change anything. */
export function isQuestion(output: PolicyOutput): boolean {
  return output.kind === "quorum.ask" || (output.kind === "agent.run" && output.action === "status");
}

/** Only isolation depends on when a node was heard last. */
function sameNodes(nodes: readonly NodeView[], before: readonly NodeView[]): boolean {
  return (
    nodes.length === before.length &&
    nodes.every(({ name, kind, state, reason, dialect, heardAtMs }, index) => {
      const was = before[index];
      const isSame = name === was?.name && kind === was.kind && state === was.state && reason === was.reason;
      return isSame && dialect === was.dialect && (heardAtMs === undefined) === (was.heardAtMs === undefined);
    })
  );
}
