// A reporter for vitest that records each file as soon as it ends, so that an interrupted `npm run verify` loses only the files that were running.
import { record } from "./results.mjs";

/** @import { TestModule } from "vitest/node" */

export default class {
  /** @type {(module: TestModule) => void} */
  onTestModuleEnd(module) {
    const tests = (state) => [...module.children.allTests(state)];
    const [failed] = tests("failed");
    const [skipped] = [...tests("skipped"), ...tests("pending")];
    if (module.state() === "failed") {
      const suites = [module, ...module.children.allSuites()];
      const [error] = failed?.result().errors ?? suites.flatMap((suite) => suite.errors());
      const where = failed?.fullName ?? "outside its tests";
      recordFile(module, "red", `${where}: ${error?.message}\n${error?.diff ?? ""}`);
    } else if (skipped === undefined && module.state() === "passed") recordFile(module, "green");
    else recordFile(module, "skipped", skipped?.fullName);
  }

  /**
   * An unhandled error fails the file in which it happened, or all files if that is unknown.
   * @type {(modules: readonly TestModule[], errors: readonly { message: string, VITEST_TEST_PATH?: string }[]) => void}
   */
  onTestRunEnd(modules, errors) {
    for (const { message, VITEST_TEST_PATH: path } of errors) {
      const guilty = modules.filter(({ moduleId }) => moduleId === path);
      for (const module of guilty.length > 0 ? guilty : modules)
        recordFile(module, "red", `unhandled error: ${message}`);
    }
  }
}

/** @type {(module: TestModule, state: "green" | "red" | "skipped", detail?: string) => void} */
function recordFile(module, state, detail) {
  const seconds = module.diagnostic().duration / 1000;
  record({
    item: module.relativeModuleId,
    tree: process.env.SYSTOLE_VERIFY_TREE,
    state,
    seconds,
    detail: detail?.slice(0, 30_000),
  });
}
