// Changes which machines are the nodes of the cluster: lets them join, replaces and removes them.
import { join } from "node:path";
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService, lazyTask } from "../../node/peers/lazy-providers.js";

export const nodes: Plugin = definePlugin({
  name: "nodes",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "nodes", {
      useValue: { commands, examples: { invite: "print the line with which another machine joins" } },
    });
    host.provide(
      PeerService,
      "nodes",
      lazyService(async () => (await import("./nodes-service.js")).nodesService),
    );
    host.provide(
      Task,
      "nodes",
      lazyTask((context) =>
        context.machine.files.blocking.exists(join(context.directories.state, "joining"))
          ? import("./nodes-service.js").then(({ receptionOf }) => {
              void receptionOf(context).withdrawUnfinished();
              return { stop: () => undefined };
            })
          : undefined,
      ),
    );
  },
});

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
