// The other nodes of the cluster that are active.
import type { ClusterStatus } from "../status/status-document.js";

export function livingPeers({ self, nodes }: ClusterStatus): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}
