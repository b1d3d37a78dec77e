// Makes vitest start the test files that take longest first, so that the workers finish at about the same time. By default vitest sorts by the size
// of a file, which has little to do with the duration of its tests.
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Files that take much longer than the others that run with them, the longest first. */
export const LONG: readonly string[] = [
  "test/src/interop/systole-on-master.lab.test.ts",
  "test/src/interop/heartbeat-on-master.lab.test.ts",
  "test/src/interop/client-api.lab.test.ts",
  "test/src/interop/bad-company.lab.test.ts",
  "test/src/interop/keys.lab.test.ts",
  "test/src/lab/planned-changes.lab.test.ts",
  "test/src/lab/cts-plain.lab.test.ts",
  "test/src/lab/cts-fenced.lab.test.ts",
  "plugins/agent-ipaddr/src/planned-move.lab.test.ts",
  "test/src/gate/readme.lab.test.ts",
  "test/src/gate/planned-changes.lab.test.ts",
  "test/src/gate/machine.lab.test.ts",
  "test/src/gate/daemon.lab.test.ts",
  "test/src/gate/update.lab.test.ts",
  "test/src/sim/found.sim.test.ts",
  "test/src/interop/gate.lab.test.ts",
  "test/src/released/stored-data.lab.test.ts",
  "test/src/gate/installed.lab.test.ts",
  "sdk/src/testkit/wrong/contracts.test.ts",
  "daemon/src/features/simulate/simulate.sim.test.ts",
  "plugins/agent-function/src/function-agent.test.ts",
  "daemon/src/features/explain/explanation.sim.test.ts",
];

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // oxlint-disable-next-line unicorn/no-array-sort -- a method of vitest, not of an array
    return (await super.sort(files)).toSorted((one, other) => rankOf(one) - rankOf(other));
  }
}

/** The position of a file in `LONG`. Other files come after all of them. */
function rankOf({ moduleId }: TestSpecification): number {
  const index = LONG.findIndex((name) => moduleId.endsWith(`/${name}`));
  return index === -1 ? LONG.length : index;
}
