// Says what the cluster loses with a node that an operator takes out: its quorum, or its last spare.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { askReading } from "../../node/control/control-client.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { Operation } from "../../node/control/protocol.js";
import type { StatusDocument } from "../../node/status/status-schema.js";

export type CostOptions = OperateOptions & { readonly yes?: boolean };

const STATUS_MS = 2000;

/** Stops this node's daemon, or puts a node in standby. Only a person at a terminal is asked, so scripts go on after the warning. */
export async function takeOut(
  request: Extract<Operation, { readonly command: "stop" | "node-mode" }>,
  options: CostOptions,
  terminal: Terminal,
): Promise<number> {
  // If the daemon does not answer, the operation itself says so.
  const answer = await askReading(options.runDir, { command: "status" }, { timeoutMs: STATUS_MS }).catch(
    () => undefined,
  );
  const status = answer?.ok === true ? answer.status : undefined;
  const node = request.command === "stop" ? undefined : request.node?.toLowerCase();
  const cost = status && costOf(request.command === "stop" ? "stop" : "standby", node ?? status.node, status);
  if (cost !== undefined) {
    terminal.err.write(`warning: ${sanitize(cost)}\n`);
    const { confirmation } = await import("../../kit/questions.js");
    if ((await confirmation(options, false)("Go on?")) !== true) return EXIT_CODES.error;
  }
  return operate(request, options, terminal);
}

/** `stop` is for the node that answers. A node in standby keeps its vote. Undefined: nothing worth a question. */
function costOf(action: "stop" | "standby", node: string, status: StatusDocument): string | undefined {
  if (!status.groups.some(({ owner }) => owner !== null)) return undefined;
  const living = status.nodes.filter(({ kind, state }) => kind === "normal" && state === "active");
  if (action === "stop" && status.agreement?.needsThisNode === true && living.length > 1)
    return `without ${node} the other nodes have no quorum, so every group stops; \`systole node standby\` moves its groups away and keeps its vote`;
  const serving = living.flatMap(({ name }) => (status.record?.modes[name] === "standby" ? [] : name));
  if (!serving.includes(node)) return undefined;
  const [last, spare] = serving.filter((name) => name !== node);
  if (last === undefined) return `${node} is the last node that can serve, so every group stops`;
  return spare === undefined ? `without ${node} no node can take over if ${last} fails` : undefined;
}
