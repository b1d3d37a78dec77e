// The plugins of this process after they have registered, and what they offer.
import type { Plugin, Registry, Token } from "@systole/core/ports";

export interface Provided {
  readonly token: Token<unknown>;
  readonly name: string;
  readonly inject: readonly Token<unknown>[];
  readonly create: (...services: readonly unknown[]) => object;
}

export interface Registered {
  readonly plugin: Plugin;
  /** systole.yaml names the plugin. Otherwise it is part of the program. */
  readonly isConfigured: boolean;
  readonly all: readonly Provided[];
}

/** For a bundled plugin, which needs no checks. `config`: the output of its schema. */
export function register(plugin: Plugin, config?: unknown): Registered {
  const all: Provided[] = [];
  const host: Registry = {
    provide: (token, name, provider) => void all.push({ token, name, ...provider } as Provided),
  };
  plugin.register(host, config as never);
  return { plugin, isConfigured: false, all };
}

/** The providers of a port that injects nothing, by name. A name belongs to the first plugin that has it. */
export function offered<Port>(
  { plugins }: { readonly plugins: readonly Registered[] },
  { id }: Token<Port>,
): ReadonlyMap<string, Port> {
  const found = new Map<string, Port>();
  for (const { token, name, create } of plugins.flatMap(({ all }) => all))
    if (token.id === id) found.getOrInsertComputed(name, () => create() as Port);
  return found;
}
