// `npm run bench:commands` times the everyday commands, and the first view of the web UI, on three nodes of `init` and `join`. Processor time is that of
// the command and of all nodes while it runs. Usage: node commands.js [--groups N,...] [--rounds N] [--launcher PATH]
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { startWeb } from "../lab-kit/lab-web.js";
import { Lab } from "../lab-kit/lab.js";
import { MARK_SCRIPT, THREE, WEB } from "../lab-kit/machine-files.js";
import { manyGroups } from "../lab-kit/many-groups.js";
import { openBrowser } from "../lab-kit/page-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";

/** Each round leaves the cluster as it has found it, except for the edit that `apply` gets. */
const COMMANDS = [
  "status",
  "explain web",
  "history",
  "events",
  "doctor",
  "check",
  "plan",
  "apply",
  "config history",
  "add --yes --group more --address 10.10.180.29",
  "remove --yes more",
  "move web bravo",
  "move web alpha",
  "restart web",
  "node standby charlie",
  "node online charlie",
  "maintenance on",
  "maintenance off",
];
const FIRST_VIEW = "first view of the web UI";
const TICKS_PER_SECOND = 100;
/** What the daemons still do after a command must not count for the next one. */
const BETWEEN_MS = 1000;

interface Times {
  readonly wallS: number;
  readonly cpuS: number;
}

async function measure(groups: number, rounds: number, launcher: string): Promise<Map<string, Times[]>> {
  const web = `groups:\n  web: { resources: [${WEB}] }`;
  const apply = groups === 1 ? web : manyGroups(THREE, groups - 1).replace("groups:", web);
  const lab = await Lab.open({ files: [MARK_SCRIPT], apply, launcher });
  const times = new Map<string, Times[]>();
  const timed = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    await pause(BETWEEN_MS);
    const [sinceMs, before] = [monotonicMs(), cpuSecondsOf(lab)];
    await work();
    const taken = { wallS: (monotonicMs() - sinceMs) / 1000, cpuS: cpuSecondsOf(lab) - before };
    times.getOrInsert(name, []).push(taken);
  };
  try {
    const server = await startWeb(lab.node("charlie"));
    lab.onClose(server.close);
    for (let round = 1; round <= rounds; round += 1) {
      for (const line of COMMANDS) {
        if (line === "plan") editConfiguration(lab.node("alpha"), `defaults: { failure-timeout: ${round}h }`);
        // These two exit with 2 for what they find.
        await timed(line, () =>
          lab[["doctor", "plan"].includes(line) ? "run" : "systole"]("alpha", ...line.split(" ")),
        );
      }
      const { page, close } = await openBrowser();
      await timed(FIRST_VIEW, async () => {
        await page.goto(server.url);
        await page.getByRole("heading", { name: / (is|are) served\.$/ }).waitFor();
      }).finally(close);
    }
    return times;
  } finally {
    await lab.close();
  }
}

/** Of the processes of all nodes, and of the children that they and this process have waited for. Commands are such children. */
function cpuSecondsOf({ nodes }: Lab): number {
  const ofNodes = nodes.flatMap(({ host }) => host.processes()).flatMap(({ pid }) => ticksOf(pid));
  return [...ofNodes, ...ticksOf(process.pid).slice(2)].reduce((sum, one) => sum + one) / TICKS_PER_SECOND;
}

/** User and system time of a process, and then of its children. Empty: it has just ended. */
function ticksOf(pid: number): readonly number[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    return stat
      .slice(stat.lastIndexOf(") ") + 2)
      .split(" ")
      .slice(11, 15)
      .map(Number);
  } catch {
    return [];
  }
}

function medianOf(all: readonly Times[] = [], key: keyof Times): string {
  const sorted = all.map((one) => one[key]).toSorted((one, other) => one - other);
  return sorted[Math.floor(sorted.length / 2)]?.toFixed(2) ?? "";
}

const { values } = parseArgs({
  options: {
    groups: { type: "string", default: "1,100" },
    rounds: { type: "string", default: "3" },
    launcher: { type: "string", default: LAUNCHER },
  },
});
const sizes = values.groups.split(",").map(Number);
const results: Map<string, Times[]>[] = [];
for (const groups of sizes) results.push(await measure(groups, Number(values.rounds), values.launcher));
const rows = [
  ["seconds", ...sizes.flatMap((groups) => [`wall, ${groups} groups`, "processor"])],
  ["---", ...sizes.flatMap(() => ["---", "---"])],
  ...[...COMMANDS, FIRST_VIEW].map((name) => [
    name,
    ...results.flatMap((times) => [medianOf(times.get(name), "wallS"), medianOf(times.get(name), "cpuS")]),
  ]),
];
process.stdout.write(rows.map((cells) => `| ${cells.join(" | ")} |\n`).join(""));
