// Manages the keys that seal frames.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const keys: Feature = {
  name: "keys",
  commands,
  examples: { "keys status": "show the keys that seal messages between nodes" },
};
