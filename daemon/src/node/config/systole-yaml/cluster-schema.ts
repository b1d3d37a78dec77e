// Schema of the cluster-wide part of systole.yaml: nodes, times, media, authentication, logging, and what heartbeat needs.
import { isIP } from "node:net";
import { prefixProblem, readBrokerUrl } from "@systole/transport-mqtt/names";
import { z } from "zod";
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
  MAX_THRESHOLD_KIB,
  NODE_NAME,
  SYSLOG_FACILITIES,
} from "../cluster-settings.js";
import { PRESET_NAMES } from "../timings.js";
import { duration, LIST, mapping, MAPPING } from "./schema-parts.js";

// `authentication`. The keys are in other files.

const KEY_METHODS = ["sha1", "md5", "crc"] as const;
const MAX_ID = 15;

const SECRET =
  "other users can read this file, so it must not contain a key; write where the key is: `{ file: cluster.key }`, `{ env: VARIABLE }` or `{ credential: NAME }`";
const Secret = z.union(
  [
    mapping({
      file: z
        .string()
        .min(1)
        .describe(
          "File with the key in its first line, readable only by root, e.g. `cluster.key`. A relative path starts at this file.",
        ),
    }),
    mapping({ env: z.string().min(1).describe("Variable in the environment of the daemon, e.g. `HA_KEY`.") }),
    mapping({
      credential: z
        .string()
        .regex(/^[^/]+$/)
        .describe("Name of a credential of systemd, as in `LoadCredential=NAME:…`, e.g. `cluster.key`."),
    }),
  ],
  SECRET,
);

const keyMethod = z
  .enum(KEY_METHODS, `write one of: ${KEY_METHODS.join(", ")}`)
  .describe("Method of the signatures: `sha1`, `md5`, or `crc`, which has no key and stops no attacker.");
const keyPlace = Secret.optional().describe("Place of the key, e.g. `{ file: cluster.key }`.");

const SigningKey = mapping({
  id: z
    .int("write a whole number")
    .min(0, "write 0 or more")
    .max(MAX_ID, `write at most ${MAX_ID}`)
    .describe("Number of the key, the same on all nodes, e.g. `1`."),
  method: keyMethod,
  key: keyPlace,
});

const needsKey = ({ method: how, key: where }: { method?: string | undefined; key?: unknown }) =>
  how === undefined || (how === "crc") === (where === undefined);
const KEY_RULE = "write a `key` with sha1 and md5, and none with crc";

export const Authentication = mapping({
  method: keyMethod.optional(),
  key: keyPlace,
  keys: z
    .array(SigningKey.refine(needsKey, KEY_RULE), LIST)
    .min(1, "write at least one key")
    .max(MAX_ID + 1, `at most ${MAX_ID + 1} keys`)
    .optional()
    .describe(
      "Several keys, instead of `method` and `key`, while the key is being changed. Each has an `id`. Messages with any of them are accepted; `sign` selects the one that signs.",
    ),
  sign: z
    .int("write a whole number")
    .optional()
    .describe("`id` of the key that signs, e.g. `2`. Without it, the first key."),
})
  .refine(
    ({ method: how, keys }) => (how === undefined) !== (keys === undefined),
    "write `method` and `key`, or a list `keys`",
  )
  .refine(needsKey, KEY_RULE)
  .refine(({ keys, sign }) => sign === undefined || (keys ?? []).some(({ id }) => id === sign), {
    message: "no key has this `id`; write the `id` of one of the `keys`",
    path: ["sign"],
  })
  .refine(({ keys = [] }) => new Set(keys.map(({ id }) => id)).size === keys.length, {
    message: "two keys have the same `id`; change one of the two",
    path: ["keys"],
  });

export type AuthenticationYaml = z.infer<typeof Authentication>;
export type SecretYaml = z.infer<typeof Secret>;

// `media`, one entry for each medium.

const DEVICE = "write the name of an interface, such as `eth0`, without an alias";
const Interface = z
  .string(DEVICE)
  .regex(INTERFACE_NAME, DEVICE)
  .describe("Network interface, as `ip link` shows it, e.g. `eth0`.");
