// The address is deleted by hand, or claimed by another machine.
import { declareScenarios } from "./declare-scenarios.js";
import { ADDRESS_SCENARIOS } from "./rows/address.js";

declareScenarios("a deleted or claimed address", ADDRESS_SCENARIOS);
