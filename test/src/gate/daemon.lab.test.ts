// A daemon that is killed or stands still: its address guard removes the address before another node takes it.
import { declareScenarios } from "../lab/safety/declare-scenarios.js";
import { DAEMON_SCENARIOS } from "../lab/safety/rows/daemon.js";

const SHOWN = ["kill-9", "stop-cont"];

declareScenarios(
  "a daemon that fails",
  DAEMON_SCENARIOS.filter(({ id }) => SHOWN.includes(id)),
  ["plain"],
);
