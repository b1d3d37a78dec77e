// The schema of systole.yaml. The parser checks the file with it, and `systole config explain` and daemon/systole.schema.json are made from it.
import { z } from "zod";
import { featureSettings } from "../feature-settings.js";
import { Authentication, clusterKeys, Heartbeat, Media } from "./cluster-schema.js";
import { Fencing } from "./fencing-schema.js";
import { Failback, Health, placementKeys } from "./group-schema.js";
import { Resource, rules } from "./resource-schema.js";
import * as parts from "./schema-parts.js";
import { duration, LIST, mapping, MAPPING, NAME, names } from "./schema-parts.js";

const LEASE = "write `auto`, `off`, or a time in whole seconds such as `2s`";

/** The limit of the agent for addresses. */
const LONGEST_DRAIN_MS = 50_000;

const Addresses = mapping({
  lease: z
    .union([z.enum(["auto", "off"]), duration({ leastMs: 1000 })], LEASE)
    .optional()
    .describe(
      "Time after which the kernel removes an address if the daemon has not renewed it, in whole seconds, e.g. `2s`. `auto` (default): as long as deadtime allows. `off`: never, so an address stays when the daemon is dead.",
    ),
  guard: z
    .enum(["auto", "off"], "write `auto` or `off`")
    .optional()
    .describe(
      "Whether a separate process removes the addresses when the daemon ends or stands still. `auto` (default): if deadtime is long enough for it. `off`: never.",
    ),
  probe: z
    .enum(["on", "off"], "write `on` or `off`")
    .optional()
    .describe(
      "Whether a node that has never heard a peer first asks the network whether another host uses an address (ARP, neighbour discovery). Default `on`.",
    ),
  drain: duration({ leastMs: 1000, zero: "ending them with the move" })
    .refine((ms) => ms <= LONGEST_DRAIN_MS, "write at most `50s`")
    .optional()
    .describe(
      "How long open TCP connections may go on through the former node after a planned move, e.g. `30s` (default). `0s`: they end with the move.",
    ),
});

const MODES = ["off", "receive-only", "permissive", "enforce"] as const;

const Security = mapping({
  mode: z
    .enum(MODES, `write one of: ${MODES.join(", ")}`)
    .optional()
    .describe(
      "Whether frames are sealed with the keys of the nodes (`systole keys`). `off` (default): frames are signed with the shared key. `receive-only`: sends signed frames, accepts both. `permissive`: sends sealed frames, accepts both. `enforce`: sends and accepts only sealed frames.",
    ),
  keys: z
    .string("write the full path of a directory")
    .startsWith("/", "write a full path, which begins with `/`")
    .optional()
    .describe("Directory of the nodes' keys. Default: `keys` beside this file."),
  insecure: z
    .boolean("write true or false")
    .optional()
    .describe(
      "Whether method crc may sign frames, e.g. `true`. Then everybody on the network can pretend to be a node.",
    ),
  readers: z
    .string("write the name of a group")
    .min(1, "write the name of a group")
    .optional()
    .describe(
      "Group of the system whose members may run `systole status` and other commands that change nothing. Without it, only root may.",
    ),
  operators: z
    .string("write the name of a group")
    .min(1, "write the name of a group")
    .optional()
    .describe(
      "Group of the system whose members may move, ban and restart groups, and set standby and maintenance. They must be in `readers` too.",
    ),
});

export const SYSTOLE_YAML_LIMITS = {
  plugins: 64,
  transports: 64,
  notifiers: 16,
  fenceDevices: 32,
  quorums: 8,
} as const;

const ISOLATION = ["hold", "release", "fence", "freeze"] as const;
const PluginEntry = mapping({
  use: z
    .string("write the name of a package, such as `@acme/systole-agent-queue`, or a path such as `./queue`")
    .min(1, "write the name of a package, or a path")
    .describe(
      "Name of the plugin's package, e.g. `quorum-majority`, or path of its directory, which begins with `./`, `../` or `/`. Relative paths start at this file.",
    ),
  with: z.unknown().optional().describe("Configuration of the plugin, which checks it with its own schema."),
});

