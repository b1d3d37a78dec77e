// A cable that is pulled and a clock that is set, with the carrier and the time of a real kernel.
import { declareScenarios } from "../lab/safety/declare-scenarios.js";
import { SCENARIOS } from "../lab/safety/scenarios.js";

const SHOWN = ["cable", "clock-master"];

declareScenarios(
  "a machine that changes under the daemon",
  SCENARIOS.filter(({ id }) => SHOWN.includes(id)),
  ["plain", "ping"],
);
