// `systole status`: requests the status from the daemon and prints it.
import { advised } from "@systole/core/command-lines";
import { durationText } from "@systole/core/durations";
import { groupBy } from "../../kit/group-by.js";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { OneNode } from "../../kit/options.js";
import {
  sanitize,
  sentenceLines,
  tableText,
  widthOf,
  type Output,
  type Room,
  type Row,
  type Sentence,
  type Style,
  type Terminal,
  jsonText,
} from "../../kit/terminal.js";
import { unansweredSentences } from "../../node/control/call-answers.js";
import { askReading } from "../../node/control/control-client.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { alertsIn, checkCode } from "../../node/status/alerts.js";
import { namesText, riskSentences, risksIn } from "../../node/status/forecast.js";
import { replicationOf } from "../../node/status/replication.js";
import type { Replication } from "../../node/status/replication-schema.js";
import type { Alert, StatusDocument, Summary } from "../../node/status/status-schema.js";
import { detailsOf, failoverText } from "./copy-words.js";
import { summaryOf } from "../../node/status/summary.js";

export interface StatusOptions extends OneNode {
  readonly runDir: string;
  readonly json?: boolean;
  /** Prints only the alerts, and derives the exit code from them. */
  readonly check?: boolean;
}

const TIMEOUT_MS = 5000;

/** Returns the exit code. Throws `CONTROL_UNREACHABLE` when no daemon answers. */
export async function status(machine: Machine, options: StatusOptions, terminal: Terminal): Promise<number> {
  const answer = await (options.node === undefined
    ? clusterStatus(machine, options.runDir)
    : nodeStatus(machine, options.runDir, options.node));
  if (typeof answer === "string") {
    terminal.err.write(`systole status: ${sanitize(answer)}\n`);
    return EXIT_CODES.error;
  }
  const alerts = alertsIn(answer);
  const found: StatusDocument = { ...answer, alerts, summary: summaryOf({ ...answer, alerts }) };
  const format = options.check === true ? formatCheck : formatStatus;
  terminal.out.write(options.json === true ? jsonText(found) : format(found, terminal.out));
  return options.check === true ? checkCode(found) : EXIT_CODES.ok;
}

/** A string is the reason why there is no status. */
async function clusterStatus(machine: Machine, runDirectory: string): Promise<StatusDocument | string> {
  const answer = await askReading(
    machine,
    runDirectory,
    { command: "status", look: true, peers: true },
    { timeoutMs: TIMEOUT_MS },
  );
  return answer.ok ? (answer.status ?? "the daemon's answer has no status") : answer.reason;
}

async function nodeStatus(
  machine: Machine,
  runDirectory: string,
  node: string,
): Promise<StatusDocument | string> {
  const answer = await askNode(machine, runDirectory, node, "status", { part: "document" }, TIMEOUT_MS);
  if (!answer.ok) return unansweredSentences([answer]).join();
  const schema = await import("../../node/status/status-schema.js");
  return (
    schema.StatusDocument.safeParse(answer.value).data ??
    `${node} runs a version whose status has another form`
  );
}

// The text of `systole status`.

/** Smaller shares of CPU time are not reported. */
const NOTABLE_SHARE = 0.1;
/** Minimum widths: names, states, reasons, dialects, links. */
const NODE_COLUMNS = [24, 7, 13, 9, 0];
/** Minimum widths: names, states, places. */
const GROUP_COLUMNS = [36, 8, 0];

type Node = StatusDocument["nodes"][number];
type Group = StatusDocument["groups"][number];

const STATE_STYLES: Readonly<Record<string, Style>> = {
  blocked: "red",
  copying: "yellow",
  failed: "red",
  following: "green",
  joining: "yellow",
  offline: "red",
  online: "green",
  reachable: "green",
  primary: "green",
  promoting: "yellow",
  recovering: "yellow",
  rewinding: "yellow",
  sealed: "yellow",
  started: "green",
  starting: "yellow",
  stopping: "yellow",
  unknown: "yellow",
  waiting: "yellow",
};

/** A row with a coloured state in its second cell. */
function stateRow(...cells: readonly [string, string, ...string[]]): Row {
  const style = STATE_STYLES[cells[1]];
  return { cells, ...(style !== undefined && { style: { style, cell: 1 } }) };
}

