// Shows what the configured cluster would do after faults.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const simulate: Feature = {
  name: "simulate",
  commands,
  examples: { "simulate --kill NODE": "show what the cluster would do if a node failed" },
};

export { DEEDS, SIMULATE_LIMITS } from "./steps.js";
export type { WhatIf } from "./what-if.js";
