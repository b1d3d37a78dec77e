// `systole monitor`: shows the status continuously. On a terminal the view is updated in place; into a pipe it is printed after each change.
import { durationText } from "@systole/core/durations";
import { errorText } from "@systole/core/errors";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { Screen } from "../../kit/screen.js";
import {
  sanitize,
  paint,
  sentenceLines,
  widthOf,
  wrapped,
  type Output,
  type Style,
  type Terminal,
  fitted,
} from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import { askReading } from "../../node/control/control-client.js";
import { replicationOf } from "../../node/status/replication.js";
import type { Replication } from "../../node/status/replication-schema.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { detailsOf, failoverText } from "./copy-words.js";
import {
  alertLines,
  headlineLines,
  NODE_STATES,
  times,
  withCopiesTogether,
  type CopiedGroup,
} from "./status.js";

export interface MonitorOptions {
  readonly runDir: string;
}

const EVERY_MS = 500;
const TIMEOUT_MS = 2000;

/** Resolves to the exit code when `signal` aborts or `q` is typed. */
export async function monitor(
  machine: Machine,
  options: MonitorOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const { out } = terminal;
  if (out.isLive !== true) {
    await printChanges(machine, options, terminal, signal);
    return EXIT_CODES.ok;
  }
  const screen = new Screen(out);
  const either = AbortSignal.any([signal, screen.closed]);
  try {
    while (!either.aborted) {
      screen.show(await currentLines(machine, options, terminal, false));
      await pause(machine.clock, EVERY_MS, either);
    }
  } finally {
    screen.close();
  }
  return EXIT_CODES.ok;
}

async function printChanges(
  machine: Machine,
  options: MonitorOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  let shown = "";
  while (!signal.aborted) {
    const text = `${(await currentLines(machine, options, terminal, true)).join("\n")}\n`;
    if (text !== shown) terminal.out.write(shown === "" ? text : `\n${text}`);
    shown = text;
    await pause(machine.clock, EVERY_MS, signal);
  }
}

async function currentLines(
  machine: Machine,
  { runDir }: MonitorOptions,
  { out }: Terminal,
  isStill: boolean,
): Promise<readonly string[]> {
  const width = widthOf(out);
  const message = (text: string): readonly string[] => wrapped(sanitize(text), "", "", width);
  try {
    const answer = await askReading(
      machine,
      runDir,
      { command: "status", peers: true },
      { timeoutMs: TIMEOUT_MS },
    );
    if (answer.ok && answer.status !== undefined)
      return monitorLines(answer.status, { output: out, width, isStill });
    return message(answer.reason ?? "the daemon's answer has no status");
  } catch (error) {
    // The view continues, because the daemon may start later.
    return message(errorText(error));
  }
}

// The text of the view.

interface MonitorView {
  readonly output: Output;
  /** Columns. */
  readonly width: number;
  /** Leaves out durations and counters, so that the view changes only when the cluster does. */
  readonly isStill?: boolean;
}

type Node = StatusDocument["nodes"][number];
type Group = StatusDocument["groups"][number];
type UnderWay = NonNullable<StatusDocument["operations"]>[number];

const MONITOR_STYLES: Readonly<Record<string, Style>> = {
  online: "green",
  reachable: "green",
  started: "green",
  offline: "red",
  failed: "red",
};
const STATE_COLUMNS = 9;
const BAR_COLUMNS = 10;

export function monitorLines(status: StatusDocument, view: MonitorView): readonly string[] {
  const { output, width } = view;
  const heading = (text: string) => paint(output, "bold", fitted(text, width).trimEnd());
  const { operations = [], alerts = [] } = status;
  const room = { output, textColumns: width };
  return [
    ...headlineLines(status, output, width),
    ...wrapped(sanitize(status.why), "  ", "  ", width),
    // A command is never wrapped, so it may be wider than the screen.
    ...alertLines(alerts, view.isStill).flatMap((line) => sentenceLines(line, room, width)),
    "",
    heading(row(["  NODE", "STATE", "LINKS"], width)),
    ...status.nodes.flatMap((node) => nodeLines(node, status.node, view)),
    "",
    heading(row(["  GROUP", "STATE", "WHERE"], width)),
    ...withCopiesTogether(status.groups).flatMap((group) =>
      "copies" in group
        ? [...copiedLines(group, view), ...replicaLines(replicationOf(group.key, status), view)]
        : groupLines(group, status.coordinator === undefined, view),
    ),
    ...(status.groups.length === 0 ? ["  none"] : []),
    ...(operations.length === 0 ? [] : ["", heading("  OPERATIONS ON THIS NODE")]),
    ...operations.map((operation) => operationLine(operation, view)),
  ];
}

