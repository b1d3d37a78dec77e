// Reads the settings of the cluster from a systole.yaml that is the whole configuration: the same settings as ha.cf would give. Pure.
import { isIP } from "node:net";
import { posix } from "node:path";
import type { ClientProgram } from "@systole/core";
import type { Failback } from "@systole/core/ports";
import { readBrokerUrl, shortName } from "@systole/sdk/internal/broker-names";
import {
  checkClusterName,
  DEFAULT_BAUD,
  DEFAULT_COMPRESSION_THRESHOLD_KIB,
  DEFAULT_UDP_PORT,
  isFirst,
  MAX_BROKERS,
  MAX_MEDIA,
  sameMedium,
  uniqueBrokerName,
  type Broker,
  type ClusterSettings,
  type Medium,
  type PingNode,
  type SerialPort,
  type StonithLine,
  type TimeName,
} from "../cluster-settings.js";
import type { Located, Position, Problems } from "../problem.js";
import { DEFAULT_PRESET, PRESETS } from "../timings.js";
import type { HeartbeatYaml, MediumYaml, NodesYaml } from "./cluster-schema.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import { overrideOf, withInterfaces } from "./overrides.js";
import type { SystoleYaml } from "./schema.js";

type Place = SystoleSettings["place"];

const TIMES: readonly TimeName[] = ["keepalive", "deadtime", "warntime", "initdead", "deadping"];

/** `self`: this node's name, in lower case. */
export function settingsOf(
  { settings, place }: SystoleSettings,
  self: string,
  failback: Failback,
  problems: Problems,
): ClusterSettings {
  const { nodes = {}, media = [], timings = {}, heartbeat = {}, logging = {}, transports = [] } = settings;
  const located = <Value>(value: Value | undefined, ...path: readonly string[]): Located<Value> | undefined =>
    value === undefined ? undefined : { value, at: place(...path) };
  const { interfaces = {}, watchdog } = overrideOf({ settings, place }, self, problems);
  const read = mediaOf(
    media.map((one) => withInterfaces(one, interfaces)),
    { self, nodes, place, problems },
  );
  const clusterName = located(settings.cluster, "cluster");
  if (read.media.length + read.serialPorts.length + read.brokers.length + transports.length === 0)
    reportNoMedium(place, problems);
  checkClusterName({ writtenIn: "systole.yaml", brokers: read.brokers, clusterName }, problems);
  return {
    writtenIn: "systole.yaml",
    nodes: nodesOf(nodes, place, problems),
    ...read,
    clusterName,
    times: Object.fromEntries(
      TIMES.flatMap((name) => {
        const time = located(timings[name], "timings", name);
        return time === undefined ? [] : [[name, time]];
      }),
    ),
    maxRetransmitDelayMs:
      timings.retransmit ?? PRESETS[settings.preset ?? DEFAULT_PRESET].times.maxRetransmitDelayMs,
    hopFudge: heartbeat["hop-fudge"] ?? 1,
    innerSignature: heartbeat["message-format"] !== "netstring",
    traditionalCompression: heartbeat["traditional-compression"] ?? false,
    compressionThresholdKib: heartbeat["compression-threshold"] ?? DEFAULT_COMPRESSION_THRESHOLD_KIB,
    failback: { value: failback, at: place("defaults", "failback") },
    ipfail: heartbeat.ipfail === true ? place("heartbeat", "ipfail") : undefined,
    ...programsOf(heartbeat, place),
    watchdog: watchdog ?? located(settings.watchdog, "watchdog"),
    stonith: stonithOf(heartbeat, place),
    uuidFrom: heartbeat["uuid-from"] ?? "file",
    autoJoin: located(heartbeat.autojoin, "heartbeat", "autojoin"),
    logsRefusedFrames: heartbeat["log-bad-packets"] ?? true,
    logFile: logging.file,
    debugFile: logging["debug-file"],
    logFacility: logging.facility,
    debugLevel: logging.level ?? 0,
    environment: { ...heartbeatWords(settings, failback), ...heartbeat.environment },
  };
}

