// Rows of docs/safety.md with the carrier and the addresses of a real kernel. They mostly wait, so their clusters run at the same time.
import { describe } from "vitest";
import { declareScenarios } from "../lab/safety/declare-scenarios.js";
import { inSequence } from "../lab/safety/scenarios.js";

describe.concurrent("a machine", () => {
  declareScenarios("that changes under the daemon", [
    inSequence("ping", "cable"),
    inSequence("lease", "deleted"),
  ]);
});
