// The schema of systole.yaml. The parser checks the file with it, and `systole config explain` and daemon/systole.schema.json are made from it.
import * as v from "valibot";
import type { Installation } from "../../../kit/machine.js";
import type { SchemaOf } from "../../../kit/schemas.js";
import { settingsOfPlugins } from "../feature-settings.js";
import { DIGEST } from "../plugin-entry.js";
import { Arbiter } from "./arbiter-schema.js";
import { Authentication, clusterKeys, Heartbeat, Media } from "./cluster-schema.js";
import { Fencing } from "./fencing-schema.js";
import { Failback, Health, placementKeys } from "./group-schema.js";
import { Resource, rules } from "./resource-schema.js";
import * as parts from "./schema-parts.js";
import {
  ABSOLUTE,
  described,
  duration,
  Flag,
  list,
  mapping,
  NAME,
  names,
  oneOf,
  optional,
  table,
  text,
} from "./schema-parts.js";
import type { Position } from "../problem.js";

const LEASE = "write `auto`, `off`, or a time in whole seconds such as `2s`";
/** With a second schema, a time that is out of bounds gets the advice of the union. */
const Lease = v.pipe(duration({ leastMs: 1000 }), v.number());

/** The limit of the agent for addresses. */
const LONGEST_DRAIN = "50s";

const Addresses = mapping({
  lease: optional(
    v.union([oneOf(["auto", "off"]), Lease], LEASE),
    "Time after which the kernel removes a virtual IP if the daemon has not renewed it, in whole seconds, e.g. `2s`. `auto` (default): as long as deadtime allows. `off`: never, so a VIP stays when the daemon is dead.",
  ),
  guard: optional(
    oneOf(["auto", "off"], "write `auto` or `off`"),
    "Whether a separate process removes the virtual IPs when the daemon exits or stalls. `auto` (default): if deadtime is long enough for it. `off`: never.",
  ),
  probe: optional(
    oneOf(["on", "off"], "write `on` or `off`"),
    "Whether a node probes a virtual IP (ARP, neighbour discovery, ping) before it takes it over from an unreachable node. Default `on`. `off` also ends early takeovers.",
  ),
  "early-takeover": optional(
    oneOf(["on", "off"], "write `on` or `off`"),
    "Whether the next node takes a stateless group over before `deadtime`, when the virtual IPs of the group have stopped answering. Default `on`. See docs/explanation/virtual-ips.md#early-takeover.",
  ),
  tickle: optional(
    oneOf(["on", "off"], "write `on` or `off`"),
    "Whether the node that takes a virtual IP over ends the TCP connections that clients had to the previous node. The nodes then exchange lists of them. Default `on`.",
  ),
  drain: optional(
    duration({ leastMs: 1000, zero: "ending them with the move", most: LONGEST_DRAIN }),
    "How long open TCP connections may continue through the previous node after a switchover, e.g. `30s` (default). `0s`: they end with the move.",
  ),
  cloud: optional(
    v.pipe(
      v.string("write the name of a cloud, such as aws"),
      v.nonEmpty("write the name of a cloud, such as aws"),
    ),
    "The cloud whose API moves all virtual IPs, as a plugin names it: `aws` of `cloud-aws`, `hetzner` of `cloud-hetzner`, or one of `agent-function`. Default: none, so VIPs are announced on the network.",
  ),
});

