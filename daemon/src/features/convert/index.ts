// Converts the configurations of heartbeat, keepalived and Pacemaker.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const convert: Feature = {
  name: "convert",
  commands,
  examples: { convert: "write systole.yaml from the files of heartbeat, keepalived or Pacemaker" },
};
