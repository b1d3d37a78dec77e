// The configuration of a cluster as the runtime needs it. Both heartbeat's three files and systole.yaml are converted into it.
import {
  type Failback,
  type GroupSpec,
  type IsolationPolicy,
  type MembershipTimings,
  type PlacementRules,
  type ResourceAction,
  type ResourceSpec,
  type ServiceRequest,
  writtenName,
} from "../ports/index.js";
import type { FencingConfig } from "./fencing/fencing-config.js";

/** A configured plugin with its own part of the configuration. */
export interface PluginUse {
  /** Name of the plugin, for example `transport-udp`. The host that composes the node finds its code. */
  readonly use: string;
  /** Validated by the plugin's schema. */
  readonly with?: unknown;
  /** Where to load the plugin from if the host does not have it. */
  readonly from?: PluginOrigin;
}

export interface PluginOrigin {
  /** The name of a package, or a path that begins with `./`, `../` or `/`. */
  readonly specifier: string;
  /** The directory of the configuration: relative paths start there, and packages are looked for there first. */
  readonly directory: string;
  /** Of a packed plugin: that of its archive, by which it is found. */
  readonly digest?: string;
}

/** The users and groups that may use the client API under a certain name (`apiauth`): names or numbers, as written. */
export interface ClientAccess {
  /** The client's name. `default` applies to names without an entry, `anon` to clients without a name. */
  readonly name: string;
  /** A client needs one of these users or one of these groups. */
  readonly users: readonly string[];
  readonly groups: readonly string[];
}

/** A program that runs beside the daemon while the node is active (`respawn`, `failfast`). */
export interface ClientProgram {
  /** `failfast`: the node stops when this program ends unexpectedly. */
  readonly kind: "respawn" | "failfast";
  readonly user: string;
  /** Absolute path of the program. */
  readonly program: string;
  /** The whole command as written, for a shell. */
  readonly command: string;
}

/** A watchdog device, which resets the machine when it is not fed (`watchdog`). */
export interface WatchdogUse {
  readonly device: string;
  /** The machine is reset after this time without feeding. Whole seconds. */
  readonly timeoutSeconds: number;
}

/** Default time limits for the operations of agents. */
export const OPERATION_TIMEOUT_MS: Readonly<Record<ResourceAction, number>> = {
  start: 60_000,
  stop: 60_000,
  status: 20_000,
  announce: 5000,
  warm: 60_000,
  elsewhere: 5000,
  promote: 60_000,
  demote: 60_000,
};

/** False: the node is in the group's list `never`. */
export function mayRun({ placement }: ClusterModel, group: string, node: string): boolean {
  return placement?.groups.find(({ name }) => name === group)?.never?.includes(node) !== true;
}

/** A member that only votes. It runs in a function, which each node calls. */
export interface ArbiterModel {
  readonly name: string;
  /** Its public key, as the cluster state has it. */
  readonly publicKey: string;
  /** A plugin that is among the model's, with the configuration for the link, and the name of the transport that it provides. */
  readonly link: { readonly use: PluginUse; readonly transport: string };
}

/** The nodes, and then the arbiter. */
export function namesOfMembers({
  nodes,
  arbiter,
}: Pick<ClusterModel, "nodes" | "arbiter">): readonly string[] {
  return arbiter === undefined ? nodes : [...nodes, arbiter.name];
}

