// `restart` and `cleanup` for the whole cluster: finds the node that has to act, and the service `operate` by which it is asked.
import { logEvent, newEvent } from "@systole/core/events";
import * as v from "valibot";
import { timeLimit, pause } from "../../kit/time.js";
import { checked } from "../control/call-answers.js";
import type { Answer } from "../control/cluster-handle.js";
import { ownersOf, localRequest } from "../control/policy-request.js";
import { MAX_TIMEOUT_MS, RoutedOperation } from "../control/protocol.js";
import type { ClusterStatus } from "../status/status-document.js";
import { livingPeers } from "./living-peers.js";
import type { DaemonContext, Service } from "./service.js";

export const PeerAnswer = v.object({
  ok: v.boolean(),
  reason: v.string(),
  mayStillHappen: v.optional(v.boolean(), false),
});

export const operateService: Service<RoutedOperation> = {
  input: RoutedOperation,
  forReaders: () => false,
  async answer(operation, context): Promise<Answer> {
    const { log, from, signal } = context;
    const { command: kind, name } = operation;
    const fields = { kind, ...(name !== undefined && { name }), from };
    logEvent(log, newEvent("operator.requested", fields));
    const answer = await performHere(operation, context, signal);
    if (answer.ok) logEvent(log, newEvent("operator.done", { ...fields, reason: answer.reason }));
    else logEvent(log, newEvent("operator.refused", { ...fields, code: "refused", reason: answer.reason }));
    return answer;
  },
};

/** Without a majority, or if the resource fails again at once, the record keeps a failure. */
const RECORDED = { withinMs: 2000, everyMs: 20 } as const;

/** A cleanup is answered when the record has it, because a new daemon would find the failures there. */
async function performHere(
  operation: RoutedOperation,
  { machine: { clock }, handle, model }: DaemonContext,
  signal: AbortSignal,
): Promise<Answer> {
  const answer = await handle.request(localRequest(operation), signal);
  if (!answer.ok || operation.command !== "cleanup") return answer;
  const { name } = operation;
  const meant = model().groups.flatMap(({ key, resources }) =>
    resources.flatMap((one) => ([undefined, key, one.name].includes(name) ? one.name : [])),
  );
  const isRecorded = (): boolean => {
    const status = handle.status();
    const nodes = [status.self, ...(operation.node === undefined ? livingPeers(status) : [])];
    return !nodes.some((node) => meant.some((resource) => status.policy.record?.failures[node]?.[resource]));
  };
  const limit = timeLimit(clock, RECORDED.withinMs, signal);
  while (!isRecorded() && !limit.aborted) await pause(clock, RECORDED.everyMs, limit);
  return answer;
}

export async function route(
  operation: RoutedOperation,
  context: DaemonContext,
  signal: AbortSignal,
): Promise<Answer> {
  const { handle, call } = context;
  const status = handle.status();
  const node = operation.node?.toLowerCase() ?? nodeFor(operation, status);
  if (typeof node !== "string") return node;
  if (node === status.self) {
    const answer = await performHere(operation, context, signal);
    const isForAll = answer.ok && operation.command === "cleanup" && operation.node === undefined;
    return isForAll ? { ...answer, reason: `${answer.reason}${notReached(status)}` } : answer;
  }
  const answer = checked(
    await call(node, "operate", operation, { timeoutMs: MAX_TIMEOUT_MS, signal }),
    PeerAnswer,
  );
  if (answer.ok) return { ...answer.value, reason: `on ${node}: ${answer.value.reason}` };
  const reason = `no answer from ${node}: ${answer.reason}`;
  if (answer.code === "lost" || answer.code === "timeout")
    return { ok: false, reason: `${reason}; \`systole status\` shows the result`, mayStillHappen: true };
  const runs = answer.code !== "dead" && answer.code !== "unknown-node";
  return { ok: false, reason: runs ? `${reason}; run the command on ${node}` : reason };
}

/** This node, unless only others run what is to be restarted. The engine itself sends a cleanup to all nodes. */
function nodeFor({ command, name }: RoutedOperation, { self, policy }: ClusterStatus): string | Answer {
  if (command === "cleanup") return self;
  const owners = ownersOf(name, policy.groups);
  if (owners.includes(self)) return self;
  if (owners.length <= 1) return owners[0] ?? self;
  return { ok: false, reason: `${name} runs on ${owners.join(", ")}; choose one of them with --node` };
}

function notReached({ nodes }: ClusterStatus): string {
  const missing = nodes.flatMap(({ name, kind, state, dialect }) => {
    if (kind !== "normal") return [];
    if (state === "dead" || state === "init") return `${name} (unreachable)`;
    return dialect === "heartbeat" ? `${name} (runs heartbeat)` : [];
  });
  return missing.length === 0 ? "" : `, except ${missing.join(", ")}`;
}
