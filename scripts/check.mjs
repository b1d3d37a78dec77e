// `npm run check`: runs the static checks and the unit tests, two at a time, and shows the output of those that fail.
// Usage: node scripts/check.mjs [name ...]
import { existsSync } from "node:fs";
import { root, step } from "./tests/run.mjs";

const IMPORTING = "core/src sdk/src witness/src sim/src plugins daemon/src program/src test/src examples";
/** The longest first, so that the short ones run beside it. */
const CHECKS = new Map(
  Object.entries({
    unit: "node scripts/test.mjs unit",
    layers: `node --max-semi-space-size=64 --no-turbo-inlining node_modules/.bin/depcruise ${IMPORTING} --config .dependency-cruiser.cjs --cache`,
    api: "node scripts/api.mjs --check",
    lint: "node_modules/.bin/oxlint",
    format: "node_modules/.bin/oxfmt --check .",
  }),
);
const ALL = ["types", ...CHECKS.keys()];

const names = process.argv.length > 2 ? process.argv.slice(2) : ALL;
const unknown = names.filter((name) => !ALL.includes(name));
if (unknown.length > 0) {
  console.error(`Unknown check: ${unknown.join(", ")}. Use one or more of: ${ALL.join(", ")}.`);
  process.exit(64);
}
if (!existsSync(`${root}node_modules/.bin/tsc`)) {
  console.error("The npm packages are not installed. Run `npm run setup` first.");
  process.exit(78);
}
// Other checks read the compiler's output.
if (names.includes("types")) await step("types", "node_modules/.bin/tsc -b");
const waiting = CHECKS.entries();
const work = async () => {
  for (const [name, command] of waiting) if (names.includes(name)) await step(name, command);
};
await Promise.all([work(), work()]);
