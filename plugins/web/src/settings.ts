// The key `web` of systole.yaml, which makes every node serve the web UI. It names files only, so no secret enters the cluster state.
import type { InferOutput } from "valibot";
import type { SchemaParts, BundledSettings } from "@systole/daemon/internal";

export const DEFAULT_PORT = 9664;
/** These two become words of the unit's command line. */
export const USER_NAME = /^\w[\w.@-]{0,63}$/;
const PROBE = /^(?:https?:\/\/:\d{4,5}|tcp:\/\/:\d{4,5}\/[\w.-]+)$/;
export const USER_ADVICE = "write a name of letters, digits, `.`, `@`, `_` and `-`";
const PATH = "write the path of a file, or let `systole web enable` write this key";
const MAX_USERS = 64;
const MAX_PROBES = 64;

function webSchema(parts: SchemaParts) {
  const { atMost, between, check, described, Flag, list, mapping, optional, pipe, table, text } = parts;
  const User = mapping({
    file: described(text(PATH), "File with the bcrypt hash of the user's password."),
    actions: optional(Flag, "The user may move and restart groups. Needs `security.operators`."),
  });
  return described(
    mapping({
      port: optional(between(1024, 65_535), `TCP port, on all addresses. Default: ${DEFAULT_PORT}.`),
      cert: described(text(PATH), "File with the certificate, followed by its chain."),
      key: described(text(PATH), "File with its private key."),
      users: described(
        pipe(
          table(User, text(USER_ADVICE, USER_NAME), "write a user and a file: `admin: { file: admin.hash }`"),
          atMost(MAX_USERS, "users"),
          check((users) => Object.keys(users).length > 0, "name at least one user"),
        ),
        "Who may log in, by name.",
      ),
      probes: optional(
        list(
          text("write http://:PORT, https://:PORT or tcp://:PORT/GROUP, with a port from 1024", PROBE),
          MAX_PROBES,
          "probes",
        ),
        'Ports that tell load balancers whether the node serves a group, e.g. `["http://:9665"]`.',
      ),
    }),
    "The web UI, health checks and metrics, on every node, e.g. `{ cert: web.crt, key: web.key, users: { admin: { file: admin.hash } } }`. `systole web enable` writes it. Paths begin at the directory of this file. See docs/guides/monitoring.md.",
  );
}

export type WebYaml = InferOutput<ReturnType<typeof webSchema>>;

declare module "@systole/core" {
  interface ClusterModel {
    /** Absent: the daemon leaves systole-web.service alone. */
    readonly web?: WebYaml;
  }
}

export const settings: BundledSettings<WebYaml> = {
  schema: webSchema,
  // A node that was away gets the files later, and must start without them. The status names what it lacks.
};
