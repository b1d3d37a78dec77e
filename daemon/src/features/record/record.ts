// `systole record` and `systole record choose`.
import { advised } from "@systole/core/command-lines";
import { durationText } from "@systole/core/durations";
import { SystoleError } from "@systole/core/errors";
import type { RecordConflict } from "@systole/core/ports";
import { structuredPatch } from "diff";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { jsonText, sanitize, type Terminal } from "../../kit/terminal.js";
import type { NodeAnswer } from "../../node/control/call-answers.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { ownStatus } from "../../node/control/control-client.js";
import { type OperateOptions, printResult } from "../../node/control/operate.js";
import { MAX_TIMEOUT_MS } from "../../node/control/protocol.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { decodeState } from "../../node/reconfigure/revision.js";
import type { RecordQuestion, RecordReport } from "./record-service.js";

/** How much longer the call lasts than the request, so that the service's answer arrives. */
const GRACE_MS = 2000;

export async function showRecord(
  machine: Machine,
  options: OperateOptions,
  terminal: Terminal,
): Promise<number> {
  const answer = await askOwnNode(
    machine,
    { ask: "show", timeoutMs: Math.ceil(options.timeout * 1000) },
    options,
  );
  if (!answer.ok) throw new SystoleError("CONTROL_REFUSED", answer.reason);
  const report = answer.value as RecordReport;
  terminal.out.write(options.json === true ? jsonText(report) : recordText(report));
  return report.confirmed ? EXIT_CODES.ok : EXIT_CODES.timeout;
}

export function chooseVersion(
  machine: Machine,
  setting: string,
  node: string,
  options: OperateOptions,
  terminal: Terminal,
): Promise<number> {
  const work = async (): Promise<Answer> => {
    const answer = await askOwnNode(
      machine,
      { ask: "choose", setting, node, timeoutMs: Math.ceil(options.timeout * 1000) },
      options,
    );
    return answer.ok ? (answer.value as Answer) : { ...answer, mayStillHappen: answer.code === "timeout" };
  };
  return printResult(machine.clock, "record choose", work, options, terminal);
}

async function askOwnNode(
  machine: Machine,
  question: RecordQuestion,
  { runDir }: OperateOptions,
): Promise<NodeAnswer> {
  const { status } = await ownStatus(machine, runDir);
  return askNode(
    machine,
    runDir,
    status.node,
    "record",
    question,
    Math.min(question.timeoutMs + GRACE_MS, MAX_TIMEOUT_MS),
  );
}

export function recordText(report: RecordReport): string {
  const settings = settingLines(report.record).map((line) => `  ${line}`);
  const lines = [
    ...agreementLines(report),
    "",
    settings.length === 0 ? "Settings: none" : "Settings:",
    ...settings,
    ...Object.entries(report.record.conflicts ?? {}).flatMap((entry) => ["", ...conflictLines(...entry)]),
  ];
  return lines.map((line) => `${sanitize(line)}\n`).join("");
}

function agreementLines({ node, confirmed, reason, agreement, record }: RecordReport): readonly string[] {
  const { by, why, voters = [], leader = "none", problem } = agreement ?? {};
  const confirmers = by === "consensus" ? "a majority of the voters" : `the nodes that ${node} reaches`;
  const facts = {
    Version: `${record.version}, ${confirmed ? `confirmed by ${confirmers}` : `not confirmed (${reason})`}`,
    Agreement: by && `by ${by}${why === undefined ? "" : ` (${why})`}`,
    Voters: voters.join(", "),
    Leader: leader,
    Members: Object.keys(record.members ?? {}).join(", "),
    Deleted: Object.keys(record.deleted ?? {}).join(", "),
    Problem: problem,
  };
  return Object.entries(facts).flatMap(([name, text]) => (text ? `${name}:`.padEnd(11) + text : []));
}

function settingLines(record: RecordReport["record"]): readonly string[] {
  const { configuration, maintenance, disabled = [], clusterAttributes = {} } = record;
  return [
    ...(configuration === undefined
      ? []
      : ["configuration: applied; `systole plan` compares this node's file with it"]),
    ...Object.entries(record.modes).map(([node, mode]) => `mode ${node}: ${mode}`),
    ...(maintenance === "cluster" ? ["the whole cluster"] : maintenance).map(
      (name) => `maintenance: ${name}`,
    ),
    ...disabled.map((group) => `disabled: ${group}`),
    ...record.wishes.map(({ kind, group, node, role, forMs }) => {
      const where = kind === "move" ? "to" : role === undefined ? "from" : "from promotion on";
      return `${kind} ${group}: ${where} ${node}${forMs === undefined ? "" : ` for ${durationText(forMs)}`}`;
    }),
    ...valueLines("cluster-attribute", clusterAttributes),
    ...Object.entries(record.attributes).flatMap(([node, values]) => valueLines(`attribute ${node}`, values)),
    ...Object.entries(record.failures).flatMap(([node, counts]) => valueLines(`failures ${node}`, counts)),
    ...Object.entries(record.values).map(([key, { version }]) => `value ${key}: version ${version}`),
  ];
}

function valueLines(kind: string, values: Readonly<Record<string, string | number>>): readonly string[] {
  return Object.entries(values).map(([name, value]) => `${kind} ${name}: ${value}`);
}

function conflictLines(setting: string, { kept, other }: RecordConflict): readonly string[] {
  const [keptText, otherText, ...differences] =
    setting === "configuration"
      ? ["the lines with -", "the lines with +", ...differingLines(kept.value, other.value)]
      : [kept, other].map(({ value }) => (value === undefined ? "not set" : JSON.stringify(value)));
  return [
    `Conflict in ${setting}:`,
    `  kept, by ${kept.by}, in force: ${keptText}`,
    `  other, by ${other.by}: ${otherText}`,
    ...differences.map((line) => `    ${line}`),
    `  ${advised`systole record choose ${setting} NODE`} ends it with the version of that node.`,
  ];
}

function differingLines(kept: unknown = "", other: unknown = ""): readonly string[] {
  const [one = "", two = ""] = [kept, other].map((value) => decodeState(String(value)).current.text);
  const { hunks } = structuredPatch("", "", one, two, "", "", { context: 2 });
  return hunks.flatMap(({ oldStart, lines }) => [`@@ line ${oldStart}`, ...lines]);
}