const PORT = "write a UDP port from 1 to 65535";
const Port = z
  .int(PORT)
  .min(1, PORT)
  .max(65_535, PORT)
  .optional()
  .describe(`UDP port, the same on all nodes, e.g. \`${DEFAULT_UDP_PORT}\`, which is the default.`);

const PEER = "write the address of the other node, such as `192.0.2.12`";
const Unicast = mapping({
  interface: Interface,
  address: z
    .string(PEER)
    .refine((text) => isIP(text) !== 0 && !isMulticastGroup(text, isIP(text) === 6 ? 6 : 4), PEER)
    .optional()
    .describe(
      "Address to send to, e.g. `192.0.2.12`. Without it, the addresses of the other nodes in `nodes`, so that the file can be the same on all nodes.",
    ),
  port: Port,
}).refine(
  ({ interface: device, address }) => address === undefined || fitsInterface(address, device),
  "the address names another interface; remove the `%` and the text after it",
);

const Broadcast = mapping({ interface: Interface, port: Port });

const GROUP = "write a multicast group, such as `239.255.7.1` or `ff02::7:1`";
const HOPS = "write a whole number from 0 to 255, usually 1";
const Multicast = mapping({
  interface: Interface,
  group: z
    .string(GROUP)
    .refine((text) => isMulticastGroup(text, 4) || isMulticastGroup(text, 6), GROUP)
    .describe("Address of the multicast group, e.g. `239.255.7.1`."),
  port: Port,
  ttl: z
    .int(HOPS)
    .min(0, HOPS)
    .max(255, HOPS)
    .optional()
    .describe("Hop limit of the packets; at most 4 with IPv4. Default `1`: no router forwards them."),
  loop: z
    .boolean("write true or false")
    .optional()
    .describe("Whether this machine also receives its own packets: `true` or `false` (default)."),
})
  .refine(
    ({ group, ttl = 1 }) => isIP(group) === 6 || ttl <= 4,
    "write a `ttl` of at most 4 for an IPv4 group",
  )
  .refine(
    ({ group, interface: device }) => fitsInterface(group, device),
    "the group names another interface; remove the `%` and the text after it",
  );

const TTY = "write the full path of a serial port, such as `/dev/ttyS0`";
const Serial = mapping({
  device: z
    .string(TTY)
    .startsWith("/", TTY)
    .max(255, TTY)
    .describe("Device of the serial port, e.g. `/dev/ttyS0`."),
  baud: z
    .union(
      BAUD_RATES.map((rate) => z.literal(rate)),
      `write one of ${BAUD_RATES.join(", ")}`,
    )
    .optional()
    .describe(
      `Bits per second, the same for all serial ports, e.g. \`${DEFAULT_BAUD}\`, which is the default.`,
    ),
});

const BROKER = "write the URL of the broker, such as `mqtts://broker.example:8883`";
const Mqtt = mapping({
  url: z
    .string(BROKER)
    .refine((text) => readBrokerUrl(text).ok, BROKER)
    .describe("URL of the broker, without user and password, e.g. `mqtts://broker.example`."),
  prefix: z
    .string("write the prefix of the topics, such as `ha`")
    .refine((text) => prefixProblem(text) === undefined, "a topic cannot begin like this; write e.g. `ha`")
    .optional()
    .describe("Prefix of the topics, e.g. `ha`."),
});

const HOST = "write an IP address, such as that of the gateway";
const Host = z.string(HOST).refine(isPingHost, HOST);
const Ping = z.union(
  [
    Host,
    mapping({
      name: z
        .string("write a name")
        .regex(NODE_NAME, "write letters, digits, dots and dashes")
        .describe("Name of the group of hosts, e.g. `outside`."),
      hosts: z
        .array(Host, LIST)
        .min(1, "write at least one address")
        .max(MAX_PING_HOSTS, `at most ${MAX_PING_HOSTS} hosts`)
        .describe("Hosts of which one must answer, e.g. `[192.0.2.1, 192.0.2.2]`."),
    }),
  ],
  "write an address, such as `192.0.2.1`, or `{ name: outside, hosts: [192.0.2.1, 192.0.2.2] }`",
);

