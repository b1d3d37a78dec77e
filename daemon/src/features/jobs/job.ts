// A job is an update, a drill, or a change of all nodes. Every node keeps a copy of the latest one, and job-lock.ts admits one at a time.
// The work is done by worker processes, which outlive a daemon that they replace. In an update or a drill each node does its own turn, so no coordinator can
// be rebooted away. In a change of all nodes, which is a procedure, one worker calls the nodes, and that of another node succeeds it if it is lost.
//
//   state      lock  meaning                           next
//   running    held  one node performs one step        any other
//   stopped    held  an update waits for an operator   running, in a new round; abandoned
//   refused    free  the first check has failed, and nothing was changed
//   done, failed (no update), abandoned (an update): the job has ended, and the lock is free
import type { Store } from "@systole/core/ports";
import * as v from "valibot";

/** Time limit of a step that neither runs the operator's command nor reboots. Longer than all its own limits together. */
export const STEP_MS = 20 * 60_000;
/** A job must fit into one request of the control socket. */
export const JOB_LIMITS = { lines: 50, lineLength: 300, problemLength: 3000, commandLength: 4000 } as const;

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Text = v.pipe(v.string(), v.maxLength(JOB_LIMITS.commandLength));
const Texts = v.pipe(v.array(Text), v.readonly());

/** `name`: of a feature's `Procedure`. */
const ProcedureOrder = v.looseObject({ name: Text, timeoutMs: Count });
export type ProcedureOrder = v.InferOutput<typeof ProcedureOrder>;

// Objects are loose: during an update of Systole, older daemons pass on the fields of newer ones.
const UpdateOrder = v.looseObject({
  kind: v.literal("update"),
  command: v.pipe(v.array(Text), v.minLength(1), v.readonly()),
  /** In the order of their turns. */
  nodes: Texts,
  reboot: v.picklist(["if-needed", "always", "never"]),
  commandMs: Count,
  rebootMs: Count,
  procedure: v.optional(ProcedureOrder),
});
export type UpdateOrder = v.InferOutput<typeof UpdateOrder>;

/** A change of all nodes has the form of an update of no node, so it takes the same lock. `command` is only shown. */
export function orderForAllNodes(command: string, procedure: ProcedureOrder): UpdateOrder {
  const nothing = { nodes: [], reboot: "never", commandMs: 0, rebootMs: 0 } as const;
  return { kind: "update", command: ["systole", ...command.split(" ")], ...nothing, procedure };
}

export function isForAllNodes({ order }: Pick<Job, "order">): boolean {
  return order.kind === "update" && order.nodes.length === 0;
}

export function procedureOf({ order }: Pick<Job, "order">): ProcedureOrder | undefined {
  return order.kind === "update" ? order.procedure : undefined;
}

export const Fault = v.picklist(["move", "kill-daemon", "freeze-daemon", "cut-link", "stop-service"]);

const DrillOrder = v.looseObject({
  kind: v.literal("drill"),
  fault: Fault,
  group: Text,
  /** The node that runs the group and gets the fault. */
  owner: Text,
  /** The node that runs the client and writes the report. */
  observer: Text,
  /** The client uses the first that answers. */
  urls: Texts,
  faultMs: Count,
  resource: v.optional(Text),
  maxGapMs: v.optional(Count),
  /** The fault silences a node that is fenced by its watchdog. `resetMs`: it must be reset within this time. `isAlone`: no power switch could do that. */
  watchdog: v.optional(
    v.looseObject({ forecast: Text, resetMs: v.optional(Count), isAlone: v.optional(v.boolean()) }),
  ),
});
export type DrillOrder = v.InferOutput<typeof DrillOrder>;

const Gap = v.looseObject({ gapMs: Count, requests: Count, failed: Count, slowestMs: Count });
export type Gap = v.InferOutput<typeof Gap>;

/** Times count from the announcement of the fault. `afterMs`: the machine's last sign of life. */
const Reset = v.looseObject({
  happened: v.boolean(),
  afterMs: v.optional(Count),
  takeoverAfterMs: v.optional(Count),
});
export type Reset = v.InferOutput<typeof Reset>;

export const Measured = v.looseObject({
  url: Text,
  takenOverBy: v.optional(Text),
  fault: Gap,
  back: v.optional(Gap),
  reset: v.optional(Reset),
});
export type Measured = v.InferOutput<typeof Measured>;

