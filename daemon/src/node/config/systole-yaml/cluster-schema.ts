// Schema of the cluster-wide part of systole.yaml: nodes, times, media, authentication, logging, and what heartbeat needs.
import { isIP } from "node:net";
import { prefixProblem, readBrokerUrl } from "@systole/sdk/internal/broker-names";
import * as v from "valibot";
import {
  BAUD_RATES,
  DEFAULT_BAUD,
  DEFAULT_UDP_PORT,
  fitsInterface,
  INTERFACE_NAME,
  isMulticastGroup,
  isPingHost,
  MAX_MEDIA,
  MAX_NODES,
  MAX_PING_HOSTS,
  MAX_STONITH_LINES,
  MAX_THRESHOLD_KIB,
  NODE_NAME,
  STONITH_TYPE,
  SYSLOG_FACILITIES,
} from "../cluster-settings.js";
import { PRESET_NAMES } from "../timings.js";
import {
  ABSOLUTE,
  atMost,
  between,
  count,
  described,
  duration,
  Flag,
  integer,
  list,
  mapping,
  oneOf,
  optional,
  table,
  text,
} from "./schema-parts.js";

// `authentication`. The keys are in other files.

const KEY_METHODS = ["sha1", "md5", "crc"] as const;
const MAX_ID = 15;

const SECRET =
  "other users can read this file, so it must not contain a key; write where the key is: `{ file: cluster.key }`, `{ env: VARIABLE }` or `{ credential: NAME }`";
const Secret = v.union(
  [
    mapping({
      file: described(
        text("write the path of a file"),
        "File with the key in its first line, readable only by root, e.g. `cluster.key`. A relative path starts at this file.",
      ),
    }),
    mapping({
      env: described(
        text("write the name of a variable"),
        "Variable in the environment of the daemon, e.g. `HA_KEY`.",
      ),
    }),
    mapping({
      credential: described(
        text("write a name without `/`", /^[^/]+$/),
        "Name of a credential of systemd, as in `LoadCredential=NAME:…`, e.g. `cluster.key`.",
      ),
    }),
  ],
  SECRET,
);

const keyMethod = described(
  oneOf(KEY_METHODS),
  "Method of the signatures: `sha1`, `md5`, or `crc`, which has no key and stops no attacker.",
);
const keyPlace = optional(Secret, "Place of the key, e.g. `{ file: cluster.key }`.");

const needsKey = ({ method: how, key: where }: { method?: string | undefined; key?: unknown }) =>
  how === undefined || (how === "crc") === (where === undefined);
const KEY_RULE = "write a `key` with sha1 and md5, and none with crc";

const SigningKey = v.pipe(
  mapping({
    id: described(count(0, MAX_ID), "Number of the key, the same on all nodes, e.g. `1`."),
    method: keyMethod,
    key: keyPlace,
  }),
  v.check((key) => needsKey(key), KEY_RULE),
);

export const Authentication = v.pipe(
  mapping({
    method: v.optional(keyMethod),
    key: keyPlace,
    keys: optional(
      list(SigningKey, MAX_ID + 1, "keys", "write at least one key"),
      "Several keys, instead of `method` and `key`, while the key is being changed. Each has an `id`. Messages with any of them are accepted; `sign` selects the one that signs. SIGHUP reads them again.",
    ),
    sign: optional(integer(), "`id` of the key that signs, e.g. `2`. Without it, the first key."),
  }),
  v.check(
    ({ method: how, keys }) => (how === undefined) !== (keys === undefined),
    "write `method` and `key`, or a list `keys`",
  ),
  v.check((key) => needsKey(key), KEY_RULE),
  v.forward(
    v.check(
      ({ keys, sign }) => sign === undefined || (keys ?? []).some(({ id }) => id === sign),
      "no key has this `id`; write the `id` of one of the `keys`",
    ),
    ["sign"],
  ),
  v.forward(
    v.check(
      ({ keys = [] }) => new Set(keys.map(({ id }) => id)).size === keys.length,
      "two keys have the same `id`; change one of the two",
    ),
    ["keys"],
  ),
);