const MEDIUM_KINDS = ["unicast", "broadcast", "multicast", "serial", "mqtt", "ping"] as const;
const MEDIUM_ADVICE = `write one of ${MEDIUM_KINDS.join(", ")} after each \`-\``;

const Medium = z
  .strictObject(
    {
      unicast: Unicast.optional().describe("UDP to each other node: `{ interface: eth0 }`."),
      broadcast: Broadcast.optional().describe("UDP broadcast on one network: `{ interface: eth0 }`."),
      multicast: Multicast.optional().describe(
        "UDP to a multicast group: `{ interface: eth0, group: 239.255.7.1 }`.",
      ),
      serial: Serial.optional().describe("Serial port with a null-modem cable: `{ device: /dev/ttyS0 }`."),
      mqtt: Mqtt.optional().describe("MQTT broker: `{ url: mqtts://broker.example }`. See docs/mqtt.md."),
      ping: Ping.optional().describe(
        "Host that shows whether this node reaches the network, e.g. `192.0.2.1`. It carries no messages.",
      ),
    },
    MEDIUM_ADVICE,
  )
  .refine((medium) => Object.values(medium).filter((one) => one !== undefined).length === 1, MEDIUM_ADVICE);

export const Media = z.array(Medium, LIST).max(2 * MAX_MEDIA, `at most ${2 * MAX_MEDIA} media`);
export type MediumYaml = z.infer<typeof Medium>;

// `cluster`, `preset`, `nodes`, `timings`, `watchdog` and `logging`.

const MAX_ADDRESSES = 8;
const MAX_ATTRIBUTES = 32;
const MAX_WEIGHT = 1000;

const ADDRESS = "write an IP address, such as `192.0.2.11`";
const Address = z.string(ADDRESS).refine((text) => isIP(text) !== 0, ADDRESS);
const PATH = "write a full path, which begins with `/`";
const FullPath = z.string(PATH).startsWith("/", PATH);
const TEXT_ADVICE = "write text";

const Node = mapping({
  address: Address.optional().describe("Address to which `unicast` sends, e.g. `192.0.2.11`."),
  addresses: z
    .array(Address, LIST)
    .min(1, "write at least one address")
    .max(MAX_ADDRESSES, `at most ${MAX_ADDRESSES} addresses`)
    .optional()
    .describe(
      "Addresses in several networks, e.g. `[192.0.2.11, 198.51.100.11]`. The first `unicast` in `media` sends to the first address of each node, the second to the second.",
    ),
  weight: z
    .int("write a whole number")
    .min(0, "write 0 for no vote, or more")
    .max(MAX_WEIGHT, `write at most ${MAX_WEIGHT}`)
    .optional()
    .describe("Votes of the node for `quorum-majority`, e.g. `2`."),
  site: z
    .string(TEXT_ADVICE)
    .min(1, TEXT_ADVICE)
    .optional()
    .describe("Site of the node, e.g. `north`. Placement rules with `by: site` use it."),
  attributes: z
    .record(z.string(), z.string(TEXT_ADVICE), MAPPING)
    .refine(
      (all) => Object.keys(all).length <= MAX_ATTRIBUTES,
      `at most ${MAX_ATTRIBUTES} attributes of a node`,
    )
    .optional()
    .describe("Attributes that placement rules with `by` use, e.g. `{ disk: ssd }`."),
});

const NODES = "write a mapping of names, such as `alpha: { address: 192.0.2.11 }`";

const Nodes = z
  .record(
    z.string().regex(NODE_NAME, "write the name that `uname -n` prints on the node"),
    Node.nullable().transform((node) => node ?? {}),
    NODES,
  )
  .refine((all) => Object.keys(all).length > 0, NODES)
  .refine((all) => Object.keys(all).length <= MAX_NODES, `at most ${MAX_NODES} nodes`);

const time = (text: string) => duration({ leastMs: 1 }).optional().describe(text);

