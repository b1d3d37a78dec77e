// The nodes lose contact, and there is a ping node or a witness: a node that does not reach it, or is denied, stops its groups.
import { declareScenarios } from "./declare-scenarios.js";
import { NETWORK_SCENARIOS } from "./rows/network.js";

declareScenarios("a network that fails, with a ping node or a witness", NETWORK_SCENARIOS, [
  "ping",
  "witness",
]);
