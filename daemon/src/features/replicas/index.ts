// What operators do with the copies of a replicated resource: promote one by force, replace the data of one, and restart all in turn.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const replicas: Feature = {
  name: "replicas",
  commands,
  examples: { "recopy db bravo": "replace the data of a standby with the primary's" },
  calls: {
    replicas: async () => (await import("./replica-service.js")).replicaService,
    "replica-test": async () => (await import("./test-service.js")).testService,
  },
  async wraps(operation, context, proceed) {
    return operation.command === "restart" && context.handle.status().replication !== undefined
      ? (await import("./rolling-restart.js")).restartCopies(operation, context, proceed)
      : proceed();
  },
};
