// `npm run soak`: looks for new faults. Draws one search after the other, each with a new seed, until its time is over.
import { randomInt } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { write } from "./package-tools.mjs";
import { PARTS, patternsOf } from "./tests/parts.mjs";
import { root, run } from "./tests/run.mjs";

/** A search is a shell command, in which SEED stands for the seed. */
const SIMULATOR = [
  "",
  "--init",
  "--mixed",
  "--placed",
  "--watchdog",
  "--agreement",
  "--forecast",
  "--daemons",
].map((kind) => `npm run sim -- --from SEED --seeds 40 ${kind}`.trim());
const FUZZER = "npm run fuzz -- --minutes 1 --seed SEED";
/** A test file has something new to try if it has tests that are tagged soak, or makes random choices. */
const HAS_MORE = /@module-tag soak|"soak"|\/(soak|seeds)\.js"|from "fast-check"/;

const testFiles = PARTS.flatMap((part) => {
  const { include, exclude } = patternsOf(part);
  return globSync(include, { cwd: root, exclude })
    .filter((file) => HAS_MORE.test(readFileSync(root + file, "utf8")))
    .map((file) => `SYSTOLE_SEEDS=SEED npm run test:${part.name} -- --soak ${file}`);
});

const USAGE = `Usage: npm run soak -- [--minutes N] [--list] [WORD ...]
  --minutes N  begin new searches for so long (default 10)
  --list       print the searches, and run none
  WORD         draw only the searches that have one of these words
The exit code is 1 if a search has found a fault.`;

const { values, positionals: words } = parseArgs({ options: { minutes: { type: "string" } }, strict: false });
const { minutes = "10", list, ...unknown } = values;
const searches = [...SIMULATOR, FUZZER, ...testFiles].filter(
  (search) => words.length === 0 || words.some((word) => search.includes(word)),
);
if (minutes === true || !(Number(minutes) > 0) || Object.keys(unknown).length > 0 || searches.length === 0) {
  console.error(
    searches.length === 0 ? `No search has ${words.join(" or ")} in its command.\n${USAGE}` : USAGE,
  );
  process.exit(unknown.help ? 0 : 64);
}
if (list) {
  console.log(searches.join("\n"));
  process.exit(0);
}

const finds = [];
/** No search is drawn again before all others have run. */
const waiting = [];
do {
  if (waiting.length === 0) waiting.push(...searches);
  const [search] = waiting.splice(randomInt(waiting.length), 1);
  const seed = randomInt(1_000_000, 2_000_000_000);
  const command = search.replace(/\bSEED\b/, seed);
  console.log(command);
  let output = "";
  if (await run(command, (text) => (output += text))) continue;
  const log = `build/soak/${seed}.log`;
  write(root + log, output);
  finds.push(`${command}   # ${log}`);
  console.log(`  FAILS: see ${log}`);
} while (process.uptime() < Number(minutes) * 60);

console.log(
  finds.length === 0
    ? "\nNo search has failed."
    : `\nRepeat each failure with its command:\n${finds.join("\n")}`,
);
process.exitCode = finds.length === 0 ? 0 : 1;
