// Runs the contract for promotable resources with Debian's two Stateful agents, which set their scores with Pacemaker's programs.
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ResourceSpec } from "@systole/core/ports";
import { contractFor, runCase } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { composeAgents, type ComposedAgents } from "./composed-agents.js";

const hasAgents = existsSync("/usr/lib/ocf/resource.d/pacemaker/Stateful") || process.env["CI"] === "true";
const contract = contractFor("resource-agent");
const live = new AbortController().signal;

describe.runIf(hasAgents).each(["pacemaker", "heartbeat"])("ocf:%s:Stateful", (provider) => {
  let directory: string;
  let composed: ComposedAgents;
  let resource: ResourceSpec;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "systole-stateful-"));
    composed = await composeAgents({ temporaryDirectory: directory });
    const copies = { clone: { copies: 3, perNode: 1, instance: 0 }, promotable: { copies: 3, promoted: 1 } };
    resource = {
      name: "db",
      args: [provider, "Stateful"],
      parameters: { state: join(directory, "state") },
      ...copies,
    };
  });
  afterEach(() => rm(directory, { recursive: true }));

  it.each(contract.cases.filter(({ needs }) => needs === "promotable"))(
    "$id: $name",
    async (contractCase) => {
      const { agent, attributes } = composed;
      const result = await runCase(contract, contractCase, {
        open: () => ({
          agent,
          attributes,
          resource,
          promotable: resource,
        }),
        close: () => Promise.resolve(),
        timeoutMs: 20_000,
      });
      expect(result).toMatchObject({ outcome: "passed" });
    },
  );

  it("sets its score as an attribute of the node", async () => {
    const { agent, attributes } = composed;
    const scores = [];
    for (const action of ["start", "promote", "demote", "stop"] as const) {
      await agent[action]?.(resource, live);
      scores.push(attributes.view().reboot["alpha"]?.["master-db"]);
    }
    expect(scores).toEqual(["5", "10", "5", undefined]);
  });
});
