// Lists the plugins of the model with their configurations: those that the cluster's settings need, and those under `plugins` in systole.yaml.
import { type ClusterModel, OPERATION_TIMEOUT_MS, type PluginUse } from "@systole/core";
import { type MembershipTimings, isRecord } from "@systole/core/ports";
import { definedFields } from "../../kit/defined-fields.js";
import { ARBITER_TRANSPORT } from "./arbiter.js";
import {
  DEFAULT_UDP_PORT,
  mediumTarget,
  type ClusterSettings,
  type Medium,
  type WrittenGroup,
} from "./cluster-settings.js";
import { hasFencing, ownFenceDevices, stonithPlugin } from "./fencing-config.js";
import { ALWAYS_BUILT_IN, SERVICE_AGENTS } from "./known-services.js";
import { countsVotes } from "./majority.js";
import { originOf } from "./plugin-entry.js";
import type { ResourceLookup } from "./resolve-resource.js";
import type { SystoleYaml } from "./systole-yaml/schema.js";
import type { AddressSafety } from "./address-safety.js";
import type { ResourceMeaning } from "./check-cluster.js";
import type { AuthKeys } from "./signing-keys.js";
import type { SealingChoice } from "./sealing-choice.js";
import type { Installation } from "../../kit/machine.js";

export interface ModelParts {
  readonly self: string;
  readonly cluster: ClusterSettings;
  readonly timings: MembershipTimings;
  readonly authKeys: AuthKeys;
  readonly sealing: SealingChoice;
  readonly groups: readonly WrittenGroup[];
  /** The resolved resources, by their text. */
  readonly resolutions: ReadonlyMap<string, ResourceMeaning>;
  readonly lookup: Pick<ResourceLookup, "resourceDirectory" | "initDirectory">;
  readonly addresses: AddressSafety;
  /** The systole.yaml: the whole configuration, or an addition to heartbeat's files. */
  readonly yaml: SystoleYaml;
  /** The directory of the configuration; relative paths of plugins start there. */
  readonly directory: string;
  readonly installation: Installation;
}

/** The plugin to which heartbeat's client programs connect. */
export const CLIENT_API = "api-heartbeat";
/** The programs that OCF agents call. Operators write this path into the configuration of DRBD. */
const AGENT_PROGRAMS = "/run/systole/pacemaker";
const MQTT = "transport-mqtt";

/** `agents`: names of the agents that the groups need. */
export function pluginsOf(parts: ModelParts, agents: ReadonlySet<string>): readonly PluginUse[] {
  const { self, cluster, timings, authKeys, sealing, yaml, directory, installation } = parts;
  const stonith = stonithPlugin(self, cluster);
  const needed: readonly PluginUse[] = [
    { use: "net-linux" },
    ...transportPlugins(cluster),
    ...(authKeys.sign === undefined
      ? []
      : [{ use: "auth-classic", with: { sign: authKeys.sign, keys: authKeys.keys } }]),
    ...agentPlugins(parts, agents),
    ...(stonith === undefined ? [] : [stonith]),
    ...(CLIENT_API in installation.onDemand ? [clientApi(cluster, timings)] : []),
    // Loaded also without sealing, so that sealing can begin without a restart.
    { use: "auth-sealed", with: { self, ...sealing } },
  ];
  const written = yaml.plugins ?? [];
  const implied = installation.implied.flatMap((use) =>
    written.some((one) => one.use === use) ? [] : { use },
  );
  const named = [...written, ...implied].map((entry) => pluginUse(withWeights(entry, yaml), directory));
  // Only loaded: the link to an arbiter has its own configuration, which can change while the daemon runs.
  const lacksHttp = yaml.arbiter !== undefined && !named.some(({ use }) => use.endsWith(ARBITER_TRANSPORT));
  if (lacksHttp) named.push({ use: ARBITER_TRANSPORT, with: { links: {} } });
  return joinBrokers(needed, named, cluster.clusterName?.value);
}

/** Returns the names of the providers of all transports. */
export function transportsOf({ media, serialPorts, brokers, pings }: ClusterSettings): readonly string[] {
  return [
    ...nameMedia(media).map(({ name }) => name),
    ...serialPorts.map(({ device }) => `serial:${device}`),
    ...brokers.map(({ name }) => `mqtt:${name}`),
    ...pings.map(({ name }) => `ping:${name}`),
  ];
}

