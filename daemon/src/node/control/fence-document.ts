// Answers the questions of `systole fence list`, `status`, `test` and `history`.
import type { NodeTest } from "@systole/core";
import type { FenceDocument } from "./answer-schema.js";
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
  const nodes = fencing.nodes().map(({ node, levels, delayMs }) => {
    return {
      node,
      levels: [...levels.map((level) => [...level]), ...(fencing.byWatchdog ? [[WATCHDOG]] : [])],
      delayMs,
    };
  });
  switch (question.command) {
    case "fence-list": {
      const devices = await fencing.devices();
      const listed = devices.map((device) => ({ ...device, nodes: [...device.nodes] }));
      const own = fencing.byWatchdog ? [{ name: WATCHDOG, nodes: nodes.map(({ node }) => node) }] : [];
      return { kind: "list", schemaVersion: 1, action: fencing.action, devices: [...listed, ...own], nodes };
    }
    case "fence-status": {
      const cases = (handle.status().policy.fencing ?? []).map((one) => ({ ...one }));
      return { kind: "status", schemaVersion: 1, cases, questions: [...fencing.questions()], nodes };
    }
    case "fence-test": {
      if (!nodes.some(({ node }) => node === question.node)) return undefined;
      const { node, ok, devices } = withWatchdog(await fencing.test(question.node), handle);
      return {
        kind: "test",
        schemaVersion: 1,
        node,
        ok,
        devices: devices.map(({ isForOthers: _isForOthers, ...device }) => device),
      };
    }
    case "fence-history": {
      const records = fencing
        .history()
        .map((record) => ({ ...record, steps: record.steps.map((step) => ({ ...step })) }));
      return { kind: "history", schemaVersion: 1, records };
    }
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
