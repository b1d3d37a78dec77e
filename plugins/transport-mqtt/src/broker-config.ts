// The schema of the plugin's configuration, and the reader for the passwords and certificates that it names.
import { readFile, stat } from "node:fs/promises";
import { isIPv4 } from "node:net";
import { createSecureContext } from "node:tls";
import { advised, readSecret, SystoleError, errorText } from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import * as v from "valibot";
import {
  clusterProblem,
  DEFAULT_CLUSTER,
  DEFAULT_PREFIX,
  isEncrypted,
  prefixProblem,
  readBrokerUrl,
} from "@systole/sdk/internal/broker-names";
import type { Credentials } from "./mqtt-connection.js";
import {
  DEFAULT_ANSWER_MS,
  DEFAULT_KEEPALIVE_SECONDS,
  MAX_BROKERS,
  MAX_CLIENT_ID_CHARACTERS,
} from "./mqtt-limits.js";

const path = v.pipe(v.string(), v.regex(/^\//, "must be the full path of a file"));

const FILE_OR_VARIABLE =
  "the configuration must not contain the password itself: write `password: { file: /etc/ha.d/mqtt.password }`, or `{ env: NAME }`";

const Secret = v.union(
  [
    v.strictObject({ file: path }),
    v.strictObject({
      env: v.pipe(v.string(), v.regex(/^[A-Z_][A-Z0-9_]*$/i, "must be the name of a variable")),
    }),
  ],
  FILE_OR_VARIABLE,
);

const Url = v.pipe(
  v.string("write the broker's URL, such as mqtts://broker.example"),
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed) return;
    const read = readBrokerUrl(dataset.value);
    if (!read.ok) addIssue({ message: read.hint });
  }),
);

function checkedBy(problemOf: (text: string) => string | undefined) {
  return v.rawCheck<string>(({ dataset, addIssue }) => {
    if (!dataset.typed) return;
    const problem = problemOf(dataset.value);
    if (problem !== undefined) addIssue({ message: problem });
  });
}

const ClientId = v.pipe(
  v.string(),
  v.minLength(1, "must not be empty; without it the client id is systole-CLUSTER-NODE"),
  v.maxLength(MAX_CLIENT_ID_CHARACTERS, `write at most ${MAX_CLIENT_ID_CHARACTERS} characters`),
  v.check(
    (text) => text.includes("{node}"),
    "must contain {node}, which stands for the node's name, because the broker disconnects clients with the same id",
  ),
);

const VERSION = 'write 5 or "3.1.1"';

const Broker = v.pipe(
  v.strictObject({
    /** Name of the broker. The medium is called `mqtt:NAME`. */
    name: v.pipe(
      v.string("must be a name; `transports` refers to the broker as mqtt:NAME"),
      v.regex(/^[^\s/]{1,253}$/, "a name has at most 253 characters, without spaces and slashes"),
    ),
    /** `mqtt://`, `mqtts://`, `ws://` or `wss://`, without user and password. */
    url: Url,
    /** Replaces the common `prefix` for this broker. */
    prefix: v.optional(v.pipe(v.string(), checkedBy(prefixProblem))),
    /** Version of the MQTT protocol. Choose 5 if the broker supports it. */
    version: v.optional(
      v.pipe(
        v.union([v.literal(5), v.literal("5"), v.literal("3.1.1")], VERSION),
        v.transform((version): 4 | 5 => (version === "3.1.1" ? 4 : 5)),
      ),
      5,
    ),
    /** Time in s after which an idle broker is pinged. The connection ends if there is no answer for one and a half times as long. */
    keepaliveSeconds: v.optional(
      v.pipe(
        v.number("write a number of seconds"),
        v.integer("write whole seconds"),
        v.minValue(1, "write 1 or more"),
        v.maxValue(1200, "write at most 1200"),
      ),
      DEFAULT_KEEPALIVE_SECONDS,
    ),
    /** Time limit in ms for an answer of the broker as a quorum. */
    answerMs: v.optional(
      v.pipe(
        v.number("write a number of milliseconds"),
        v.integer("write whole milliseconds"),
        v.minValue(10, "write 10 or more"),
        v.maxValue(10_000, "write at most 10000"),
      ),
      DEFAULT_ANSWER_MS,
    ),
    /** Must differ between all clients of the broker. Default: `systole-CLUSTER-NODE`. */
    clientId: v.optional(ClientId),
    user: v.optional(v.pipe(v.string(), v.minLength(1, "must be the name of a user"))),
    password: v.optional(Secret),
    /** PEM file with the authority that has signed the broker's certificate. Default: the authorities that Node.js trusts. */
    ca: v.optional(path),
    /** PEM files with this node's certificate and its key. */
    cert: v.optional(path),
    key: v.optional(path),
  }),
  v.rawCheck(({ dataset, addIssue }) => {
    if (!dataset.typed) return;
    const problem = brokerProblem(dataset.value);
    if (problem !== undefined) addIssue({ message: problem });
  }),
);
export type Broker = v.InferOutput<typeof Broker>;

