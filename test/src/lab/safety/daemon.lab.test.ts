// The active daemon is killed, stands still or is busy: its guard removes the address, or the kernel does when the lease ends.
import { declareScenarios } from "./declare-scenarios.js";
import { DAEMON_SCENARIOS } from "./rows/daemon.js";

declareScenarios("a daemon that fails", DAEMON_SCENARIOS, ["plain", "lease", "ping"]);
