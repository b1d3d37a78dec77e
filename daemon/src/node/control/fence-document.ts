// Answers the questions of `systole fence list`, `status`, `test` and `history`.
import type { FenceDocument } from "./answer-schema.js";
import type { ClusterHandle } from "./cluster-handle.js";
import type { FenceQuestion } from "./protocol.js";

export type FenceDocumentOf<Kind extends FenceDocument["kind"]> = Extract<FenceDocument, { kind: Kind }>;

/** Returns the answer of the daemon. Undefined: a test names a node that is not a peer of this node. */
export async function fenceDocument(
  handle: ClusterHandle,
  question: FenceQuestion,
): Promise<FenceDocument | undefined> {
  const { fencing } = handle;
  const nodes = fencing.nodes().map(({ node, levels, delayMs }) => {
    return { node, levels: levels.map((level) => [...level]), delayMs };
  });
  switch (question.command) {
    case "fence-list": {
      const devices = await fencing.devices();
      const listed = devices.map((device) => ({ ...device, nodes: [...device.nodes] }));
      return { kind: "list", schemaVersion: 1, action: fencing.action, devices: listed, nodes };
    }
    case "fence-status": {
      const cases = (handle.status().policy.fencing ?? []).map((one) => ({ ...one }));
      return { kind: "status", schemaVersion: 1, cases, questions: [...fencing.questions()], nodes };
    }
    case "fence-test": {
      if (!nodes.some(({ node }) => node === question.node)) return undefined;
      const { node, ok, devices } = await fencing.test(question.node);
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
