// Asks the agents whether the services that run elsewhere, and copies that have failed, could start here.
import { startProblemsOf } from "@systole/core";
import { typed } from "@systole/core/events";
import type { Files } from "@systole/core/files";
import type { DaemonContext } from "../../node/peers/service.js";
import { type LocalResource, localResources, type Obstacle, pathsOf, type Source } from "./source.js";

const EVERY_MS = 2000;
/** How long a verdict holds. A test may write to the service's log, so it is repeated rarely if a change of the files would be noticed. */
const HOLDS_MS = { withFiles: { good: 600_000, bad: 10_000 }, other: { good: 20_000, bad: 0 } } as const;

interface StartTestResult {
  readonly files: string;
  readonly reason: string | undefined;
  readonly untilMs: number;
}

export function stoppedServices(context: DaemonContext): Source {
  // A change of the configuration brings new specifications, which are asked about at once.
  const verdicts = new WeakMap<LocalResource["spec"], StartTestResult>();
  const refusals = new Refusals(context);
  // A test must not disturb a start or a stop.
  const isBusy = (): boolean =>
    context.handle.status().operations?.some(({ action }) => action !== "status" && action !== "drain") ===
    true;
  const judge = async (resource: LocalResource, signal: AbortSignal, isInDoubt: boolean): Promise<void> => {
    const { spec } = resource;
    const files = await fingerprintOf(
      context.machine.files,
      await pathsOf(context.machine.clock, "files", resource, signal),
    );
    const last = verdicts.get(spec);
    if ((!isInDoubt && last?.files === files && context.machine.clock.nowMs() < last.untilMs) || isBusy())
      return;
    const answer = await startProblemsOf(resource, "certain", signal);
    // An agent that does not answer keeps its last verdict.
    const reason = answer === undefined ? last?.reason : answer[0];
    const { good, bad } = files === "" ? HOLDS_MS.other : HOLDS_MS.withFiles;
    verdicts.set(spec, {
      files,
      reason,
      untilMs: context.machine.clock.nowMs() + (reason === undefined ? good : bad),
    });
  };
  const stopped = (): readonly LocalResource[] => {
    const all = localResources(context);
    const running = new Set(all.flatMap(({ isActive, spec }) => (isActive ? spec : [])));
    for (const spec of running) verdicts.delete(spec);
    // A copy takes over from no other node. It is tested only after a failure, which then ends with its cause.
    return all.filter(
      ({ isFirst, hasFailed, spec }) =>
        isFirst && !running.has(spec) && (hasFailed || spec.clone === undefined),
    );
  };
  return {
    everyMs: EVERY_MS,
    isCostly: true,
    async examine(signal, isInDoubt = false) {
      const due = stopped();
      if (due.length === 0) return { obstacles: [], awaitsEvent: true };
      for (const resource of due) if (!signal.aborted) await judge(resource, signal, isInDoubt);
      const obstacles = stopped().flatMap(({ member, spec, agent }): readonly Obstacle[] => {
        const refusal = agent.test === undefined ? undefined : refusals.take(member.name);
        const reason = verdicts.get(spec)?.reason ?? refusal;
        if (reason === undefined) return [];
        return [{ resource: member.name, reason: `${spec.name} could not start: ${reason}`, ofStart: true }];
      });
      return { obstacles };
    },
  };
}

/**
 * Starts that an agent has refused. Such a start is a test that has failed, so it counts as an obstacle for one examination: its failure is then
 * forgotten even if the cause has gone before that. Only once until the resource starts, or a group would move back and forth. After a cleanup, or
 * when the group is on its way back, the refusal would only undo what an operator has asked for.
 */
class Refusals {
  /** By resource. A refusal without a `reason` counts no more. */
  private readonly refusals = new Map<unknown, { readonly group: unknown; reason: string | undefined }>();

  constructor({ events }: Pick<DaemonContext, "events">) {
    events.listen((entry) => {
      const { name, fields } = typed(entry);
      const { group } = fields;
      if (name === "resource.started") this.refusals.delete(fields.resource);
      if (
        name === "resource.start-failed" &&
        fields.kind === "not-here" &&
        !this.refusals.has(fields.resource)
      )
        this.refusals.set(fields.resource, { group, reason: fields.reason ?? "" });
      const comesBack =
        (name === "group.handover" && fields.stage === "preparing") ||
        (name === "group.claimed" && fields.owner === entry.node);
      if (comesBack || name === "group.cleaned-up")
        for (const refusal of this.refusals.values()) if (refusal.group === group) refusal.reason = undefined;
    });
  }

  take(resource: string): string | undefined {
    const refusal = this.refusals.get(resource);
    const reason = refusal?.reason;
    if (refusal !== undefined) refusal.reason = undefined;
    return reason;
  }
}

/** Changes when one of the files does. */
async function fingerprintOf(files: Files, paths: readonly string[]): Promise<string> {
  const parts: string[] = [];
  for (const path of paths) parts.push(`${path} ${(await files.info(path).catch(() => undefined))?.ctimeMs}`);
  return parts.join("\n");
}
