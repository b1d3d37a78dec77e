// Finds risks for the next failover by comparing the nodes: clocks, versions, files, and nodes that could not be examined.
import { advised } from "@systole/core/command-lines";
import { groupBy } from "../../kit/group-by.js";
import type { Machine } from "../../kit/machine.js";
import type { Unanswered } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import { CLOCKS_APART_MS } from "../../node/peers/cluster-journals.js";
import { isProblem, newFinding } from "../../node/problems/problems.js";
import { isOfOneNode } from "../../node/status/alerts.js";
import type { Comparison } from "../../node/service-files/sync.js";
import type { Finding } from "./daemon-findings.js";
import type { Examination } from "./examine-node.js";

/** How far the clock of a node is ahead of this machine's. It was read at some moment of a call, hence the range. */
export interface ClockOffset {
  readonly node: string;
  readonly leastMs: number;
  readonly mostMs: number;
}

/** Of the nodes that answer. Throws as `askNodes` does. */
export async function clockOffsets(machine: Machine, runDirectory: string): Promise<readonly ClockOffset[]> {
  const measure = async (nodes?: readonly string[]): Promise<readonly ClockOffset[]> => {
    const askedMs = machine.clock.wallMs();
    const answers = await askNodes(machine, runDirectory, "doctor", { part: "clock" }, { nodes });
    return answers.flatMap((one) =>
      one.ok && typeof one.value === "number"
        ? { node: one.node, leastMs: one.value - machine.clock.wallMs(), mostMs: one.value - askedMs }
        : [],
    );
  };
  // The first round is slow: it loads code, and waits for silent nodes.
  const answering = (await measure()).map(({ node }) => node);
  return answering.length === 0 ? [] : measure(answering);
}

/** The findings of the cluster first, then those of each node with its name in `node`. */
export function compareNodes(
  examinations: readonly Examination[],
  clocks: readonly ClockOffset[],
  unanswered: readonly Unanswered[],
): readonly Finding[] {
  const [first] = examinations;
  const silent = (first?.findings ?? [])
    .filter((one) => isProblem(one, "node-silent"))
    .flatMap(({ about }) => about);
  const isCommon = (finding: Finding): boolean =>
    !isOfOneNode(finding) ||
    (isProblem(finding, "node-silent") && finding.about.every((node) => silent.includes(node)));
  return [
    ...(first?.findings.filter(isCommon) ?? []),
    // A dead node has an alert already.
    ...unanswered.filter(({ code }) => code !== "dead").map(unexamined),
    ...ofClocks(clocks),
    ...ofVersions(examinations),
    ...examinations.flatMap(({ node, findings }) =>
      findings.filter((one) => !isCommon(one)).map((one) => ({ ...one, node })),
    ),
  ];
}

function unexamined({ node, reason }: Unanswered): Finding {
  return newFinding("node-unexamined", [node], { node, reason });
}

function ofClocks(clocks: readonly ClockOffset[]): readonly Finding[] {
  const sorted = clocks.toSorted((one, other) => one.leastMs - other.leastMs);
  const [behind, ahead] = [sorted[0], sorted.at(-1)];
  if (behind === undefined || ahead === undefined || ahead.leastMs - behind.mostMs <= CLOCKS_APART_MS)
    return [];
  const seconds = Math.round((ahead.leastMs - behind.leastMs) / 1000);
  const nodes = { ahead: ahead.node, behind: behind.node };
  return [newFinding("clocks-differ", Object.values(nodes), { ...nodes, seconds })];
}

function ofVersions(examinations: readonly Examination[]): readonly Finding[] {
  const programs = new Set(examinations.flatMap(({ versions }) => Object.keys(versions)));
  return [...programs].flatMap((program): readonly Finding[] => {
    const having = examinations.filter(({ versions }) => versions[program] !== undefined);
    const alike = groupBy(having, ({ versions }) => versions[program]);
    if (alike.size < 2) return [];
    const list = [...alike].map(
      ([version, those]) => `${version} on ${those.map(({ node }) => node).join(" and ")}`,
    );
    return [newFinding("versions-differ", [program], { program, versions: list.join(", ") })];
  });
}

const SHOWN_FILES = 5;

/** Service files that differ between the nodes, or could not be compared or copied. `examined`: other nodes have a finding already. */
export function fileFindings(
  { group, isSynced, differences, unanswered, problems }: Comparison,
  examined: readonly string[],
): readonly Finding[] {
  const files = group === undefined ? "the named files" : `the files of ${group}`;
  const remedy = isSynced
    ? `Add them to \`paths\` under \`sync\` if they are missing there, and run ${advised`systole sync ${group}`}.`
    : "Copy the right ones to the other nodes.";
  const about = group === undefined ? [...new Set(differences.map(({ path }) => path))] : [group];
  const list = differences.slice(0, SHOWN_FILES).map(({ path, reason }) => `${path} (${reason})`);
  const more = differences.length > SHOWN_FILES ? ` and ${differences.length - SHOWN_FILES} more` : "";
  const paths = `${list.join(", ")}${more}`;
  return [
    ...(list.length === 0 ? [] : [newFinding("files-differ", about, { files, paths, remedy })]),
    ...problems.map((reason) => newFinding("files-not-copied", about, { group, reason })),
    ...unanswered
      .filter(({ node }) => examined.includes(node))
      .map(({ node, reason }) => newFinding("files-not-compared", about, { files, node, reason })),
  ];
}