function transportPlugins({
  media,
  serialPorts,
  baud,
  brokers,
  clusterName,
  pings,
}: ClusterSettings): readonly PluginUse[] {
  const udp = nameMedia(media).map(({ name, medium: { at: _at, ...settings } }) => ({ name, ...settings }));
  const ports = serialPorts.map(({ device }) => ({ name: `serial:${device}`, device, baud }));
  const cluster = clusterName === undefined ? {} : { cluster: clusterName.value };
  return [
    { use: "transport-udp", with: { media: udp } },
    ...(ports.length === 0 ? [] : [{ use: "transport-serial", with: { ports } }]),
    ...(brokers.length === 0
      ? []
      : [{ use: MQTT, with: { ...cluster, brokers: brokers.map(({ at: _at, ...broker }) => broker) } }]),
    ...(pings.length === 0
      ? []
      : [{ use: "transport-ping", with: { nodes: pings.map(({ at: _at, ...node }) => node) } }]),
  ];
}

/** Gives each medium a name such as `ucast:eth0:192.0.2.2`. The port is added if another medium has that name already. */
function nameMedia(media: readonly Medium[]): readonly { readonly name: string; readonly medium: Medium }[] {
  const taken = new Set<string>();
  return media.map((medium) => {
    const target = mediumTarget(medium);
    const short = [medium.kind, medium.interface, ...(target === undefined ? [] : [target])].join(":");
    const name = taken.has(short) ? `${short}:${medium.port}` : short;
    taken.add(name);
    return { name, medium };
  });
}

function agentPlugins(parts: ModelParts, agents: ReadonlySet<string>): readonly PluginUse[] {
  const { timings, addresses, lookup } = parts;
  const { leaseMs, exactLease, guardMs, probe, tickle, drainMs, cloud } = addresses;
  const held = {
    deadMs: timings.deadMs,
    leaseMs: leaseMs ?? "off",
    ...(exactLease === true && { exactLease }),
    guardMs: guardMs ?? "off",
    ...(!probe && { probe }),
    ...(tickle === false && { tickle }),
    ...(drainMs !== undefined && { drainMs }),
    ...(cloud !== undefined && { cloud }),
  };
  const { resourceDirectory, initDirectory } = lookup;
  const { start, stop, status } = OPERATION_TIMEOUT_MS;
  const environment = scriptEnvironment(parts);
  const fencing = hasFencing(parts.yaml, ownFenceDevices(parts.self, parts.cluster));
  const hasScripts = agents.has("heartbeat") || agents.has("lsb");
  // Before an agent was built in, a plugin of the operator could have its name.
  const isReplaced = (name: string): boolean =>
    name !== ALWAYS_BUILT_IN && parts.yaml.plugins?.some(({ use }) => use.includes(name)) === true;
  const hasCommands =
    !isReplaced("agent-command") &&
    ["command", "track"].some((name) => agents.has(name) && !isReplaced(name));
  return [
    ...(agents.has("ipaddr") ? [{ use: "agent-ipaddr", with: held }] : []),
    ...SERVICE_AGENTS.flatMap((name) =>
      agents.has(name) && !isReplaced(name) ? { use: `agent-${name}` } : [],
    ),
    ...(hasScripts ? [{ use: "agent-lsb", with: { resourceDirectory, initDirectory, environment } }] : []),
    ...(agents.has("ocf")
      ? [
          {
            use: "agent-ocf",
            with: { timeoutMs: { start, stop, status }, environment, programs: "pacemaker" },
          },
          { use: "api-pacemaker", with: { directory: AGENT_PROGRAMS, fencing } },
        ]
      : []),
    ...(hasCommands ? [{ use: "agent-command" }] : []),
    ...(agents.has("systemd") ? [{ use: "agent-systemd" }] : []),
  ];
}

/** The environment variables that heartbeat sets for resource scripts. Each agent adds its own paths. */
export function scriptEnvironment({ self, cluster }: ModelParts): Record<string, string> {
  const { environment, failback, logFile, debugFile, logFacility } = cluster;
  const written = Object.entries(environment).map(([name, value]) => [`HA_${name}`, value]);
  return {
    ...Object.fromEntries(written),
    HA_CURHOST: self,
    HA_DATEFMT: "%Y/%m/%d_%T",
    ...(failback?.value === "on" || failback?.value === "off" ? { HA_NICEFAILBACK: "yes" } : {}),
    ...definedFields({ HA_LOGFILE: logFile, HA_DEBUGLOG: debugFile, HA_LOGFACILITY: logFacility }),
  };
}

/** The values that heartbeat 3.0.6 returns for directives that ha.cf does not have. */
const API_DEFAULTS: Readonly<Record<string, string>> = {
  auto_failback: "legacy",
  autojoin: "none",
  baud: "19200",
  cluster: "linux-ha",
  compression: "zlib",
  compression_threshold: "2",
  conn_logd_time: "60",
  coredumps: "true",
  crm: "false",
  debug: "0",
  enable_config_writes: "on",
  hbgenmethod: "file",
  hopfudge: "1",
  log_badpack: "true",
  max_rexmit_delay: "250",
  memreserve: "6500",
  msgfmt: "classic",
  pacemaker: "false",
  realtime: "true",
  record_config_changes: "on",
  record_pengine_inputs: "on",
  syslogmsgfmt: "true",
  traditional_compression: "no",
  udpport: String(DEFAULT_UDP_PORT),
  uuidfrom: "file",
};
/** Directives without a default. heartbeat returns a value only if ha.cf has them. */
const API_PARAMETERS = [
  "debugfile",
  "logfacility",
  "logfile",
  "use_logd",
  "watchdog",
  "coreroot",
  "normalpoll",
];
/** The version of heartbeat that client programs show. */
const API_VERSION = "3.0.6 (systole)";