const Timings = mapping({
  keepalive: time("Interval of the status messages, e.g. `500ms`."),
  warntime: time("Silence after which the log reports a node as late, e.g. `2s`."),
  deadtime: time(
    "Silence after which a node counts as dead and other nodes take over its groups, e.g. `5s`. More than twice keepalive.",
  ),
  initdead: time(
    "Time for which a starting node waits for its peers, e.g. `30s`. At least deadtime; longer if the network needs time after a boot.",
  ),
  deadping: time("Silence after which a ping node counts as unreachable, e.g. `5s`."),
  retransmit: duration({ leastMs: 1 })
    .refine((ms) => ms <= 60_000, "write at most `60s`")
    .optional()
    .describe("Longest pause before a lost message is requested again, e.g. `250ms`."),
});

const Logging = mapping({
  file: FullPath.optional().describe("File of the log, e.g. `/var/log/systole.log`."),
  "debug-file": FullPath.optional().describe(
    "File of the log that also has the debug lines, e.g. `/var/log/systole.debug`.",
  ),
  facility: z
    .enum(SYSLOG_FACILITIES, "write a facility of syslog, such as `local0`")
    .optional()
    .describe("Facility of syslog, e.g. `local0`. Without it, the log does not go to syslog."),
  level: z
    .int("write a whole number")
    .min(0, "write 0 or more")
    .max(255, "write at most 255")
    .optional()
    .describe("Debug level: from `1` on, debug lines are logged too. Default `0`."),
});

export const clusterKeys = {
  cluster: z
    .string("write the name of the cluster")
    .min(1, "write the name of the cluster")
    .max(64, "write at most 64 characters")
    .regex(/^[A-Za-z0-9_.-]+$/, "write letters, digits, dots and dashes")
    .optional()
    .describe(
      "Name of the cluster, the same on all nodes, e.g. `web`. Clusters on one MQTT broker need different names.",
    ),
  preset: z
    .enum(PRESET_NAMES, `write one of: ${PRESET_NAMES.join(", ")}`)
    .optional()
    .describe(
      "Times for a kind of network: `lan` (default), `vm`, `cloud`, `wan`, or `heartbeat` for the defaults of ha.cf. `timings` replaces single times.",
    ),
  nodes: Nodes.optional().describe(
    "Nodes of the cluster by their names, as `uname -n` prints them: `alpha: { address: 192.0.2.11 }`. If there is no ha.cf, this file is then the whole configuration.",
  ),
  timings: Timings.optional().describe("Single times that differ from those of the preset."),
  watchdog: FullPath.optional().describe(
    "Watchdog device, which resets the machine when the daemon hangs, e.g. `/dev/watchdog`.",
  ),
  logging: Logging.optional().describe("Where the log is written besides stderr."),
};

export type NodesYaml = z.infer<typeof Nodes>;

// `heartbeat`: settings that only matter beside nodes and programs of heartbeat.

const MAX_PROGRAMS = 64;
const MAX_ACCESS_RULES = 256;
const MAX_STONITH_LINES = 64;
const MAX_VARIABLES = 256;

const BOOLEAN_ADVICE = "write true or false";
const PROGRAM = "write the full path of the program with its arguments, such as `/usr/local/sbin/watch -v`";
const ACCOUNT = "write a name";
const accounts = z.array(z.string(ACCOUNT).min(1, ACCOUNT), LIST).max(64, "at most 64 names");

const Client = mapping({
  user: z.string(ACCOUNT).min(1, ACCOUNT).describe("User that runs the program, e.g. `hacluster`."),
  command: z
    .string(PROGRAM)
    .regex(/^\/[^\n\r]*$/, PROGRAM)
    .describe("Full path of the program with its arguments. A shell runs it."),
  failfast: z
    .boolean(BOOLEAN_ADVICE)
    .optional()
    .describe(
      "Whether the daemon stops when the program fails. Default `false`: the program is started again.",
    ),
});

const Access = mapping({
  users: accounts
    .optional()
    .describe("Users that may use the client API under this name, e.g. `[hacluster]`."),
  groups: accounts
    .optional()
    .describe("Groups that may use the client API under this name, e.g. `[haclient]`."),
}).refine(
  ({ users = [], groups = [] }) => users.length + groups.length > 0,
  "write `users` or `groups`, with at least one name",
);

