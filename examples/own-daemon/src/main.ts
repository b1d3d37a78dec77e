// A `systole` of your own, with only the plugins that two nodes with nginx need, and one more.
import ipaddr from "@systole/agent-ipaddr";
import nginx from "@systole/agent-nginx";
import sealed from "@systole/auth-sealed";
import { runDaemon } from "@systole/daemon";
import linux from "@systole/net-linux";
import majority from "@systole/quorum-majority";
import ping from "@systole/quorum-ping";
import { definePlugin } from "@systole/sdk";
import { Command, Configuration } from "@systole/sdk/daemon";
import udp from "@systole/transport-udp";

const mine = definePlugin({
  name: "mine",
  runtimes: ["node"],
  register(host) {
    host.provide(Command, "names", {
      inject: [Configuration],
      create: (configuration) => ({
        summary: "print the names of the nodes",
        run: async ({ out }) => out.write(`${configuration.cluster().nodes.join("\n")}\n`),
      }),
    });
  },
});

await runDaemon({
  plugins: [linux(), udp(), sealed(), majority(), ping(), ipaddr({ drainMs: 10_000 }), nginx(), mine()],
});
