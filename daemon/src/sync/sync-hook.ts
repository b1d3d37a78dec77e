// Starts the daemon's task for `sync` when it is needed.
import type { DaemonHook } from "../peers/service.js";

export const syncHook: DaemonHook = () => undefined;
