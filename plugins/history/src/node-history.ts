// What one node keeps of the past, in its file and in its answers to other nodes. `NodeTracks` explains the fields.
import type { NodeTracks } from "@systole/core/spans";
import * as v from "valibot";

const Serving = v.object({
  atMs: v.number(),
  nodes: v.array(v.string()),
  isOff: v.optional(v.literal(true)),
  fault: v.optional(v.string()),
  isHandedOver: v.optional(v.literal(true)),
});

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

export const NodeHistory = v.object({
  version: v.literal(1),
  members: v.array(v.string()),
  watch: v.array(Watch),
  groups: v.array(v.object({ name: v.string(), track: v.array(Serving) })),
  jobs: v.array(Job),
  /** Absent: the daemon is older than 2.0. */
  actions: v.optional(v.array(Action)),
});
export type NodeHistory = Omit<v.InferOutput<typeof NodeHistory>, keyof NodeTracks> & NodeTracks;
