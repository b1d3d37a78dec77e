// Starts the daemon's task for `sync` when it is needed.
import type { DaemonHook } from "../../node/peers/service.js";

export const syncHook: DaemonHook = (context) =>
  context.model().sync && import("./sync-service.js").then(({ syncTaskOf }) => syncTaskOf(context));
