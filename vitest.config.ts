// Defines the four kinds of test: unit, simulated, lab and machine. scripts/tests/parts.mjs divides their files into parts. Tests import the source, so that
// they never run against an old build. Labs run `dist`, as users do.
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { LongestFirst } from "./test/src/longest-first.js";

// Not `import`: it would reach Node too, which then gives a package that is required the module that is imported.
const FROM_SOURCE = ["@systole/source", "node"];

/** Almost everything that an engine allocates is garbage a moment later, and the other cores are busy. */
const COMPUTING = ["--max-semi-space-size=64", "--single-threaded-gc"];
/** Optimizing the code of a short test takes longer than running it. */
const SHORT = ["--max-optimized-bytecode-size=300", "--no-turbo-inlining"];
/** The time to start a program grows with the memory of the process that starts it. */
const SPAWNING = ["--max-semi-space-size=8", "--single-threaded-gc"];

const setupFiles = ["test/src/end-with-runner.ts", "test/src/no-stray-signals.ts"];

function kind(
  suffix: string,
  test: TestProjectInlineConfiguration["test"],
  conditions = FROM_SOURCE,
): TestProjectInlineConfiguration {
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
    projects: [
      kind(".test.ts", {
        name: "unit",
        exclude: ["**/*.{sim,lab,machine}.test.ts"],
        execArgv: [...COMPUTING, ...SHORT],
        setupFiles: ["test/src/seeded-properties.ts"],
        maxConcurrency: 40,
      }),
      // Node.js loads the built packages itself, because vitest's loader slows down each call from one module to another.
      kind(
        ".sim.test.ts",
        // These tests have a low priority beside labs.
        {
          name: "simulated",
          execArgv: COMPUTING,
          testTimeout: 900_000,
          hookTimeout: 900_000,
          server: { deps: { external: [/\/dist\//] } },
        },
        ["node"],
      ),
      kind(".lab.test.ts", {
        name: "lab",
        setupFiles,
        execArgv: [...SPAWNING, ...SHORT],
        // The table of docs/safety.md keeps the machine busy for two minutes.
        env: { SAFETY_BUSY_SECONDS: process.env.SAFETY_BUSY_SECONDS ?? "10" },
        globalSetup: ["test/src/interop/act-records.ts"],
        testTimeout: 240_000,
        hookTimeout: 120_000,
      }),
      kind(".machine.test.ts", { name: "machine", setupFiles, testTimeout: 900_000, hookTimeout: 600_000 }),
    ],
  },
});
