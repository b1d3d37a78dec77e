// Composes one plugin without a node, for a function or a test, by the same rules as a node does.
import { type MadeService, PlainTable, ServiceContainer } from "../di/container.js";
import { graphProblems, type ProviderNode } from "../di/provider-graph.js";
import { SystoleError, type Token } from "../ports/index.js";
import { type Declaration, declarationsOf, hostNodes } from "./check-plugins.js";
import { HOST, type HostService, type PluginEntry } from "./composition.js";

export { declarationsOf, type MadeService };
export { isStartable, Lifecycle, lifecycleParts } from "./compose-plugins.js";

export interface PluginAlone {
  readonly declarations: readonly Declaration[];
  /** Creates a provider once, after its dependencies. Throws `PLUGIN_UNRESOLVED` or `PLUGIN_CYCLE` if that is not possible. */
  make(token: Token<unknown>, name: string): unknown;
  /** The providers that exist, each after those that it needs. */
  made(): readonly MadeService[];
}

/**
 * `services` stand in for the host and for all other plugins; the first one of each port is used. `advice` says how to supply a missing one. A provider
 * that cannot be created does not keep the others from being used.
 */
export async function composeOne(
  entry: PluginEntry,
  services: readonly HostService[],
  advice: string,
): Promise<PluginAlone> {
  const declarations = await declarationsOf(entry);
  const given = declarations
    .flatMap(({ inject }) => inject)
    .flatMap(({ id, provider }) => {
      const own = declarations.filter((one) => one.token.id === id && one.name === (provider ?? one.name));
      const service = own.length === 1 ? undefined : services.find(({ token }) => token.id === id);
      return service === undefined ? [] : { ...service, name: provider ?? HOST };
    })
    .filter(
      (one, at, all) =>
        all.findIndex(({ token, name }) => token.id === one.token.id && name === one.name) === at,
    );
  const choices = Object.fromEntries(
    given.flatMap(({ token, name }) => (name === HOST ? [[token.port, HOST]] : [])),
  );
  const refused = new Map<ProviderNode | undefined, SystoleError>();
  const usable = (): readonly Declaration[] => declarations.filter((one) => !refused.has(one));
  for (let before = -1; before < refused.size;) {
    before = refused.size;
    for (const { node, code, message } of graphProblems([...hostNodes(given), ...usable()], choices)) {
      const [cause] = refused.values();
      const text = code === "PLUGIN_CYCLE" ? message : `${message} ${advice}`;
      refused.set(node, before > 0 && cause !== undefined ? cause : new SystoleError(code, text));
    }
  }
  const container = new ServiceContainer(new PlainTable());
  for (const { token, name, value } of given) container.provideValue(HOST, token, name, value);
  for (const { owner, token, name, provider } of usable()) container.provide(owner, token, name, provider);
  container.freeze(choices);
  return {
    declarations,
    make(token, name) {
      const refusal = refused.get(declarations.find((one) => one.token.id === token.id && one.name === name));
      if (refusal !== undefined) throw refusal;
      return container.resolve(token, name);
    },
    made: () => container.made(),
  };
}
