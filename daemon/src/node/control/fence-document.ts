// Answers the questions of `systole fence list`, `status`, `test` and `history`.
import type { NodeTest } from "@systole/core";
import { declared } from "../../kit/schemas.js";
import { FENCE_DOCUMENTS, type FenceDocument } from "./answer-schema.js";
import type { ClusterHandle } from "./cluster-handle.js";
import type { FenceQuestion } from "./protocol.js";

/** Fencing by watchdog is shown as a device of this name, in the last level. */
export const WATCHDOG = "watchdog";

export type FenceDocumentOf<Kind extends FenceDocument["kind"]> = Extract<FenceDocument, { kind: Kind }>;

/** Returns the answer of the daemon. Undefined: a test names a node that is not a peer of this node. */
export async function fenceDocument(
  handle: ClusterHandle,
  question: FenceQuestion,
): Promise<FenceDocument | undefined> {
  const { fencing } = handle;
  const { list, status, test, history } = FENCE_DOCUMENTS;
  const lastLevel = fencing.byWatchdog ? [[WATCHDOG]] : [];
  const nodes = fencing.nodes().map((one) => ({ ...one, levels: [...one.levels, ...lastLevel] }));
  switch (question.command) {
    case "fence-list": {
      const own = fencing.byWatchdog ? [{ name: WATCHDOG, nodes: nodes.map(({ node }) => node) }] : [];
      const devices = [...(await fencing.devices()), ...own];
      return declared(list, { kind: "list", schemaVersion: 1, action: fencing.action, devices, nodes });
    }
    case "fence-status": {
      const [cases, questions] = [handle.status().policy.fencing ?? [], fencing.questions()];
      return declared(status, { kind: "status", schemaVersion: 1, cases, questions, nodes });
    }
    case "fence-test": {
      if (!nodes.some(({ node }) => node === question.node)) return undefined;
      const result = withWatchdog(await fencing.test(question.node), handle);
      const devices: readonly Omit<NodeTest["devices"][number], "isForOthers">[] = result.devices;
      return declared(test, { kind: "test", schemaVersion: 1, ...result, devices });
    }
    case "fence-history":
      return declared(history, { kind: "history", schemaVersion: 1, records: fencing.history() });
  }
}

function withWatchdog({ node, ok, devices }: NodeTest, handle: ClusterHandle): NodeTest {
  if (!handle.fencing.byWatchdog) return { node, ok, devices };
  const { state = "unknown", reason } =
    handle.status().policy.watchdogs?.find((one) => one.node === node) ?? {};
  const problem =
    state === "armed"
      ? undefined
      : `of ${node} is ${state.replace("-", " ")}${reason === undefined ? "" : `: ${reason}`}`;
  const level = (devices.at(-1)?.level ?? 0) + 1;
  const own = {
    device: WATCHDOG,
    level,
    lists: true,
    status: "unknown",
    ...(problem !== undefined && { problem }),
  } as const;
  return { node, ok: ok || problem === undefined, devices: [...devices, own] };
}
