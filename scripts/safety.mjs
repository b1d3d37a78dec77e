// `npm run test:safety`: runs the faults in docs/safety.md as tests on Systole. With --table, --markdown or --json, measures them with heartbeat and
// keepalived too and prints the figures; test/src/lab/safety/table.ts has further options.
import { run } from "./tests/run.mjs";

const args = process.argv.slice(2);
const isTable = args.some((one) => ["--table", "--markdown", "--json"].includes(one));
if (isTable && !(await run("node scripts/setup.mjs --comparison --quiet")).ok) process.exit(1);
const script = isTable ? ["test/dist/lab/safety/table.js"] : ["scripts/test.mjs", "safety,busy"];
process.exitCode = (await run([process.execPath, ...script, ...args])).ok ? 0 : 1;
