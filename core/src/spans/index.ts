// Which node served a group when: one recorder on each node, and the merging of their records.
export * from "./merge.js";
export * from "./recorder.js";
export * from "./track.js";
