// The address of a group with `everywhere` belongs on a node on which its service answers.
import type { DaemonContext } from "../../node/peers/service.js";
import type { Source } from "./source.js";
import { reachabilityOf } from "../../node/peers/reachability.js";

export function silentCopies(context: DaemonContext): Source {
  return {
    everyMs: 1000,
    examine: async () => ({
      obstacles: (await reachabilityOf(context.machine)?.obstacles(context)) ?? [],
      awaitsEvent: context.model().resources.every(({ clone }) => clone === undefined),
    }),
  };
}
