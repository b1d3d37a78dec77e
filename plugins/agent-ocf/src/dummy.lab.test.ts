// Runs the contract tests for resource agents with an unchanged agent of Debian's package resource-agents.
import { rm } from "node:fs/promises";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import { Processes, ResourceAgent } from "@systole/sdk";
import { caseApplies, contractFor, runCase, service, TestHost } from "@systole/sdk/testkit";
import { describe, expect, it, onTestFinished } from "vitest";
import plugin from "./index.js";
import { OcfAgent } from "./ocf-agent.js";
import { hasPackage, openOcfDirectory, testServices } from "./testing/ocf-directory.js";

const contract = contractFor("resource-agent");

describe.runIf(hasPackage)("ocf:heartbeat:Dummy", () => {
  it.each(
    contract.cases.filter((contractCase) =>
      caseApplies(contractCase, ["broken", "reloaded", "crash", "probe"]),
    ),
  )("$id: $name", async (contractCase) => {
    const ocf = await openOcfDirectory();
    const state = join(ocf.directory, "dummy.state");
    const result = await runCase(contract, contractCase, {
      open: () => ({
        agent: new OcfAgent(ocf.config, testServices(new NodeProcesses())),
        resource: ocf.packaged("Dummy", { state }),
        broken: ocf.packaged("Dummy", { state: "/proc/no/such/place" }),
        reloaded: ocf.packaged("Dummy", { state, fake: "other" }),
        crash: () => rm(state),
        probe: () => Promise.resolve(existsSync(state)),
      }),
      close: () => ocf.close(),
      timeoutMs: 20_000,
    });
    expect(result).toMatchObject({ outcome: "passed" });
  });

  it("runs with this plugin alone, which refuses an agent that needs Pacemaker's programs", async () => {
    const ocf = await openOcfDirectory();
    onTestFinished(() => ocf.close());
    const services = [service(Processes, new NodeProcesses())];
    const agent = (await TestHost.boot(plugin, { config: ocf.config, services })).get(ResourceAgent, "ocf");
    const signal = AbortSignal.timeout(20_000);
    expect(await agent.start(ocf.packaged("Dummy"), signal)).toMatchObject({ state: "running" });
    const primary = { ...ocf.packaged("Stateful"), promotable: { promoted: 1, copies: 2 } };
    expect(await agent.start(primary, signal)).toMatchObject({
      reason: expect.stringContaining("api-pacemaker"),
    });
  });
});
