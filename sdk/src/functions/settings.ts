// The settings that every plugin has which calls a function from a machine, and the client that is made from them.
import type { Clock, Logger } from "@systole/core/ports";
import * as v from "valibot";
import { LOCAL_KEYS } from "../node/local-secrets.js";
import type { SecretPlaces } from "../secrets.js";
import { FunctionClient } from "./function-client.js";
import { ATTEMPT_TIMEOUT_MS, CALL_WITHIN_MS } from "./function-protocol.js";
import { fetchTrusting } from "./node.js";

const milliseconds = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(600_000));

const Common = v.object({
  url: v.pipe(
    v.string(),
    v.url("must be a URL"),
    v.regex(/^https?:\/\//, "must begin with https:// or http://"),
  ),
  /** The secret shared with the function, at least 32 characters. Generate it with `openssl rand -hex 32`. */
  key: v.union(
    [
      v.strictObject({ file: v.pipe(v.string(), v.startsWith("/")) }),
      v.strictObject({ env: v.pipe(v.string(), v.nonEmpty()) }),
    ],
    "must say where the key is: { file: /absolute/path } or { env: NAME }",
  ),
  /** PEM file with the authority that has signed the function's certificate. Default: the authorities that Node.js trusts. */
  ca: v.optional(v.pipe(v.string(), v.startsWith("/", "must be an absolute path"))),
  /** The name under which the function has the key. A function may serve several clusters, each with its own key. */
  cluster: v.pipe(v.string(), v.nonEmpty("must be a name"), v.maxLength(255)),
  /** Longest duration of one attempt of a call. Keep it below `withinMs`, so that a call can be repeated. */
  timeoutMs: v.optional(milliseconds, ATTEMPT_TIMEOUT_MS),
  /** Time in which the function may carry out a call for which the cluster sets no time limit, including all attempts. */
  withinMs: v.optional(milliseconds, CALL_WITHIN_MS),
});

type Common = v.InferOutput<typeof Common>;

/** A valibot schema of these settings and the plugin's own. */
export function functionSettings<Own extends v.ObjectEntries>(
  own: Own,
): v.GenericSchema<unknown, Common & v.InferOutput<v.ObjectSchema<Own, undefined>>> {
  const hasTls = ({ ca, url }: Common): boolean => ca === undefined || url.startsWith("https://");
  const all = v.strictObject({ ...Common.entries, ...own }) as unknown as v.GenericSchema<unknown, never>;
  return v.pipe(
    all,
    v.check(hasTls as (settings: never) => boolean, "ca needs a URL that begins with https://"),
  );
}

export function functionClient(
  { url, key, ca, cluster, timeoutMs }: Common,
  clock: Clock,
  log: Logger,
  places: SecretPlaces = LOCAL_KEYS,
): FunctionClient {
  return new FunctionClient({
    url,
    key,
    keyName: cluster,
    attemptTimeoutMs: timeoutMs,
    places,
    clock,
    fetch: fetchTrusting(ca),
    onRepeat: ({ operation }, attempts, reason) =>
      log.info("function.call-repeated", { operation, attempts, reason }),
  });
}
