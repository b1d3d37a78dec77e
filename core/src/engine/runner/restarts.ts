// Restarts on request of an operator: a resource is stopped and started on the node where it runs, with all resources after it.
import { newEvent } from "../../events/index.js";
import type { GroupSpec, PolicyOutput } from "../../ports/index.js";
import { groupsText, namedGroups, PendingRequests, type Answer } from "../operator-requests.js";
import type { Reason } from "../reason.js";
import type { Runner } from "./runner.js";

interface Restart {
  readonly key: string;
  /** Undefined: the whole group. */
  readonly resource: string | undefined;
  readonly runner: Runner;
  /** `started`: it runs again, and may still have to be promoted. */
  phase: "waits" | "begun" | "started";
}

/** Knows which groups start after which. */
export interface Followers {
  /** Groups that are being restarted. `waits`: groups that start after it have not stopped yet. Those start again only when the restart is over. */
  readonly restarts: Map<string, "waits" | "begun">;
  /** What must stop before the group does, as a sentence. Undefined: nothing. */
  stopBlocker(key: string): Reason | undefined;
  /** The group is a copy that is to be promoted here, and is not yet. Absent: no group is promoted. */
  awaitsPromotion?(key: string): boolean;
}

export interface RestartsInit {
  readonly groups: readonly GroupSpec[];
  readonly runnerOf: (key: string) => Runner | undefined;
  readonly timeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
  readonly followers: Followers;
}

export class Restarts {
  private readonly requests: PendingRequests<Restart>;

  constructor(private readonly init: RestartsInit) {
    this.requests = new PendingRequests(init.emit);
  }

  /** `name` is that of a group or of a resource. */
  ask(id: number, name: string, nowMs: number): void {
    const { groups, runnerOf, timeoutMs } = this.init;
    const named = namedGroups(groups, name);
    const meant = named.find(({ key }) => runnerOf(key)?.state() === "started") ?? named[0];
    const runner = meant === undefined ? undefined : runnerOf(meant.key);
    if (meant === undefined || runner === undefined)
      return this.requests.refuse(id, `there is no group or resource ${name}; ${groupsText(groups)}`);
    const refusal = refusalOf(meant.key, runner) ?? this.requests.whyFull();
    if (refusal !== undefined) return this.requests.refuse(id, refusal);
    this.requests.add(id, { ...meant, runner, phase: "waits" }, nowMs + timeoutMs);
    this.updateFollowers();
    this.advance(nowMs);
  }

  advance(nowMs: number): void {
    const { followers } = this.init;
    this.requests.advance((restart, isLate) => {
      const { key, runner } = restart;
      const waits = restart.phase === "waits" ? followers.stopBlocker(key) : undefined;
      if (restart.phase === "waits" && waits === undefined && !runner.isMaintained())
        this.begin(restart, nowMs);
      if (restart.phase === "begun" && !runner.recovery.hasStops() && runner.state() === "started")
        restart.phase = "started";
      const isDone = restart.phase === "started" && followers.awaitsPromotion?.(key) !== true;
      return judge(restart, waits, { isDone, isLate });
    }, nowMs);
    this.updateFollowers();
  }

  deadline(): number {
    return this.requests.deadline();
  }

  private begin(restart: Restart, nowMs: number): void {
    const { key, resource, runner } = restart;
    restart.phase = "begun";
    this.updateFollowers();
    const event = newEvent("group.restarted", { group: key, resource });
    this.init.emit({ kind: "event", event });
    runner.recovery.restart(resource);
    runner.tick(nowMs);
  }

  /** If there are two restarts of one group, the groups after it wait for the later one. */
  private updateFollowers(): void {
    const { restarts } = this.init.followers;
    restarts.clear();
    for (const { key, phase } of this.requests.items())
      if (phase !== "started" && restarts.get(key) !== "waits") restarts.set(key, phase);
  }
}

function refusalOf(key: string, runner: Runner): string | undefined {
  if (runner.wanted() !== "run" || runner.state() !== "started")
    return `${key} does not run here; repeat the command on the node where \`systole status\` shows it`;
  return runner.isMaintained() ? maintenanceText(key) : undefined;
}

/** `waits`: what prevents the restart from beginning. */
function judge(
  { key, resource, runner, phase }: Restart,
  waits: Reason | undefined,
  { isDone, isLate }: { readonly isDone: boolean; readonly isLate: boolean },
): Answer | undefined {
  const begun = phase !== "waits";
  const name = resource ?? key;
  if (!begun && runner.isMaintained()) return { ok: false, reason: maintenanceText(key) };
  const failure = runner.startFailure;
  if (failure !== undefined)
    return { ok: false, reason: `${failure.resource} was stopped and does not start: ${failure.reason}` };
  if (runner.wanted() !== "run")
    return {
      ok: false,
      reason: `${name} was stopped, and must not run here any more; see \`systole status\``,
    };
  if (isDone) return { ok: true, reason: `${name} was restarted` };
  if (!isLate) return undefined;
  if (!begun)
    return { ok: false, reason: `${name} was not restarted: ${waits?.text ?? "it could not be begun"}` };
  const note = runner.note();
  const reason = `the restart of ${name} was not finished in time, and continues${note === undefined ? "" : `: ${note}`}`;
  return { ok: false, reason, mayStillHappen: true };
}

function maintenanceText(key: string): string {
  return `${key} is in maintenance, and is not restarted; \`systole status\` shows how to end that`;
}