const Security = mapping({
  mode: optional(
    oneOf(["off", "receive-only", "permissive", "enforce"]),
    "Whether packets are encrypted with the keys of the nodes (`systole keys`). `off` (default): packets are signed with the shared key. `receive-only`: sends signed packets, accepts both. `permissive`: sends encrypted packets, accepts both. `enforce`: sends and accepts only encrypted packets.",
  ),
  keys: optional(
    v.pipe(
      v.string("write the full path of a directory"),
      v.regex(ABSOLUTE, "write a full path, which begins with `/`"),
    ),
    "Directory of the nodes' keys. Default: `keys` beside this file.",
  ),
  insecure: optional(
    Flag,
    "Whether method crc may sign packets, e.g. `true`. Then everybody on the network can pretend to be a node.",
  ),
  readers: optional(
    text("write the name of a group"),
    "Group of the system whose members may run `systole status` and other commands that change nothing. Without it, only root may.",
  ),
  operators: optional(
    text("write the name of a group"),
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

const PluginEntry = mapping({
  use: described(
    v.pipe(
      v.string(
        "write the name of a package, such as `@acme/systole-agent-queue`, or a path such as `./queue`",
      ),
      v.minLength(1, "write the name of a package, or a path"),
    ),
    "Name of the plugin's package, e.g. `quorum-majority`, or path of its directory, which begins with `./`, `../` or `/`. Relative paths start at this file. Plugins that come with Systole have short names, and take precedence. Other packages are searched for in node_modules of the configuration's directory and those above it, then of $SYSTOLE_PLUGINS (or /usr/lib/systole/plugins), then of the daemon. `systole plugin list` shows what was found, and where.",
  ),
  digest: optional(
    text("write `sha256:` and 64 hexadecimal digits, or use `systole plugin add`", DIGEST),
    "Digest of a packed plugin, which `systole plugin add` writes. Nodes fetch the plugin from each other by it, and `use` is only its name.",
  ),
  with: optional(v.unknown(), "Configuration of the plugin, which checks it with its own schema."),
});

const OwnKeys = mapping({
  ...clusterKeys,
  media: optional(
    Media,
    "Links that carry the cluster's heartbeats and messages: `[{ unicast: { interface: eth0 } }]`. Use two that share no cable.",
  ),
  authentication: optional(
    Authentication,
    "Key with which all nodes sign their messages: `{ method: sha1, key: { file: cluster.key } }`. Encryption protects better, see `security`. With encryption in mode enforce, this key is not needed.",
  ),
  plugins: optional(
    list(PluginEntry, SYSTOLE_YAML_LIMITS.plugins, "plugins can be named"),
    "Additional plugins to load, e.g. `[{ use: quorum-majority }]`. They register in this order. A plugin of your own is loaded only if it is named here. See docs/reference/plugins.md.",
  ),
  transports: optional(
    names(SYSTOLE_YAML_LIMITS.transports),
    "Transports of plugins, used in addition to `media`, e.g. `[carrier:lab]`. With one, no other link is needed. The plugin transport-mqtt provides `mqtt:NAME`.",
  ),
  authenticator: optional(
    text(NAME),
    "Authenticator of a plugin, used instead of the keys in authkeys or `authentication`, e.g. `hmac`. A cluster with `security: { mode: enforce }`, as `init` makes it, uses none.",
  ),
  membership: optional(
    text(NAME),
    "Membership protocol of a plugin, used instead of heartbeat's, e.g. `swim`. The same on all nodes.",
  ),
  policy: optional(
    text(NAME),
    "Policy that decides on which node each group runs: `haresources`, with one home node for each group; `placement`, with rules for any number of nodes; or the policy of a plugin. Without it, `placement` if this file uses such rules, otherwise `haresources`. The same on all nodes. Such rules are `constraints`, `never`, `rules`, `health`, `stickiness`, `clone`, `promotable`, `no-quorum`, scores, several nodes under `prefer` in a cluster of more than two, different or delayed `failback`, and `site` or `attributes` of nodes. With `haresources` they are errors. Nodes that run heartbeat understand only `haresources`.",
  ),
  notifiers: optional(
    names(SYSTOLE_YAML_LIMITS.notifiers),
    "Notifiers of plugins that report what happens in the cluster, e.g. `[pager]`.",
  ),
  fence: optional(
    names(SYSTOLE_YAML_LIMITS.fenceDevices),
    "Fence devices, e.g. `[ipmi, rack]`. To fence a node, the devices that know it are tried in this order until one succeeds.",
  ),
  fencing: optional(Fencing, "When and how nodes are fenced. See docs/guides/fencing.md."),
  addresses: optional(
    Addresses,
    "How virtual IPs are kept from being on two nodes. See docs/explanation/virtual-ips.md.",
  ),
  security: optional(
    Security,
    "Encryption, and permission to read the status. See docs/explanation/security.md.",
  ),
  quorum: optional(
    names(SYSTOLE_YAML_LIMITS.quorums),
    "Quorums that decide which part of a divided cluster may serve, e.g. `[majority]`. All of them must agree. Without any, the ping nodes decide. See docs/explanation/quorum.md.",
  ),
  arbiter: optional(
    Arbiter,
    "A member in a cloud function that only votes. It is not written by hand: plugins/transport-http/README.md has the commands that add and remove it.",
  ),
  isolation: optional(
    oneOf(["hold", "release", "fence", "freeze"]),
    "What a node does when it reaches no peer and has no quorum. `hold`: it keeps its groups and takes over the others, as heartbeat does. `release`: it stops its groups. `fence`: it keeps its groups, and fences its peers before it takes over theirs. `freeze`: it keeps its groups and takes over none. Without it, `release` if there is a quorum or a ping node, otherwise `hold`.",
  ),
  store: optional(
    text(NAME),
    "Store of a plugin that keeps this node's state, used instead of files in the state directory, e.g. `etcd`. It is read before anything else starts, so it must work at once.",
  ),
  defaults: optional(
    mapping({
      ...rules,
      failback: optional(
        Failback,
        "`failback` of groups that do not set it: `auto`, `manual` (default), `after 5m`, or `legacy` beside heartbeat nodes with `auto_failback legacy`.",
      ),
      "no-quorum": optional(
        oneOf(["stop", "freeze", "ignore"], "write stop, freeze or ignore"),
        "What a part of the cluster without quorum does, in Pacemaker's words: `stop` its groups, `freeze` (keep its groups and start no others), or `ignore` the missing quorum. The same as `isolation` with release, freeze or hold, so set only one of the two.",
      ),
      health: optional(
        Health,
        "Lets the attributes whose names begin with `#health` count for every group. With `{}`, groups leave a node on which one is `red`. See docs/reference/placement.md#node-health.",
      ),
    }),
    "Rules of all groups and resources that do not set their own.",
  ),
  ...placementKeys,
  resources: optional(
    table(Resource),
    "Agent, parameters and rules of single resources, by their names in `groups` or haresources, e.g. `nginx: { monitor: { every: 5s } }`. See docs/reference/resources.md.",
  ),
  heartbeat: optional(
    Heartbeat,
    "Settings that only matter beside nodes and programs of heartbeat. See docs/reference/ha-cf.md.",
  ),
});

/** The values of the file. Times are in milliseconds. */
export type SystoleYaml = v.InferOutput<typeof OwnKeys>;

/** Includes the keys of the program's plugins. `checked`: the keys that plugins have checked already. */
export function systoleYamlSchema(
  installation: Installation,
  checked: readonly string[] = [],
): SchemaOf<SystoleYaml> {
  const keys = [...settingsOfPlugins(installation)].map(([key, one]) => [key, v.optional(one.schema(parts))]);
  const all = [
    ...Object.entries(OwnKeys.entries),
    ...keys,
    ...checked.map((key) => [key, v.optional(v.unknown())]),
  ];
  // A key belongs to its first owner.
  return mapping(Object.fromEntries([...all, ...all.toReversed()]) as typeof OwnKeys.entries);
}

export interface SystoleSettings {
  /** Empty when the file has errors. */
  readonly settings: SystoleYaml;
  /** Returns the position of a key, for checks that need more than this file. */
  readonly place: (...path: readonly PropertyKey[]) => Position;
}
