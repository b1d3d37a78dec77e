// The names of brokers and topics. A broker is named by one URL without secrets. The topics of a cluster are PREFIX/CLUSTER/NODE: each node writes to
// its own topic and reads all of them.
/** With the levels for cluster and node, a topic then has seven slashes, which is the limit of AWS IoT Core. */
export const MAX_PREFIX_LEVELS = 6;
export const MAX_PREFIX_CHARACTERS = 128;
export const MAX_CLUSTER_CHARACTERS = 64;

export type BrokerProtocol = "mqtt" | "mqtts" | "ws" | "wss";

export interface BrokerAddress {
  readonly protocol: BrokerProtocol;
  /** A host name or an address. IPv6 addresses have no brackets. */
  readonly host: string;
  readonly port: number;
  /** The path of a WebSocket, otherwise "". */
  readonly path: string;
}

const DEFAULT_PORTS: Readonly<Record<BrokerProtocol, number>> = { mqtt: 1883, mqtts: 8883, ws: 80, wss: 443 };
const FORM = "mqtt://HOST, mqtts://HOST, ws://HOST/mqtt or wss://HOST/mqtt, optionally with :PORT";

/** Returns the address, or the reason why the URL is invalid with a correction. The reason never repeats the URL, which may have a password. */
export function readBrokerUrl(
  text: string,
): { readonly ok: true; readonly address: BrokerAddress } | { readonly ok: false; readonly hint: string } {
  const url = parsed(text);
  const protocol = url?.protocol.slice(0, -1);
  if (url === undefined || !isProtocol(protocol) || url.hostname === "")
    return refused(`this is not the URL of a broker; write ${FORM}`);
  if (url.username !== "" || url.password !== "")
    return refused(
      "the URL must not have a user or a password, because it appears in logs; write `user` and `password: { file: /etc/ha.d/mqtt.password }` under the plugin transport-mqtt in systole.yaml",
    );
  if (url.search !== "" || url.hash !== "")
    return refused(`the URL of a broker must not have ? or #; write ${FORM}`);
  const isWebSocket = protocol === "ws" || protocol === "wss";
  if (!isWebSocket && url.pathname !== "" && url.pathname !== "/")
    return refused(
      "only the URL of a WebSocket has a path; write a topic prefix after a blank in ha.cf, or as `prefix` in systole.yaml",
    );
  const port = url.port === "" ? DEFAULT_PORTS[protocol] : Number(url.port);
  if (port === 0) return refused("port 0 is not valid; leave the port out, or write the broker's");
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  return {
    ok: true,
    address: { protocol, host, port, path: isWebSocket ? url.pathname || "/" : "" },
  };
}

/** Returns the host, and the port if it is not the default, for names and messages. */
export function shortName({ protocol, host, port }: BrokerAddress): string {
  const shown = host.includes(":") ? `[${host}]` : host;
  return port === DEFAULT_PORTS[protocol] ? shown : `${shown}:${port}`;
}

export function isEncrypted({ protocol }: BrokerAddress): boolean {
  return protocol === "mqtts" || protocol === "wss";
}

function parsed(text: string): URL | undefined {
  // Checked first, because the URL parser accepts any text without slashes as a path.
  if (!/^[a-z]+:\/\/[^/]/i.test(text) || text.length > 2048) return undefined;
  return URL.canParse(text) ? new URL(text) : undefined;
}

function isProtocol(text: string | undefined): text is BrokerProtocol {
  return text !== undefined && Object.hasOwn(DEFAULT_PORTS, text);
}

function refused(hint: string): { readonly ok: false; readonly hint: string } {
  return { ok: false, hint };
}

export const DEFAULT_PREFIX = "systole";
/** The name that heartbeat uses for a cluster without a configured name. */
export const DEFAULT_CLUSTER = "linux-ha";

/** `+` and `#` are wildcards, `/` begins a new level, and brokers refuse control characters. */
const FORBIDDEN = /[+#/\p{Cc}]/u;

/** Returns the problem of a topic prefix, or undefined if it is valid. */
export function prefixProblem(prefix: string): string | undefined {
  const levels = prefix.split("/");
  if (prefix.startsWith("$"))
    return "it begins with $, which is reserved for the broker; write for example systole";
  if (levels.some((level) => level === "" || FORBIDDEN.test(level)))
    return "a topic prefix has levels between slashes, without + and #, such as site/systole";
  if (levels.length > MAX_PREFIX_LEVELS)
    return `it has ${levels.length} levels; write at most ${MAX_PREFIX_LEVELS}`;
  if (prefix.length > MAX_PREFIX_CHARACTERS)
    return `it has ${prefix.length} characters; write at most ${MAX_PREFIX_CHARACTERS}`;
  return undefined;
}

/** Returns the problem of a cluster's name as a level of a topic, or undefined if it is valid. */
export function clusterProblem(cluster: string): string | undefined {
  if (cluster === "" || FORBIDDEN.test(cluster))
    return "a cluster's name is one level of its topics: write it without +, # and /";
  if (cluster.length > MAX_CLUSTER_CHARACTERS)
    return `a cluster's name has at most ${MAX_CLUSTER_CHARACTERS} characters`;
  return undefined;
}

export interface Topics {
  /** The topic to which this node writes. */
  readonly own: string;
  /** The filter for the topics of all nodes, which this node reads. */
  readonly all: string;
  /** Returns the node that writes to the topic, or undefined if the topic is not one of this cluster. */
  nodeOf(topic: string): string | undefined;
}

/** `node` must have been checked by `isFitForTopic`. */
export function topicsOf(prefix: string, cluster: string, node: string): Topics {
  const root = `${prefix}/${cluster}/`;
  return {
    own: `${root}${node}`,
    all: `${root}+`,
    nodeOf(topic) {
      const name = topic.startsWith(root) ? topic.slice(root.length) : "";
      return isFitForTopic(name) ? name.toLowerCase() : undefined;
    },
  };
}

/** Whether a node's name can be a level of a topic. All names that ha.cf allows can. */
export function isFitForTopic(node: string): boolean {
  return node !== "" && !FORBIDDEN.test(node);
}
