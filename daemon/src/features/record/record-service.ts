// The service `record`. Its answers contain configurations, which may have secrets, so it answers neither readers nor other nodes.
import { type AgreementView, type ClusterRecord, type OperatorRequest } from "@systole/core/ports";
import * as v from "valibot";
import { timeLimit, unlessAborted } from "../../kit/time.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import type { Service, ServiceContext } from "../../node/peers/service.js";

const timeoutMs = v.pipe(v.number(), v.integer(), v.minValue(1));
const Choice = v.object({ ask: v.literal("choose"), setting: v.string(), node: v.string(), timeoutMs });
const Question = v.variant("ask", [v.object({ ask: v.literal("show"), timeoutMs }), Choice]);
export type RecordQuestion = v.InferOutput<typeof Question>;

/** What `systole record --json` prints. */
export interface RecordReport {
  readonly node: string;
  /** `record` has every change that was done, and no earlier request of this node can still take effect. */
  readonly confirmed: boolean;
  /** Why it is not confirmed. */
  readonly reason?: string;
  readonly agreement?: AgreementView;
  readonly record: Omit<ClusterRecord, "values"> & {
    /** The values of plugins are not shown. */
    readonly values: Readonly<Record<string, { readonly version: number }>>;
  };
}

export const recordService: Service<RecordQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context): Promise<RecordReport | Answer> {
    if (context.from !== context.handle.status().self) throw new Error("it answers only its own node");
    return question.ask === "show" ? report(question.timeoutMs, context) : choose(question, context);
  },
};

async function report(limitMs: number, context: ServiceContext): Promise<RecordReport> {
  const { ok, reason } = await request(
    { kind: "record", change: { kind: "barrier" }, recordOnly: true },
    limitMs,
    context,
  );
  const { self, policy } = context.handle.status();
  const { values = {}, ...record } = recordOf(context);
  const versions = Object.entries(values).map(([key, { version }]) => [key, { version }] as const);
  return {
    node: self,
    confirmed: ok,
    ...(!ok && { reason }),
    ...(policy.agreement && { agreement: policy.agreement }),
    record: { ...record, values: Object.fromEntries(versions) },
  };
}

async function choose(choice: v.InferOutput<typeof Choice>, context: ServiceContext): Promise<Answer> {
  const { setting } = choice;
  const node = choice.node.toLowerCase();
  const conflict = new Map(Object.entries(recordOf(context).conflicts ?? {})).get(setting);
  if (conflict === undefined)
    return { ok: false, reason: `"${setting}" has no conflict; \`systole record\` lists the conflicts` };
  const sides = ["kept", "other"] as const;
  const byNode = sides.filter((one) => conflict[one].by === node);
  const side = byNode.length === 1 ? byNode[0] : sides.find((one) => one === node);
  if (side !== undefined)
    return request({ kind: "record", change: { kind: "choose", setting, side } }, choice.timeoutMs, context);
  const recorded = byNode.length === 0 ? "neither version" : "both versions";
  const advice = `write kept (by ${conflict.kept.by}) or other (by ${conflict.other.by})`;
  return { ok: false, reason: `${node} has recorded ${recorded} of "${setting}"; ${advice}` };
}

function recordOf({ handle }: ServiceContext): ClusterRecord {
  const { suspended, record = suspended?.record } = handle.status().policy;
  if (record === undefined) throw new Error("the policy of this cluster keeps no cluster state");
  return record;
}

async function request(what: OperatorRequest, limitMs: number, context: ServiceContext): Promise<Answer> {
  const signal = timeLimit(context.machine.clock, limitMs, context.signal);
  const reason = `the cluster has not answered within ${limitMs / 1000} s; run \`systole record\` on this node later`;
  return (
    (await unlessAborted(context.handle.request(what, signal), signal)) ?? {
      ok: false,
      reason,
      mayStillHappen: true,
    }
  );
}
