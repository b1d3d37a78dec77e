// Lets peers ask the address of each group as a client would, and takes a planned move back after which they get no answer.
import type { Feature } from "../../node/feature.js";
import { settings } from "./settings.js";

export const reachability: Feature = {
  name: "reachability",
  settings,
  calls: { reachability: async () => (await import("./watch.js")).reachabilityService },
  task: (context) => import("./watch.js").then(({ watchOf }) => watchOf(context)),
  wraps(operation, context, proceed) {
    if (operation.command === "cleanup")
      loadAskOwners()
        .then(({ acceptPorts }) => acceptPorts(operation.name, context))
        .catch(() => undefined);
    return ["move", "standby", "takeover", "ban", "node-mode"].includes(operation.command)
      ? import("./move-on-trial.js").then(
          ({ moveOnTrial }) => moveOnTrial(operation, context, proceed),
          // The code is gone if another version was installed since the daemon started.
          proceed,
        )
      : proceed();
  },
};

export const loadSilences = () => import("./silences.js");
export const loadAskOwners = () => import("./ask-owners.js");
