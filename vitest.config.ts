// The four kinds of test, by what they need. scripts/tests/parts.mjs groups their files, and CONTRIBUTING.md says what is run when.
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { LongestFirst } from "./test/src/longest-first.js";

// Not `import`: it would reach Node too, which then gives a package that is required the module that is imported.
const conditions = ["@systole/source", "node"];

/** Almost everything that an engine allocates is garbage a moment later. */
const execArgv = ["--max-semi-space-size=64"];

function kind(suffix: string, test: TestProjectInlineConfiguration["test"]): TestProjectInlineConfiguration {
  return {
    resolve: { conditions },
    ssr: { resolve: { conditions, externalConditions: conditions } },
    oxc: { decorator: { legacy: true, emitDecoratorMetadata: false } },
    test: {
      include: [`{core,sdk,witness,sim,daemon,test,plugins/*}/src/**/*${suffix}`],
      // The files of a worker share the modules that they import, because loading them takes longer than most tests.
      isolate: false,
      // These limits end what hangs. A busy machine takes its time.
      testTimeout: 120_000,
      expect: { poll: { timeout: 30_000 } },
      ...test,
    },
  };
}

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    // Keeps transformed files in node_modules for the next run.
    experimental: { fsModuleCache: true },
    projects: [
      kind(".test.ts", {
        name: "unit",
        exclude: ["**/*.{sim,lab,machine}.test.ts"],
        execArgv,
        maxConcurrency: 40,
      }),
      kind(".sim.test.ts", { name: "simulated", execArgv }),
      kind(".lab.test.ts", {
        name: "lab",
        // The table of docs/safety.md keeps the machine busy for two minutes.
        env: { SAFETY_BUSY_SECONDS: process.env.SAFETY_BUSY_SECONDS ?? "10" },
        globalSetup: ["test/src/interop/act-records.ts"],
        testTimeout: 240_000,
        hookTimeout: 120_000,
      }),
      kind(".machine.test.ts", { name: "machine", testTimeout: 900_000, hookTimeout: 600_000 }),
    ],
  },
});
