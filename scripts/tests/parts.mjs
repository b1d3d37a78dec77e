// Divides all tests into parts, and says what each part needs. `npm run verify` runs every part, and `npm run test:NAME` one.
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { root } from "./run.mjs";

/**
 * @typedef {object} Part
 * @property {string} name
 * @property {string} needs A shell command that installs and builds what the part needs.
 * @property {string} [optional] Installs programs without which a few of its tests are skipped. Only `verify` runs it.
 * @property {RegExp} [files] Its test files, unless an earlier part has them.
 * @property {number} [workers] How many files run at once. Tests that mostly wait get more than there are cores.
 * @property {readonly string[]} [commands] Shell commands, for a part without test files.
 * @property {boolean} [readsEveryFile] Its results do not outlast a change to another test.
 */

const cores = availableParallelism();
const BUILD = "node scripts/setup.mjs --quiet";
const PROGRAMS = `${BUILD} --interop && node scripts/package.mjs`;

/** @type {readonly Part[]} */
export const PARTS = [
  {
    name: "static",
    needs: BUILD,
    readsEveryFile: true,
    commands: ["node scripts/check.mjs types layers api lint format"],
  },
  {
    name: "unit",
    needs: BUILD,
    optional: `${BUILD} --comparison --no-build`,
    files: /(?<!\.(sim|lab|machine))\.test\.ts$/,
    workers: cores + 1,
    readsEveryFile: true,
  },
  { name: "simulated", needs: BUILD, files: /(?<!\.long)\.sim\.test\.ts$/, workers: cores },
  { name: "long", needs: BUILD, files: /\.sim\.test\.ts$/, workers: cores },
  {
    name: "lives",
    needs: BUILD,
    commands: [
      "--init --seeds 300 --fresh 100",
      "--agreement --seeds 200 --fresh 100",
      "--placed --seeds 40 --fresh 20",
      "--seeds 500 --fresh 100",
      "--mixed --seeds 60",
      "--watchdog --seeds 100",
    ].map((options) => `npm run -s sim -- ${options}`),
  },
  { name: "fuzz", needs: BUILD, commands: ["npm run -s fuzz -- --minutes 1"] },
  { name: "real", needs: PROGRAMS, files: /^(?!test\/src\/(?!agents\/)).*\.lab\.test\.ts$/, workers: 4 },
  { name: "hosts", needs: PROGRAMS, files: /^test\/src\/hosts\//, workers: 2 },
  { name: "clouds", needs: PROGRAMS, files: /^test\/src\/clouds\//, workers: 1 },
  { name: "released", needs: PROGRAMS, files: /^test\/src\/released\//, workers: 2 },
  { name: "interop", needs: PROGRAMS, files: /^test\/src\/(interop|placement)\//, workers: 3 },
  // Each of these keeps all cores busy by itself.
  {
    name: "busy",
    needs: PROGRAMS,
    files: /^test\/src\/lab\/(safety\/busy|many-(addresses|groups|nodes)|cts-(plain|fenced))\./,
    workers: 1,
  },
  { name: "safety", needs: PROGRAMS, files: /^test\/src\/lab\/safety\//, workers: 5 },
  { name: "databases", needs: `${BUILD} --databases`, files: /^test\/src\/databases\//, workers: 1 },
  {
    name: "lab",
    needs: `${BUILD} --comparison --databases && node scripts/package.mjs`,
    files: /\.lab\.test\.ts$/,
    // Daemons have a high priority, so more clusters than cores starve each other's agents.
    workers: Math.min(cores, 3),
  },
  {
    name: "systemd",
    needs: `${BUILD} && scripts/prepare-systemd.sh`,
    files: /^test\/src\/systemd\//,
    workers: 1,
  },
  {
    name: "machines",
    needs: `${BUILD} --lab && scripts/prepare-machines.sh`,
    files: /\.machine\.test\.ts$/,
    workers: 1,
  },
  ...[20, 24].map((line) => ({
    name: `node-${line}`,
    needs: `${BUILD} && node scripts/node-runtime.mjs ${line}`,
    readsEveryFile: true,
    commands: [
      `PATH="$(dirname "$(node scripts/node-runtime.mjs ${line})"):$PATH" CI=true node scripts/test.mjs`,
    ],
  })),
];

/**
 * The lab tests of `npm test`. They also belong to their parts above.
 * @type {Part}
 */
export const GATE = { name: "gate", needs: PROGRAMS, workers: 4 };
const GATE_CLUSTERS =
  /^test\/src\/(gate\/|(lab\/(acts|systemd-units)|interop\/gate|released\/(surface|stored-data))\.)/;
const SLOW_PROGRAMS =
  /\/(planned-move|stores|agent-reload|agent-drain|udp-namespaces|ocf-catalogue|packaged)\./;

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
  .filter((file) => file.endsWith(".test.ts"));

/**
 * Returns the commands of a part, or the paths of its test files.
 * @type {(part: Part) => readonly string[]}
 */
export function itemsOf(part) {
  return (
    part.commands ??
    testFiles.filter((file) => {
      const owner = PARTS.find(({ files }) => files?.test(file));
      if (part !== GATE) return owner === part;
      return owner?.name === "real" ? !SLOW_PROGRAMS.test(file) : GATE_CLUSTERS.test(file);
    })
  );
}

/** @type {(part: Part, files: readonly string[], options?: readonly string[]) => string[]} */
export function vitestCommand({ workers }, files, options = []) {
  const limit = options.some((option) => /^--max-?workers/i.test(option)) ? [] : [`--maxWorkers=${workers}`];
  return ["node_modules/.bin/vitest", "run", ...files.map((file) => root + file), ...limit, ...options];
}