export type AuthenticationYaml = v.InferOutput<typeof Authentication>;
export type SecretYaml = v.InferOutput<typeof Secret>;

// `media`, one entry for each medium.

const DEVICE = "write the name of an interface, such as `eth0`, without an alias";
const Interface = described(
  text(DEVICE, INTERFACE_NAME),
  "Network interface, as `ip link` shows it, e.g. `eth0`.",
);
const Port = optional(
  between(1, 65_535, "write a UDP port from 1 to 65535"),
  `UDP port, the same on all nodes, e.g. \`${DEFAULT_UDP_PORT}\`, which is the default.`,
);

const PEER = "write the address of the other node, such as `192.0.2.12`";
const Unicast = v.pipe(
  mapping({
    interface: Interface,
    address: optional(
      text(PEER, (ip) => isIP(ip) !== 0 && !isMulticastGroup(ip, isIP(ip) === 6 ? 6 : 4)),
      "Address to send to, e.g. `192.0.2.12`. Without it, the addresses of the other nodes in `nodes`, so that the file can be the same on all nodes.",
    ),
    port: Port,
  }),
  v.check(
    ({ interface: device, address }) => address === undefined || fitsInterface(address, device),
    "the address names another interface; remove the `%` and the text after it",
  ),
);

const Broadcast = mapping({ interface: Interface, port: Port });

const GROUP = "write a multicast group, such as `239.255.7.1` or `ff02::7:1`";
const HOPS = "write a whole number from 0 to 255, usually 1";
const Multicast = v.pipe(
  mapping({
    interface: Interface,
    group: described(
      text(GROUP, (ip) => isMulticastGroup(ip, 4) || isMulticastGroup(ip, 6)),
      "Address of the multicast group, e.g. `239.255.7.1`.",
    ),
    port: Port,
    ttl: optional(
      between(0, 255, HOPS),
      "Hop limit of the packets; at most 4 with IPv4. Default `1`: no router forwards them.",
    ),
    loop: optional(Flag, "Whether this machine also receives its own packets: `true` or `false` (default)."),
  }),
  v.check(
    ({ group, ttl = 1 }) => isIP(group) === 6 || ttl <= 4,
    "write a `ttl` of at most 4 for an IPv4 group",
  ),
  v.check(
    ({ group, interface: device }) => fitsInterface(group, device),
    "the group names another interface; remove the `%` and the text after it",
  ),
);

const TTY = "write the full path of a serial port, such as `/dev/ttyS0`";
const Serial = mapping({
  device: described(
    v.pipe(text(TTY, ABSOLUTE), v.maxCodePoints(255, TTY)),
    "Device of the serial port, e.g. `/dev/ttyS0`.",
  ),
  baud: optional(
    oneOf(BAUD_RATES, `write one of ${BAUD_RATES.join(", ")}`),
    `Bits per second, the same for all serial ports, e.g. \`${DEFAULT_BAUD}\`, which is the default.`,
  ),
});

const BROKER = "write the URL of the broker, such as `mqtts://broker.example:8883`";
const Mqtt = mapping({
  url: described(
    text(BROKER, (url) => readBrokerUrl(url).ok),
    "URL of the broker, without user and password, e.g. `mqtts://broker.example`.",
  ),
  prefix: optional(
    v.pipe(
      v.string("write the prefix of the topics, such as `ha`"),
      v.check(
        (prefix) => prefixProblem(prefix) === undefined,
        "a topic cannot begin like this; write e.g. `ha`",
      ),
    ),
    "Prefix of the topics, e.g. `ha`.",
  ),
});

const HOST = "write an IP address, such as that of the gateway";
const Host = text(HOST, isPingHost);
const Ping = v.union(
  [
    Host,
    mapping({
      name: described(
        v.pipe(v.string("write a name"), v.regex(NODE_NAME, "write ASCII letters, digits, dots and dashes")),
        "Name of the group of hosts, e.g. `outside`.",
      ),
      hosts: described(
        list(Host, MAX_PING_HOSTS, "hosts", "write at least one address"),
        "Hosts of which one must answer, e.g. `[192.0.2.1, 192.0.2.2]`.",
      ),
    }),
  ],
  "write an address, such as `192.0.2.1`, or `{ name: outside, hosts: [192.0.2.1, 192.0.2.2] }`",
);