const Stonith = mapping({
  from: z
    .string(ACCOUNT)
    .min(1, ACCOUNT)
    .optional()
    .describe("Node that may use the device. Default `*`: all nodes."),
  type: z
    .string("write a type from the list that `stonith -L` prints")
    .regex(
      /^(?:external\/)?[A-Za-z0-9_][A-Za-z0-9_.-]*$/,
      "write a type from the list that `stonith -L` prints",
    )
    .describe("Type of the device, e.g. `external/ipmi`."),
  parameters: z
    .string("write the parameters as one text")
    .optional()
    .describe("Parameters of the device, in the order that its type requires."),
  file: z
    .string("write a full path")
    .startsWith("/", "write a full path, which begins with `/`")
    .optional()
    .describe("File with the parameters, instead of `parameters`."),
});

export const Heartbeat = mapping({
  "message-format": z
    .enum(["classic", "netstring"], "write classic or netstring")
    .optional()
    .describe("Format of the messages: `classic` (default), with a second signature inside, or `netstring`."),
  "hop-fudge": z
    .int("write a whole number")
    .min(0, "write 0 or more")
    .max(255, "write at most 255")
    .optional()
    .describe("Hops in a serial ring that a message may make beyond the number of nodes. Default `1`."),
  "uuid-from": z
    .enum(["file", "nodename"], "write file or nodename")
    .optional()
    .describe(
      "Source of the uuid of a node: `file` (default), or `nodename`, which derives it from the name.",
    ),
  autojoin: z
    .enum(["none", "other", "any"], "write none, other or any")
    .optional()
    .describe("Nodes that may join without being named in `nodes`: `none` (default), `other` or `any`."),
  "traditional-compression": z
    .boolean(BOOLEAN_ADVICE)
    .optional()
    .describe("Whether whole messages are compressed (`true`), or only single fields. Default `false`."),
  "compression-threshold": z
    .int("write a whole number")
    .min(1, "write 1 or more")
    .max(MAX_THRESHOLD_KIB, `write at most ${MAX_THRESHOLD_KIB}`)
    .optional()
    .describe("Size in KiB from which a message is compressed. Default `2`."),
  "log-bad-packets": z
    .boolean(BOOLEAN_ADVICE)
    .optional()
    .describe("Whether refused frames are logged; they are always counted. Default `true`."),
  ipfail: z
    .boolean(BOOLEAN_ADVICE)
    .optional()
    .describe("Whether groups move to the node that reaches more ping nodes. Default `false`."),
  environment: z
    .record(
      z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/, "write a name of letters, digits and `_`"),
      z.string("write text, in quotes if it is a number"),
      MAPPING,
    )
    .refine((all) => Object.keys(all).length <= MAX_VARIABLES, `at most ${MAX_VARIABLES} variables`)
    .optional()
    .describe("Environment variables for scripts. Each name is prefixed with `HA_`."),
  respawn: z
    .array(Client, LIST)
    .max(MAX_PROGRAMS, `at most ${MAX_PROGRAMS} programs`)
    .optional()
    .describe(
      "Programs that the daemon starts, and restarts when they end: `[{ user: hacluster, command: /usr/local/sbin/watch }]`.",
    ),
  apiauth: z
    .record(z.string(), Access, MAPPING)
    .refine((all) => Object.keys(all).length <= MAX_ACCESS_RULES, `at most ${MAX_ACCESS_RULES} clients`)
    .optional()
    .describe(
      "Users and groups that may use the client API, by client name: `{ ping: { groups: [haclient] } }`.",
    ),
  stonith: z
    .array(
      Stonith.refine(
        ({ parameters, file }) => (parameters === undefined) !== (file === undefined),
        "write either `parameters`, or the `file` that contains them",
      ),
      LIST,
    )
    .max(MAX_STONITH_LINES, `at most ${MAX_STONITH_LINES} devices`)
    .optional()
    .describe(
      "Fence devices of ha.cf. A node uses the last one that applies to it. docs/fencing.md describes other devices.",
    ),
});

export type HeartbeatYaml = z.infer<typeof Heartbeat>;
