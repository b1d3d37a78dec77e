// Lists all safety scenarios in the order of docs/explanation/safety.md.
import type { Scenario } from "./row.js";
import { ADDRESS_SCENARIOS } from "./rows/address.js";
import { DAEMON_SCENARIOS } from "./rows/daemon.js";
import { FENCE_SCENARIOS } from "./rows/fence.js";
import { MACHINE_SCENARIOS } from "./rows/machine.js";
import { NETWORK_SCENARIOS } from "./rows/network.js";
import { OPERATOR_SCENARIOS } from "./rows/operators.js";
import { WIRE_SCENARIOS } from "./rows/wire.js";
import type { SetUpId } from "./set-up.js";

export const SCENARIOS: readonly Scenario[] = [
  ...DAEMON_SCENARIOS,
  ...NETWORK_SCENARIOS,
  ...MACHINE_SCENARIOS,
  ...FENCE_SCENARIOS,
  ...ADDRESS_SCENARIOS,
  ...WIRE_SCENARIOS,
  ...OPERATOR_SCENARIOS,
];

/** One scenario with the rows of several, on the cluster of the first. Each but the last must leave master serving. */
export function inSequence(setUp: SetUpId, ...ids: readonly string[]): Scenario {
  const chosen = ids.flatMap((id) => SCENARIOS.filter((scenario) => scenario.id === id));
  if (chosen.length !== ids.length) throw new Error(`not all of these are scenarios: ${ids.join(", ")}`);
  return {
    ...chosen[0],
    id: ids.join(", "),
    rows: chosen.flatMap(({ rows }) => rows),
    setUps: [setUp],
  };
}
