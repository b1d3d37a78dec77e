// What one node keeps of the past, in its file and in its answers to other nodes. `NodeTracks` explains the fields.
import { type Fault, type NodeTracks, offlineFault } from "@systole/core/spans";
import * as v from "valibot";

const StoredServing = v.object({
  atMs: v.number(),
  nodes: v.array(v.string()),
  isOff: v.optional(v.literal(true)),
  fault: v.optional(v.string()),
  offlineNode: v.optional(v.string()),
  isInStandby: v.optional(v.literal(true)),
  isHandedOver: v.optional(v.literal(true)),
});

/** In the files and answers of 1.2, only the sentence says that a node went offline. */
function faultOfFormerRelease({ fault = "", offlineNode }: Fault): Fault | undefined {
  const node = offlineNode === undefined ? /^(\S+) (?:was lost|is dead)/.exec(fault)?.[1] : undefined;
  return node === undefined ? undefined : offlineFault(node);
}

const Serving = v.pipe(
  StoredServing,
  v.transform((serving) => ({ ...serving, ...faultOfFormerRelease(serving) })),
);

const Watch = v.object({
  atMs: v.number(),
  view: v.picklist(["none", "cut-off", "whole"]),
  members: v.optional(v.array(v.string())),
});

const Job = v.object({
  id: v.string(),
  kind: v.picklist(["update", "drill"]),
  fromMs: v.number(),
  /** When `result` was last set. */
  atMs: v.number(),
  /** `running`, `stopped`, `done`, `abandoned`, `passed`, `failed` or `refused`. */
  result: v.string(),
  /** Of a drill: its group and fault, and the gap that its client has measured. */
  group: v.optional(v.string()),
  fault: v.optional(v.string()),
  gapMs: v.optional(v.number()),
});
export type Job = v.InferOutput<typeof Job>;

/** An operator's command on this node. */
const Action = v.object({
  command: v.string(),
  user: v.string(),
  fromMs: v.number(),
  /** When it was answered. Absent: it has not been. */
  toMs: v.optional(v.number()),
});
export type Action = v.InferOutput<typeof Action>;

/** A time in which a group ran on this node, and clients could not reach it. */
const Unreachable = v.object({
  group: v.string(),
  reason: v.string(),
  fromMs: v.number(),
  /** Absent: it is not over. */
  toMs: v.optional(v.number()),
});
export type Unreachable = v.InferOutput<typeof Unreachable>;

export const NodeHistory = v.object({
  version: v.literal(1),
  members: v.array(v.string()),
  watch: v.array(Watch),
  groups: v.array(v.object({ name: v.string(), track: v.array(Serving) })),
  jobs: v.array(Job),
  /** Both are absent if the daemon is older than 2.0. */
  actions: v.optional(v.array(Action)),
  unreachable: v.optional(v.array(Unreachable)),
});
export type NodeHistory = Omit<v.InferOutput<typeof NodeHistory>, keyof NodeTracks> & NodeTracks;
