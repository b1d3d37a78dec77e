// Creates the parts of a node from its model: the composition of its plugins, its store, network, media and resources, and its engine.
import {
  arbiterPolicy,
  createEngine,
  type Engine,
  haresourcesPolicy,
  heartbeatMembership,
  placementPolicy,
} from "../engine/index.js";
import { decodeMessage, encodeNetstring, encodeString, hasStringForm } from "../message/index.js";
import {
  Authenticator,
  Companion,
  FenceDevice,
  type GroupMember,
  type GroupSpec,
  Membership,
  type Message,
  MessageCodec,
  nameInInstance,
  Network,
  Notifier,
  type Plugin,
  type PolicyInit,
  Quorum,
  ResourceAgent,
  ResourcePolicy,
  type RuntimeName,
  Sealer,
  Store,
  SystoleError,
  Transport,
} from "../ports/index.js";
import type { OperationsInit } from "./agent-operations.js";
import { type ClusterModel, namesOfMembers, specOf } from "./cluster-model.js";
import type { ComposedPlugins } from "./compose-plugins.js";
import {
  type Composition,
  HOST,
  hostService,
  type HostService,
  type PluginProblem,
  throwProblems,
} from "./composition.js";
import type { NamedFenceDevice } from "./fencing/fence-devices.js";
import { watchdogRulesOf } from "./fencing/watchdog-driver.js";
import { Media, type MediaInit } from "./media.js";
import { checksOutside, type NamedQuorum, ruleOf, votingOf } from "./quorums.js";
import { type Identity, readState } from "./saved-state.js";
import type { Predecessor } from "./succession.js";

/** Throws `PLUGIN_MISSING` with all configured plugins that the host does not have. */
export function compositionOf(
  model: ClusterModel,
  plugins: readonly Plugin[],
  runtime: RuntimeName,
  services: readonly HostService[],
): Composition {
  throwProblems(missingPlugins(model, plugins));
  return composition(model, plugins, runtime, services);
}

export function missingPlugins(model: ClusterModel, plugins: readonly Plugin[]): readonly PluginProblem[] {
  return model.plugins
    .filter(({ use }) => !plugins.some((plugin) => plugin.name === use))
    .map(({ use }) => ({
      code: "PLUGIN_MISSING",
      plugin: use,
      message: `The configuration names the plugin ${use}, which is not installed. Install the package that has it.`,
    }));
}

export function composition(
  model: ClusterModel,
  plugins: readonly Plugin[],
  runtime: RuntimeName,
  services: readonly HostService[],
): Composition {
  const { providers } = model;
  const agents = new Set(model.groups.flatMap((group) => group.resources.map((resource) => resource.agent)));
  return {
    runtime,
    plugins: model.plugins.flatMap(({ use, with: config }) => {
      const plugin = plugins.find(({ name }) => name === use);
      return plugin === undefined ? [] : [{ plugin, with: config }];
    }),
    required: [
      { port: Membership, names: [providers.membership] },
      { port: ResourcePolicy, names: [providers.policy] },
      { port: Authenticator, names: listed(providers.authenticator) },
      { port: Sealer, names: listed(providers.sealer) },
      { port: Transport, names: providers.transports },
      { port: ResourceAgent, names: [...agents] },
      { port: Companion, names: providers.companions ?? [] },
      { port: Notifier, names: providers.notifiers ?? [] },
      { port: FenceDevice, names: providers.fenceDevices ?? [] },
      { port: Quorum, names: providers.quorums ?? [] },
      { port: Store, names: [providers.services[Store.port] ?? HOST] },
      ...(providers.services[Network.port] === undefined ? [] : [{ port: Network }]),
    ],
    // A plugin's store is used only if the configuration names it.
    services: { [Store.port]: HOST, ...providers.services },
    hostServices: [
      ...services,
      hostService(MessageCodec, messageCodec),
      hostService(Membership, heartbeatMembership, "heartbeat"),
      hostService(ResourcePolicy, haresourcesPolicy, "haresources"),
      hostService(ResourcePolicy, placementPolicy, "placement"),
    ],
  };
}

function listed(name: string | undefined): readonly string[] {
  return name === undefined ? [] : [name];
}

/** The configured store, or else the host's. */
export function storeOf({ providers }: ClusterModel, composed: ComposedPlugins): Store {
  return composed.get(Store, providers.services[Store.port] ?? HOST);
}

/** The configured network. Undefined: the node does not observe its network interfaces. */
export function networkOf({ providers }: ClusterModel, composed: ComposedPlugins): Network | undefined {
  return providers.services[Network.port] === undefined ? undefined : composed.get(Network);
}

/** The same as a service, for plugins that are composed while the node runs. */
export function networkService(model: ClusterModel, composed: ComposedPlugins): readonly HostService[] {
  const network = networkOf(model, composed);
  return network === undefined ? [] : [hostService(Network, network)];
}

