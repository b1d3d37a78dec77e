// Keeps all processors busy, so no other test runs at the same time.
import { declareScenarios } from "./declare-scenarios.js";
import { SCENARIOS } from "./scenarios.js";

declareScenarios(
  "a busy machine",
  SCENARIOS.filter(({ alone }) => alone === true),
);