const MEDIUM_KINDS = ["unicast", "broadcast", "multicast", "serial", "mqtt", "ping"] as const;
const MEDIUM_ADVICE = `write one of ${MEDIUM_KINDS.join(", ")} after each \`-\``;

const Medium = v.pipe(
  mapping(
    {
      unicast: optional(Unicast, "UDP to each other node: `{ interface: eth0 }`."),
      broadcast: optional(Broadcast, "UDP broadcast on one network: `{ interface: eth0 }`."),
      multicast: optional(Multicast, "UDP to a multicast group: `{ interface: eth0, group: 239.255.7.1 }`."),
      serial: optional(Serial, "Serial port with a null-modem cable: `{ device: /dev/ttyS0 }`."),
      mqtt: optional(
        Mqtt,
        "MQTT broker: `{ url: mqtts://broker.example }`. See plugins/transport-mqtt/README.md.",
      ),
      ping: optional(
        Ping,
        "Host that shows whether this node reaches the network, e.g. `192.0.2.1`. It carries no messages.",
      ),
    },
    MEDIUM_ADVICE,
  ),
  v.check((medium) => MEDIUM_KINDS.filter((kind) => kind in medium).length === 1, MEDIUM_ADVICE),
);

export const Media = list(Medium, 2 * MAX_MEDIA, "media");
export type MediumYaml = v.InferOutput<typeof Medium>;

// `cluster`, `preset`, `nodes`, `timings`, `watchdog` and `logging`.

const MAX_ADDRESSES = 8;
const MAX_ATTRIBUTES = 32;
const MAX_WEIGHT = 1000;

const ADDRESS = "write an IP address, such as `192.0.2.11`";
const Address = text(ADDRESS, (ip) => isIP(ip) !== 0);
const PATH = "write a full path, which begins with `/`";
const FullPath = text(PATH, ABSOLUTE);

const Node = mapping({
  address: optional(Address, "Address to which `unicast` sends, e.g. `192.0.2.11`."),
  addresses: optional(
    list(Address, MAX_ADDRESSES, "addresses", "write at least one address"),
    "Addresses in several networks, e.g. `[192.0.2.11, 198.51.100.11]`. The first `unicast` in `media` sends to the first address of each node, the second to the second.",
  ),
  weight: optional(
    count(0, MAX_WEIGHT, "write 0 for no vote, or more"),
    "Votes of the node for `quorum-majority`, e.g. `2`.",
  ),
  site: optional(text(), "Site of the node, e.g. `north`. Placement rules with `by: site` use it."),
  attributes: optional(
    v.pipe(table(v.string("write text")), atMost(MAX_ATTRIBUTES, "attributes of a node")),
    "Attributes that placement rules with `by` use, e.g. `{ disk: ssd }`.",
  ),
});

const MAX_OWN_FILES = 64;

const Override = mapping({
  interfaces: optional(
    table(text("write the name that the interface has on that machine")),
    "The names that the interfaces under `media` have on this node, e.g. `{ eth0: ens3 }`.",
  ),
  watchdog: optional(FullPath, "Watchdog device of this node, e.g. `/dev/watchdog1`."),
  files: optional(
    list(text("write the path of a file"), MAX_OWN_FILES, "files"),
    "Secret files of which this node has its own, such as a client certificate, e.g. `[/etc/ha.d/mqtt/node.key]`. `systole apply` leaves them alone.",
  ),
  settings: optional(
    table(v.unknown()),
    "Other keys of this file with values of this node, e.g. `{ logging: { level: 1 } }`. A mapping is merged, a list is replaced, and `null` removes a key. Nodes and groups cannot differ.",
  ),
});

const NODES = "write a mapping of names, such as `alpha: { address: 192.0.2.11 }`";

