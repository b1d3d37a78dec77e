// Adds a member in a cloud function, which only votes.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const arbiter: Feature = {
  name: "arbiter",
  commands,
  task(context) {
    const { arbiter: first } = context.model();
    return first && import("./key-file.js").then(({ deleteFormerKeys }) => deleteFormerKeys(first, context));
  },
};
