// The providers of a packed plugin, and where each runs. Both the daemon and the plugin's process decide by this file.
//
//   a provider of                                  runs
//   an agent, fence device, notifier or check      in the plugin's process
//   a task or a service between nodes              there too
//   a command, a converter or a key of the file    in the process that needs it, which is never the daemon
//   another port of Systole, such as a transport   in the daemon, which lends it to that process like its own services
//   a port that the plugin has made up             wherever it is injected
import {
  Command,
  Configuration,
  Control,
  Converter,
  Machine,
  Peers,
  PeerService,
  Receivers,
  Settings,
  Task,
} from "@systole/sdk/daemon";
// oxlint-disable-next-line no-restricted-imports -- only the tokens are used
import * as ports from "@systole/core/ports";
import type { Token } from "@systole/core/ports";
import type { Provided } from "../../../kit/plugins.js";

const { AgentCatalogue, Check, FenceDevice, Notifier, ResourceAgent } = ports;
const HOSTED: readonly Token<unknown>[] = [
  ResourceAgent,
  AgentCatalogue,
  FenceDevice,
  Notifier,
  Check,
  Task,
  PeerService,
  Command,
  Settings,
  Converter,
];

const WITHOUT_NODE = [Machine, Configuration, ports.Clock, ports.Processes];
/** What the providers can inject that are created where no node runs. */
const INJECTABLE = new Map<symbol, readonly Token<unknown>[]>([
  [Command.id, [...WITHOUT_NODE, Peers, Control, ports.MessageCodec]],
  [Receivers.id, WITHOUT_NODE],
  [Settings.id, []],
  [Converter.id, []],
]);

export const isHosted = ({ id }: Token<unknown>): boolean => HOSTED.some((one) => one.id === id);

export const isOfSystole = ({ id, port }: Token<unknown>): boolean =>
  port.startsWith("daemon/") ||
  Object.values(ports).some((one) => typeof one === "object" && "id" in one && one.id === id);

/** A sentence for each service that a provider injects, and that does not exist where the provider runs. */
export function injectionProblems(all: readonly Provided[]): readonly string[] {
  return all.flatMap((provided) => {
    const allowed = INJECTABLE.get(provided.token.id);
    return borrowedBy(provided, all)
      .filter(({ id }) =>
        allowed ? !allowed.some((one) => one.id === id) : id === Control.id && isOfSystole(provided.token),
      )
      .map(
        ({ port }) =>
          `${provided.token.port} "${provided.name}" cannot inject ${port}; see docs/reference/plugins.md`,
      );
  });
}

/** The provider of the plugin that its process creates for `token`. Undefined: the service comes from elsewhere. */
export function ownProvider(token: Token<unknown>, all: readonly Provided[]): Provided | undefined {
  if (isOfSystole(token) && !isHosted(token)) return undefined;
  return all.find((one) => one.token.id === token.id && one.name === (token.provider ?? one.name));
}

/** The provider with those of the plugin that it needs, each after its own needs. */
export function withNeeded(
  provided: Provided,
  all: readonly Provided[],
  above: readonly Provided[] = [],
): readonly Provided[] {
  if (above.includes(provided))
    throw new Error(`${provided.token.port} "${provided.name}" depends on itself`);
  const needed = provided.inject.flatMap((token) => ownProvider(token, all) ?? []);
  return [...new Set([...needed.flatMap((one) => withNeeded(one, all, [...above, provided])), provided])];
}

/** The services that the provider, or one that it needs, gets from elsewhere. */
export function borrowedBy(provided: Provided, all: readonly Provided[]): readonly Token<unknown>[] {
  const tokens = withNeeded(provided, all).flatMap(({ inject }) => inject);
  return [...new Set(tokens.filter((token) => ownProvider(token, all) === undefined))];
}

/** Creates the provider and those that it needs, unless `made` has them, and adds them there. `services`: one for each token of `borrowedBy`. */
export function create(
  provided: Provided,
  all: readonly Provided[],
  services: readonly unknown[],
  made: Map<Provided, object>,
): object {
  const borrowed = borrowedBy(provided, all);
  const serviceFor = (token: Token<unknown>): unknown => {
    const own = ownProvider(token, all);
    return own === undefined ? services[borrowed.indexOf(token)] : made.get(own);
  };
  for (const one of withNeeded(provided, all))
    if (!made.has(one)) made.set(one, one.create(...one.inject.map(serviceFor)));
  return made.get(provided) as object;
}
