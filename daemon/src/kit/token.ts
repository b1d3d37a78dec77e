// Tokens for what only this package offers. `token` of the core would make every command load all ports.
import type { Token } from "@systole/core/ports";

/** The prefix keeps the core from creating the providers of such a port. */
export function ownToken<Value>(name: string): Token<Value> {
  return { id: Symbol.for(`systole.daemon.${name}`), port: `daemon/${name}`, contract: 1 };
}
