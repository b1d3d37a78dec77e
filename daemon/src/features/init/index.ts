// Makes the first node of a cluster, or a first configuration.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const init: Feature = {
  name: "init",
  commands,
  examples: { init: "make this machine the first node of a cluster" },
};

/** What `add` needs to treat addresses and services as `init` does. */
export const loadResourceRules = () => import("./resource-rules.js");
