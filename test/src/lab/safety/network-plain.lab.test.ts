// The nodes lose contact, with no quorum and no fencing.
import { declareScenarios } from "./declare-scenarios.js";
import { NETWORK_SCENARIOS } from "./rows/network.js";

declareScenarios("a network that fails, without quorum and fencing", NETWORK_SCENARIOS, ["plain", "lease"]);
