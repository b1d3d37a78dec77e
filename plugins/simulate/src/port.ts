// What other plugins may know of this one: the limits and the document of `systole simulate --json`.
export { DEEDS, SIMULATE_LIMITS } from "./steps.js";
export type { WhatIf } from "./what-if.js";
