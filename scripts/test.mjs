// `npm test`, and `npm run test:PART`.
// Usage: node scripts/test.mjs [PART[,PART] [part of a file name ...] [option of vitest ...]]
import { availableParallelism } from "node:os";
import { GATE, itemsOf, PARTS, vitestCommand } from "./tests/parts.mjs";
import { run, step } from "./tests/run.mjs";

const parts = new Map([...PARTS, GATE].filter(({ commands }) => !commands).map((part) => [part.name, part]));

/** @type {(name: string, ...options: string[]) => string[]} */
const commandOf = (name, ...options) => vitestCommand(parts.get(name), itemsOf(parts.get(name)), options);

/** Labs and Debian's installer mostly wait, so the simulator computes beside them. */
async function runGate() {
  console.log("Installing, building and testing. Each step prints a line when it ends.");
  const installed = step("Debian's programs", "node scripts/setup.mjs --interop --no-build");
  if (!(await step("build", "node scripts/setup.mjs"))) return;
  const others = async () => {
    await step("package", "node scripts/package.mjs");
    await step("unit", commandOf("unit"));
    await Promise.all([
      installed.then((ok) => ok && step("labs", commandOf("gate"))),
      step("static checks", "nice -n 19 node scripts/check.mjs layers api lint format"),
    ]);
  };
  // Half of the cores, because each further worker spends half a minute on optimizing the engine.
  const workers = `--maxWorkers=${Math.ceil(availableParallelism() / 2)}`;
  await Promise.all([others(), step("simulated", commandOf("simulated", workers))]);
  console.log(`${process.exitCode ? "Failed" : "Passed"} in ${process.uptime().toFixed(0)} s.`);
}

/** @type {(names: readonly string[], args: readonly string[]) => Promise<void>} */
async function runParts(names, args) {
  if (!names.every((name) => parts.has(name)))
    refuse(`Unknown part: ${names}. Use one of: ${[...parts.keys()].join(", ")}.`);
  for (const needs of new Set(names.map((name) => parts.get(name).needs)))
    if (!(await run(needs)).ok) process.exit(1);
  const { parseCLI } = await import("vitest/node");
  const { filter } = parseCLI(["vitest", "run", ...args]);
  const options = args.filter((arg) => !filter.includes(arg));
  const filesOf = (part) =>
    itemsOf(part).filter((file) => filter.length === 0 || filter.some((text) => file.includes(text)));
  const chosen = names.map((name) => parts.get(name)).filter((part) => filesOf(part).length > 0);
  if (chosen.length === 0) refuse(`No test file of ${names} has ${filter.join(" or ")} in its path.`);
  for (const part of chosen)
    if (!(await run(vitestCommand(part, filesOf(part), options))).ok) process.exitCode = 1;
}

/** @type {(message: string) => never} */
function refuse(message) {
  console.error(message);
  process.exit(64);
}

const [names, ...args] = process.argv.slice(2);
await (names === undefined ? runGate() : runParts(names.split(","), args));
