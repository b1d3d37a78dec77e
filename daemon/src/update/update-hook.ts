// Starts the daemon's task for `update` when it is needed.
import type { DaemonHook } from "../peers/service.js";

export const updateHook: DaemonHook = () => undefined;
