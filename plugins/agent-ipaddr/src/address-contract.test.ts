// Runs the contract of resource agents with an address in a simulated network.
import { Clock, ResourceAgent, type ResourceSpec } from "@systole/sdk";
import { contractFor, RealClock, runContract, service, TestHost } from "@systole/sdk/testkit";
import { expect, test } from "vitest";
import plugin from "./index.js";

const resource = (text: string): ResourceSpec => ({ name: text, args: [text], parameters: {} });

test("ipaddr fulfils the contract of resource agents", async () => {
  const hosts: TestHost[] = [];
  const results = await runContract(contractFor("resource-agent"), {
    open: async () => {
      const host = await TestHost.boot(plugin, { services: [service(Clock, new RealClock())] });
      hosts.push(host);
      const agent = host.get(ResourceAgent, "ipaddr");
      return {
        agent,
        resource: resource("10.0.0.100/24/eth0:0"),
        broken: resource("10.0.0.100/24/eth7"),
        crash: async () => host.network.steal("10.0.0.100"),
        obstruct: async (isObstructed) => host.network.setLink("eth0", { running: !isObstructed }),
        probe: async () => (await host.network.addresses.list()).length > 0,
      };
    },
    close: () => hosts.at(-1)?.close(),
  });
  expect(hosts).toHaveLength(results.length);
  const notPassed = results.filter(({ outcome }) => outcome !== "passed");
  expect(new Set(notPassed.map(({ outcome, reason }) => `${outcome}, ${reason}`))).toEqual(
    new Set(
      ["warm", "handover", "promotable", "reloaded", "spoil", "break, mend", "stall, mend"].map(
        (need) => `not-applicable, needs ${need}`,
      ),
    ),
  );
});