const Nodes = v.pipe(
  table(
    v.pipe(
      v.nullable(Node),
      v.transform((node) => node ?? {}),
    ),
    text(NODES, NODE_NAME),
    NODES,
  ),
  v.check((all) => Object.keys(all).length > 0, NODES),
  atMost(MAX_NODES, "nodes"),
);

const Time = duration({ leastMs: 1 });

const Timings = mapping({
  keepalive: optional(Time, "Interval of the heartbeats, e.g. `500ms`."),
  warntime: optional(
    Time,
    "Time without heartbeats after which the log reports a node as late, e.g. `2s`. If only deadtime is set, half of that.",
  ),
  deadtime: optional(
    Time,
    "Time without heartbeats after which a node counts as offline and other nodes take over its groups, e.g. `5s`. More than twice keepalive.",
  ),
  initdead: optional(
    Time,
    "Time for which a starting node waits for its peers, e.g. `30s`. At least deadtime; longer if the network needs time after a boot.",
  ),
  deadping: optional(
    Time,
    "Time without replies after which a ping node counts as unreachable, e.g. `5s`. Without it, deadtime, but at least 500 ms and four keepalives.",
  ),
  retransmit: optional(
    duration({ leastMs: 1, most: "60s" }),
    "Longest pause before a lost packet is requested again, e.g. `250ms`.",
  ),
});

const Logging = mapping({
  file: optional(FullPath, "Log file, e.g. `/var/log/systole.log`."),
  "debug-file": optional(
    FullPath,
    "Log file that also has the debug lines, e.g. `/var/log/systole-debug.log`.",
  ),
  facility: optional(
    oneOf(SYSLOG_FACILITIES, "write a facility of syslog, such as `local0`"),
    "Facility of syslog, e.g. `local0`. Without it, the log does not go to syslog.",
  ),
  level: optional(count(0, 255), "Debug level: from `1` on, debug lines are logged too. Default `0`."),
});

export const clusterKeys = {
  cluster: optional(
    v.pipe(
      text("write the name of the cluster"),
      v.maxLength(64, "write at most 64 characters"),
      v.regex(/^[A-Za-z0-9_.-]+$/, "write ASCII letters, digits, dots and dashes"),
    ),
    "Name of the cluster, the same on all nodes, e.g. `web`. Clusters on one MQTT broker need different names.",
  ),
  preset: optional(
    oneOf(PRESET_NAMES),
    "Times for a kind of network: `lan` (default), `fast`, `vm`, `cloud`, `wan`, or `heartbeat` for the defaults of ha.cf. `timings` replaces single times.",
  ),
  nodes: optional(
    Nodes,
    "Nodes of the cluster by their names, as `uname -n` prints them: `alpha: { address: 192.0.2.11 }`. If there is no ha.cf, this file is then the whole configuration.",
  ),
  timings: optional(Timings, "Single times that differ from those of the preset."),
  watchdog: optional(
    FullPath,
    "Watchdog device, which resets the machine when the daemon hangs, e.g. `/dev/watchdog`. It can also fence: see docs/guides/fencing.md.",
  ),
  overrides: optional(
    v.pipe(table(Override), atMost(MAX_NODES, "nodes")),
    "What differs on single machines, by the name of the node: `bravo: { interfaces: { eth0: ens3 } }`.",
  ),
  logging: optional(Logging, "Where the log is written besides stderr."),
};

export type NodesYaml = v.InferOutput<typeof Nodes>;

// `heartbeat`: settings that only matter beside nodes and programs of heartbeat.

const MAX_PROGRAMS = 64;
const MAX_ACCESS_RULES = 256;
const MAX_VARIABLES = 256;

const PROGRAM = "write the full path of the program with its arguments, such as `/usr/local/sbin/watch -v`";
const ACCOUNT = "write a name";
const VariableName = text(undefined, /^[A-Za-z_][A-Za-z0-9_]*$/);
const accounts = list(text(ACCOUNT), 64, "names");

const Client = mapping({
  user: described(text(ACCOUNT), "User that runs the program, e.g. `hacluster`."),
  command: described(
    text(PROGRAM, /^\/[^\n\r]*$/),
    "Full path of the program with its arguments. A shell runs it.",
  ),
  failfast: optional(
    Flag,
    "Whether the daemon stops when the program fails. Default `false`: the program is started again.",
  ),
});