/** Reports options of one broker that contradict each other. */
function brokerProblem({
  url,
  user,
  password,
  ca,
  cert,
  key,
}: v.InferOutput<typeof Broker>): string | undefined {
  const read = readBrokerUrl(url);
  if (read.ok && !isEncrypted(read.address)) {
    if ((ca ?? cert ?? key) !== undefined)
      return "ca, cert and key need an encrypted connection: write mqtts:// or wss:// in the URL";
    if (password !== undefined && !isLoopback(read.address.host))
      return "the password would cross the network without encryption: write mqtts:// or wss:// in the URL";
  }
  if ((cert === undefined) !== (key === undefined))
    return "cert and key belong together: write both, or none";
  if (password !== undefined && user === undefined) return "a password needs a user: write `user`";
  return undefined;
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
}

export const MqttConfig = v.strictObject({
  /** Second part of the topics. It separates the clusters of one broker, and must be the same on all nodes. */
  cluster: v.optional(v.pipe(v.string(), checkedBy(clusterProblem)), DEFAULT_CLUSTER),
  /** First part of the topics, with one to six levels. */
  prefix: v.optional(v.pipe(v.string(), checkedBy(prefixProblem)), DEFAULT_PREFIX),
  brokers: v.pipe(
    v.array(Broker, "write a list of brokers, each with `name` and `url`"),
    v.minLength(1, "at least one broker is needed"),
    v.maxLength(MAX_BROKERS, `at most ${MAX_BROKERS} brokers can be used`),
    v.check(
      (brokers) => new Set(brokers.map(({ name }) => name)).size === brokers.length,
      "two brokers have the same name",
    ),
  ),
});
export type MqttConfig = v.InferOutput<typeof MqttConfig>;
export type MqttConfigInput = v.InferInput<typeof MqttConfig>;

const READABLE_BY_ALL = 0o004;

/** Throws `SECRET_UNREADABLE`. The message names the file or variable, and never has its contents. */
export async function readCredentials({ user, password, ca, cert, key }: Broker): Promise<Credentials> {
  const credentials: Credentials = {
    ...(user !== undefined && { user }),
    ...(password !== undefined && { password: await readSecret(password, LOCAL_SECRETS) }),
    ...(ca !== undefined && { ca: await pem(ca) }),
    ...(cert !== undefined && { cert: await pem(cert) }),
    ...(key !== undefined && { key: await secretPem(key) }),
  };
  if (ca === undefined && cert === undefined) return credentials;
  try {
    createSecureContext(credentials);
  } catch (cause) {
    const files = [ca, cert, key].filter((path) => path !== undefined).join(", ");
    throw unreadable(`${files} cannot be used as certificate and key: ${errorText(cause)}`);
  }
  return credentials;
}

async function pem(path: string): Promise<Buffer> {
  const bytes = await readFile(path).catch((cause: unknown) => {
    throw unreadable(`${path} cannot be read: ${errorText(cause)}`);
  });
  if (!bytes.includes("-----BEGIN "))
    throw unreadable(`${path} is not a PEM file: it has no line -----BEGIN`);
  return bytes;
}

async function secretPem(path: string): Promise<Buffer> {
  const bytes = await pem(path);
  if (((await stat(path)).mode & READABLE_BY_ALL) !== 0)
    throw unreadable(`every user of this machine can read ${path}; run ${advised`chmod 0600 ${path}`}`);
  return bytes;
}

function unreadable(message: string): SystoleError {
  return new SystoleError("SECRET_UNREADABLE", message);
}
