// Writes a first configuration.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const init: Feature = {
  name: "init",
  commands,
  examples: { init: "write a first configuration; asks for what it needs" },
};