const OwnKeys = mapping({
  ...clusterKeys,
  media: Media.optional().describe(
    "Networks that carry the cluster's messages: `[{ unicast: { interface: eth0 } }]`. Use two that share no cable.",
  ),
  authentication: Authentication.optional().describe(
    "Key with which all nodes sign their messages: `{ method: sha1, key: { file: cluster.key } }`. Sealed frames protect better, see `security`.",
  ),
  plugins: z
    .array(PluginEntry, LIST)
    .max(SYSTOLE_YAML_LIMITS.plugins, `at most ${SYSTOLE_YAML_LIMITS.plugins} plugins can be named`)
    .optional()
    .describe(
      "Plugins to load besides those that the configuration needs anyway, e.g. `[{ use: quorum-majority }]`. They register in this order.",
    ),
  transports: names(SYSTOLE_YAML_LIMITS.transports)
    .optional()
    .describe("Transports of plugins, used in addition to `media`, e.g. `[carrier:lab]`."),
  authenticator: z
    .string(NAME)
    .min(1, NAME)
    .optional()
    .describe(
      "Authenticator of a plugin, used instead of the keys in authkeys or `authentication`, e.g. `hmac`.",
    ),
  membership: z
    .string(NAME)
    .min(1, NAME)
    .optional()
    .describe(
      "Membership protocol of a plugin, used instead of heartbeat's, e.g. `swim`. The same on all nodes.",
    ),
  policy: z
    .string(NAME)
    .min(1, NAME)
    .optional()
    .describe(
      "Policy that decides on which node each group runs: `haresources`, with one home node for each group; `placement`, with rules for any number of nodes; or the policy of a plugin. Without it, `placement` if this file uses such rules, otherwise `haresources`. The same on all nodes.",
    ),
  notifiers: names(SYSTOLE_YAML_LIMITS.notifiers)
    .optional()
    .describe("Notifiers of plugins that report what happens in the cluster, e.g. `[pager]`."),
  fence: names(SYSTOLE_YAML_LIMITS.fenceDevices)
    .optional()
    .describe(
      "Fence devices, e.g. `[ipmi, rack]`. To fence a node, the devices that know it are tried in this order until one succeeds.",
    ),
  fencing: Fencing.optional().describe("When and how nodes are fenced."),
  addresses: Addresses.optional().describe("How addresses are kept from being on two nodes."),
  security: Security.optional().describe("Sealed frames, and the permission to read the status."),
  quorum: names(SYSTOLE_YAML_LIMITS.quorums)
    .optional()
    .describe(
      "Quorums that decide which part of a divided cluster may serve, e.g. `[majority]`. All of them must agree. Without any, the ping nodes decide.",
    ),
  isolation: z
    .enum(ISOLATION, `write one of: ${ISOLATION.join(", ")}`)
    .optional()
    .describe(
      "What a node does when it hears no peer and has no quorum. `hold`: it keeps its groups and takes over the others, as heartbeat does. `release`: it stops its groups. `fence`: it keeps its groups, and fences its peers before it takes over theirs. `freeze`: it keeps its groups and takes over none. Without it, `release` if there is a quorum or a ping node, otherwise `hold`.",
    ),
  store: z
    .string(NAME)
    .min(1, NAME)
    .optional()
    .describe(
      "Store of a plugin that keeps this node's state, used instead of files in the state directory, e.g. `etcd`.",
    ),
  defaults: mapping({
    ...rules,
    failback: Failback.optional().describe(
      "`failback` of groups that do not set it: `auto`, `manual` (default), `after 5m`, or `legacy` beside heartbeat nodes with `auto_failback legacy`.",
    ),
    "no-quorum": z
      .enum(["stop", "freeze", "ignore"], "write stop, freeze or ignore")
      .optional()
      .describe(
        "What a part of the cluster without quorum does, in Pacemaker's words: `stop` its groups, `freeze` (keep its groups and start no others), or `ignore` the missing quorum. The same as `isolation` with release, freeze or hold, so set only one of the two.",
      ),
    health: Health.optional().describe(
      "Lets the attributes whose names begin with `#health` count for every group. With `{}`, groups leave a node on which one is `red`.",
    ),
  })
    .optional()
    .describe("Rules of all groups and resources that do not set their own."),
  ...placementKeys,
  resources: z
    .record(z.string(), Resource, MAPPING)
    .optional()
    .describe(
      "Agent, parameters and rules of single resources, by their names in `groups` or haresources, e.g. `nginx: { monitor: { every: 5s } }`.",
    ),
  heartbeat: Heartbeat.optional().describe(
    "Settings that only matter beside nodes and programs of heartbeat.",
  ),
});

/** The values of the file. Times are in milliseconds. */
export type SystoleYaml = z.infer<typeof OwnKeys>;

/** With the keys of the features. */
export function systoleYamlSchema(): typeof OwnKeys {
  const keys = featureSettings().map((one) => [one.key, one.schema({ ...parts, z }).optional()]);
  return OwnKeys.extend(Object.fromEntries(keys) as {});
}

/** The JSON Schema with which editors complete and check the file. */
export function systoleYamlJsonSchema(): Record<string, unknown> {
  return {
    $id: "urn:systole:schema:systole-yaml:1",
    title: "systole.yaml",
    ...z.toJSONSchema(systoleYamlSchema(), { io: "input" }),
  };
}
