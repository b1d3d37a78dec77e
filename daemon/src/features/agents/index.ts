// Lists and tests the resource agents of this machine.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const agents: Feature = {
  name: "agents",
  commands,
  examples: { "agents list": "show the resource agents of this machine" },
};