/** Configures what heartbeat's client programs can read, such as the list of nodes and the parameters of `cl_status hbparameter`. */
function clientApi(cluster: ClusterSettings, timings: MembershipTimings): PluginUse {
  const { nodes, pings, media, clientAccess, ipfail } = cluster;
  const lines = [
    ...nodes.map(({ value, at }) => ({ name: value, line: at.line })),
    ...pings.map(({ name, at }) => ({ name, line: at.line })),
  ];
  return {
    use: CLIENT_API,
    with: {
      nodes: lines.toSorted((left, right) => left.line - right.line).map(({ name }) => name),
      keepaliveMs: timings.keepaliveMs,
      deadMs: timings.deadMs,
      parameters: apiParameters(cluster, timings),
      heardOver: media.flatMap((medium) => (hearsItself(medium) ? [medium.interface] : [])),
      access: clientAccess.map(({ value }) => value),
      builtIn: ipfail === undefined ? [] : ["ipfail"],
    },
  };
}

function hearsItself(medium: Medium): boolean {
  return medium.kind === "bcast" || (medium.kind === "mcast" && medium.loop);
}

function apiParameters(
  { environment }: ClusterSettings,
  timings: MembershipTimings,
): Readonly<Record<string, string>> {
  const computed = {
    ...API_DEFAULTS,
    keepalive: `${timings.keepaliveMs}ms`,
    deadtime: `${timings.deadMs}ms`,
    warntime: `${timings.warnMs}ms`,
    initdead: `${timings.initialDeadMs}ms`,
    deadping: `${timings.pingDeadMs}ms`,
  };
  const written = [...Object.keys(computed), ...API_PARAMETERS].flatMap((name) => {
    const value = environment[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  return { ...computed, ...Object.fromEntries(written), hbversion: API_VERSION };
}

type PluginEntry = NonNullable<SystoleYaml["plugins"]>[number];

/** Adds the weights under `nodes` to the configuration of `quorum-majority`. */
function withWeights(entry: PluginEntry, { nodes = {} }: SystoleYaml): PluginEntry {
  const weights = Object.entries(nodes).flatMap(([name, { weight }]) =>
    weight === undefined ? [] : [[name.toLowerCase(), weight]],
  );
  if (!countsVotes(entry) || weights.length === 0) return entry;
  const given = typeof entry.with === "object" ? entry.with : {};
  return { ...entry, with: { weights: Object.fromEntries(weights), ...given } };
}

function pluginUse({ use, digest, with: config }: PluginEntry, directory: string): PluginUse {
  return { use, from: originOf({ use, digest }, directory), ...(config !== undefined && { with: config }) };
}

/**
 * Merges the MQTT brokers of the media into the entry for the MQTT plugin under `plugins`. The brokers of that entry come first, so that their
 * positions in error messages are those in systole.yaml. `clusterName` is used if the entry has no `cluster`.
 */
function joinBrokers(
  needed: readonly PluginUse[],
  named: readonly PluginUse[],
  clusterName: string | undefined,
): readonly PluginUse[] {
  const ofMedia = needed.find(({ use }) => use === MQTT);
  const ofPlugins = named.find(({ use }) => use === MQTT);
  if (ofPlugins === undefined || !isRecord(ofPlugins.with)) return [...needed, ...named];
  const given = ofPlugins.with;
  const brokers = isRecord(ofMedia?.with) ? listIn(ofMedia.with["brokers"]) : [];
  const joined: PluginUse = {
    ...ofPlugins,
    with: {
      ...(clusterName !== undefined && { cluster: clusterName }),
      ...given,
      ...(brokers.length > 0 && { brokers: [...listIn(given["brokers"]), ...brokers] }),
    },
  };
  return [
    ...needed.filter((entry) => entry !== ofMedia),
    ...named.map((entry) => (entry === ofPlugins ? joined : entry)),
  ];
}

function listIn(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? (value as unknown[]) : [];
}

/** Whether the provider of a cloud assigns the addresses of the cluster. */
export function isInCloud({ plugins }: ClusterModel): boolean {
  return plugins.some(({ use, with: given }) => use.endsWith("agent-ipaddr") && "cloud" in Object(given));
}
