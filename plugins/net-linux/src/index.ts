/** Reads and changes addresses, interfaces and sockets of Linux: provides the `Network` port under the name `linux`. @packageDocumentation */
import { Logger, Network, Processes, definePlugin } from "@systole/sdk";
import { runProgramsWith } from "./programs.js";
import { LinuxNetwork } from "./linux-network.js";

const netLinux = definePlugin({
  name: "net-linux",
  version: "1.0.0",
  runtimes: ["node"],
  register(host) {
    host.provide(Network, "linux", {
      inject: [Logger, Processes],
      create: (log, processes) => {
        runProgramsWith(processes);
        return new LinuxNetwork(log);
      },
    });
  },
});

export default netLinux;