function reportNoMedium(place: Place, problems: Problems): void {
  // A medium without addresses has been reported already, and explains why there is none.
  if (problems.found.some(({ code }) => code === "medium.incomplete")) return;
  const message =
    "the cluster has no link, so its nodes cannot reach each other; write e.g. `media: [{ unicast: { interface: eth0 } }]`";
  problems.error(place("media"), "medium.none", message);
}

function nodesOf(
  nodes: NonNullable<SystoleYaml["nodes"]>,
  place: Place,
  problems: Problems,
): readonly Located<string>[] {
  const found: Located<string>[] = [];
  for (const name of Object.keys(nodes)) {
    const at = place("nodes", name);
    const value = name.toLowerCase();
    const earlier = found.find((node) => node.value === value);
    if (earlier === undefined) found.push({ value, at });
    else
      problems.error(
        at,
        "node.duplicate",
        `node ${value} is already in line ${earlier.at.line}; delete one of the two, or correct its name`,
      );
  }
  return found;
}

function programsOf(
  { respawn = [], apiauth = {} }: HeartbeatYaml,
  place: Place,
): Pick<ClusterSettings, "clients" | "clientAccess"> {
  const clients = respawn.map(({ user, command, failfast }, position): Located<ClientProgram> => {
    const [program = command] = command.split(/[ \t]/);
    const kind = failfast === true ? "failfast" : "respawn";
    return {
      value: { kind, user, program, command },
      at: place("heartbeat", "respawn", position, "command"),
    };
  });
  const clientAccess = Object.entries(apiauth).map(([name, { users = [], groups = [] }]) => {
    return { value: { name, users, groups }, at: place("heartbeat", "apiauth", name) };
  });
  return { clients, clientAccess };
}

function stonithOf({ stonith = [] }: HeartbeatYaml, place: Place): readonly StonithLine[] {
  return stonith.map(({ from = "*", type, parameters, file }, position) => ({
    from: from.toLowerCase(),
    type,
    ...(file === undefined ? { parameters: parameters ?? "" } : { configFile: file }),
    at: place("heartbeat", "stonith", position, "type"),
  }));
}

interface MediaDraft {
  readonly media: Medium[];
  readonly serialPorts: SerialPort[];
  readonly brokers: Broker[];
  readonly pings: PingNode[];
  baud: number | undefined;
  /** Entries `unicast` that take their addresses from `nodes`, so far. */
  networks: number;
}

interface MediaContext {
  readonly self: string;
  readonly nodes: NodesYaml;
  readonly place: Place;
  readonly problems: Problems;
}

function mediaOf(
  entries: readonly MediumYaml[],
  around: MediaContext,
): Pick<ClusterSettings, keyof MediaDraft & keyof ClusterSettings> {
  const draft: MediaDraft = {
    media: [],
    serialPorts: [],
    brokers: [],
    pings: [],
    baud: undefined,
    networks: 0,
  };
  for (const [position, entry] of entries.entries()) {
    const [kind] = Object.keys(entry);
    addEntry(entry, around.place("media", position, kind ?? ""), draft, around);
  }
  // A `unicast` to all nodes counts as one medium, however many nodes there are.
  const written = draft.media.filter((medium) => medium.kind !== "ucast" || medium.node === undefined);
  const all = written.length + draft.serialPorts.length;
  if (all > MAX_MEDIA || draft.brokers.length > MAX_BROKERS) {
    const message = `more than ${MAX_MEDIA} links or ${MAX_BROKERS} brokers; delete some, or use multicast`;
    around.problems.error(around.place("media"), "medium.too-many", message);
  }
  return { ...draft, baud: draft.baud ?? DEFAULT_BAUD };
}

