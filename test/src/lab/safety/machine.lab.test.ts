// The machine of a node fails, or its clock is wrong.
import { declareScenarios } from "./declare-scenarios.js";
import { MACHINE_SCENARIOS } from "./rows/machine.js";

declareScenarios(
  "a machine that fails",
  MACHINE_SCENARIOS.filter(({ alone }) => alone !== true),
);
