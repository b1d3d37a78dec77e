// The schema of the plugin's configuration: media to nodes that are cloud functions.
import * as v from "valibot";

const name = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, "must be a name of letters, digits, _ . and -"),
);
const key = v.union(
  [
    v.strictObject({ file: v.pipe(v.string(), v.startsWith("/")) }),
    v.strictObject({ env: v.pipe(v.string(), v.nonEmpty()) }),
  ],
  "must say where the key is: { file: /absolute/path } or { env: NAME }",
);
const milliseconds = (least: number, most: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most));

const Link = v.pipe(
  v.strictObject({
    /** URL of the function. Use http only for tests. */
    url: v.pipe(
      v.string(),
      v.url("must be a URL"),
      v.regex(/^https?:\/\//, "must begin with https:// or http://"),
    ),
    /** The name of the node in the function. Messages for other nodes are then not sent there. */
    node: v.optional(name),
    /** The name under which the function has the key. */
    cluster: v.pipe(v.string(), v.nonEmpty("must be a name"), v.maxLength(255)),
    /** The secret shared with the function, at least 32 characters. Generate it with `openssl rand -hex 32`. */
    key,
    /** PEM file with the authority that has signed the function's certificate. Default: the authorities that Node.js trusts. */
    ca: v.optional(v.pipe(v.string(), v.startsWith("/", "must be an absolute path"))),
    /** Least time between two calls, in ms. Frames wait for the next call. Keep it below `keepalive`, so that no status message is late. */
    everyMs: v.optional(milliseconds(0, 60_000), 500),
    /** The same while an earlier call has no answer yet, in ms. Simultaneous calls to Lambda compete for its state. Default: `everyMs`. */
    overlapMs: v.optional(milliseconds(0, 60_000)),
    /** Time limit for one call, in ms. */
    timeoutMs: v.optional(milliseconds(1, 120_000), 5000),
  }),
  v.check(
    ({ ca, url }) => ca === undefined || url.startsWith("https://"),
    "ca needs a URL that begins with https://",
  ),
);

export const HttpConfig = v.strictObject({
  /** The media by name. `transports` in systole.yaml names them as http:NAME. */
  links: v.record(name, Link),
});

export type HttpConfig = v.InferOutput<typeof HttpConfig>;
export type LinkConfig = v.InferOutput<typeof Link>;
