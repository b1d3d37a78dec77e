// Checks the configuration.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const check: Feature = {
  name: "check",
  commands,
  examples: { check: "check the configuration, and show what each resource resolves to" },
};

export const loadCheck = () => import("./check.js");
