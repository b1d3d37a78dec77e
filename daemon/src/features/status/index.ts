// Shows the state of the cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const status: Feature = {
  name: "status",
  commands,
  examples: {
    status: "show problems first, then nodes, groups, and why each group is where it is",
    "status --check": "show only the problems, with an exit code for scripts",
    monitor: "show a live view of the cluster",
  },
};

export const loadStatus = () => import("./status.js");
