// Commands that read the journals and show the causes of events.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const explain: Feature = {
  name: "explain",
  commands,
  examples: {
    "explain web": "show which events brought a group where it is",
    "events --follow": "show events as they happen",
  },
};

export type { ExplainDocument } from "./explain.js";
export const loadExplain = () => import("./explain.js");
