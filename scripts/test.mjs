// Runs a set of tests, one part after the other, and continues after a part that fails.
// Usage: node scripts/test.mjs gate | all       CONTRIBUTING.md describes the parts
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));

/** The parts of each set: scripts in package.json with their arguments. */
const SETS = {
  gate: [
    "setup -- --interop",
    "package",
    "check",
    "test:simulated",
    "test:gate",
    "sim -- --seeds 40 --fresh 20",
    "sim -- --agreement --seeds 20 --fresh 10",
  ],
  all: [
    "setup -- --comparison",
    "package",
    "check",
    "test:simulated",
    "test:real",
    "test:long",
    "sim -- --seeds 500 --fresh 100",
    "sim -- --seeds 24 --placed",
    "sim -- --agreement --seeds 200 --fresh 100",
    "sim -- --seeds 100 --watchdog",
    "test:hosts",
    "test:lab",
    "test:databases",
    "test:safety",
    "test:interop",
    "test:released",
  ],
};

let running;

/** Resolves with the exit status of `npm run SCRIPT`. */
function run(script) {
  const npm = process.env.npm_execpath;
  const [command, ...first] = npm?.endsWith(".js") ? [process.execPath, npm] : ["npm"];
  const args = [...first, "run", "--silent", ...script.split(" ")];
  return new Promise((resolve) => {
    running = spawn(command, args, { cwd: root, stdio: "inherit" });
    running.on("error", ({ message }) => {
      console.error(`npm could not be started: ${message}`);
      resolve(1);
    });
    running.on("close", (status) => resolve(status ?? 1));
  });
}

async function main(set) {
  const parts = SETS[set];
  if (parts === undefined) {
    console.error(`Unknown set of tests: ${set}. Use one of: ${Object.keys(SETS).join(", ")}.`);
    return 64;
  }
  const startedMs = performance.now();
  const rows = [];
  for (const part of parts) {
    console.log(`\n════ npm run ${part}`);
    const partStartedMs = performance.now();
    const status = await run(part);
    rows.push({ part, status, seconds: (performance.now() - partStartedMs) / 1000 });
    // Stops after Ctrl-C, and if the setup has failed.
    if (process.exitCode !== undefined || (status !== 0 && part.startsWith("setup"))) break;
  }
  console.log("");
  for (const { part, status, seconds } of [
    ...rows,
    { part: "total", status: 0, seconds: (performance.now() - startedMs) / 1000 },
  ])
    console.log(
      `  ${part.padEnd(32)} ${status === 0 ? "     " : "FAILS"} ${seconds.toFixed(0).padStart(5)} s`,
    );
  return rows.every(({ status }) => status === 0) ? 0 : 1;
}

for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, () => {
    process.exitCode = 130;
    running?.kill(signal);
  });
const status = await main(process.argv[2] ?? "gate");
process.exitCode ??= status;
