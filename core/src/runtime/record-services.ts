// The services through which plugins read and write the cluster state.
import {
  type AttributeChange,
  type Attributes,
  type ClusterRecord,
  type ClusterValues,
  NO_ATTRIBUTES,
  type OperatorRequest,
  OWN_VALUES,
  type PolicyView,
  type RecordChange,
  SystoleError,
  type VersionedValue,
  waitFor,
} from "../ports/index.js";
import type { Answer } from "./engine-driver.js";

interface RecordAccess {
  view(): PolicyView;
  request(request: OperatorRequest): Promise<Answer>;
  onRecord(listener: () => void): () => void;
}

export function attributesOf(access: RecordAccess): Attributes {
  return {
    view: () => access.view().attributes ?? NO_ATTRIBUTES,
    write: (change, signal) => record(access, recordChangeOf(change), change.name, signal),
  };
}

function recordChangeOf({ node, lifetime, ...attribute }: AttributeChange): RecordChange {
  if (node === undefined) return { kind: "cluster-attribute", ...attribute };
  return { kind: "attribute", node, ...attribute, ...(lifetime === "reboot" && { untilReboot: true }) };
}

export function valuesOf(access: RecordAccess): ClusterValues {
  const whyUnavailable = (): string | undefined => {
    const { by, why = "the policy of this cluster has no cluster state" } = access.view().agreement ?? {};
    return by === "consensus" ? undefined : why;
  };
  return {
    whyUnavailable,
    read: async (key, signal) => {
      const answer = whyUnavailable() ?? (await record(access, { kind: "barrier" }, key, signal));
      const why = typeof answer === "string" ? answer : answer.ok ? whyUnavailable() : answer.reason;
      if (why !== undefined) throw new SystoleError("STORE_FAILED", `${key} cannot be read: ${why}`);
      return valueIn(access.view().record, key);
    },
    compareAndSet: async (key, version, value, signal) => {
      const why = key.startsWith(OWN_VALUES) ? undefined : whyUnavailable();
      if (why !== undefined) return { outcome: "not-done", reason: why };
      const change = { kind: "value", key, version, ...(value !== undefined && { value }) } as const;
      const { ok, reason, mayStillHappen = false } = await record(access, change, key, signal);
      return { outcome: ok ? "done" : mayStillHappen ? "unknown" : "not-done", reason };
    },
    watch: (key, listener) => {
      let { version } = valueIn(access.view().record, key);
      return access.onRecord(() => {
        const now = valueIn(access.view().record, key);
        if (now.version === version) return;
        version = now.version;
        listener(now);
      });
    },
  };
}

function valueIn({ values = {} }: Pick<ClusterRecord, "values"> = {}, key: string): VersionedValue {
  return (Object.hasOwn(values, key) ? values[key] : undefined) ?? { value: undefined, version: 0 };
}

async function record(
  access: RecordAccess,
  change: RecordChange,
  name: string,
  signal: AbortSignal,
): Promise<Answer> {
  const late = { ok: false, reason: `the cluster has not confirmed ${name} in time` };
  if (signal.aborted) return late;
  const answer = await waitFor(access.request({ kind: "record", change, recordOnly: true }), { signal });
  return answer ?? { ...late, mayStillHappen: true };
}
