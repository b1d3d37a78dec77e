// Rows of docs/explanation/safety.md, one after the other on one cluster: the daemon's clock is set, it hangs, and it is killed.
import { declareScenarios } from "../lab/safety/declare-scenarios.js";
import { inSequence } from "../lab/safety/scenarios.js";

declareScenarios(
  "a daemon that fails",
  [inSequence("plain", "clock-master", "stop-cont", "kill-9")],
  () => true,
);
