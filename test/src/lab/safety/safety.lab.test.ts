// The rows of docs/explanation/safety.md, each on every set-up that it names.
import { declareScenarios } from "./declare-scenarios.js";
import { SCENARIOS } from "./scenarios.js";

/** One row for each means that keeps two nodes from serving at once. test/src/gate has the address guard. */
const VERIFIED: ReadonlySet<string> = new Set([
  "cable plain",
  "unheard lease",
  "beyond-switch ping",
  "between-nodes witness",
  "between-nodes fenced",
  "deaf witness",
  "stop-cont fenced",
  "power-cut plain",
  "forged sealed",
  "replayed sealed",
]);

declareScenarios("a cluster of two", SCENARIOS, (scenario, setUp) => VERIFIED.has(`${scenario} ${setUp}`));
