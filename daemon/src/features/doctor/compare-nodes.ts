// Finds risks for the next failover by comparing the nodes: clocks, versions, files, and nodes that could not be examined.
import type { Unanswered } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import { CLOCKS_APART_MS } from "../../node/peers/cluster-journals.js";
import { isOfOneNode } from "../../node/status/alerts.js";
import type { Comparison } from "../sync/index.js";
import type { Finding } from "./daemon-findings.js";
import type { Examination } from "./examine-node.js";

/** How far the clock of a node is ahead of this machine's. It was read at some moment of a call, hence the range. */
export interface ClockOffset {
  readonly node: string;
  readonly leastMs: number;
  readonly mostMs: number;
}

/** Of the nodes that answer. Throws as `askNodes` does. */
export async function clockOffsets(runDirectory: string): Promise<readonly ClockOffset[]> {
  const measure = async (nodes?: readonly string[]): Promise<readonly ClockOffset[]> => {
    const askedMs = Date.now();
    const answers = await askNodes(runDirectory, "doctor", { part: "clock" }, { nodes });
    return answers.flatMap((one) =>
      one.ok && typeof one.value === "number"
        ? { node: one.node, leastMs: one.value - Date.now(), mostMs: one.value - askedMs }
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
    .filter(({ name }) => name === "node-silent")
    .flatMap(({ about }) => about);
  const isCommon = (finding: Finding): boolean =>
    !isOfOneNode(finding) ||
    (finding.name === "node-silent" && finding.about.every((node) => silent.includes(node)));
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
  return {
    level: "degraded",
    name: "node-unexamined",
    about: [node],
    text: `${node} was not examined: ${reason}`,
    matters: "it is not known whether that node can take over",
    advice: `remove the cause, or run \`systole check\` on ${node}`,
  };
}

function ofClocks(clocks: readonly ClockOffset[]): readonly Finding[] {
  const sorted = clocks.toSorted((one, other) => one.leastMs - other.leastMs);
  const [behind, ahead] = [sorted[0], sorted.at(-1)];
  if (behind === undefined || ahead === undefined || ahead.leastMs - behind.mostMs <= CLOCKS_APART_MS)
    return [];
  return [
    {
      level: "degraded",
      name: "clocks-differ",
      about: [ahead.node, behind.node],
      text: `the clock of ${ahead.node} is ${Math.round((ahead.leastMs - behind.leastMs) / 1000)} s ahead of that of ${behind.node}`,
      matters:
        "the time of a service jumps when it moves, and `systole explain` shows events in a wrong order",
      advice: "let the same time servers set the clocks of all nodes",
    },
  ];
}

function ofVersions(examinations: readonly Examination[]): readonly Finding[] {
  const programs = new Set(examinations.flatMap(({ versions }) => Object.keys(versions)));
  return [...programs].flatMap((program): readonly Finding[] => {
    const nodesOf = new Map<string, readonly string[]>();
    for (const { node, versions } of examinations) {
      const version = versions[program];
      if (version !== undefined) nodesOf.set(version, [...(nodesOf.get(version) ?? []), node]);
    }
    if (nodesOf.size < 2) return [];
    const list = [...nodesOf].map(([version, nodes]) => `${version} on ${nodes.join(", ")}`);
    return [
      {
        level: "degraded",
        name: "versions-differ",
        about: [program],
        text: `${program} has different versions: ${list.join("; ")}`,
        matters:
          "a failover is also a change of version, which may behave differently or refuse the configuration",
        advice: "install the same version on all nodes",
      },
    ];
  });
}

const SHOWN_FILES = 5;

/** Service files that differ between the nodes, or could not be compared or copied. `examined`: other nodes have a finding already. */
export function fileFindings(
  { group, isSynced, differences, unanswered, problems }: Comparison,
  examined: readonly string[],
): readonly Finding[] {
  const files = group === undefined ? "the named files" : `the files of ${group}`;
  const copy = isSynced ? `\`systole sync ${group}\` copies them` : "copy the right ones to the other nodes";
  const common = {
    level: "degraded" as const,
    about: group === undefined ? [...new Set(differences.map(({ path }) => path))] : [group],
    matters: "after a failover the service may run with another configuration, certificate or content",
    advice: group === undefined ? copy : `\`systole diff ${group}\` shows the differences; ${copy}`,
  };
  const list = differences.slice(0, SHOWN_FILES).map(({ path, reason }) => `${path} (${reason})`);
  const more = differences.length > SHOWN_FILES ? ` and ${differences.length - SHOWN_FILES} more` : "";
  return [
    ...(list.length === 0
      ? []
      : [
          {
            ...common,
            name: "files-differ",
            text: `${files} are not the same on all nodes: ${list.join(", ")}${more}`,
          },
        ]),
    ...problems.map((text) => ({ ...common, name: "files-not-copied", text })),
    ...unanswered
      .filter(({ node }) => examined.includes(node))
      .map(({ node, reason }) => ({
        ...common,
        name: "files-not-compared",
        text: `${files} on ${node} were not compared: ${reason}`,
        advice: "remove the cause, and run this command again",
      })),
  ];
}
