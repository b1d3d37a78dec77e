// Reports of drills: one JSON file each in the state directory of every node, and their text for people.
import { join } from "node:path";
import { errorText } from "@systole/core/errors";
import { logEvent, newEvent } from "@systole/core/events";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import {
  type DrillOrder,
  Fault,
  type Gap,
  type Job,
  jsonText,
  Measured,
  momentText,
  type Output,
  type Reset,
  wideTable,
  wrappedText,
} from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";

/** @limit Commands: Reports of drills. The oldest is deleted. */
const MAX_REPORTS = 50;

const DrillReport = v.object({
  schemaVersion: v.literal(1),
  id: v.string(),
  beganAt: v.string(),
  result: v.picklist(["passed", "failed", "refused"]),
  fault: Fault,
  group: v.optional(v.string()),
  owner: v.optional(v.string()),
  observer: v.optional(v.string()),
  problem: v.optional(v.string()),
  measured: v.optional(Measured),
  steps: v.array(v.object({ at: v.string(), text: v.string() })),
});
export type DrillReport = v.InferOutput<typeof DrillReport>;
const ReportFile = v.pipe(v.string(), v.parseJson(), DrillReport);

export function reportOf(job: Job, { fault, group, owner, observer }: DrillOrder): DrillReport {
  const { id, state, problem, measured } = job;
  const result = state === "done" ? "passed" : state === "refused" ? "refused" : "failed";
  const steps = job.lines.map(({ atMs, text }) => ({ at: new Date(atMs).toISOString(), text }));
  const beganAt = new Date(job.beganAtMs).toISOString();
  return { schemaVersion: 1, id, beganAt, result, fault, group, owner, observer, problem, measured, steps };
}

/** Logs the result, writes the report, and removes the oldest. Never rejects. */
export async function keepReport(
  report: DrillReport,
  { machine, log, directories }: DaemonContext,
): Promise<void> {
  const { id: job, result, fault, group, problem, measured } = report;
  if (result === "passed")
    logEvent(log, newEvent("drill.passed", { group, fault, gapMs: measured?.fault.gapMs, job }));
  else
    logEvent(log, newEvent("drill.failed", { group, fault, result, reason: problem?.split("\n")[0], job }));
  const directory = join(directories.state, "drills");
  try {
    await machine.files.makeDirectory(directory);
    const name = `${report.beganAt.replaceAll(":", "")}.json`;
    await machine.files.replace(join(directory, name), jsonText(report), { mode: 0o644 });
    for (const path of (await reportPaths(machine.files, directories.state)).slice(0, -MAX_REPORTS))
      await machine.files.remove(path);
  } catch (error) {
    log.error("daemon.service.failed", { service: "drill", reason: errorText(error) });
  }
}

async function reportPaths(files: Files, stateDirectory: string): Promise<readonly string[]> {
  const directory = join(stateDirectory, "drills");
  const names = await files.list(directory).catch(() => []);
  return names
    .filter((name) => name.endsWith("Z.json"))
    .toSorted()
    .map((name) => join(directory, name));
}

/** The oldest first. Damaged files are left out. */
export async function readReports(files: Files, stateDirectory: string): Promise<readonly DrillReport[]> {
  const paths = (await reportPaths(files, stateDirectory)).slice(-MAX_REPORTS);
  const texts = await Promise.all(paths.map((path) => files.text(path).catch(() => "")));
  return texts.map((text) => v.safeParse(ReportFile, text)).flatMap((one) => (one.success ? one.output : []));
}

/** Finer than `durationText`, because gaps are compared with each other and with --max-gap. */
export function gapText(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(2)} s`;
}

function phaseText({ gapMs, failed, requests, slowestMs }: Gap): string {
  const gap = failed === 0 ? "no gap" : `a gap of ${gapText(gapMs)}`;
  return `${gap}; ${failed} of ${requests} requests failed, slowest answer ${gapText(slowestMs)}`;
}

function resetText({ happened, afterMs = 0, takeoverAfterMs }: Reset, owner: string): string {
  const host = happened ? `${owner} was reset after ${gapText(afterMs)}` : `${owner} was not reset`;
  return takeoverAfterMs === undefined
    ? host
    : `${host}; the takeover began after ${gapText(takeoverAfterMs)}`;
}

export function reportText({ result, problem, measured, owner = "", observer }: DrillReport): string {
  const lines = problem === undefined ? [] : [problem];
  if (measured !== undefined) {
    const { fault, back, reset, takenOverBy } = measured;
    lines.push(`fault:  ${phaseText(fault)}`);
    if (back !== undefined) lines.push(`return: ${phaseText(back)}`);
    if (reset !== undefined) lines.push(`reset:  ${resetText(reset, owner)}`);
    if (takenOverBy === observer)
      lines.push(
        `The client ran on ${observer}, which took over, so the gap leaves out the time that switches and routers need to follow the virtual IP.`,
      );
  }
  const head =
    result === "refused" ? "the drill was refused, and nothing was changed:" : `the drill has ${result}`;
  return `${head}\n${wrappedText(lines.join("\n"), "  ")}`;
}

export function reportsTable(reports: readonly DrillReport[], output: Output): string {
  const rows = reports.map(({ beganAt, group = "", fault, result, measured }) => {
    const gap = measured === undefined ? "-" : gapText(measured.fault.gapMs);
    return { cells: [momentText(Date.parse(beganAt)), fault, result, gap, group] };
  });
  return wideTable(["BEGAN", "FAULT", "RESULT", "GAP", "GROUP"], rows, output);
}
