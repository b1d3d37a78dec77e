// The nodes with which this one compares its settings, and from which it gets files.
import type { ClusterStatus } from "../../../node/status/status-document.js";

export function livingPeers({ self, nodes }: ClusterStatus): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}
