// Changes the configuration of a running cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const apply: Feature = {
  name: "apply",
  commands,
  examples: { "plan new.yaml": "show what a changed file would do; `systole apply` applies it" },
};
