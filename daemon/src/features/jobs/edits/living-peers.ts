import type { DaemonContext } from "../../../node/peers/service.js";

export function livingPeers({ handle }: DaemonContext): readonly string[] {
  const { self, nodes } = handle.status();
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}
