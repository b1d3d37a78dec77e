// `systole doctor`: shows what will go wrong at the next failover, why that matters, and what to do about it, before a node fails.
import { isSameData } from "@systole/core";
import { SystoleError } from "@systole/core/errors";
import { groupBy } from "../../kit/group-by.js";
import type { Machine } from "../../kit/machine.js";
import { expectSupported } from "../../kit/supported.js";
import type { OneNode } from "../../kit/options.js";
import { endOfLifeWarning } from "../../kit/runtime-support.js";
import {
  sanitize,
  paint,
  sentenceLines,
  widthOf,
  type Output,
  type Terminal,
  jsonText,
} from "../../kit/terminal.js";
import {
  checked,
  failure,
  unansweredAmong,
  unansweredSentences,
  type NodeAnswer,
  type Unanswered,
} from "../../node/control/call-answers.js";
import { ownStatus } from "../../node/control/control-client.js";
import { askNodes, unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { SUBPROCESS_TIMEOUT_MS, type NodeDirectories } from "../../node/peers/node-subprocess.js";
import { isProblem, newFinding } from "../../node/problems/problems.js";
import { checkCode } from "../../node/status/alerts.js";
import { riskSentences, risksIn } from "../../node/status/forecast.js";
import { blockedPorts, portFindings } from "./blocked-ports.js";
import { clockOffsets, compareNodes, fileFindings } from "./compare-nodes.js";
import type { Finding } from "./daemon-findings.js";
import { Examination, examineNode } from "./examine-node.js";
import { loadSync } from "../../node/service-files/sync.js";

export { clockOffsets, compareNodes } from "./compare-nodes.js";
export { Examination, examineNode, packageVersions } from "./examine-node.js";

export interface DoctorOptions extends NodeDirectories, OneNode {
  /** Further files and directories to compare. */
  readonly compare?: readonly string[];
  readonly json?: boolean;
}

/** What `systole doctor --json` prints. */
export interface DoctorDocument {
  readonly schemaVersion: 1;
  /** The node of this machine. */
  readonly node: string;
  readonly examined: readonly string[];
  readonly unanswered: readonly Unanswered[];
  /** One without `node` is about the cluster. */
  readonly findings: readonly Finding[];
  /** Risks that may be intended, or do not concern a failover. They change no exit code, and stop no update. */
  readonly warnings: readonly Finding[];
}

const NOT_ASKED = failure("unsupported", "the daemon of this machine did not pass the question on");

/** Returns the exit code. Throws as `clusterFindings` does. */
export async function doctor(machine: Machine, options: DoctorOptions, terminal: Terminal): Promise<number> {
  expectSupported(machine.system);
  const document = await clusterFindings(machine, options);
  if (machine.process.uid !== 0)
    terminal.err.write("systole doctor: only root can check the resources and the other nodes\n");
  terminal.out.write(options.json === true ? jsonText(document) : findingsText(document, terminal.out));
  return checkCode({ alerts: [...document.findings] });
}

/**
 * Examines all nodes, or `options.node`. For commands, not for the daemon. Throws `CONTROL_UNREACHABLE` when no daemon answers on this machine, and
 * `CONTROL_REFUSED` when no node could be examined.
 */
export async function clusterFindings(machine: Machine, options: DoctorOptions): Promise<DoctorDocument> {
  const { runDir, node: only } = options;
  const { status } = await ownStatus(machine, runDir, { peers: true });
  const all = status.nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
  const nodes = only === undefined && machine.process.uid === 0 ? all : [only ?? status.node];
  const clocks = only === undefined ? await unlessDaemonIsDown(clockOffsets(machine, runDir)) : [];
  // A blocked port takes the whole time limit of a probe, so the probes run during the examinations.
  const [blocked, asked] = await Promise.all([
    unlessDaemonIsDown(blockedPorts(machine, runDir, status)),
    unlessDaemonIsDown(
      askNodes(
        machine,
        runDir,
        "doctor",
        { part: "examination" },
        { nodes, timeoutMs: SUBPROCESS_TIMEOUT_MS },
      ),
    ),
  ]);
  const answers = await Promise.all(
    nodes.map(async (node, at): Promise<NodeAnswer<Examination>> => {
      const answer = checked(asked?.[at] ?? { node, ...NOT_ASKED }, Examination);
      // The daemon of this machine refuses readers, and may be older than this command.
      return answer.ok || node !== status.node
        ? answer
        : { node, ok: true, value: await examineNode(machine, options) };
    }),
  );
  const examinations = answers.flatMap((answer) => (answer.ok ? answer.value : []));
  const unanswered = unansweredAmong(answers);
  if (examinations.length === 0)
    throw new SystoleError("CONTROL_REFUSED", unansweredSentences(unanswered).join());
  const examined = examinations.map(({ node }) => node);
  const files =
    examined.length > 1
      ? ((await (await loadSync(machine))?.differingFiles(machine, runDir, options.compare)) ?? [])
      : [];
  const compared = compareNodes(examinations, clocks ?? [], unanswered);
  const findings = [
    ...compared,
    ...portFindings(blocked ?? [], status, compared).filter(({ node }) => nodes.includes(node)),
    ...files.flatMap((one) => fileFindings(one, examined)),
  ];
  return {
    schemaVersion: 1,
    node: status.node,
    examined,
    unanswered,
    findings,
    warnings: [
      ...riskSentences(risksIn(status.forecast))
        .filter(
          ({ groups }) =>
            !findings.some((one) => isProblem(one, "no-spare") && isSameData(one.about, groups)),
        )
        .map(({ groups, text }) => newFinding("single-point-of-failure", groups, { reason: text })),
      // The nodes share one configuration, so the first one speaks for all.
      ...(examinations.find(({ checklist }) => checklist)?.checklist ?? []),
      ...remarksIn(examinations),
      ...examinations.flatMap(({ node, untried = [] }) =>
        untried.map((resource) => ({ ...newFinding("files-untried", [resource], { resource }), node })),
      ),
      ...examinations.flatMap((one) => runtimeWarnings(one, machine.clock.wallMs())),
    ],
  };
}

/** One that all nodes make is about the cluster. */
function remarksIn(examinations: readonly Examination[]): readonly Finding[] {
  return [...new Set(examinations.flatMap(({ remarks = [] }) => remarks))].flatMap((reason) => {
    const finding = newFinding("database-remark", [], { reason });
    const those = examinations.filter(({ remarks }) => remarks?.includes(reason));
    return those.length === examinations.length ? finding : those.map(({ node }) => ({ ...finding, node }));
  });
}

function runtimeWarnings({ node, runtime = "" }: Examination, nowMs: number): readonly Finding[] {
  const reason = endOfLifeWarning(runtime, nowMs);
  return reason === undefined ? [] : [{ ...newFinding("runtime-unsupported", [runtime], { reason }), node }];
}

/** Each finding once, with the list of the nodes that have it; an empty text if it is about the cluster. */
function withTheirNodes(findings: readonly Finding[]): readonly (Finding & { readonly nodes: string })[] {
  const distinct = new Map<string, Finding & { readonly nodes: string }>();
  for (const finding of findings) {
    const { node = "", level, text, matters, advice } = finding;
    const key = JSON.stringify([node === "", level, text, matters, advice]);
    const nodes = [distinct.get(key)?.nodes, node].filter(Boolean).join(", ");
    distinct.set(key, { ...finding, nodes });
  }
  return [...distinct.values()];
}

export function findingsText(
  {
    examined,
    findings,
    warnings = [],
  }: Pick<DoctorDocument, "examined" | "findings"> & Partial<DoctorDocument>,
  output: Output,
): string {
  const room = { output, textColumns: widthOf(output) };
  const distinct = withTheirNodes(findings);
  const count = ["No problems", "One problem"][distinct.length] ?? `${distinct.length} problems`;
  const linesOf = ({ level, text, matters, advice }: Finding): readonly string[] => [
    ...sentenceLines({ text, indent: "  ", mark: "! ", style: level === "outage" ? "red" : "yellow" }, room),
    ...sentenceLines({ text: matters, indent: "    " }, room),
    ...sentenceLines({ text: advice, indent: "    ", mark: "→ " }, room),
  ];
  const shared = distinct.map(({ nodes }) => nodes).filter((nodes) => !examined.includes(nodes));
  const sections = [...new Set(["", ...shared, ...examined])].flatMap((nodes) => {
    const lines = distinct.filter((one) => one.nodes === nodes).flatMap(linesOf);
    const heading = nodes === "" ? "In the cluster" : `On ${sanitize(nodes)}`;
    return lines.length === 0 ? [] : ["", paint(output, "bold", heading), ...lines];
  });
  const head = sentenceLines(
    { text: `${count} found for the next failover. Examined ${examined.join(", ")}.`, indent: "" },
    room,
  );
  const warned = [...groupBy(withTheirNodes(warnings), ({ nodes }) => nodes)].flatMap(([nodes, those]) => [
    "",
    paint(output, "bold", `Warning${those.length > 1 ? "s" : ""} for ${sanitize(nodes) || "the cluster"}`),
    ...those.flatMap(linesOf),
  ]);
  return `${[...head, ...sections, ...warned].join("\n")}\n`;
}
