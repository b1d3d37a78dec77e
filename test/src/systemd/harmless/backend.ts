// A program: the function behind the resource `record`, which only remembers the node that has it. Usage: node backend.js ADDRESS PORT
import { definePlugin, type OperationResult, ResourceAgent } from "@systole/sdk";
import { serve } from "@systole/sdk/functions";
import { listen } from "@systole/sdk/functions/node";

let holder: string | undefined;

const stateOn = (node: string | undefined): OperationResult => ({
  ok: true,
  state: holder === node ? "running" : "stopped",
});

const agent: ResourceAgent = {
  supports: { announce: false },
  start: async (_resource, _signal, options) => stateOn((holder = options?.node)),
  async stop(_resource, _signal, options) {
    if (holder === options?.node) holder = undefined;
    return stateOn(options?.node);
  },
  status: async (_resource, _signal, options) => stateOn(options?.node),
  validate: async () => [],
};

const plugin = definePlugin({
  name: "backend",
  version: "1.0.0",
  runtimes: ["node"],
  register: (host) => host.provide(ResourceAgent, "record", { inject: [], create: () => agent }),
});

const [address = "", port] = process.argv.slice(2);
await listen(serve(plugin), { address, port: Number(port) });
