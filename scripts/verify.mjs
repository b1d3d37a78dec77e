// `npm run verify`: runs every test that is not yet green on this tree, and prints the state of all.
import { existsSync } from "node:fs";
import { itemsOf, PARTS, vitestCommand } from "./tests/parts.mjs";
import { currentTree, record, resultsFor } from "./tests/results.mjs";
import { root, run } from "./tests/run.mjs";

/** @import { Part } from "./tests/parts.mjs" */

const USAGE = `Usage: npm run verify -- [--status] [--unproven] [PART ...]
  --status    run nothing
  --unproven  also leave out the tests whose last run was green on another tree
Parts: ${PARTS.map(({ name }) => name).join(", ")}. The exit code is 0 if the parts are green on this tree.`;

/** @type {(part: Part, trustsOtherTrees: boolean) => Promise<void>} */
async function verify(part, trustsOtherTrees) {
  const tree = currentTree();
  const results = resultsFor(tree, part);
  const isGreen = (result) => result?.state === "green" && (trustsOtherTrees || result.tree === tree);
  const items = itemsOf(part).filter((item) => !isGreen(results.get(item)));
  if (items.length === 0) return;
  console.log(`\n════ ${part.name}: ${items.length} of ${itemsOf(part).length} to run`);
  if (!(await run(part.needs)).ok)
    return console.error(`${part.name} was not run, because this failed: ${part.needs}`);
  if (part.optional !== undefined) await run(part.optional);
  if (part.commands === undefined) {
    const options = ["--reporter=default", "--reporter=./scripts/tests/reporter.mjs"];
    await run(vitestCommand(part, items, options), { env: { SYSTOLE_VERIFY_TREE: tree } });
    return;
  }
  for (const item of items) {
    const { ok, seconds } = await run(item);
    record({ item, tree, state: ok ? "green" : "red", seconds });
  }
}

/**
 * Prints the state of the parts, and returns whether they are green.
 * @type {(parts: readonly Part[]) => boolean}
 */
function printStatus(parts) {
  const tree = currentTree();
  const all = [];
  const row = (name, cells, last) =>
    console.log(
      `${name.padEnd(10)}${cells.map((cell) => `${cell}`.padStart(9)).join("")}  ${last}`.trimEnd(),
    );
  const count = (some, wanted) => some.filter(({ state }) => state === wanted).length;
  console.log(`Test files and commands on tree ${tree.slice(0, 8)}:`);
  row("PART", ["GREEN", "RED", "NOT RUN"], "LAST RUN ON ANOTHER TREE");
  for (const part of parts) {
    const items = itemsOf(part);
    const results = resultsFor(tree, part);
    all.push(...items.map((item) => results.get(item)));
    const known = items.flatMap((item) => results.get(item) ?? []);
    const [here, elsewhere] = [true, false].map((isHere) =>
      known.filter((one) => (one.tree === tree) === isHere),
    );
    const [green, red] = [count(here, "green"), count(here, "red")];
    const earlier = [...new Set(elsewhere.map(({ state }) => state))]
      .toSorted()
      .map((state) => `${count(elsewhere, state)} ${state}`);
    row(part.name, [green, red, items.length - green - red], earlier.join(", "));
  }
  for (const { item, state, detail, tree: ranOn } of all.filter(
    (one) => one !== undefined && one.state !== "green",
  )) {
    console.log(`${state}${ranOn === tree ? "" : " on another tree"}: ${item}`);
    if (detail !== undefined) console.log(`    ${detail.split("\n")[0].slice(0, 200)}`);
  }
  return all.every((one) => one?.state === "green" && one.tree === tree);
}

/** @type {(args: readonly string[]) => Promise<number>} */
async function main(args) {
  const names = args.filter((arg) => !["--status", "--unproven"].includes(arg));
  const unknown = names.find((name) => !PARTS.some((part) => part.name === name));
  if (unknown !== undefined) {
    console.error(unknown === "--help" ? USAGE : `There is no part or option ${unknown}.\n${USAGE}`);
    return unknown === "--help" ? 0 : 64;
  }
  process.chdir(root);
  if (!existsSync(".git")) {
    console.error(
      "verify needs the history, to build the releases and to tell trees apart. Run it in a git clone.",
    );
    return 78;
  }
  // npm keeps the options that stand before `--` for itself, and passes them on in the environment.
  const has = (option) => args.includes(`--${option}`) || process.env[`npm_config_${option}`] === "true";
  const parts = PARTS.filter(({ name }) => names.length === 0 || names.includes(name));
  if (!has("status")) for (const part of parts) await verify(part, has("unproven"));
  return printStatus(parts) ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