function heading(...cells: readonly string[]): Row {
  return { cells, style: { style: "bold" } };
}

const HEADLINES: Readonly<Record<Summary["state"], readonly [label: string, style: Style]>> = {
  served: ["OK", "green"],
  degraded: ["DEGRADED", "yellow"],
  "not-monitored": ["NOT MONITORED", "yellow"],
  unknown: ["UNKNOWN", "yellow"],
  outage: ["OUTAGE", "red"],
};

/** Whether clients are served, without newlines, wrapped at `columns`. */
export function headlineLines(status: StatusDocument, output: Output, columns: number): readonly string[] {
  const { state, text } = summaryOf(status);
  const [label, style] = HEADLINES[state];
  const calm = state === "served" && status.stable ? " The cluster is stable." : "";
  const sentence = { text: `${label}: ${text}${calm}`, indent: "", style };
  return sentenceLines(sentence, { output, textColumns: columns }, roomOf(output).columns);
}

/** Each problem with its advice. `isStill` leaves out durations, which change all the time. */
export function alertLines(alerts: readonly Alert[], isStill = false): readonly Sentence[] {
  return alerts.flatMap(({ level, node, text, advice, forMs = 0 }): readonly Sentence[] => {
    const notes = [
      node !== undefined && `Seen by ${node}.`,
      !isStill && forMs >= 1000 && `It has lasted ${durationText(forMs - (forMs % 1000))}.`,
    ].filter(Boolean);
    return [
      {
        text: [text, ...notes].join(" "),
        indent: "  ",
        mark: "! ",
        style: level === "outage" ? "red" : "yellow",
      },
      ...(advice === undefined ? [] : [{ text: advice, indent: "    ", mark: "→ " }]),
    ];
  });
}

/** The states of nodes as operators call them. The JSON has heartbeat's words. */
export const NODE_STATES: Readonly<Record<Node["state"], string>> = {
  init: "unknown",
  up: "joining",
  active: "online",
  dead: "offline",
  ping: "reachable",
};

/** The fixed words of the JSON that an operator would not use. */
const NODE_REASONS: Readonly<Record<string, string>> = {
  silent: "no heartbeat",
  "not heard yet": "no heartbeat",
};

function nodeRows(node: Node, self: string): readonly (Row | Sentence)[] {
  const reason = NODE_REASONS[node.reason] ?? node.reason;
  const mark = node.name === self ? "*" : " ";
  const links = node.links.map((link) => `${link.name} ${link.state === "up" ? "up" : "down"}`).join(", ");
  const protocol = node.kind === "ping" || node.dialect === "unknown" ? "-" : node.dialect;
  return [
    stateRow(`${mark} ${node.name}`, NODE_STATES[node.state], reason, protocol, links || "-"),
    ...nodeRemark(node, node.name === self),
  ];
}

/** Only a node itself knows its driver and its drill. */
function watchdogText(watchdog: NonNullable<Node["watchdog"]>, isSelf: boolean): string {
  const { state, timeoutMs = 0, driver, provenAt, reason } = watchdog;
  if (state !== "armed")
    return `watchdog ${state.replace("-", " ")}${reason === undefined ? "" : ` (${reason})`}`;
  const proof =
    provenAt === undefined ? "not proven by a drill" : `proven by a drill on ${provenAt.slice(0, 10)}`;
  return [`watchdog armed (${timeoutMs / 1000} s)`, driver && `driver ${driver}`, isSelf && proof]
    .filter(Boolean)
    .join(", ");
}

/** The node's watchdog, how it protects its packets, and the weight and site that an operator gave it. */
function nodeRemark(
  { kind, state, weight, site, frames, watchdog }: Node,
  isSelf: boolean,
): readonly Sentence[] {
  const said = [
    ...(kind === "arbiter" ? ["only votes"] : []),
    ...(watchdog === undefined || state === "dead" ? [] : [watchdogText(watchdog, isSelf)]),
    ...(frames === undefined || frames === "nothing"
      ? []
      : [`sends ${frames === "sealed" ? "encrypted" : frames} packets`]),
    ...(weight === undefined ? [] : [`weight ${weight}`]),
    ...(site === undefined ? [] : [`site ${site}`]),
  ];
  return said.length === 0 ? [] : [{ text: said.join(", "), indent: "    " }];
}

