// Explains the keys of systole.yaml, and shows their values.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const config: Feature = {
  name: "config",
  commands,
  examples: { "config explain KEY": "show what a key of systole.yaml means" },
};
