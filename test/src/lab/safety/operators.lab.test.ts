// Tests the loss of a node that is in maintenance.
import { declareScenarios } from "./declare-scenarios.js";
import { OPERATOR_SCENARIOS } from "./rows/operators.js";

declareScenarios(
  "operators",
  OPERATOR_SCENARIOS.filter(({ alone }) => alone !== true),
);
