// Decodes the messages of the cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const wire: Feature = {
  name: "wire",
  commands,
  examples: { "wire sniff eth0": "show the cluster's messages on an interface" },
};
