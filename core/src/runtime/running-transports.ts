// The transports of a running node. Those of one plugin can be replaced, because their addresses follow the list of nodes.
import { type Plugin, SystoleError, Transport } from "../ports/index.js";
import type { ClusterModel, PluginUse } from "./cluster-model.js";
import { composePlugins } from "./compose-node.js";
import type { ComposedPlugins } from "./compose-plugins.js";
import type { Media } from "./media.js";
import { networkService } from "./node-parts.js";
import { type ClusterHost, servicesOf } from "./node-services.js";

interface RunningTransportsInit {
  readonly model: ClusterModel;
  readonly plugins: readonly Plugin[];
  readonly host: ClusterHost;
  readonly composed: ComposedPlugins;
  readonly media: Media;
}

export interface TransportRenewal {
  /** The plugin with its new configuration. */
  readonly use: PluginUse;
  /** The names of its transports so far, and from now on. They must have the same links. */
  readonly before: readonly string[];
  readonly after: readonly string[];
}

export class RunningTransports {
  private renewed: ComposedPlugins | undefined;

  constructor(private readonly init: RunningTransportsInit) {}

  /** The new transports start before the old ones stop, so that no peer misses this node. Throws a `SystoleError`; then nothing has changed. */
  async renew({ use, before, after }: TransportRenewal): Promise<void> {
    const { model, plugins, host, composed, media } = this.init;
    const plugin = plugins.find(({ name }) => name === use.use);
    if (plugin === undefined) throw new SystoleError("PLUGIN_MISSING", `There is no plugin ${use.use}.`);
    const next = await composePlugins({
      runtime: host.runtime,
      plugins: [{ plugin, with: use.with }],
      required: [{ port: Transport, names: after }],
      services: {},
      hostServices: [...servicesOf(host), ...networkService(model, composed)],
    });
    const old = before.map((name) => (this.renewed ?? composed).get(Transport, name));
    const made = after.map((name) => next.get(Transport, name));
    const { signal } = new AbortController();
    for (const transport of made) media.listenTo(transport);
    await next.start(signal);
    media.replace(old, made);
    this.renewed = next;
    await Promise.all(old.map((transport) => transport.stop(signal)));
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.renewed?.stop(signal);
  }
}
