// Changes which machines are the nodes of the cluster: lets them join, replaces and removes them.
import { join } from "node:path";
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const nodes: Feature = {
  name: "nodes",
  commands,
  examples: { invite: "print the line with which another machine joins" },
  calls: { nodes: async () => (await import("./nodes-service.js")).nodesService },
  task: (context) =>
    context.machine.files.blocking.exists(join(context.directories.state, "joining"))
      ? import("./nodes-service.js").then(({ receptionOf }) => {
          void receptionOf(context).withdrawUnfinished();
          return { stop: () => undefined };
        })
      : undefined,
};

export type { NewNode } from "./new-node.js";
export type { Outcome } from "./outcome.js";

/** What `init` needs to make a running cluster. */
export const loadFounding = async () => ({
  ...(await import("./new-node.js")),
  ...(await import("./outcome.js")),
  ...(await import("./edit-members.js")),
  ...(await import("../../node/config/quorum-sentence.js")),
});

export const loadCopies = () => import("./copies.js");
