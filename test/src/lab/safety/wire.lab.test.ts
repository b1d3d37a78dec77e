// Packets and requests from outside the cluster.
import { declareScenarios } from "./declare-scenarios.js";
import { WIRE_SCENARIOS } from "./rows/wire.js";

declareScenarios("packets and requests from outside the cluster", WIRE_SCENARIOS, [
  "plain",
  "ping",
  "fenced",
]);
