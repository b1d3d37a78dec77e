// The active daemon is killed or stands still, and the other node can switch its machine off.
import { declareScenarios } from "./declare-scenarios.js";
import { DAEMON_SCENARIOS } from "./rows/daemon.js";

declareScenarios("a daemon that fails, with a power switch", DAEMON_SCENARIOS, ["fenced"]);
