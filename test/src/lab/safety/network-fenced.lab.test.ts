// The nodes lose contact, and each can switch the other off.
import { declareScenarios } from "./declare-scenarios.js";
import { NETWORK_SCENARIOS } from "./rows/network.js";

declareScenarios("a network that fails, with a power switch", NETWORK_SCENARIOS, ["fenced"]);
