// A reporter for vitest that writes what the runner of a job needs to the file $SYSTOLE_REPORT.
import { writeFileSync } from "node:fs";

/** @import { TestModule } from "vitest/node" */
/** A test that is expected to fail, and does, is a known fault. @typedef {{ name: string, seconds: number, state: "passed" | "failed" | "skipped" | "known fault" }} TestResult */

export default class {
  /** vitest has listed all folders to find the tests, which makes no folder their input: see in-copy.sh. */
  onTestRunStart() {
    if (process.env.SYSTOLE_BEGUN !== undefined) writeFileSync(process.env.SYSTOLE_BEGUN, "begun");
  }

  /** @type {(modules: readonly TestModule[]) => void} */
  onTestRunEnd(modules) {
    /** @type {readonly TestResult[]} */
    const tests = modules.flatMap((module) =>
      [...module.children.allTests()].map((test) => {
        const state = test.result().state.replace("pending", "skipped");
        return {
          name: `${module.relativeModuleId} > ${test.fullName}`,
          seconds: Math.round(test.diagnostic()?.duration ?? 0) / 1000,
          state: state === "passed" && test.options.fails === true ? "known fault" : state,
        };
      }),
    );
    writeFileSync(process.env.SYSTOLE_REPORT, JSON.stringify(tests));
  }
}
