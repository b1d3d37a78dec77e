// The configuration of heartbeat's client API, and its limits. A client that exceeds a limit is slowed down or disconnected, so that the cluster
// never waits for a client.
import * as v from "valibot";

const Name = v.pipe(v.string(), v.minLength(1), v.maxLength(255));
const Milliseconds = v.pipe(v.number(), v.integer(), v.minValue(1));

/** One `apiauth` line: the users and groups that may sign on under a name. Users and groups are names or numbers. */
export const AccessRule = v.strictObject({
  name: Name,
  users: v.optional(v.pipe(v.array(Name), v.maxLength(64)), []),
  groups: v.optional(v.pipe(v.array(Name), v.maxLength(64)), []),
});
export type AccessRule = v.InferOutput<typeof AccessRule>;

export const ApiConfig = v.strictObject({
  /** Path of the unix socket. Programs that are built for heartbeat expect the default. */
  socket: v.optional(Name, "/var/run/heartbeat/register"),
  /** Names of all nodes, including ping nodes, in the order of the configuration. */
  nodes: v.pipe(v.array(Name), v.maxLength(1000)),
  /** `keepalive` of the cluster, which clients are told when they sign on. */
  keepaliveMs: Milliseconds,
  /** `deadtime` of the cluster, which clients are told when they sign on. */
  deadMs: Milliseconds,
  /** The answers to `getparm`, by the name of the directive in ha.cf. */
  parameters: v.optional(v.record(Name, v.string()), {}),
  /** Rules of `apiauth`. They replace the default rules of the same names. */
  access: v.optional(v.pipe(v.array(AccessRule), v.maxLength(256)), []),
  /** Links over which this node hears itself, as with broadcast. As in heartbeat, its other links are reported as dead. */
  heardOver: v.optional(v.array(Name), []),
  /** Names of clients whose work this daemon does itself. They are reported as online, and no program can sign on under these names. */
  builtIn: v.optional(v.array(Name), []),
});
export type ApiConfig = v.InferOutput<typeof ApiConfig>;

export const LIMITS = {
  /** @limit Messages: Clients of heartbeat's API. The connection is closed. */
  clients: 32,
  /** Length of one frame from a client, as in heartbeat. */
  frameBytes: 256 * 1024,
  // It must fit into a datagram.
  /** @limit Messages: Size of their messages to the cluster. The message is not sent, and the log says so. */
  clusterMessageBytes: 48 * 1024,
  /** Bytes that may wait for a client that does not read. With more it is disconnected. */
  queueBytes: 1024 * 1024,
  /** Time in which a client must sign on after it has connected. */
  signOnMs: 5000,
  /** Questions to other nodes that may wait for an answer. With more, the oldest is dropped. */
  questions: 64,
  /** Requests that a client may send at once. After that it may send `requestsPerSecond`. */
  burst: 500,
  requestsPerSecond: 250,
  /** Number of requests as which a message to the cluster counts. */
  clusterMessageCost: 10,
} as const;