function addEntry(entry: MediumYaml, at: Position, draft: MediaDraft, around: MediaContext): void {
  const { unicast, broadcast, multicast, serial, mqtt, ping } = entry;
  if (unicast !== undefined) addUnicast(unicast, at, draft, around);
  if (broadcast !== undefined) {
    const { interface: device, port = DEFAULT_UDP_PORT } = broadcast;
    addMedium({ kind: "bcast", interface: device, port, at }, draft, around);
  }
  if (multicast !== undefined) {
    const { interface: device, group, port = DEFAULT_UDP_PORT, ttl = 1, loop = false } = multicast;
    addMedium({ kind: "mcast", interface: device, group, port, ttl, loop, at }, draft, around);
  }
  if (serial !== undefined) addSerial(serial, at, draft, around);
  if (mqtt !== undefined) addBroker(mqtt, at, draft, around);
  if (ping !== undefined) addPing(ping, at, draft, around);
}

function addUnicast(
  { interface: device, address, port = DEFAULT_UDP_PORT }: NonNullable<MediumYaml["unicast"]>,
  at: Position,
  draft: MediaDraft,
  around: MediaContext,
): void {
  const common = { kind: "ucast", interface: device, port, at } as const;
  if (address !== undefined) {
    const owner = Object.entries(around.nodes).find(([, node]) => addressesOf(node).includes(address));
    const node = owner?.[0].toLowerCase();
    return addMedium({ ...common, address, ...(node !== undefined && { node }) }, draft, around);
  }
  const network = draft.networks;
  draft.networks += 1;
  const [, own = {}] =
    Object.entries(around.nodes).find(([name]) => name.toLowerCase() === around.self) ?? [];
  const source = addressesOf(own)[network] ?? "";
  const from = isIP(source.replace(/%.*/, "")) === 0 ? {} : { source };
  // A single node has no peer address. It broadcasts, so that nodes that join later hear it.
  if (Object.keys(around.nodes).every((name) => name.toLowerCase() === around.self))
    return addMedium({ ...common, ...from, kind: "bcast" }, draft, around);
  reportRepeatedAddresses(network, around);
  const targets = new Set<string>();
  for (const [name, node] of Object.entries(around.nodes)) {
    if (name.toLowerCase() === around.self) continue;
    const target = addressesOf(node)[network];
    if (target === undefined) reportNoAddress(name, network, at, around);
    else if (!targets.has(target)) {
      targets.add(target);
      addMedium({ ...common, ...from, address: target, node: name.toLowerCase() }, draft, around);
    }
  }
}

function reportRepeatedAddresses(network: number, { nodes, place, problems }: MediaContext): void {
  const names = Object.keys(nodes);
  const addresses = Object.values(nodes).map((node) => addressesOf(node)[network]);
  for (const [position, name] of names.entries()) {
    const address = addresses[position];
    const first = addresses.indexOf(address);
    if (address === undefined || first === position) continue;
    const message = `${name} has the same address as ${names[first]}, ${address}, so one of them gets no messages; write the address of each machine`;
    problems.warning(place("nodes", name), "node.address-repeated", message);
  }
}

export function addressesOf({ address, addresses = [] }: NodesYaml[string]): readonly string[] {
  return address === undefined ? addresses : [address, ...addresses];
}

function reportNoAddress(
  name: string,
  network: number,
  at: Position,
  { place, problems }: MediaContext,
): void {
  const which = network === 0 ? "no address" : `no address for network ${network + 1}`;
  const message = `${name} has ${which}, which the unicast in line ${at.line} needs; write \`address: ADDRESS-OF-${name.toUpperCase()}\`, or \`addresses\` with one for each unicast`;
  problems.error(place("nodes", name), "medium.incomplete", message);
}

function addMedium(medium: Medium, draft: MediaDraft, { problems }: MediaContext): void {
  const earlier = draft.media.find((other) => sameMedium(other, medium));
  if (isFirst("medium", earlier, medium.at, problems)) draft.media.push(medium);
}

