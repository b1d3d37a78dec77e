// Divides all tests into parts and jobs, and says what each needs. A job is one process, and has one result.
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { PRODUCT } from "./inputs.mjs";
import { root } from "./run.mjs";

/**
 * Tests that need the same. A part consists of one or more suites with its name.
 * @typedef {object} Suite
 * @property {string} part
 * @property {RegExp} [files] Its test files, unless an earlier suite has them.
 * @property {Record<string, string>} [commands] Commands by name, for a suite without test files.
 * @property {readonly string[]} needs Shell commands that install and build what it needs, after `BUILD`.
 * @property {readonly string[]} [optional] The same for programs without which a few tests are skipped. Only `verify` runs them.
 * @property {(file: string) => string} [batch] Files with the same answer are one job, because each is shorter than the start of a process.
 * @property {boolean} [computes] Its tests have no real timers, so they can wait for the processor.
 * @property {boolean} [isAlone] Each of its files needs all cores.
 * @property {boolean} [excludesLabs] Only jobs that compute may run beside it.
 * @property {boolean} [inGate] `npm test` runs it.
 * @property {readonly string[]} [inputs] Inputs that reach its tests by other ways than through the files of the checkout.
 * @property {number} [workers] How many of its files `npm run test:PART` runs at once. Default: the number of cores.
 */
/** `name` is that of its file, or else its own. @typedef {Suite & { name: string, command: readonly string[] }} Job */

export const BUILD = "node scripts/setup.mjs --quiet";
export const PROGRAMS = `${BUILD} --no-build --interop`;
const COMPARISON = `${BUILD} --no-build --comparison`;
const DATABASES = `${BUILD} --no-build --databases`;
const TARBALL = "node scripts/package.mjs";
const conda = (name) => `node scripts/conda-${name}.mjs`;

const packaged = (formats) =>
  `node scripts/package-linux.mjs ${formats} --runtime "$(node scripts/node-runtime.mjs)"`;
const SYSTEMD = ["scripts/prepare-systemd.sh", packaged("deb"), "scripts/install-on-disks.sh"];

const IMPORTING = "core/src sdk/src witness/src sim/src plugins daemon/src test/src examples";
export const STATIC_CHECKS = {
  layers: `node --max-semi-space-size=64 --no-turbo-inlining node_modules/.bin/depcruise ${IMPORTING} --config .dependency-cruiser.cjs`,
  api: "node scripts/api.mjs --check",
  lint: "node_modules/.bin/oxlint",
  format: "node_modules/.bin/oxfmt --check .",
};

/** The seeds from 1 to `last` of a kind of simulated lives, in jobs of `each`. */
const lives = (kind, last, each) =>
  Array.from({ length: last / each }, (_, index) => {
    const seeds = `${kind} --from ${index * each + 1} --seeds ${each}`.trim();
    return [`lives ${seeds}`, `node test/dist/sim/many/index.js --threads 1 ${seeds}`];
  });

/** Files that `npm test` leaves to `verify`, because each takes several seconds. */
const SLOW_UNIT = `wrong/contracts record/random runner/placed-runner.random convert.property fuzz/properties
tidy/regular-expressions unit/cluster-values unit/cloud-addresses unit/cloud-power unit/function-size unit/function-calls
function/function-node src/function-agent web/enable linux/v8-settings status/replication replicas/consequences placement/properties
operate/cost web/web agents/agents apply/plugin-folders src/histories src/random-lives`;
const SLOW_SIMULATED = `sim/watchdog sim/small-pulse sim/warm-standby sim/half-a-cable sim/rest life-as-transcript
placed/notifications placed/attributes placed/maintenance placed/reconfigured placed/operators placed/groups
placed/fence-race sim/planned-handovers sim/obstacles heartbeat-node/mixed agreement/rules simulate/simulate explain/explanation
sim/home-record sim/fencing sim/interrupted-move replication/replication many/lives scenarios/transcripts
sim/found sim/planned-move sim/harmless placed/continued placed/without-quorum`;
const anyOf = (names, suffix) => new RegExp(`/(${names.replaceAll(/\s+/g, "|")})${suffix}$`);

