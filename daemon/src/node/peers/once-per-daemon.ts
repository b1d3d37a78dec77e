// Lets the service and the task of a feature share one object.
import type { DaemonContext } from "./service.js";

/** The returned function calls `make` at its first call for a daemon, and then returns the same value. */
export function oncePerDaemon<Value extends object>(
  make: (context: DaemonContext) => Value,
): (context: DaemonContext) => Value {
  const values = new WeakMap<DaemonContext["handle"], Value>();
  return (context) => {
    const value = values.get(context.handle) ?? make(context);
    values.set(context.handle, value);
    return value;
  };
}
