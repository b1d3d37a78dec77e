// Lets clients learn of a failover at once: each node tells the others of its lasting connections, and the one that takes over ends them.
import type { Feature } from "../../node/feature.js";

export const tickle: Feature = {
  name: "tickle",
  calls: { connections: async () => (await import("./tickle.js")).connectionsService },
  task: (context) => {
    const { nodes, groups } = context.model();
    const agents = new Set(groups.flatMap(({ resources }) => resources.map(({ agent }) => agent)));
    const isUseful = nodes.length > 1 && [...agents].some((name) => context.handle.agent?.(name).tickle);
    return isUseful ? import("./tickle.js").then(({ TickleTask }) => new TickleTask(context)) : undefined;
  },
};