export interface ClusterModel {
  /** Name of the cluster, for people. Absent: it has none. */
  readonly cluster?: string;
  /** Name of this node, in lower case. */
  readonly self: string;
  /** All normal nodes in the order of the configuration. */
  readonly nodes: readonly string[];
  /** It is not among `nodes`. Only with the policy `placement`. */
  readonly arbiter?: ArbiterModel;
  /** By node: its address in each network of the nodes. Absent: the configuration has none. */
  readonly nodeAddresses?: Readonly<Record<string, readonly string[]>>;
  readonly pingNodes: readonly { readonly name: string; readonly group: boolean }[];
  readonly timings: MembershipTimings;
  readonly hopFudge: number;
  /** Whether the fields are signed as well (`msgfmt classic`). */
  readonly innerSignature: boolean;
  /** Compression of large messages, always with zlib. Absent: only fields that request it are compressed. */
  readonly compression?: {
    /** Compress whole messages above the threshold instead of single fields (`traditional_compression`). */
    readonly traditional: boolean;
    /** `compression_threshold` in bytes. heartbeat's 2 KiB are 2048. */
    readonly thresholdBytes: number;
  };
  readonly groups: readonly GroupSpec[];
  /** Definitions of the resources in `groups`, including those of further instances on one node (`nameInInstance`). */
  readonly resources: readonly ResourceSpec[];
  /** The requests by which resources are monitored, by the names of the resources. Absent: none. */
  readonly requests?: Readonly<Record<string, ServiceRequest>>;
  readonly failback: Failback;
  readonly ipfail: boolean;
  /** What a node does when it reaches no peer and has no quorum. Absent: `hold`. */
  readonly isolation?: IsolationPolicy;
  /** False: stateless groups wait for deadtime too. Absent: they may be taken over early. */
  readonly earlyTakeover?: false;
  /** Where groups may run. Only with the policy `placement`. */
  readonly placement?: PlacementRules;
  readonly operationTimeoutMs: Readonly<Record<ResourceAction, number>>;
  readonly requestTimeoutMs: number;
  /** The directives `uuidfrom` and `autojoin`. Absent: the uuid is stored in a file, and unconfigured nodes cannot join. */
  readonly uuidFrom?: "file" | "nodename";
  readonly autoJoin?: "none" | "other" | "any";
  readonly clientAccess?: readonly ClientAccess[];
  /** In the order in which they start. */
  readonly clients?: readonly ClientProgram[];
  /** Environment variables of client programs, with names that begin with `HA_`. */
  readonly clientEnvironment?: Readonly<Record<string, string>>;
  readonly watchdog?: WatchdogUse;
  /** How fence devices are used. Absent: one at a time, in their order. */
  readonly fencing?: FencingConfig;
  /** False: frames that fail authentication are counted but not logged (`log_badpack off`). */
  readonly logsRefusedFrames?: boolean;
  /** In the order in which they register. */
  readonly plugins: readonly PluginUse[];
  /** Names of the providers that must be created, by port. The agents are those in `groups`. */
  readonly providers: {
    readonly membership: string;
    readonly policy: string;
    /** Absent when only encrypted packets are used. */
    readonly authenticator?: string;
    /** Absent: frames are signed but not sealed. */
    readonly sealer?: string;
    readonly transports: readonly string[];
    /** Notifiers that receive the events of the cluster. Absent: none. */
    readonly notifiers?: readonly string[];
    /** Absent: nodes cannot be fenced. */
    readonly fenceDevices?: readonly string[];
    /**
     * Quorums that decide which side of a partition may run groups. All of them must grant. Absent: the ping nodes serve as the quorum, if there are
     * any.
     */
    readonly quorums?: readonly string[];
    /** Absent: none. */
    readonly companions?: readonly string[];
    /** Which provider to inject when several plugins offer the same port, by the name of the port: `{ network: "linux" }`. */
    readonly services: Readonly<Record<string, string>>;
  };
}

const specsByName = new WeakMap<readonly ResourceSpec[], ReadonlyMap<string, ResourceSpec>>();

/** The definition of a resource. A service that several groups use has a single one. */
export function specOf(
  { resources }: Pick<ClusterModel, "resources">,
  name: string,
): ResourceSpec | undefined {
  const byName =
    specsByName.get(resources) ?? new Map(resources.toReversed().map((spec) => [spec.name, spec]));
  specsByName.set(resources, byName);
  return byName.get(name) ?? byName.get(writtenName(name));
}
