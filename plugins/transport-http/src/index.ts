/** Provides media to nodes that are cloud functions, each as `http:NAME` with its configured name. @packageDocumentation */
import { Clock, ClusterAccess, definePlugin, readSecret, Transport } from "@systole/sdk";
import { LOCAL_KEYS } from "@systole/sdk/node";
import { HttpConfig } from "./http-config.js";
import { HttpTransport } from "./http-transport.js";

export default definePlugin({
  name: "transport-http",
  version: "1.0.0",
  runtimes: ["node"],
  config: HttpConfig,
  register(host, { links }) {
    for (const [name, link] of Object.entries(links)) {
      host.provide(Transport, `http:${name}`, {
        inject: [Clock, ClusterAccess],
        create: (clock, cluster) =>
          new HttpTransport({
            medium: `http:${name}`,
            link,
            clock,
            readKey: () => readSecret(link.key, LOCAL_KEYS),
            self: () => cluster.view().node,
          }),
      });
    }
  },
});