export const Job = v.looseObject({
  id: v.pipe(v.string(), v.uuid()),
  /** Grows with each job. */
  number: Count,
  /** Grows when an operator continues the job. */
  round: Count,
  /** Grows with each change. */
  revision: Count,
  /** The node on which the operator gave the command. */
  by: Text,
  beganAtMs: Count,
  /** Never changes. */
  order: v.variant("kind", [UpdateOrder, DrillOrder]),
  /** Names of findings that do not stop the job. */
  ignore: Texts,
  state: v.picklist(["running", "stopped", "done", "failed", "refused", "abandoned"]),
  /** The node whose turn it is, its step, and the time limit of that step. */
  node: Text,
  step: Text,
  withinMs: Count,
  lines: v.array(v.looseObject({ revision: Count, atMs: Count, text: Text })),
  problem: v.optional(Text),
  /** The owner's part of `measured`. */
  reset: v.optional(Reset),
  measured: v.optional(Measured),
  /** The answer of a procedure that is done. */
  result: v.optional(v.looseObject({ reason: Text, changed: v.boolean() })),
});
export type Job = v.InferOutput<typeof Job>;
export type JobChange = Partial<
  Pick<
    Job,
    "state" | "node" | "step" | "withinMs" | "problem" | "reset" | "measured" | "result" | "round" | "ignore"
  >
>;

export const JobRequest = v.variant("action", [
  /** `id`: answer with this job even if the next one has just begun. */
  v.object({ action: v.literal("read"), id: v.optional(Text) }),
  /** `lock` and `release` concern the lock of the cluster. `reserve` asks a node whether it accepts the job. */
  v.object({ action: v.picklist(["lock", "reserve", "release", "write"]), job: Job }),
]);
export type JobRequest = v.InferOutput<typeof JobRequest>;

/** `busy`: why the lock is not free. */
export const JobAnswer = v.object({ job: v.optional(Job), busy: v.optional(v.string()) });
export type JobAnswer = v.InferOutput<typeof JobAnswer>;

export function hasEnded({ state }: Job): boolean {
  return state !== "running" && state !== "stopped";
}

/** The order of copies. An end or a stop outranks any progress that a node has made without knowing of it. */
export function isNewer(job: Job, than: Job | undefined): boolean {
  if (than === undefined) return true;
  const ranks: readonly ((one: Job) => number)[] = [
    ({ number }) => number,
    (one) => Number(hasEnded(one)),
    ({ round }) => round,
    ({ state }) => Number(state === "stopped"),
    ({ revision }) => revision,
  ];
  return (ranks.map((rank) => rank(job) - rank(than)).find((difference) => difference !== 0) ?? 0) > 0;
}

/** The next revision. `text` is a line of progress for the operator. */
export function changed(job: Job, change: JobChange, text?: string, atMs = job.beganAtMs): Job {
  const revision = job.revision + 1;
  const added = text === undefined ? [] : [{ revision, atMs, text: text.slice(0, JOB_LIMITS.lineLength) }];
  const next = { ...job, ...change, revision, lines: [...job.lines, ...added].slice(-JOB_LIMITS.lines) };
  return { ...next, problem: next.problem?.slice(0, JOB_LIMITS.problemLength) };
}

/** After a problem an update keeps the lock, so that no further node gets the same update. Other jobs end. */
export function halted(job: Job, problem: string): Job {
  const { order, step, node, round } = job;
  const isUpdate = order.kind === "update" && !isForAllNodes(job);
  const isUntouched = step === "check" && round === 0 && (!isUpdate || order.nodes[0] === node);
  return changed(job, { problem, state: isUntouched ? "refused" : isUpdate ? "stopped" : "failed" });
}

/** Why a job that has not ended keeps another one from beginning. */
export function busyText(job: Job): string {
  const { order, by, node, state } = job;
  if (order.kind === "drill")
    return `a drill of ${order.group}, started on ${by}, is under way; \`systole drill --follow\` shows it`;
  if (isForAllNodes(job)) return `a ${changeText(job)}, is under way; \`systole update --follow\` shows it`;
  const how = state === "stopped" ? "has stopped" : "is under way";
  return `an update, started on ${by}, ${how} at ${node}; \`systole update --status\` shows it`;
}

export const JUST_ENDED = "another update or drill has just ended; try again";

export function changeText(job: Job): string {
  return `${procedureOf(job)?.name ?? "change of the settings"}, started on ${job.by}`;
}

export async function readStored<Value>(
  store: Store,
  name: string,
  schema: v.GenericSchema<unknown, Value>,
): Promise<Value | undefined> {
  const bytes = await store.read(name);
  return bytes && v.parse(schema, JSON.parse(Buffer.from(bytes).toString()));
}

export function writeStored(store: Store, name: string, value: object): Promise<void> {
  return store.write(name, Buffer.from(JSON.stringify(value)));
}
