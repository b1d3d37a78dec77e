// An address that is deleted by hand, on real interfaces.
import { declareScenarios } from "../lab/safety/declare-scenarios.js";
import { ADDRESS_SCENARIOS } from "../lab/safety/rows/address.js";

declareScenarios(
  "an address that is deleted",
  ADDRESS_SCENARIOS.filter(({ id }) => id === "deleted"),
);
