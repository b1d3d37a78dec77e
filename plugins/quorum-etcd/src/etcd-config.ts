// The schema of the plugin's configuration, its defaults and its limits.
import * as v from "valibot";

/** @limit Fencing and quorum: Endpoints of etcd. */
const MAX_ENDPOINTS = 16;
/** Default length of the lease. etcd counts in seconds, and its shortest lease is longer than an election of its members. */
const TTL_SECONDS = 10;
const SHORTEST_TTL_SECONDS = 2;
const LONGEST_TTL_SECONDS = 600;
/** Default time between the stop of the groups and the end of the lease. */
const MARGIN_MS = 1000;
/** Default time limit for the answer of one member. */
const CALL_MS = 1000;
/** Least number of attempts for one call. With more members there is one attempt for each. */
export const LEAST_ATTEMPTS = 2;
/** Time limit for returning the lease. */
export const RELEASE_MS = 1500;
/** Greatest size of an answer from etcd, enough for the register in Base64. */
export const MAX_ANSWER_BYTES = 524_288;
export const MIN_SECRET_CHARACTERS = 32;
/** Greatest number of connections, which stay open for the next request. */
export const MAX_CONNECTIONS = 4;

const File = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));

const Password = v.union(
  [v.strictObject({ file: File }), v.strictObject({ env: v.pipe(v.string(), v.nonEmpty()) })],
  "must say where the password is: { file: /absolute/path } or { env: NAME }",
);

const whole = (least: number, most: number) =>
  v.pipe(
    v.number(),
    v.integer("must be a whole number"),
    v.minValue(least, `must be ${least} or more`),
    v.maxValue(most, `must be ${most} or less`),
  );

export const EtcdConfig = v.pipe(
  v.strictObject({
    /** Name of the cluster. It must be the same on all nodes, and no other cluster may use it in this etcd. */
    cluster: v.pipe(
      v.string(),
      v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$/, "must be letters, digits, _ . and -, at most 100"),
    ),
    /** URLs of the members of one etcd cluster. If one does not answer, the next one is asked. */
    endpoints: v.pipe(
      v.array(
        v.pipe(
          v.string(),
          v.url("must be a URL"),
          v.regex(/^https?:\/\/[^/?#@]+\/?$/, "must be https://HOST:PORT or http://HOST:PORT"),
        ),
      ),
      v.minLength(1, "must have at least one endpoint"),
      v.maxLength(MAX_ENDPOINTS, `at most ${MAX_ENDPOINTS} endpoints`),
      v.check((all) => new Set(all).size === all.length, "must not have the same endpoint twice"),
    ),
    /** The key in etcd is this text followed by the name of the cluster. The user must have the right to read and write there. */
    prefix: v.optional(v.pipe(v.string(), v.nonEmpty(), v.maxLength(200)), "/systole/quorum/"),
    user: v.optional(v.pipe(v.string(), v.nonEmpty())),
    password: v.optional(Password),
    /** Paths of PEM files: the authority that has signed the members' certificates, and this node's own certificate with its key. */
    tls: v.optional(
      v.pipe(
        v.strictObject({ ca: v.optional(File), cert: v.optional(File), key: v.optional(File) }),
        v.check(
          ({ cert, key }) => (cert === undefined) === (key === undefined),
          "must have both cert and key, or neither",
        ),
      ),
    ),
    /** Makes etcd the only voter on the cluster state. The record is encrypted with `secret`, which must be the same on all nodes. */
    onlyVoter: v.optional(
      v.strictObject(
        { secret: v.strictObject({ file: File }, "must say where the secret is: { file: /absolute/path }") },
        "must be { secret: { file: /absolute/path } }",
      ),
    ),
    /** Length of the lease in s. If the owner of the lease fails, another node can get it only after this time. */
    ttlSeconds: v.optional(whole(SHORTEST_TTL_SECONDS, LONGEST_TTL_SECONDS), TTL_SECONDS),
    /** Time in ms for stopping the groups: this node begins to stop them so long before its lease ends. At most half of `ttlSeconds`. */
    marginMs: v.optional(whole(10, 300_000), MARGIN_MS),
    /** Time limit in ms for the answer of one member. After that the next one is asked. */
    callMs: v.optional(whole(50, 10_000), CALL_MS),
  }),
  v.check(
    ({ ttlSeconds, marginMs }) => marginMs * 2 <= ttlSeconds * 1000,
    "marginMs must be at most half of ttlSeconds",
  ),
  v.check(
    ({ user, password }) => (user === undefined) === (password === undefined),
    "must have both user and password, or neither",
  ),
  v.check(
    ({ tls, endpoints }) => tls === undefined || endpoints.every((url) => url.startsWith("https://")),
    "tls needs endpoints that begin with https://",
  ),
);
export type EtcdConfig = v.InferOutput<typeof EtcdConfig>;