const Access = v.pipe(
  mapping({
    users: optional(accounts, "Users that may use the client API under this name, e.g. `[hacluster]`."),
    groups: optional(accounts, "Groups that may use the client API under this name, e.g. `[haclient]`."),
  }),
  v.check(
    ({ users = [], groups = [] }) => users.length + groups.length > 0,
    "write `users` or `groups`, with at least one name",
  ),
);

const Stonith = mapping({
  from: optional(text(ACCOUNT), "Node that may use the device. Default `*`: all nodes."),
  type: described(
    text("write a type from the list that `stonith -L` prints", STONITH_TYPE),
    "Type of the device, e.g. `external/ipmi`.",
  ),
  parameters: optional(
    v.string("write the parameters as one text"),
    "Parameters of the device, in the order that its type requires.",
  ),
  file: optional(
    v.pipe(v.string("write a full path"), v.regex(ABSOLUTE, PATH)),
    "File with the parameters, instead of `parameters`.",
  ),
});

export const Heartbeat = mapping({
  "message-format": optional(
    oneOf(["classic", "netstring"], "write classic or netstring"),
    "Format of the messages: `classic` (default), with a second signature inside, or `netstring`. In ha.cf: msgfmt.",
  ),
  "hop-fudge": optional(
    count(0, 255),
    "Hops in a serial ring that a message may make beyond the number of nodes. Default `1`. In ha.cf: hopfudge.",
  ),
  "uuid-from": optional(
    oneOf(["file", "nodename"], "write file or nodename"),
    "Source of the uuid of a node: `file` (default), or `nodename`, which derives it from the name. In ha.cf: uuidfrom.",
  ),
  autojoin: optional(
    oneOf(["none", "other", "any"], "write none, other or any"),
    "Nodes that may join without being named in `nodes`: `none` (default), `other` or `any`. In ha.cf: autojoin.",
  ),
  "traditional-compression": optional(
    Flag,
    "Whether whole messages are compressed (`true`), or only single fields. Default `false`. In ha.cf: traditional_compression.",
  ),
  "compression-threshold": optional(
    count(1, MAX_THRESHOLD_KIB),
    "Size in KiB from which a message is compressed. Default `2`. In ha.cf: compression_threshold.",
  ),
  "log-bad-packets": optional(
    Flag,
    "Whether rejected packets are logged; they are always counted. Default `true`. In ha.cf: log_badpack.",
  ),
  ipfail: optional(
    Flag,
    "Whether groups move to the node that reaches more ping nodes. Default `false`. In ha.cf: respawn with the program ipfail.",
  ),
  environment: optional(
    v.pipe(
      table(v.string("write text, in quotes if it is a number"), VariableName),
      atMost(MAX_VARIABLES, "variables"),
    ),
    "Environment variables for scripts. Each name is prefixed with `HA_`. In ha.cf: env.",
  ),
  respawn: optional(
    list(Client, MAX_PROGRAMS, "programs"),
    "Programs that the daemon starts, and restarts when they end: `[{ user: hacluster, command: /usr/local/sbin/watch }]`. In ha.cf: respawn and failfast.",
  ),
  apiauth: optional(
    v.pipe(table(Access), atMost(MAX_ACCESS_RULES, "clients")),
    "Users and groups that may use the client API, by client name: `{ ping: { groups: [haclient] } }`. In ha.cf: apiauth.",
  ),
  stonith: optional(
    list(
      v.pipe(
        Stonith,
        v.check(
          ({ parameters, file }) => (parameters === undefined) !== (file === undefined),
          "write either `parameters`, or the `file` that contains them",
        ),
      ),
      MAX_STONITH_LINES,
      "devices",
    ),
    "Fence devices of ha.cf. A node uses the last one that applies to it. docs/guides/fencing.md describes other devices. In ha.cf: stonith and stonith_host.",
  ),
});

export type HeartbeatYaml = v.InferOutput<typeof Heartbeat>;
