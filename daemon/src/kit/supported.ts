// Stops a command on a machine that cannot run the daemon.
import { SystoleError } from "@systole/core/errors";
import type { System } from "./machine.js";

/** Throws `NETWORK_UNSUPPORTED`, with the reason and the remedy. */
export function expectSupported(system: Pick<System, "whyUnsupported">): void {
  const reason = system.whyUnsupported();
  if (reason !== undefined) throw new SystoleError("NETWORK_UNSUPPORTED", reason);
}
