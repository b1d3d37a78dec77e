// `systole run` in the bundle, which has the daemon in a file of its own, `run.cjs`.
import { fileURLToPath } from "node:url";
import { CachedCode } from "./cached-code.js";
import { resetV8 } from "./v8-settings.js";
import type { StartDaemon } from "../cli.js";

export const run: StartDaemon = async (...parts) => {
  const code = new CachedCode();
  const daemon = code.load(fileURLToPath(new URL("../bundle/run.cjs", import.meta.url))) as {
    readonly run: StartDaemon;
  };
  try {
    return await daemon.run(...parts);
  } finally {
    resetV8();
    code.keep();
  }
};
