// Converts the configuration of a node in a function, which is written in code, into the model of a cluster. Its nodes, groups and timings must be
// the same as in the configuration files of the other nodes.
import {
  SystoleError,
  type Failback,
  type IsolationPolicy,
  type Plugin,
  type RecoveryRules,
  type ResourceAction,
} from "../ports/index.js";
import { OPERATION_TIMEOUT_MS, type ClusterModel } from "../runtime/cluster-model.js";

export interface FunctionResource {
  /** The same name as on the other nodes. */
  readonly name: string;
  /** Name of the agent as provided by its plugin. */
  readonly agent: string;
  readonly args?: readonly string[];
  readonly parameters?: Readonly<Record<string, string>>;
  readonly rules?: Partial<RecoveryRules>;
}

export interface FunctionGroup {
  /** The same key as on the other nodes, where it is the first resource as written. Absent: the name of the first resource here. */
  readonly key?: string;
  readonly home: string;
  readonly resources: readonly FunctionResource[];
}

export interface FunctionNodeConfig {
  /** Name of this node. */
  readonly node: string;
  /** All nodes including this one, in the same order as on the other nodes. */
  readonly nodes: readonly string[];
  /** The plugins, imported by the function, each with its configuration. */
  readonly plugins: readonly { readonly plugin: Plugin; readonly with?: unknown }[];
  /** Name of the authenticator that signs frames. Default: `classic`. */
  readonly authenticator?: string;
  /**
   * Makes the node an arbiter, which only votes, and encrypts its packets with the sealer `sealed` of its plugins. By node: its public keys. These, `nodes`
   * and `deadMs` count only until it has heard the cluster. `systole arbiter init` writes such a function.
   */
  readonly arbiterOf?: Readonly<Record<string, readonly string[]>>;
  readonly groups?: readonly FunctionGroup[];
  readonly keepaliveMs: number;
  readonly deadMs: number;
  /** How long after the start no node is considered dead, in ms. Default: twice `deadMs`. */
  readonly initialDeadMs?: number;
  /** Time limits in ms for actions that take longer or shorter than on a machine. */
  readonly operationTimeoutMs?: Partial<Readonly<Record<ResourceAction, number>>>;
  readonly failback?: Failback;
  readonly isolation?: IsolationPolicy;
  /** Names of providers as in systole.yaml. */
  readonly quorums?: readonly string[];
  readonly fenceDevices?: readonly string[];
  readonly notifiers?: readonly string[];
}

/** The question whether another host runs a resource is sent to a function too, and takes longer. */
const ELSEWHERE_MS = 60_000;
const REQUEST_TIMEOUT_MS = 120_000;

/** Throws `CONFIG_INVALID` for errors that no later check would find. */
export function functionModel(config: FunctionNodeConfig): ClusterModel {
  const { groups = [], keepaliveMs, deadMs, isolation } = config;
  const names = config.nodes.map((name) => name.toLowerCase());
  const self = config.node.toLowerCase();
  demandNodes(config, names, self);
  const members = groups.flatMap(({ resources }) => resources);
  demand(
    new Set(members.map(({ name }) => name)).size === members.length,
    "two resources have the same name",
  );
  return {
    self,
    nodes: names,
    pingNodes: [],
    timings: {
      keepaliveMs,
      warnMs: deadMs / 2,
      deadMs,
      initialDeadMs: config.initialDeadMs ?? 2 * deadMs,
      pingDeadMs: deadMs,
      maxRetransmitDelayMs: keepaliveMs,
    },
    hopFudge: 1,
    innerSignature: false,
    groups: groups.map(({ key, home, resources }) => ({
      key: key ?? resources[0]?.name ?? "",
      home: home.toLowerCase(),
      resources: resources.map(({ name, agent, rules }) => ({ name, agent, ...(rules && { rules }) })),
    })),
    resources: members.map(({ name, args = [], parameters = {} }) => ({ name, args, parameters })),
    failback: config.failback ?? "on",
    ipfail: false,
    ...(isolation !== undefined && { isolation }),
    operationTimeoutMs: { ...OPERATION_TIMEOUT_MS, elsewhere: ELSEWHERE_MS, ...config.operationTimeoutMs },
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    plugins: config.plugins.map(({ plugin, with: settings }) => ({ use: plugin.name, with: settings })),
    providers: providersOf(config),
  };
}

function providersOf(config: FunctionNodeConfig): ClusterModel["providers"] {
  const { arbiterOf, authenticator = "classic", quorums, fenceDevices, notifiers } = config;
  return {
    membership: "heartbeat",
    ...(arbiterOf === undefined
      ? { policy: "haresources", authenticator }
      : { policy: "arbiter", sealer: "sealed" }),
    transports: ["http"],
    ...(quorums !== undefined && { quorums }),
    ...(fenceDevices !== undefined && { fenceDevices }),
    ...(notifiers !== undefined && { notifiers }),
    services: {},
  };
}

function demandNodes(
  { node, keepaliveMs, deadMs }: FunctionNodeConfig,
  names: readonly string[],
  self: string,
): void {
  demand(names.includes(self), `nodes does not name this node, ${node}`);
  demand(new Set(names).size === names.length, "nodes names a node twice");
  demand(
    keepaliveMs >= 1 && deadMs >= 2 * keepaliveMs,
    `a node sends each keepaliveMs (${keepaliveMs}), and is dead after deadMs (${deadMs}): at least twice as long`,
  );
}

function demand(holds: boolean, otherwise: string): void {
  if (!holds)
    throw new SystoleError("CONFIG_INVALID", `This node in a function cannot be made: ${otherwise}.`);
}
