// `npm run bench:rest`: what the serving node's daemon costs while nothing happens, beside the last release in the same minute.
// Usage: node rest.js [nginx|postgresql]...
import { readdirSync, readFileSync } from "node:fs";
import { NativeLab } from "../databases/native-lab.js";
import { Lab, type LabOptions } from "../lab-kit/lab.js";
import { WEB } from "../lab-kit/machine-files.js";

import { pause } from "../lab-kit/wait.js";
import { programAt, releasedLauncher } from "../released/released-program.js";
import { alignColumns } from "./comparison.js";

const SETTLE_MS = 90_000;
const MEASURE_MS = 60_000;
const TICK_MS = 10;

async function openCluster(service: string, options: LabOptions): Promise<Lab> {
  if (service === "postgresql") return (await NativeLab.open(options)).lab;
  return Lab.open({ ...options, init: ["--address", WEB, "--service", service] });
}

/** Adds a figure of the daemon to those of its helpers, such as the guard. */
function sumOf(lab: Lab, figureIn: (directory: string) => number): number {
  return lab
    .node("alpha")
    .host.processes()
    .filter(
      ({ commandLine }) => commandLine.startsWith(process.execPath) || commandLine.startsWith("systole"),
    )
    .reduce((sum, { pid }) => sum + figureIn(`/proc/${pid}`), 0);
}

/** The processor time of all threads, and of the programs that the process has run. */
function usedMs(directory: string): number {
  const children = readFileSync(`${directory}/stat`, "utf8").split(") ")[1]?.split(" ").slice(13, 15) ?? [];
  const threadsMs = readdirSync(`${directory}/task`).map(
    (id) => Number.parseInt(readFileSync(`${directory}/task/${id}/schedstat`, "utf8"), 10) / 1e6,
  );
  return [...threadsMs, ...children.map((ticks) => Number(ticks) * TICK_MS)].reduce((sum, ms) => sum + ms);
}

function ownMb(directory: string): number {
  return Number(/Private_Dirty: +(\d+)/u.exec(readFileSync(`${directory}/smaps_rollup`, "utf8"))?.[1]) / 1024;
}

async function measure(lab: Lab): Promise<string> {
  await pause(SETTLE_MS);
  const beforeMs = sumOf(lab, usedMs);
  await pause(MEASURE_MS);
  const share = (sumOf(lab, usedMs) - beforeMs) / MEASURE_MS;
  return `${(100 * share).toFixed(2)} % of a core, ${sumOf(lab, ownMb).toFixed(0)} MB`;
}

const launcher = await releasedLauncher("1.2.0");
const versions: readonly LabOptions[] = [
  {},
  { launcher, programs: [programAt(launcher)], carriesFragments: true },
];
const rows = [["", "this version", "1.2.0"]];
for (const service of process.argv.length > 2 ? process.argv.slice(2) : ["nginx", "postgresql"]) {
  const labs: Lab[] = [];
  try {
    for (const options of versions) labs.push(await openCluster(service, options));
    rows.push([service, ...(await Promise.all(labs.map(measure)))]);
  } finally {
    for (const lab of labs) await lab.close();
  }
}
process.stdout.write(`${alignColumns(rows)}\n`);
