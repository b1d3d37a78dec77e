// The power switch does not work when a node must be fenced.
import { declareScenarios } from "./declare-scenarios.js";
import { FENCE_SCENARIOS } from "./rows/fence.js";

declareScenarios("a fence device that fails", FENCE_SCENARIOS);
