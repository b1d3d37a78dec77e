// Packets from outside a cluster whose frames are sealed.
import { declareScenarios } from "./declare-scenarios.js";
import { WIRE_SCENARIOS } from "./rows/wire.js";

declareScenarios("packets from outside a cluster with sealed frames", WIRE_SCENARIOS, ["sealed"]);
