// Makes a project of each part in scripts/tests/parts.mjs, with the settings of its kind. Tests import the source, so that they never run
// against an old build. Labs run `dist`, as users do.
import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { type Part, PARTS, patternsOf } from "./scripts/tests/parts.mjs";

// Not `import`: it would reach Node too, which then gives a package that is required the module that is imported.
const FROM_SOURCE = ["@systole/source", "node"];

/** Almost everything that an engine allocates is garbage a moment later, and the other cores are busy. */
const COMPUTING = ["--max-semi-space-size=64", "--single-threaded-gc"];
/** Optimizing the code of a short test takes longer than running it. */
const SHORT = ["--max-optimized-bytecode-size=300", "--no-turbo-inlining"];
/** The time to start a program grows with the memory of the process that starts it. */
const SPAWNING = ["--max-semi-space-size=8", "--single-threaded-gc"];

type Settings = TestProjectInlineConfiguration["test"];

const setupFiles = ["test/src/end-with-runner.ts", "test/src/no-stray-signals.ts"];

const KINDS: Record<Part["kind"], Settings> = {
  unit: {
    execArgv: [...COMPUTING, ...SHORT],
    setupFiles: ["test/src/seeded-properties.ts"],
    maxWorkers: availableParallelism(),
    maxConcurrency: 40,
  },
  simulated: {
    execArgv: COMPUTING,
    maxWorkers: availableParallelism(),
    // After the unit tests, some of which have real timers and should end before the labs begin.
    sequence: { groupOrder: 3 },
    // These tests have a low priority beside labs.
    testTimeout: 900_000,
    hookTimeout: 900_000,
    server: { deps: { external: [/\/dist\//] } },
  },
  lab: {
    setupFiles,
    // A lab waits for about half of its time. More labs at once would delay each other's heartbeats.
    maxWorkers: availableParallelism() + 1,
    sequence: { groupOrder: 2 },
    execArgv: [...SPAWNING, ...SHORT],
    // The table of docs/explanation/safety.md keeps the machine busy for two minutes.
    env: { SAFETY_BUSY_SECONDS: process.env.SAFETY_BUSY_SECONDS ?? "10" },
    testTimeout: 240_000,
    hookTimeout: 120_000,
  },
  // These run alone, before the labs. A machine that is starved is rightly taken for dead, or reset by its watchdog.
  machine: {
    setupFiles,
    maxWorkers: 1,
    sequence: { groupOrder: 1 },
    testTimeout: 900_000,
    hookTimeout: 600_000,
  },
};

function project(part: Part): TestProjectInlineConfiguration {
  // Node.js loads the built packages for the simulator, because vitest's loader slows down each call from one module to another.
  const conditions = part.kind === "simulated" ? ["node"] : FROM_SOURCE;
  return {
    resolve: { conditions },
    ssr: { resolve: { conditions, externalConditions: conditions } },
    oxc: { decorator: { legacy: true, emitDecoratorMetadata: false } },
    test: {
      name: part.name,
      ...patternsOf(part),
      tags: [{ name: "soak", description: "Left to `npm run soak`." }],
      // The files of a worker share the modules that they import, because loading them takes longer than most tests.
      isolate: false,
      // These limits end what hangs. A busy machine takes its time.
      testTimeout: 120_000,
      expect: { poll: { timeout: 30_000 } },
      ...KINDS[part.kind],
      ...(part.name === "interop" && { globalSetup: ["test/src/interop/act-records.ts"] }),
    },
  };
}

export default defineConfig({ test: { slowTestThreshold: 10_000, projects: PARTS.map(project) } });
