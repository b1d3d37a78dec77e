// Shows the cluster record and how the nodes agree on it, and ends its conflicts.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const record: Feature = {
  name: "record",
  commands,
  calls: { record: async () => (await import("./record-service.js")).recordService },
};