/** `hasHome`: the policy has one home node for each group. */
function groupRows(group: Group, hasHome: boolean): readonly (Row | Sentence)[] {
  const owner = group.owner ?? "no node";
  const place = group.owner === group.home || !hasHome ? `on ${owner}` : `on ${owner} (home ${group.home})`;
  return [
    stateRow(`  ${group.key}`, group.state, place),
    ...resourceRows(group),
    { text: group.why, indent: "    " },
    ...(group.warmStandby?.state === "started"
      ? [{ text: `warm standby on ${group.warmStandby.node}`, indent: "    " }]
      : []),
    ...rememberedRows(group),
  ];
}

/** One row for all copies of a group, and one for each resource that has a problem. */
function copiedRows(group: CopiedGroup, replication: Replication | undefined): readonly (Row | Sentence)[] {
  const { key, state, copies, where, promoted } = group;
  const whys = replication === undefined ? group.whys : whysOf(copies.filter(({ owner }) => owner === null));
  const roles = promoted === undefined ? [] : [{ text: promoted, indent: "    " }];
  const troubled = copies.map(({ resources, ...copy }) => ({
    ...copy,
    resources: resources
      .filter((one) => one.state !== "started" || (one.failures ?? 0) > 0)
      .map((one) => ({ ...one, name: `${one.name} on ${copy.home}` })),
  }));
  return [
    stateRow(`  ${key}`, state, where),
    ...(replication === undefined ? roles : replicaRows(replication)),
    ...troubled.filter(({ owner }) => owner !== null).flatMap(resourceRows),
    ...whys.map((text) => ({ text, indent: "    " })),
    ...copies.flatMap(rememberedRows),
  ];
}

function replicaRows(replication: Replication): readonly (Row | Sentence)[] {
  return [
    ...replication.copies.flatMap((copy) => [
      stateRow(`    ${replication.resource} on ${copy.node}`, copy.state, detailsOf(copy) || "-"),
      ...(copy.why === undefined ? [] : [{ text: copy.why, indent: "      " }]),
    ]),
    { text: failoverText(replication), indent: "    " },
  ];
}

function resourceRows({ resources }: Pick<Group, "resources">): readonly (Row | Sentence)[] {
  return resources.flatMap(({ name, agent, state, reason, failures = 0 }) => [
    stateRow(`    ${name}`, state, failures === 0 ? agent : `${agent}, failed ${times(failures)}`),
    ...(reason === undefined ? [] : [{ text: reason, indent: "      " }]),
  ]);
}

function rememberedRows({ failures = [], obstacles = [], owner }: Group): readonly Sentence[] {
  // The failures on a node with an obstacle end with it, and its problem `cannot-serve` says what to do.
  const elsewhere = failures.filter(
    ({ node }) => node !== owner && !obstacles.some((one) => one.node === node),
  );
  return elsewhere.map((one) => ({
    text: rememberedOn(one),
    indent: "    ",
    mark: "! ",
    style: "yellow",
  }));
}

