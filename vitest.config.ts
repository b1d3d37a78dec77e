// One configuration for all tests. Tests beside the code run from source; the labs run what is built. CONTRIBUTING.md says what is run when.
import { defineConfig } from "vitest/config";
import { LongestFirst } from "./test/src/longest-first.js";

// Not `import`: it would reach Node too, which then gives a package that is required the module that is imported.
const conditions = ["@systole/source", "node"];
const shared = {
  resolve: { conditions },
  ssr: { resolve: { conditions, externalConditions: conditions } },
  oxc: { decorator: { legacy: true, emitDecoratorMetadata: false } },
};

/** `expect.poll` waits for what a busy machine may take long for. */
const patient = { expect: { poll: { timeout: 30_000 } } };

const besideTheCode = ["{core,sdk,witness,sim,daemon}/src", "plugins/*/src"];

/** Tests of whole clusters on a virtual clock. */
const simulated = [
  "{sim/src,test/src/sim,test/src/scenarios}/**/*.test.ts",
  "daemon/src/features/simulate/simulate.test.ts",
  "daemon/src/features/explain/{explain,explanation}.test.ts",
];

/** Left out where they would run together with the project `gate`, so that `npm test` stays under ten minutes. */
const slowBesidePrograms =
  "**/{planned-move,stores,agent-reload,agent-drain,udp-namespaces,ocf-catalogue,packaged}.real.test.ts";

const inOneProcess = {
  // All files of a worker share the modules that they import: most of the time went into loading them again.
  isolate: false,
  // Almost everything that an engine allocates is garbage a moment later.
  execArgv: ["--max-semi-space-size=64"],
  // Ends what hangs; a busy machine takes its time.
  testTimeout: 120_000,
};

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    // Keeps transformed files in node_modules for the next run.
    experimental: { fsModuleCache: true },
    projects: [
      {
        ...shared,
        test: {
          ...patient,
          ...inOneProcess,
          name: "unit",
          include: [
            ...besideTheCode.map((directory) => `${directory}/**/*.test.ts`),
            "test/src/{unit,tidy,placement}/**/*.test.ts",
          ],
          exclude: ["**/*.{real,long}.test.ts", ...simulated],
          // Tests that run at the same time do so because they wait.
          maxConcurrency: 40,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          ...inOneProcess,
          name: "simulated",
          include: simulated,
          exclude: ["**/*.{real,long}.test.ts"],
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // Unit tests too, but the fuzzer's doors keep open what they open until their process ends: each file has one of its own.
          name: "fuzz",
          include: ["test/src/fuzz/**/*.test.ts"],
          testTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // Plugins beside the programs and the kernel that they are for: nginx, etcd, mosquitto, agents of Debian, interfaces.
          name: "real",
          include: [...besideTheCode, "test/src/agents"].map((directory) => `${directory}/**/*.real.test.ts`),
          exclude: process.argv.includes("gate") ? [slowBesidePrograms] : [],
          isolate: false,
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // Simulated clusters by the hundred.
          name: "long",
          include: ["test/src/sim/**/*.long.test.ts", "daemon/src/**/*.long.test.ts"],
          isolate: false,
          testTimeout: 60_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // What `npm test` shows on real hosts.
          name: "gate",
          include: [
            "test/src/{gate,released}/*.gate.ts",
            "test/src/lab/{acts,systemd-units}.lab.ts",
            "test/src/interop/gate.interop.ts",
          ],
          testTimeout: 240_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // What worked with the last release works with this one, and with both in one cluster.
          name: "released",
          include: ["test/src/released/*.{gate,released}.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // Functions where they run: on Node, on the loop of a Lambda runtime, in workerd. Everything on 127.0.0.1.
          name: "hosts",
          include: ["test/src/hosts/**/*.hosts.ts"],
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          name: "databases",
          include: ["test/src/databases/*.databases.ts"],
          testTimeout: 900_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          name: "lab",
          include: ["test/src/lab/**/*.lab.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // Virtual machines with Debian's kernel, on emulated processors.
          name: "machines",
          include: ["test/src/machines/*.machines.ts"],
          testTimeout: 900_000,
          hookTimeout: 600_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // The packages on machines that boot Debian with systemd, and in containers.
          name: "systemd",
          include: ["test/src/systemd/*.systemd.ts"],
          testTimeout: 300_000,
          hookTimeout: 600_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          name: "safety",
          include: ["test/src/lab/safety/*.safety.ts"],
          testTimeout: 240_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          // What keeps the whole machine busy: run when everything else has ended.
          name: "safety-alone",
          include: ["test/src/lab/safety/*.safety-alone.ts"],
          testTimeout: 240_000,
          hookTimeout: 120_000,
        },
      },
      {
        ...shared,
        test: {
          ...patient,
          name: "interop",
          include: ["test/src/{interop,placement}/**/*.interop.ts"],
          globalSetup: ["test/src/interop/act-records.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
    ],
  },
});
