// The lock of jobs: a value in the cluster state, which names the job that has it. It is taken by compare-and-set, so of two operators one succeeds.
// A lock whose job has ended, or has never begun, counts as free.
import { type Clock, JOB_LOCK, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import { timeLimit } from "../../kit/time.js";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";

const Holder = v.object({ id: v.string(), text: v.string() });
export type Holder = v.InferOutput<typeof Holder>;

export interface JobLock {
  holder(): Holder | undefined;
  /** Replaces the holder that `holder` has just returned. Resolves to why it could not. */
  set(holder: Holder | undefined): Promise<string | undefined>;
}

const WRITE_MS = 30_000;

export function holderOf(handle: ClusterHandle): Holder | undefined {
  const holder = parsedJson(handle.status().policy.record?.values?.[JOB_LOCK]?.value ?? "");
  return v.is(Holder, holder) ? holder : undefined;
}

/** `runsFormerRelease`: whether that node runs 1.2. */
export function lockIn(
  handle: ClusterHandle,
  clock: Clock,
  runsFormerRelease: (node: string) => Promise<boolean>,
): JobLock {
  return {
    holder: () => holderOf(handle),
    async set(holder) {
      const { record } = handle.status().policy;
      if (record === undefined) return undefined;
      const { version = 0 } = record.values?.[JOB_LOCK] ?? {};
      const change = {
        kind: "value",
        key: JOB_LOCK,
        version,
        ...(holder && { value: JSON.stringify(holder) }),
      } as const;
      const { ok, reason, mayStillHappen } = await handle.request(
        { kind: "record", change, recordOnly: true },
        timeLimit(clock, WRITE_MS),
      );
      if (ok) return undefined;
      const { coordinator, agreement } = handle.status().policy;
      // Without consensus a coordinator of 1.2 refuses every value. Its own reservation then keeps a second job out.
      const mayBeFormer = mayStillHappen !== true && agreement?.by === "merge" && coordinator !== undefined;
      if (mayBeFormer && (await runsFormerRelease(coordinator))) return undefined;
      return holderOf(handle)?.text ?? reason;
    },
  };
}