const categoryOf = (file) => /^plugins\/(agent-nginx|agent|fence|net|transport)/.exec(file)?.[1] ?? "others";
const REAL = { part: "real", needs: [PROGRAMS], workers: 4 };
const LAB = { needs: [PROGRAMS, COMPARISON, DATABASES], workers: 2 };

/** @type {readonly Suite[]} */
export const SUITES = [
  { part: "static", commands: STATIC_CHECKS, needs: [], computes: true, inGate: true },
  { part: "unit", files: anyOf(SLOW_UNIT, ".test.ts"), needs: [], batch: () => "slow" },
  {
    part: "unit",
    files: /(?<!\.(sim|lab|machine))\.test\.ts$/,
    needs: [],
    optional: [COMPARISON],
    batch: (file) => /^(core|daemon|test)\//.exec(file)?.[1] ?? "plugins",
    inGate: true,
  },
  {
    part: "simulated",
    files: anyOf(SLOW_SIMULATED, ".sim.test.ts"),
    needs: [],
    batch: (file) => (file.startsWith("daemon/") ? "commands" : "slow"),
    computes: true,
  },
  {
    part: "simulated",
    files: /(?<!\.long)\.sim\.test\.ts$/,
    needs: [],
    // Two halves, because each process spends some seconds on optimizing the engine.
    batch: (file) =>
      /^daemon\/|\/sim\/(many\/|span-|placed\/|agreement\/)/.test(file) ? "lives" : "scenarios",
    computes: true,
    inGate: true,
  },
  // A process needs some seconds to load and optimize the daemon.
  {
    part: "long",
    files: /^test\/src\/daemons\/[^/]*\.sim\./,
    needs: [],
    batch: (file) => (/daemons\/[a-j]/.test(file) ? "daemons a-j" : "daemons k-z"),
    computes: true,
  },
  { part: "long", files: /\.sim\.test\.ts$/, needs: [], computes: true },
  {
    part: "lives",
    commands: Object.fromEntries([
      ...lives("--init", 300, 100),
      ...lives("--agreement", 200, 100),
      ...lives("--forecast", 100, 50),
      ...lives("--daemons", 100, 100),
      ...lives("--placed", 40, 20),
      ...lives("", 500, 125),
      ...lives("--mixed", 60, 60),
      ...lives("--watchdog", 100, 100),
    ]),
    needs: [],
    computes: true,
  },
  {
    ...REAL,
    files: /\/(planned-move|stores|agent-reload|agent-drain|udp-namespaces|ocf-catalogue|packaged)\.lab\./,
  },
  { ...REAL, files: /\/(ocf-agent|unit-agent|account)\.lab\./, batch: () => "in the gate", inGate: true },
  { ...REAL, files: /^(?!test\/src\/(?!agents\/)).*\.lab\./, batch: categoryOf },
  { part: "hosts", files: /^test\/src\/hosts\//, needs: [PROGRAMS, TARBALL] },
  { part: "clouds", files: /^test\/src\/clouds\//, needs: [PROGRAMS, conda("moto")], workers: 1 },
  {
    part: "released",
    files: /^test\/src\/released\/(surface|stored-data)\./,
    needs: [PROGRAMS],
    inGate: true,
  },
  { part: "released", files: /^test\/src\/released\//, needs: [PROGRAMS, DATABASES, conda("seaweedfs")] },
  { part: "interop", files: /^test\/src\/interop\/gate\./, needs: [PROGRAMS], inGate: true, workers: 3 },
  { part: "interop", files: /^test\/src\/(interop|placement)\//, needs: [PROGRAMS], workers: 3 },
  {
    part: "busy",
    files: /^test\/src\/lab\/(safety\/busy|many-(addresses|groups|nodes)|cts-(plain|fenced))\./,
    needs: [PROGRAMS],
    isAlone: true,
    workers: 1,
  },
  { part: "safety", files: /^test\/src\/lab\/safety\//, needs: [PROGRAMS], workers: 5 },
  {
    part: "databases",
    files: /^test\/src\/databases\//,
    needs: [DATABASES, ...["postgresql", "seaweedfs", "moto"].map(conda)],
    workers: 1,
  },
  { part: "lab", files: /^test\/src\/gate\//, needs: [PROGRAMS], inGate: true },
  {
    part: "lab",
    files: /^test\/src\/lab\/debian-/,
    ...LAB,
    needs: [...LAB.needs, packaged("deb")],
    // These pages become man pages.
    inputs: ["docs/service.md", "docs/systole-yaml.md", "docs/ha-cf.md"],
  },
  { part: "lab", files: /\.lab\.test\.ts$/, ...LAB, needs: [...LAB.needs, TARBALL, conda("seaweedfs")] },
  {
    part: "systemd",
    files: /^test\/src\/systemd\/(packages|container)\./,
    needs: [...SYSTEMD, TARBALL, packaged("rpm archive")],
    inputs: [PRODUCT],
    workers: 1,
  },
  { part: "systemd", files: /^test\/src\/systemd\//, needs: SYSTEMD, inputs: [PRODUCT], workers: 1 },
  {
    part: "machines",
    files: /\.machine\.test\.ts$/,
    needs: [PROGRAMS, "scripts/prepare-machines.sh"],
    // A virtual machine reads the checkout without leaving access times.
    inputs: [PRODUCT, "test/src/machines/init"],
    // The daemons of a lab have a higher priority than qemu, and a guest that they starve is rightly reset by its watchdog.
    excludesLabs: true,
    workers: 1,
  },
];

const plugins = readdirSync(`${root}plugins`, { withFileTypes: true }).filter((entry) => entry.isDirectory());
const testFiles = [
  "core",
  "sdk",
  "witness",
  "sim",
  "daemon",
  "test",
  ...plugins.map(({ name }) => `plugins/${name}`),
]
  .flatMap((folder) =>
    readdirSync(`${root}${folder}/src`, { recursive: true }).map((file) => `${folder}/src/${file}`),
  )
  .filter((file) => file.endsWith(".test.ts"))
  .toSorted();

/** @type {(suite: Suite) => readonly string[]} */
export const filesOf = (suite) =>
  testFiles.filter((file) => SUITES.find(({ files }) => files?.test(file)) === suite);

/** The projects of vitest.config.ts by the suffix of their files. Each that is loaded takes half a second. */
const PROJECTS = { sim: "simulated", lab: "lab", machine: "machine" };

/** @type {(files: readonly string[], workers?: number) => string[]} */
export const vitestCommand = (files, workers = availableParallelism()) => [
  "node_modules/.bin/vitest",
  "run",
  ...new Set(files.map((file) => `--project=${PROJECTS[/\.(\w+)\.test\.ts$/.exec(file)?.[1]] ?? "unit"}`)),
  // vitest would take a relative path for a part of longer ones too.
  ...files.map((file) => root + file),
  `--maxWorkers=${workers}`,
];

/** @type {(suite: Suite) => readonly Job[]} */
function jobsOf(suite) {
  const { part, commands, batch } = suite;
  if (commands !== undefined)
    return Object.entries(commands).map(([name, command]) => ({
      ...suite,
      name,
      command: command.split(" "),
    }));
  const nameOf = (file) => (batch === undefined ? file : `${part} ${batch(file)}`);
  const files = filesOf(suite);
  return [...new Set(files.map(nameOf))].map((name) => ({
    ...suite,
    name,
    command: [
      ...vitestCommand(
        files.filter((file) => nameOf(file) === name),
        1,
      ),
      "--reporter=default",
      "--reporter=./scripts/tests/reporter.mjs",
    ],
  }));
}

/** @type {readonly Job[]} */
export const JOBS = SUITES.flatMap(jobsOf);
