// The parts of the built product that the simulated machine runs or implements. They are not published.
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

export { runCommandLine } from "../../../../daemon/dist/cli.js";
export { register } from "../../../../daemon/dist/kit/plugins.js";
export { STANDARD_PLUGINS } from "@systole/program";
export type * from "../../../../daemon/dist/kit/machine.js";
export { after, pause, waitFor } from "../../../../daemon/dist/kit/time.js";

export type { DaemonHost } from "../../../../daemon/dist/node/host/daemon-host.js";
export { runNode } from "../../../../daemon/dist/node/run.js";
export { type Medium, UdpConfig } from "../../../../plugins/transport-udp/dist/media-config.js";
export { UnlistedNodes } from "../../../../plugins/transport-udp/dist/udp-sockets.js";
export { Timeline } from "../../../../sim/dist/timeline.js";

export const CHECKOUT = fileURLToPath(new URL("../../../..", import.meta.url)).slice(0, -1);
/** These use only ports, so they run as they are. */
export const PURE_PLUGINS: readonly string[] = [
  "agent-ipaddr",
  "auth-classic",
  "fence-meatware",
  "membership-swim",
  "quorum-majority",
];

const WITH_INTERNALS = [
  "drill",
  "explain",
  "history",
  "reachability",
  "report",
  "simulate",
  "sync",
  "web",
  "wire",
];

let loading: Promise<unknown> | undefined;

/** Loads all that the daemon may import later. The first import of a file takes real time, in which the virtual clock would run on. */
export function loadProduct(): Promise<unknown> {
  const modules = (): readonly string[] =>
    ["daemon", ...WITH_INTERNALS.map((name) => `plugins/${name}`)]
      .flatMap((name) =>
        readdirSync(`${CHECKOUT}/${name}/src`, { recursive: true, encoding: "utf8" })
          .filter((path) => /^(?!linux|test)[^.]*\.ts$/.test(path))
          .map((path) => `${name}/dist/${path.slice(0, -2)}js`),
      )
      .concat(
        [
          "alerts/dist/incidents/incident-task",
          "alerts/dist/post-webhook",
          "alerts/dist/test-alerts",
          "tickle/dist/tickle",
          "convert/dist/formats",
          "api-heartbeat/dist/commands/old-commands",
        ].map((name) => `plugins/${name}.js`),
      )
      .concat(PURE_PLUGINS.map((name) => `plugins/${name}/dist/index.js`));
  return (loading ??= Promise.all(modules().map((path) => import(/* @vite-ignore */ `${CHECKOUT}/${path}`))));
}