function addSerial(
  { device: written, baud }: NonNullable<MediumYaml["serial"]>,
  at: Position,
  draft: MediaDraft,
  { problems }: MediaContext,
): void {
  const device = posix.normalize(written);
  if (baud !== undefined && draft.baud !== undefined && baud !== draft.baud)
    problems.error(
      at,
      "baud.invalid",
      `another serial port has ${draft.baud} baud; write the same speed for all`,
    );
  draft.baud ??= baud;
  const earlier = draft.serialPorts.find((port) => port.device === device);
  if (isFirst("port", earlier, at, problems)) draft.serialPorts.push({ device, at });
}

function addBroker(
  { url, prefix }: NonNullable<MediumYaml["mqtt"]>,
  at: Position,
  draft: MediaDraft,
  { problems }: MediaContext,
): void {
  const read = readBrokerUrl(url);
  if (!read.ok) return;
  const earlier = draft.brokers.find((broker) => broker.url === url && broker.prefix === prefix);
  if (!isFirst("broker", earlier, at, problems)) return;
  const name = uniqueBrokerName(shortName(read.address), draft.brokers);
  draft.brokers.push({ name, url, ...(prefix !== undefined && { prefix }), at });
}

function addPing(
  ping: NonNullable<MediumYaml["ping"]>,
  at: Position,
  draft: MediaDraft,
  { problems }: MediaContext,
): void {
  const node: PingNode =
    typeof ping === "string"
      ? { name: ping, group: false, hosts: [ping], at }
      : { name: ping.name, group: true, hosts: [...new Set(ping.hosts)], at };
  const earlier = draft.pings.find(({ name }) => name === node.name);
  if (earlier === undefined) draft.pings.push(node);
  else
    problems.error(
      at,
      "ping.duplicate",
      `ping node ${node.name} is already in line ${earlier.at.line}; delete one of the two`,
    );
}

/** As people write a time in ha.cf: whole seconds without a unit. */
export function timeText(ms: number): string {
  return ms % 1000 === 0 ? String(ms / 1000) : `${ms}ms`;
}

/** The variables of scripts and clients as ha.cf would set them, by directive. */
export function heartbeatWords(settings: SystoleYaml, failback: Failback): Readonly<Record<string, string>> {
  const { timings = {}, heartbeat = {}, logging = {} } = settings;
  const { retransmit, ...times } = timings;
  const baud = (settings.media ?? []).find(({ serial }) => serial?.baud !== undefined)?.serial?.baud;
  // With `use_logd`, the facility is that of the logging daemon, and ha.cf does not set it.
  const facility = heartbeat.environment?.["use_logd"] === undefined ? logging.facility : undefined;
  const words: Readonly<Record<string, string | number | boolean | undefined>> = {
    ...Object.fromEntries(
      Object.entries(times).map(([name, ms]) => [name, ms === undefined ? undefined : timeText(ms)]),
    ),
    max_rexmit_delay: retransmit,
    auto_failback: failback === "legacy" ? undefined : failback,
    autojoin: heartbeat.autojoin,
    baud,
    cluster: settings.cluster,
    compression_threshold: heartbeat["compression-threshold"],
    debug: logging.level,
    debugfile: logging["debug-file"],
    hopfudge: heartbeat["hop-fudge"],
    log_badpack: heartbeat["log-bad-packets"],
    logfacility: facility,
    logfile: logging.file,
    msgfmt: heartbeat["message-format"],
    traditional_compression: heartbeat["traditional-compression"],
    uuidfrom: heartbeat["uuid-from"],
    watchdog: settings.watchdog,
  };
  const textOf = (value: string | number | boolean): string =>
    typeof value === "boolean" ? (value ? "on" : "off") : String(value);
  return Object.fromEntries(
    Object.entries(words).flatMap(([name, value]) => (value === undefined ? [] : [[name, textOf(value)]])),
  );
}
