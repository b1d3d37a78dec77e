// What will hurt at the next failover and shows only when nodes are compared: clocks, versions, and nodes that could not be examined.
import { CLOCKS_APART_MS } from "../journal/cluster-journals.js";
import { askNodes } from "../peers/ask-nodes.js";
import type { Unanswered } from "../peers/service.js";
import { isOfOneNode } from "../status/cluster-status.js";
import { MEANINGS, type Finding } from "./daemon-findings.js";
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
  const isOfCluster = (finding: Finding): boolean =>
    finding.name in MEANINGS && finding.name !== "cut-off" && !isOfOneNode(finding);
  const [first] = examinations;
  const silent = (first?.findings ?? [])
    .filter(({ name }) => name === "node-silent")
    .flatMap(({ about }) => about);
  const isCommon = (finding: Finding): boolean =>
    isOfCluster(finding) ||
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