function nameColumns(width: number): number {
  return Math.min(34, Math.max(12, Math.floor(width * 0.4)));
}

function row([name = "", state = "", rest = ""]: readonly string[], width: number, output?: Output): string {
  const names = nameColumns(width);
  const style = MONITOR_STYLES[state] ?? "yellow";
  const shown = fitted(state, STATE_COLUMNS);
  const painted = output === undefined || state === "" ? shown : paint(output, style, shown);
  const left = Math.max(1, width - names - STATE_COLUMNS - 2);
  return `${fitted(name, names)} ${painted} ${fitted(rest, left).trimEnd()}`.trimEnd();
}

function nodeLines({ name, state, links, late }: Node, self: string, view: MonitorView): readonly string[] {
  const { width, output } = view;
  const states = links.map((link) => `${link.name} ${link.state}`).join(", ");
  const line = row(
    [`${name === self ? "*" : " "} ${name}`, NODE_STATES[state], states || "-"],
    width,
    output,
  );
  if (late === undefined) return [line];
  const text = `heartbeats late ${times(late.times)}, by up to ${compact(late.longestMs)}`;
  return [line, paint(output, "yellow", fitted(`    ${text}`, width).trimEnd())];
}

/** `hasHome`: the policy has one home node for each group. */
function groupLines(group: Group, hasHome: boolean, view: MonitorView): readonly string[] {
  const { width, output } = view;
  const owner = group.owner ?? "no node";
  const place = group.owner === group.home || !hasHome ? owner : `${owner} (home ${group.home})`;
  const isQuiet = group.state === "started";
  return [
    row([`  ${group.key}`, group.state, place], width, output),
    ...resourceLines(group, isQuiet, view),
    ...(isQuiet ? [] : wrapped(sanitize(group.why), "    ", "    ", width)),
  ];
}

/** Copies are shown one by one only when one has a problem. */
function copiedLines(group: CopiedGroup, view: MonitorView): readonly string[] {
  const { key, state, where, promoted, copies } = group;
  const { width, output } = view;
  const troubled = copies.filter((copy) => copy.state !== "started" && copy.state !== "stopped");
  return [
    row([`  ${key}`, state, where], width, output),
    ...(promoted === undefined ? [] : wrapped(sanitize(promoted), "    ", "    ", width)),
    ...troubled.flatMap((copy) => [
      row([`    on ${copy.home}`, copy.state], width, output),
      ...wrapped(sanitize(copy.why), "      ", "      ", width),
    ]),
  ];
}

/** Into a pipe without lag and progress, which change all the time. */
function replicaLines(
  replication: Replication | undefined,
  { width, output, isStill }: MonitorView,
): readonly string[] {
  if (replication === undefined) return [];
  return [
    ...replication.copies.map((copy) =>
      row([`    on ${copy.node}`, copy.state, isStill ? "" : detailsOf(copy)], width, output),
    ),
    ...wrapped(sanitize(failoverText(replication)), "    ", "    ", width),
  ];
}

function resourceLines(
  { resources }: Group,
  isQuiet: boolean,
  { width, output }: MonitorView,
): readonly string[] {
  return resources
    .filter(({ state, failures = 0 }) => !isQuiet || state !== "started" || failures > 0)
    .map(({ name, state, failures = 0, agent }) =>
      row([`    ${name}`, state, failures === 0 ? agent : `${agent}, failed ${failures}x`], width, output),
    );
}

function operationLine(
  { resource, action, forMs, timeoutMs }: UnderWay,
  { width, isStill }: MonitorView,
): string {
  const name = fitted(`  ${action} ${resource}`, nameColumns(width));
  if (isStill === true) return name.trimEnd();
  const done = Math.min(BAR_COLUMNS, Math.floor((forMs / Math.max(1, timeoutMs)) * BAR_COLUMNS));
  const bar = `[${"#".repeat(done)}${".".repeat(BAR_COLUMNS - done)}]`;
  const time = `${compact(forMs)} of ${compact(timeoutMs)}`;
  return fitted(`${name} ${bar} ${time}`, width).trimEnd();
}

/** A duration without spaces, for narrow terminals. */
function compact(ms: number): string {
  return durationText(ms).replaceAll(" ", "");
}