export function times(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

function rememberedOn({ node, count, exhausted, reason }: NonNullable<Group["failures"]>[number]): string {
  const last = exhausted ? "; it runs there only if no other node can run it" : "";
  return `failed ${times(count)} on ${node}${reason === undefined ? "" : ` (${reason})`}${last} (\`systole cleanup\` clears this)`;
}

/** Whether this node may serve, what slows it down, and which operators' requests are in force. */
function ownCondition({
  isolation,
  quorums = [],
  health,
  coordinator,
  record,
}: StatusDocument): readonly Sentence[] {
  const ails = health === undefined ? [] : loadWarnings(health);
  const said = (isolation?.quorum ?? []).map(({ name, answer, reason }) => {
    // An earlier grant may still be valid although the quorum does not answer now.
    const isSilent = quorums.some((one) => one.name === name && !one.answers);
    if (isSilent) return `${name} unreachable`;
    return `${name} ${answer}${reason === undefined ? "" : ` (${reason})`}`;
  });
  const asked = said.length === 0 ? "" : `; quorum: ${said.join(", ")}`;
  const isInCompany = isolation?.rule === "in-company";
  return [
    ...(isolation === undefined || (isInCompany && asked === "")
      ? []
      : [
          {
            text: `${isolation.why}${asked}`,
            indent: "  ",
          },
        ]),
    ...(ails.length === 0 ? [] : [{ text: `this node ${ails.join(", ")}`, indent: "  " }]),
    ...(typeof coordinator === "string"
      ? [{ text: `${coordinator} decides where groups run`, indent: "  " }]
      : []),
    ...recordLines({ record }).map((text) => ({ text, indent: "  ", mark: "- " })),
  ];
}

function loadWarnings(health: NonNullable<StatusDocument["health"]>): readonly string[] {
  const { lateMs, suspendedMs = 0, stealShare = 0, cpuPressure = 0 } = health;
  const percent = (share: number): string => `${Math.round(share * 100)} %`;
  return [
    ...(lateMs > 0 ? [`was late by up to ${lateMs} ms in the last five minutes`] : []),
    ...(suspendedMs > 0 ? [`was suspended for ${suspendedMs} ms since it started`] : []),
    ...(stealShare >= NOTABLE_SHARE
      ? [`loses ${percent(stealShare)} of its CPU time to other virtual machines`]
      : []),
    ...(cpuPressure >= NOTABLE_SHARE ? [`waits for a CPU ${percent(cpuPressure)} of the time`] : []),
  ];
}

function roomOf(output: Output): Room {
  const textColumns = widthOf(output);
  const isTerminal = output.columns?.() !== undefined;
  return { output, textColumns, columns: isTerminal ? textColumns : Number.POSITIVE_INFINITY };
}

/** The first lines of the status: the state of the cluster, and the alerts. */
function formatCheck(status: StatusDocument, output: Output): string {
  const room = roomOf(output);
  const { alerts = [] } = status;
  const isExplained = status.stable || alerts.some(({ level }) => level === "outage");
  const said = isExplained ? [] : [{ text: `In transition: ${status.why}.`, indent: "  " }];
  return [
    ...headlineLines(status, output, room.textColumns),
    ...[...said, ...alertLines(alerts)].flatMap((line) => sentenceLines(line, room)),
  ]
    .map((line) => `${line}\n`)
    .join("");
}

/** The whole text of the status, ending with a newline. */
export function formatStatus(status: StatusDocument, output: Output): string {
  const room = roomOf(output);
  const refused = unusualFrames(status);
  const nodes = [
    heading("  NODE", "STATE", "WHY", "PROTOCOL", "LINKS"),
    ...status.nodes.flatMap((node) => nodeRows(node, status.node)),
    // The table already shows which nodes are dead.
    ...unansweredSentences(status.unanswered?.filter(({ code }) => code !== "dead") ?? []).map((text) => ({
      text,
      indent: "  ",
    })),
    ...ownCondition(status),
  ];
  const groups = [
    heading("  GROUP", "STATE", "WHERE"),
    ...withCopiesTogether(status.groups).flatMap((group) =>
      "copies" in group
        ? copiedRows(group, replicationOf(group.key, status))
        : groupRows(group, status.coordinator === undefined),
    ),
  ];
  return [
    formatCheck(status, output),
    "\n",
    tableText(nodes, NODE_COLUMNS, room),
    "\n",
    tableText(groups, GROUP_COLUMNS, room),
    status.groups.length === 0 ? "  none: the configuration has no group\n" : "",
    ...forecastLines(status, room).map((line) => `${line}\n`),
    refused > 0 ? `\n${sentenceLines(refusedFrames(refused), room).join("\n")}\n` : "",
  ].join("");
}

/** A risk that is a problem has been shown among the alerts. */
function forecastLines({ forecast = [], alerts = [] }: StatusDocument, room: Room): readonly string[] {
  const risks = riskSentences(risksIn(forecast)).map(({ text }) => text);
  const safe = forecast.flatMap(({ group, isSafe }) => (isSafe ? group : []));
  const early = forecast.flatMap(({ group, isEarly }) => (isEarly === true ? group : []));
  const texts = [
    ...(safe.length === 0 ? [] : [`${namesText(safe)} would survive the failure of any one node.`]),
    ...(early.length === 0 ? [] : [`${namesText(early)} would be taken over early, before deadtime.`]),
    ...risks.filter((text) => !alerts.some((alert) => alert.text === text)),
  ];
  return texts.length === 0
    ? []
    : ["", ...texts.flatMap((text) => sentenceLines({ text, indent: "  " }, room))];
}

/** With two media every frame arrives twice, which a sealer counts as a replay. After a peer's start, frames of its last life may still arrive. */
function unusualFrames({ counters, sealing }: StatusDocument): number {
  const usual = ["duplicate", "stale", "stale-epoch", ...(sealing === undefined ? [] : ["replayed"])];
  const unusual = Object.entries(counters.framesRefused).filter(([reason]) => !usual.includes(reason));
  return unusual.reduce((sum, [, count]) => sum + count, 0);
}

function refusedFrames(count: number): Sentence {
  const frames = count === 1 ? "1 packet was" : `${count} packets were`;
  return {
    text: `${frames} refused. \`systole status --json\` has the reasons.`,
    indent: "  ",
    style: "yellow",
  };
}

// Disabled groups, moves, bans and attributes that operators have set, each with the command that ends it.

/** One sentence for each; empty when there are none. */
export function recordLines({ record }: Pick<StatusDocument, "record">): readonly string[] {
  if (record === undefined) return [];
  const { disabled = [], wishes, attributes } = record;
  return [
    ...disabled.map((group) => ended(`${group} is disabled`, advised`systole enable ${group}`)),
    ...wishes.map(({ kind, group, node, role, forMs }) => {
      const where = kind === "move" ? `is moved to ${node}` : `is banned from ${node}`;
      const until = forMs === undefined ? "" : ` for ${durationText(forMs)}`;
      if (role !== undefined)
        return ended(
          `${group} must not be promoted on ${node}${until}`,
          advised`systole unban ${group} ${node} --promotion`,
        );
      return ended(`${group} ${where}${until}`, advised`systole clear ${group}`);
    }),
    // Most are the agents' own, which an operator should not be invited to delete.
    ...(Object.keys(attributes).length > 0
      ? ["Nodes have attributes. Run `systole attributes list` to see them."]
      : []),
  ];
}

function ended(what: string, command: string): string {
  return `${what}. Run ${command} to end that.`;
}

// Copies of one group, shown as one row.

export interface CopiedGroup {
  readonly key: string;
  /** The worst state of any copy, in the order of `WORST_FIRST`. */
  readonly state: Group["state"];
  readonly copies: readonly Group[];
  /** `on 4 of 5 nodes`. */
  readonly where: string;
  /** `promoted on alpha`; undefined: no copy is promoted. */
  readonly promoted: string | undefined;
  /** Each reason once, after the names of the nodes that it applies to. */
  readonly whys: readonly string[];
}

const WORST_FIRST = ["failed", "unknown", "stopping", "starting", "started"] as const;

/** Replaces the copies of a group by one entry, at the place of the first copy. */
export function withCopiesTogether(groups: readonly Group[]): readonly (Group | CopiedGroup)[] {
  const copies = groupBy(groups, ({ copyOf }) => copyOf);
  return groups.flatMap((group): Group | CopiedGroup | [] => {
    if (group.copyOf === undefined) return group;
    const those = copies.get(group.copyOf) ?? [];
    return those[0] === group ? together(group.copyOf, those) : [];
  });
}

function together(key: string, copies: readonly Group[]): CopiedGroup {
  const state = WORST_FIRST.find((one) => copies.some((copy) => copy.state === one)) ?? "stopped";
  const running = nodesOf(copies.filter(({ owner }) => owner !== null));
  const promoted = nodesOf(copies.filter(({ role }) => role === "promoted"));
  return {
    key,
    state,
    copies,
    where: `on ${running.length} of ${nodesOf(copies).length} nodes`,
    promoted: promoted.length === 0 ? undefined : `promoted on ${promoted.join(", ")}`,
    whys: whysOf(copies),
  };
}

/** The nodes of the copies. The home of a copy is the only node where it can run. */
function nodesOf(copies: readonly Group[]): readonly string[] {
  return [...new Set(copies.map(({ home }) => home))];
}

function whysOf(copies: readonly Group[]): readonly string[] {
  const byWhy = groupBy(copies, ({ owner, why }) => `${owner === null ? "not on " : ""}\n${why}`);
  return [...byWhy].map(([said, those]) => {
    const [not = "", why = ""] = said.split("\n");
    return `${not}${nodesOf(those).join(", ")}: ${why}`;
  });
}
