// The providers that one plugin has for the ports of `@systole/sdk/daemon`, and the services that are the same in the daemon and in a command.
import type { ClusterModel } from "@systole/core";
import { Clock, type Plugin, Processes, type Token } from "@systole/core/ports";
import * as ports from "@systole/sdk/daemon";
import { clusterName } from "../../kit/cluster-name.js";
import type { Machine } from "../../kit/machine.js";
import { borrowedBy, create } from "./hosting/providers.js";
import type { Provided, Registered } from "../../kit/plugins.js";
import { sectionOf } from "../config/feature-settings.js";
import { declarationsOf } from "@systole/core/plugin-alone";

/** Undefined: there is no such service here. */
export type Lookup = (token: Token<unknown>) => unknown;

/** Registers a plugin of systole.yaml. `given`: what it has under `with`. Throws its problems. */
export async function registerConfigured(plugin: Plugin, given: unknown): Promise<Registered> {
  const declarations = await declarationsOf({ plugin, with: given });
  const all = declarations.map(({ token, name, provider }) => ({ token, name, ...provider }) as Provided);
  return { plugin, isConfigured: true, all };
}

export class Providers implements Registered {
  /** Each after those that it needs. */
  readonly made = new Map<Provided, object>();
  readonly plugin: Plugin;
  readonly isConfigured: boolean;
  readonly all: readonly Provided[];

  constructor(registered: Registered) {
    ({ plugin: this.plugin, isConfigured: this.isConfigured, all: this.all } = registered);
  }

  of({ id }: Token<unknown>): readonly Provided[] {
    return this.all.filter(({ token }) => token.id === id);
  }

  needs(provided: Provided, { id }: Token<unknown>): boolean {
    return borrowedBy(provided, this.all).some((token) => token.id === id);
  }

  /** Creates the provider at the first call. */
  get<Port>(provided: Provided, lookup: Lookup): Port {
    const serviceFor = (token: Token<unknown>): unknown => {
      const service = lookup(token);
      if (service !== undefined) return service;
      throw new Error(
        `${provided.token.port} "${provided.name}" of the plugin ${this.plugin.name} cannot inject ${token.port}; see docs/reference/plugins.md`,
      );
    };
    return (this.made.get(provided) ??
      create(provided, this.all, borrowedBy(provided, this.all).map(serviceFor), this.made)) as Port;
  }

  /** An instance without services, of which only the description is read. */
  described<Port>(provided: Provided): Port {
    return create(
      provided,
      this.all,
      borrowedBy(provided, this.all).map(() => ({})),
      new Map(),
    ) as Port;
  }

  /** The name of a service between nodes. That of a configured plugin can neither hide nor call one of another owner. */
  serviceName(name: string): string {
    return this.isConfigured ? `${this.plugin.name}/${name}` : name;
  }

  /** `more`: the further services of this place. */
  lookup(
    machine: Machine,
    model: () => ClusterModel,
    more: readonly (readonly [Token<unknown>, unknown])[] = [],
  ): Lookup {
    const configuration: ports.Configuration = {
      cluster() {
        const { cluster, self, nodes, groups, resources } = model();
        return { name: clusterName(cluster, nodes), self, nodes, groups, resources };
      },
      section: (key) =>
        this.of(ports.Settings).some(({ name }) => name === key)
          ? (sectionOf(model(), key, this.isConfigured) as never)
          : undefined,
    };
    const services = [
      [ports.Machine, machine satisfies ports.Machine],
      [Clock, machine.clock],
      [Processes, machine.processes],
      [ports.Configuration, configuration],
      ...more,
    ] as const;
    return ({ id }) => services.find(([token]) => token.id === id)?.[1];
  }
}
