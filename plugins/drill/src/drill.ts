// `systole drill`: starts or plans a drill, and shows reports. The nodes do the work, so this command may end at any time.
import {
  askNode,
  askNodes,
  askThrough,
  EXIT_CODES,
  type Job,
  JobClient,
  jsonText,
  type Machine,
  momentText,
  ownStatus,
  refusal,
  sanitize,
  type Terminal,
  wrappedText,
} from "@systole/daemon/internal/host";
import type { DrillRequest } from "./drill-plan.js";
import { reportOf, reportsTable, reportText } from "./drill-report.js";
import type { DrillAnswer, DrillInput } from "./drill-scheduler.js";

const EARLIER_SHOWN = 5;
const START_MS = 60_000;
const FAULT_OPTIONS = [
  ["killDaemon", "kill-daemon"],
  ["freezeDaemon", "freeze-daemon"],
  ["cutLink", "cut-link"],
  ["stopService", "stop-service"],
] as const;

/** Times are milliseconds. */
export interface DrillOptions {
  readonly runDir: string;
  readonly killDaemon?: boolean;
  readonly freezeDaemon?: boolean;
  readonly cutLink?: boolean;
  readonly stopService?: boolean;
  readonly url?: string;
  readonly from?: string;
  readonly for?: number;
  readonly maxGap?: number;
  readonly at?: number;
  readonly ignore?: readonly string[];
  readonly list?: boolean;
  readonly follow?: boolean;
  readonly cancel?: boolean;
  readonly json?: boolean;
}

/** Returns the exit code. */
export async function drill(
  machine: Machine,
  name: string | undefined,
  options: DrillOptions,
  terminal: Terminal,
): Promise<number> {
  if (options.list === true || options.cancel === true) return listOrCancel(machine, options, terminal);
  const { runDir, at: atMs } = options;
  const { node } = (await ownStatus(machine, runDir)).status;
  if (options.follow === true)
    return follow(
      machine,
      (await new JobClient(machine, askThrough(machine, runDir)).read()).newest,
      node,
      options,
      terminal,
    );
  const request = requestOf(name, options);
  const input: DrillInput =
    atMs === undefined ? { action: "start", request } : { action: "plan", planned: { request, atMs } };
  const answer = await askNode(machine, runDir, node, "drill", input, START_MS);
  if (!answer.ok) {
    const problem = answer.reason;
    if (options.json === true) terminal.out.write(documentText({ result: "refused", problem }));
    terminal.err.write(`the drill was refused, and nothing was changed:\n${wrappedText(problem, "  ")}`);
    return EXIT_CODES.error;
  }
  if (atMs === undefined) return follow(machine, (answer.value as DrillAnswer).job, node, options, terminal);
  const text = `${node} starts the drill at ${momentText(atMs)}, if it is safe then.\n\`systole drill --list\` shows the result; \`systole drill --cancel\` removes the plan.\n`;
  terminal.out.write(
    options.json === true ? documentText({ result: "planned", node, at: new Date(atMs) }) : text,
  );
  return EXIT_CODES.ok;
}

function requestOf(name: string | undefined, options: DrillOptions): DrillRequest {
  const { url, from, ignore = [] } = options;
  const fault = FAULT_OPTIONS.find(([option]) => options[option] === true)?.[1] ?? "move";
  return { fault, name, url, from, ignore, faultMs: options.for, maxGapMs: options.maxGap };
}

function documentText(document: object): string {
  return jsonText({ schemaVersion: 1, ...document });
}

async function follow(
  machine: Machine,
  job: Job | undefined,
  node: string,
  { runDir, json }: DrillOptions,
  terminal: Terminal,
): Promise<number> {
  if (job?.order.kind !== "drill")
    throw refusal("no drill is under way; `systole drill --list` shows earlier ones");
  const { order } = job;
  const out = json === true ? undefined : terminal.out;
  out?.write(`${sanitize(`drill of ${order.group} on ${order.owner}: ${order.fault}`)}\n`);
  if (job.state === "running") out?.write("It continues, and undoes its fault, without this terminal.\n");
  const report = reportOf(
    await new JobClient(machine, askThrough(machine, runDir)).follow(job, node, out),
    order,
  );
  const hasPassed = report.result === "passed";
  if (out === undefined) terminal.out.write(documentText(report));
  else {
    (hasPassed ? out : terminal.err).write(reportText(report));
    const own = await askNode(machine, runDir, node, "drill", { action: "list" });
    const { reports = [] } = own.ok ? (own.value as DrillAnswer) : {};
    const earlier = reports.filter(
      ({ id, group, measured }) => id !== report.id && group === order.group && measured !== undefined,
    );
    if (report.measured !== undefined && earlier.length > 0)
      out.write(`\nearlier drills:\n${reportsTable(earlier.slice(-EARLIER_SHOWN), out)}`);
  }
  return hasPassed ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** Asks every node, because each keeps the drill that was planned on it. */
async function listOrCancel(
  machine: Machine,
  options: DrillOptions,
  { out, err }: Terminal,
): Promise<number> {
  const { runDir, json, cancel = false } = options;
  const all = await askNodes(machine, runDir, "drill", { action: cancel ? "cancel" : "list" });
  for (const one of all)
    if (!one.ok) err.write(`${sanitize(`a drill may be planned on ${one.node}: ${one.reason}`)}\n`);
  const answers = all.flatMap((one) => (one.ok ? [{ ...(one.value as DrillAnswer), node: one.node }] : []));
  const reports = answers.flatMap((one) => one.reports ?? []);
  const plans = answers.flatMap(({ node, planned }) =>
    planned === undefined
      ? []
      : [{ node, at: new Date(planned.atMs), fault: planned.request.fault, group: planned.request.name }],
  );
  if (json === true) out.write(documentText(cancel ? { cancelled: plans } : { reports, planned: plans }));
  else {
    const last = reports.at(-1);
    if (last !== undefined)
      out.write(
        `${reportsTable(reports, out)}\n${momentText(Date.parse(last.beganAt))}: ${reportText(last)}\n`,
      );
    else if (!cancel) out.write("this node has no report of a drill\n");
    for (const { node, at, fault } of plans)
      out.write(
        `${sanitize(`${cancel ? "cancelled" : "planned"} on ${node}: ${fault} at ${momentText(at.getTime())}`)}\n`,
      );
    const where = answers.length < all.length ? " on the nodes that have answered" : "";
    if (plans.length === 0) out.write(`no drill is planned${where}\n`);
  }
  return cancel && answers.length < all.length ? EXIT_CODES.error : EXIT_CODES.ok;
}
