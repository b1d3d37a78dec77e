// The transports of a running node. Those of one plugin can be replaced, because their addresses follow the list of nodes; and the link to an arbiter
// comes and goes with the configuration.
import { errorText, type Plugin, SystoleError, Transport } from "../ports/index.js";
import type { ArbiterModel, ClusterModel, PluginUse } from "./cluster-model.js";
import { composePlugins } from "./compose-node.js";
import type { ComposedPlugins } from "./compose-plugins.js";
import type { Media } from "./media.js";
import { networkService } from "./node-parts.js";
import { type ClusterHost, type NodeServices, pluginServices } from "./node-services.js";
import { isSameData } from "./running-configuration.js";

interface RunningTransportsInit {
  readonly model: ClusterModel;
  readonly plugins: readonly Plugin[];
  readonly host: ClusterHost;
  readonly composed: ComposedPlugins;
  readonly services: NodeServices;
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
  private toArbiter: (ArbiterModel["link"] & { readonly made: ComposedPlugins }) | undefined;

  constructor(private readonly init: RunningTransportsInit) {}

  /** The new transports start before the old ones stop, so that no peer misses this node. Throws a `SystoleError`; then nothing has changed. */
  async renew({ use, before, after }: TransportRenewal): Promise<void> {
    const { plugins, composed, media } = this.init;
    const old = before.map((name) => (this.renewed ?? composed).get(Transport, name));
    const next = await this.started(use, after, plugins);
    media.replace(
      old,
      after.map((name) => next.get(Transport, name)),
    );
    this.renewed = next;
    await Promise.all(old.map((transport) => transport.stop(new AbortController().signal)));
  }

  /** Opens, replaces or closes the link to the arbiter. A node without it has one vote less, and goes on; so this never rejects. */
  async reach({ arbiter }: ClusterModel, plugins: readonly Plugin[]): Promise<void> {
    const [{ media, host }, before, link] = [this.init, this.toArbiter, arbiter?.link];
    if (isSameData(before?.use, link?.use)) return;
    try {
      this.toArbiter = link && { ...link, made: await this.started(link.use, [link.transport], plugins) };
      const [old = [], made = []] = [before, this.toArbiter].map(
        (one) => one && [one.made.get(Transport, one.transport)],
      );
      media.replace(old, made);
      await before?.made.stop(new AbortController().signal);
    } catch (error) {
      host.logger.error("medium.failed", { medium: (link ?? before)?.transport, reason: errorText(error) });
    }
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.toArbiter?.made.stop(signal);
    await this.renewed?.stop(signal);
  }

  private async started(
    use: PluginUse,
    names: readonly string[],
    plugins: readonly Plugin[],
  ): Promise<ComposedPlugins> {
    const { model, host, composed, services, media } = this.init;
    const plugin = plugins.find(({ name }) => name === use.use);
    if (plugin === undefined) throw new SystoleError("PLUGIN_MISSING", `There is no plugin ${use.use}.`);
    const made = await composePlugins({
      runtime: host.runtime,
      plugins: [{ plugin, with: use.with }],
      required: [{ port: Transport, names }],
      services: {},
      hostServices: [...pluginServices(host, services), ...networkService(model, composed)],
    });
    for (const name of names) media.listenTo(made.get(Transport, name));
    await made.start(new AbortController().signal);
    return made;
  }
}
