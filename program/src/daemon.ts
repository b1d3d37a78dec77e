// The entry of the daemon's bundle.
import { runOnLinux } from "@systole/daemon/run";
import type { StartDaemon } from "@systole/daemon/program";
import { STANDARD_PLUGINS } from "./plugins.js";

export const run: StartDaemon = (options, terminal) => runOnLinux(STANDARD_PLUGINS, options, terminal);