/** The message formats as a service, for plugins that exchange messages with other programs. */
export const messageCodec: MessageCodec = {
  encode: (message) => (hasStringForm(message) ? encodeString(message) : encodeNetstring(message)),
  decode: (bytes) => {
    const decoded = decodeMessage(bytes);
    return decoded.ok ? decoded.message : undefined;
  },
};

/** Creates the configured media with their authenticator and sealer. */
export function mediaOf(
  model: ClusterModel,
  composed: ComposedPlugins,
  outlets: Pick<MediaInit, "received" | "hinted" | "isNode" | "unreadable" | "event">,
): Media {
  const { authenticator, transports } = model.providers;
  return new Media({
    transports: transports.map((name) => composed.get(Transport, name)),
    authenticator: authenticator === undefined ? undefined : composed.get(Authenticator, authenticator),
    sealer: sealerOf(model, composed),
    self: model.self,
    innerSignature: model.innerSignature,
    compression: model.compression,
    received: outlets.received,
    isNode: outlets.isNode,
    hinted: outlets.hinted,
    unreadable: outlets.unreadable,
    event: (event) => {
      if (event.name !== "frame.refused" || model.logsRefusedFrames !== false) outlets.event(event);
    },
  });
}

export function sealerOf({ providers }: ClusterModel, composed: ComposedPlugins): Sealer | undefined {
  return providers.sealer === undefined ? undefined : composed.get(Sealer, providers.sealer);
}

export function fenceDevicesOf(
  { providers }: ClusterModel,
  composed: ComposedPlugins,
): readonly NamedFenceDevice[] {
  return (providers.fenceDevices ?? []).map((name) => ({ name, device: composed.get(FenceDevice, name) }));
}

type Agents = Pick<ComposedPlugins, "get">;

/** The definition and the agent of each resource, by name. Throws `CONFIG_INVALID` for a resource without a definition. */
export function resourcesOf(model: ClusterModel, composed: Agents): OperationsInit["resources"] {
  return new Map(
    membersOf(model).map(({ name, agent }) => {
      const spec = specOf(model, name);
      if (spec === undefined) throw new SystoleError("CONFIG_INVALID", `resource ${name} has no description`);
      return [name, { spec, agent: composed.get(ResourceAgent, agent) }];
    }),
  );
}

/** All resources that may run on one node, in the order in which they start. A group that may run there twice has two entries for each. */
export function membersOf({
  groups,
  placement,
}: Pick<ClusterModel, "groups" | "placement">): readonly GroupMember[] {
  const clones = new Map(placement?.groups.map(({ name, clone }) => [name, clone]));
  return groups.flatMap(({ key, resources }) => {
    const { perNode = 1 } = clones.get(key) ?? {};
    return Array.from({ length: perNode }, (_, index) =>
      resources.map((member) => ({ ...member, name: nameInInstance(member.name, index + 1) })),
    ).flat();
  });
}

/** The configured groups, with the abilities of each resource's agent. */
export function groupsOf({ groups }: ClusterModel, composed: Agents): readonly GroupSpec[] {
  // Such a service may listen only at the addresses that it finds at its start, so it stands by only on request.
  const isStartedBlindly = ({ agent, canHandOver }: GroupMember): boolean =>
    canHandOver === true && composed.get(ResourceAgent, agent).supports.handover !== true;
  return groups.map((group) => ({
    ...group,
    ...(group.resources.some(isStartedBlindly) && { warm: group.warm ?? false }),
    resources: group.resources.map(knowingAbilities(composed)),
  }));
}

function knowingAbilities(composed: Agents): (member: GroupMember) => GroupMember {
  return (member) => {
    const { supports } = composed.get(ResourceAgent, member.agent);
    const { warm = false, handover = false, elsewhere = false, promote = false } = supports;
    const { silentStatus = false, replication = false, probe = false } = supports;
    return {
      ...member,
      canWarm: warm,
      // An address that is simply started early would answer on two nodes.
      canHandOver: (member.canHandOver ?? handover) && (handover || !supports.announce),
      isAddress: supports.announce,
      tellsElsewhere: elsewhere,
      canProbe: probe,
      canPromote: promote || replication,
      silentStatus,
    };
  };
}

/** What this node saved before it restarted. */
export interface Restored {
  readonly policy: unknown;
  readonly nodes: unknown;
  readonly fencing: unknown;
  /** Of `policy`: see `Store.isOutdated`. */
  readonly isOutdated?: boolean;
}

export async function restoredFrom(store: Store): Promise<Restored> {
  return {
    policy: await readState(store, "policy"),
    nodes: await readState(store, "nodes"),
    fencing: await readState(store, "fencing"),
    isOutdated: store.isOutdated?.("policy") === true,
  };
}

