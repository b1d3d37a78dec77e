// The services that a function or a test gives a plugin in place of those of a node.
import type { Token } from "@systole/core/ports";

/** A service that the host supplies to the plugin, such as a clock. */
export interface Service {
  readonly token: Token<unknown>;
  readonly value: unknown;
}

export function service<Port>(token: Token<Port>, value: Port): Service {
  return { token, value };
}
