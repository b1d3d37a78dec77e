// Asks the active nodes which ports of their groups are blocked on the other nodes.
import * as v from "valibot";
import { type Machine, PROBE_MS } from "../../kit/machine.js";
import { checked } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import type { BlockedPort } from "../../node/peers/reachability.js";
import { isProblem, newFinding } from "../../node/problems/problems.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import type { Finding } from "./daemon-findings.js";

const Answer = v.array(
  v.object({ group: v.string(), owner: v.string(), node: v.string(), port: v.number() }),
);
/** One probe in each direction, and the calls. */
const ANSWER_MS = 3 * PROBE_MS;

/** Nodes that refuse, or run an older version, are left out. Throws as `askNodes` does. */
export async function blockedPorts(
  machine: Machine,
  runDir: string,
  { groups }: StatusDocument,
): Promise<readonly BlockedPort[]> {
  const nodes = [...new Set(groups.flatMap(({ owner }) => owner ?? []))];
  if (nodes.length === 0) return [];
  const answers = await askNodes(
    machine,
    runDir,
    "doctor",
    { part: "ports" },
    { nodes, timeoutMs: ANSWER_MS },
  );
  return answers.map((one) => checked(one, Answer)).flatMap((one) => (one.ok ? one.value : []));
}

/** Leaves out a warm standby that is among the `known` findings already. */
export function portFindings(
  blocked: readonly BlockedPort[],
  { groups }: StatusDocument,
  known: readonly Finding[],
): readonly (Finding & { readonly node: string })[] {
  const isKnown = ({ group, node }: BlockedPort): boolean =>
    groups.some(({ key, warmStandby }) => key === group && warmStandby?.node === node) &&
    known.some((one) => isProblem(one, "warm-unreachable") && one.about.includes(group));
  return blocked
    .filter((one) => !isKnown(one))
    .map((one) => ({ ...newFinding("port-blocked", [one.group], one), node: one.node }));
}
