// Constructor injection for providers that are classes. The tokens are kept on the class, so it needs no metadata from the compiler.
import { type Token, token } from "@systole/core/ports";

/** Injects the configuration of the plugin, as its schema has returned it. */
export const Config: Token<never> = token<never>("config", 1);

const TOKENS = Symbol.for("systole.inject");

type Class = (abstract new (...services: never[]) => unknown) & { [TOKENS]?: (Token<unknown> | undefined)[] };

/** Names the service for a parameter of a constructor: `constructor(@inject(Logger) log: Logger)`. Needs the compiler's option `experimentalDecorators`. */
export function inject(port: Token<unknown>): (target: Class, method: undefined, index: number) => void {
  return (target, _method, index) => {
    const own = Object.hasOwn(target, TOKENS) ? target[TOKENS] : undefined;
    target[TOKENS] = Object.assign(own ?? [], { [index]: port });
  };
}

/** Throws for a parameter without a token, which would be undefined at run time. */
export function injectedInto(target: Class): readonly Token<unknown>[] {
  const tokens = target[TOKENS] ?? [];
  return Array.from({ length: Math.max(target.length, tokens.length) }, (_, index) => {
    const found = tokens[index];
    if (found !== undefined) return found;
    throw new TypeError(
      `parameter ${index + 1} of the constructor of ${target.name} has no token; write @inject(TOKEN) before it, or list the tokens under \`inject\``,
    );
  });
}
