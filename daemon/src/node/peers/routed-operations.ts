// `restart` and `cleanup` for the whole cluster: finds the node that has to act, and the service `operate` by which it is asked.
import { logEvent, newEvent } from "@systole/core/events";
import * as v from "valibot";
import { checked } from "../control/call-answers.js";
import type { Answer } from "../control/cluster-handle.js";
import { ownersOf, localRequest } from "../control/policy-request.js";
import { MAX_TIMEOUT_MS, RoutedOperation } from "../control/protocol.js";
import type { ClusterStatus } from "../status/status-document.js";
import type { DaemonContext, Service } from "./service.js";

export const PeerAnswer = v.object({
  ok: v.boolean(),
  reason: v.string(),
  mayStillHappen: v.optional(v.boolean(), false),
});

export const operateService: Service<RoutedOperation> = {
  input: RoutedOperation,
  forReaders: () => false,
  async answer(operation, { handle, log, from, signal }): Promise<Answer> {
    const { command: kind, name } = operation;
    const fields = { kind, ...(name !== undefined && { name }), from };
    logEvent(log, newEvent("operator.requested", fields));
    const answer = await handle.request(localRequest(operation), signal);
    if (answer.ok) logEvent(log, newEvent("operator.done", { ...fields, reason: answer.reason }));
    else logEvent(log, newEvent("operator.refused", { ...fields, code: "refused", reason: answer.reason }));
    return answer;
  },
};

export async function route(
  operation: RoutedOperation,
  { handle, call }: DaemonContext,
  signal: AbortSignal,
): Promise<Answer> {
  const status = handle.status();
  const node = operation.node?.toLowerCase() ?? nodeFor(operation, status);
  if (typeof node !== "string") return node;
  if (node === status.self) {
    const answer = await handle.request(localRequest(operation), signal);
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
    if (state === "dead" || state === "init") return `${name} (not heard)`;
    return dialect === "heartbeat" ? `${name} (runs heartbeat)` : [];
  });
  return missing.length === 0 ? "" : `, except ${missing.join(", ")}`;
}