interface EngineParts {
  readonly model: ClusterModel;
  readonly composed: ComposedPlugins;
  readonly identity: Identity;
  readonly restored: Restored;
  /** The daemon whose groups this one adopts. Absent: it begins anew. */
  readonly predecessor?: Predecessor | undefined;
  /** As in `ClusterHost`. */
  readonly awaitsPeers?: boolean | undefined;
  readonly mayBeDeleted?: boolean | undefined;
  /** Whether every medium can carry the message. `whole`: without fragments. */
  readonly fits: (message: Message, whole: boolean) => boolean;
  /** `SEED_BYTES` random bytes. */
  readonly seedBytes: Uint8Array;
  /** They name the voters. Absent: there are none. */
  readonly quorums?: readonly NamedQuorum[];
  /** As in `MembershipInit`. */
  readonly history?: number;
  /** As in `PolicyInit`. */
  readonly confirmsSaves?: boolean;
}

export const SEED_BYTES = 40;

/** Creates the engine with the configured membership and policy. */
export function composeEngine(parts: EngineParts): Engine {
  const { model, composed, identity, restored, predecessor, fits, seedBytes } = parts;
  const { self, failback, ipfail, timings, providers, isolation } = model;
  const nodes = namesOfMembers(model);
  const membership = composed.get(Membership, providers.membership).create({
    self,
    nodes,
    pingNodes: model.pingNodes,
    media: mediumNames(model, composed),
    fits: (message) => fits(message, engine.sendsWhole()),
    timings,
    ...(parts.awaitsPeers === true && { awaitsPeers: true }),
    ...(parts.mayBeDeleted === true && { mayBeDeleted: true }),
    ...(parts.history !== undefined && { history: parts.history }),
    hopFudge: model.hopFudge,
    generation: identity.generation,
    uuid: identity.uuid,
    seed: seedBytes.slice(0, 4).reduce((seed, byte) => seed * 256 + byte, 0),
    published: {},
    ...(model.autoJoin !== undefined && { autoJoin: model.autoJoin }),
    restored: restored.nodes,
    ...(predecessor !== undefined && { continues: predecessor.membership }),
  });
  const watchdog = watchdogRulesOf(model, fenceDevicesOf(model, composed));
  const policy = policyOf(parts).create({
    self,
    nodes,
    groups: groupsOf(model, composed),
    failback,
    ipfail,
    keepaliveMs: timings.keepaliveMs,
    deadMs: timings.deadMs,
    operationTimeoutMs: model.operationTimeoutMs,
    requestTimeoutMs: model.requestTimeoutMs,
    fencing: composed.names(FenceDevice).length > 0,
    ...(model.fencing !== undefined && { fencingRules: model.fencing.rules }),
    ...(watchdog !== undefined && { watchdog }),
    ...(isolation !== undefined && { isolation }),
    quorum: (providers.quorums ?? []).length > 0,
    checksOutside: parts.quorums?.some(checksOutside) === true,
    earlyTakeover: model.earlyTakeover !== false && membership.repeatsPublished === true,
    ...(model.placement !== undefined && { placement: model.placement }),
    ...recordInit(parts),
    ...(predecessor !== undefined && { continues: predecessor.policy }),
  });
  const [arbiter, formerStatusAtMs] = [model.arbiter?.name, predecessor?.statusAtMs];
  const engine: Engine = createEngine({ self, membership, policy, timings, arbiter, formerStatusAtMs });
  return engine;
}

/** An arbiter has a policy of its own, which no plugin provides. */
function policyOf({ model, composed }: EngineParts): ResourcePolicy {
  return model.arbiter?.name === model.self
    ? arbiterPolicy
    : composed.get(ResourcePolicy, model.providers.policy);
}

function recordInit({
  quorums = [],
  restored,
  seedBytes,
  confirmsSaves = false,
}: EngineParts): Partial<PolicyInit> {
  const voting = votingOf(quorums);
  return {
    restored: restored.policy,
    mayBeOutdated: restored.isOutdated === true,
    confirmsSaves,
    entropy: Array.from(seedBytes, (byte) => byte.toString(16).padStart(2, "0")).join(""),
    ...(voting && { voting: ruleOf(voting) }),
  };
}

export function quorumsOf({ providers }: ClusterModel, composed: ComposedPlugins): readonly NamedQuorum[] {
  return (providers.quorums ?? []).map((name) => ({ name, quorum: composed.get(Quorum, name) }));
}

/** Names of the media except ping media, in the order of the configuration. */
export function mediumNames({ providers }: ClusterModel, composed: ComposedPlugins): readonly string[] {
  return providers.transports
    .map((name) => composed.get(Transport, name))
    .filter((transport) => transport.supports.probe === undefined)
    .map(({ medium }) => medium);
}
