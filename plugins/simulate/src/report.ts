// Formats the results of `systole simulate` for the terminal.
import { commandLine } from "@systole/core/command-lines";
import { durationText } from "@systole/core/durations";
import type { Happening } from "@systole/sim";
import { sanitize, paint, type Output } from "@systole/daemon/internal/host";
import type { Findings, WorstSpan } from "./random-lives.js";
import type { Setting } from "./simulated-cluster.js";
import type { Act, GroupEnd, WhatIf } from "./what-if.js";

const TIME_WIDTH = 9;

export function formatLine({ atMs, who, what }: Happening, width: number, output: Output): string {
  const time = `${(atMs / 1000).toFixed(1)} s`.padStart(TIME_WIDTH);
  const sentence = who === "" ? paint(output, "bold", sanitize(what)) : sanitize(what);
  return `${time}  ${sanitize(who).padEnd(width)}  ${sentence}\n`;
}

/** The width of the column with the names of nodes and groups. */
export function widthOf({ scene: { nodes, groups } }: Setting): number {
  return Math.max(...[...nodes, ...groups.map(({ key }) => key)].map((name) => name.length));
}

export function formatSetting({ scene, assumptions }: Setting, output: Output): string {
  const { nodes, groups, keepaliveMs, deadMs } = scene;
  const groupsAndHomes = groups.map(({ key, home }) => `${key} (${home})`).join(", ");
  const lines = assumptions.map((assumption) => `  ${paint(output, "dim", `assumed: ${assumption}`)}\n`);
  return `${nodes.join(", ")} with ${sanitize(groupsAndHomes)}; keepalive ${keepaliveMs / 1000} s, deadtime ${deadMs / 1000} s\n${lines.join("")}\n`;
}

function groupLine({ group, servedBy, why, unservedMs, twiceMs }: GroupEnd, output: Output): string {
  const where =
    servedBy.length === 0
      ? paint(output, "red", "no node")
      : servedBy.map((name) => sanitize(name)).join(" and ");
  const unserved = unservedMs === 0 ? "never unserved" : `not served for ${durationText(unservedMs)}`;
  const twice = twiceMs === 0 ? "" : `, ${paint(output, "red", `split brain for ${durationText(twiceMs)}`)}`;
  const reason = why === undefined || servedBy.length === 0 ? "" : ` (${sanitize(why)})`;
  return `  ${sanitize(group)}  ${where}${reason}; ${unserved}${twice}\n`;
}

function formatAct({ title, lines, groups, settled, tookMs }: Act, width: number, output: Output): string {
  const events = lines.map((line) => formatLine(line, width, output)).join("");
  const state = settled ? "Stable" : "Still not stable";
  const end = `${state} after ${durationText(tookMs)}. The node of each group, and its outage:`;
  return `${paint(output, "bold", title)}\n${events}${end}\n${groups.map((group) => groupLine(group, output)).join("")}`;
}

export function formatWhatIf(
  { start, caveats, bootMs, atFirst, acts, complaint }: WhatIf,
  setting: Setting,
  output: Output,
): string {
  if (complaint !== undefined)
    return `${paint(output, "red", complaint)}, not within ${durationText(bootMs)}\n`;
  const width = widthOf(setting);
  const first = atFirst.map(
    ({ group, servedBy }) => `${sanitize(group)} on ${servedBy.join(" and ") || "no node"}`,
  );
  const beginning =
    start === "present"
      ? [`The simulation begins with the cluster as it is now: ${first.join(", ")}.`, ...caveats]
      : [
          ...caveats,
          `All nodes start together, and are stable after ${durationText(bootMs)}: ${first.join(", ")}.`,
          "Times count from that moment.",
        ];
  return `${beginning.map((line) => sanitize(line)).join("\n")}\n\n${acts.map((act) => formatAct(act, width, output)).join("\n")}`;
}

interface SeedAdvice {
  /** Options that `systole simulate --seed N --lives 1 --verbose` needs to use the same configuration. Begins with a space, or is "". */
  readonly options: string;
}

function spanWords({ group, lastsMs, fromMs, toMs, seed }: WorstSpan, advice: SeedAdvice): string {
  const when = `from ${durationText(fromMs)} to ${durationText(toMs)} of run ${seed}`;
  return `${sanitize(group)} for ${durationText(lastsMs)}, ${when}\n    to repeat it: ${commandLine`systole simulate --seed ${seed} --lives 1 --verbose`}${advice.options}\n`;
}

export function formatFindings(
  findings: Findings,
  { scene }: Setting,
  advice: SeedAdvice,
  output: Output,
): string {
  const { lives, simulatedMs, timedFaults, worstOutage, complaints } = findings;
  if (lives === 0) return "Nothing was simulated.\n";
  const faults = Object.values(timedFaults).reduce((sum, count) => sum + count, 0);
  const head = `${lives} ${lives === 1 ? "run" : "runs"}, ${durationText(simulatedMs)} of cluster time, ${faults} faults\n`;
  const outage =
    worstOutage === undefined
      ? "Longest outage while a node could serve: none\n"
      : `Longest outage while a node could serve: ${spanWords(worstOutage, advice)}`;
  const broken = complaints.map(({ seed, atMs, check, what }) => {
    return `  run ${seed}, ${durationText(atMs)}: ${sanitize(what)} [${check}]\n`;
  });
  const promise =
    complaints.length === 0
      ? ""
      : `${paint(output, "red", "Broken promises of this configuration:")}\n${broken.join("")}`;
  return `${head}${splitBrainText(findings, scene.around, advice, output)}${outage}${promise}`;
}

const REMEDY =
  "a fence device or a witness would prevent that: docs/guides/fencing.md, docs/guides/two-nodes.md";

function splitBrainText(
  { lives, livesWithTwo, worstTwice }: Findings,
  around: Setting["scene"]["around"],
  advice: SeedAdvice,
  output: Output,
): string {
  if (worstTwice === undefined) return `${paint(output, "green", "No split brain")}\n`;
  const remedy = around === "fencing" || around === "witness" ? "" : `    ${REMEDY}\n`;
  const verdict = paint(output, "red", `Split brain in ${livesWithTwo} of ${lives} runs`);
  return `${verdict}; the longest: ${spanWords(worstTwice, advice)}${remedy}`;
}
