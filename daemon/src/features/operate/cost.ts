// Says what the cluster loses with a node that an operator takes out: its quorum, its last spare, or the last standby of a database.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { askReading } from "../../node/control/control-client.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { Operation } from "../../node/control/protocol.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { replicationBehind, successorsOf } from "../../node/status/replication.js";
import type { Replication } from "../../node/status/replication-schema.js";
import type { StatusDocument } from "../../node/status/status-schema.js";

export type CostOptions = OperateOptions & { readonly yes?: boolean };

type Removal = Extract<Operation, { readonly command: "stop" | "node-mode" | "ban" | "ban-promotion" }>;

const STATUS_MS = 2000;
/** The other nodes may have to ask a cloud whether they could take over. */
const RENEW_MS = 16_000;

/** Stops this node's daemon, puts a node in standby, or bans a group from it. Only a person at a terminal is asked, so scripts go on after the warning. */
export async function takeOut(request: Removal, options: CostOptions, terminal: Terminal): Promise<number> {
  let status = await statusOf(options.runDir);
  if (status !== undefined && request.command === "stop") {
    await askNode(options.runDir, status.node, "readiness", "before-stop", RENEW_MS).catch(() => undefined);
    status = await statusOf(options.runDir);
  }
  const cost = status && costOf(request, status);
  if (cost !== undefined) {
    terminal.err.write(`warning: ${sanitize(cost)}\n`);
    const { confirmation } = await import("../../kit/questions.js");
    if ((await confirmation(options, false)("Go on?")) !== true) return EXIT_CODES.error;
  }
  return operate(request, options, terminal);
}

/** If the daemon does not answer, the operation itself says so. */
async function statusOf(runDirectory: string): Promise<StatusDocument | undefined> {
  const asked = askReading(runDirectory, { command: "status" }, { timeoutMs: STATUS_MS });
  const answer = await asked.catch(() => undefined);
  return answer?.ok === true ? answer.status : undefined;
}

/** Undefined: nothing worth a question. */
export function costOf(request: Removal, status: StatusDocument): string | undefined {
  const named = request.command === "stop" ? undefined : request.node?.toLowerCase();
  if ("group" in request) {
    const replication = replicationBehind(request.group, status);
    return replication && costOfCopy(replication, named ?? replication.primary, false, status);
  }
  const [node, stops] = [named ?? status.node, request.command === "stop"];
  // The daemon refuses that, and says why.
  if (
    !stops &&
    status.replication?.some(
      (one) => one.primary === node && one.copies.length > 1 && successorsOf(one, status.record).length === 0,
    )
  )
    return undefined;
  const ofCopies = (status.replication ?? []).flatMap((one) => costOfCopy(one, node, stops, status) ?? []);
  return (
    [costOfNode(stops ? "stop" : "standby", node, status) ?? [], ofCopies].flat().join("; ") || undefined
  );
}

/** The daemon refuses to give up a primary that has no successor, unless it `stops`. */
function costOfCopy(
  replication: Replication,
  node: string | undefined,
  stops: boolean,
  { record }: StatusDocument,
): string | undefined {
  const { group, primary, copies } = replication;
  if (primary === undefined || copies.length < 2) return undefined;
  const successors = successorsOf(replication, record);
  if (node === primary && successors.length === 0)
    return stops
      ? `no standby can take ${group} over now, so nothing can be written until ${node} is back`
      : undefined;
  if (successors.length !== 1 || (node !== primary && node !== successors[0])) return undefined;
  const last = node === primary ? successors[0] : primary;
  return `${group} then has no standby that can take over from ${last}`;
}

/** `stop` is for the node that answers. A node in standby keeps its vote. */
function costOfNode(action: "stop" | "standby", node: string, status: StatusDocument): string | undefined {
  if (!status.groups.some(({ owner }) => owner !== null)) return undefined;
  const living = status.nodes.filter(({ kind, state }) => kind === "normal" && state === "active");
  if (action === "stop" && status.agreement?.needsThisNode === true && living.length > 1)
    return `without ${node} the other nodes have no quorum, so every group stops; \`systole node standby\` moves its groups away and keeps its vote`;
  const serving = living.flatMap(({ name }) => (status.record?.modes[name] === "standby" ? [] : name));
  if (!serving.includes(node)) return undefined;
  const [last, spare] = serving.filter((name) => name !== node);
  const unserved = action === "stop" ? unservedWithout(node, serving, status) : undefined;
  if (unserved !== undefined) return unserved;
  if (last === undefined) return `${node} is the last node that can serve, so every group stops`;
  return spare === undefined ? `without ${node} no node can take over if ${last} fails` : undefined;
}

/** The first group that no other node could serve because of an obstacle. The daemon refuses a standby for that, but it cannot refuse to stop. */
function unservedWithout(
  node: string,
  serving: readonly string[],
  { groups }: StatusDocument,
): string | undefined {
  for (const { key, owner, copyOf, obstacles = [] } of groups) {
    const able = serving.filter((name) => !obstacles.some((one) => one.node === name));
    const [obstacle] = obstacles;
    if (obstacle !== undefined && owner === node && copyOf === undefined && able.join() === node)
      return `no other node can serve ${key} now: ${obstacle.node} cannot serve it: ${obstacle.reason}`;
  }
  return undefined;
}
