// Runs the contract tests for resource agents: without the parameter `warm`, with it, and on an nginx that is already warm.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { resourceAgentContract } from "@systole/sdk/testkit";
import { describe, expect, test } from "vitest";
import { nginxFixture, mayUseNginx, page, stopped } from "./testing/nginx-site.js";

const fixture = nginxFixture(new NodeProcesses(), new NodeClock());
const WARM = { warm: "true" };
const cases = resourceAgentContract.filter(({ needs }) => needs !== "announce" && !needs?.includes("mend"));

/** Cases that also apply if nginx is already warm. The others expect an nginx that has never been started, or a page that is not served. */
const CASES_WHEN_WARM = ["status-before-start", "start-again", "aborted-start", "stop-after-crash"];

async function runContractCase(
  contractCase: (typeof cases)[number],
  parameters: Readonly<Record<string, string>> = {},
): Promise<void> {
  const broken = join(fixture.site.directory, "broken.conf");
  await writeFile(broken, "events {} nonsense;");
  await contractCase.run({
    agent: fixture.agent,
    resource: fixture.resource(parameters),
    broken: { name: "broken", args: [broken], parameters },
    async spoil() {
      const [file = ""] = fixture.resource(parameters).args;
      await writeFile(file, "events {} nonsense;");
      return file;
    },
    crash: async () => void (await fixture.orphanWorkers()),
    probe: async () => (await page(fixture.site.port)) === "hello\n",
  });
}

describe.runIf(mayUseNginx)("the contract", () => {
  test.each(cases)("$id: $name", async (contractCase) => {
    await expect(runContractCase(contractCase)).resolves.toBeUndefined();
  });
});

describe.runIf(mayUseNginx)("the contract with warm", () => {
  test.each(cases)("$id: $name", async (contractCase) => {
    await expect(runContractCase(contractCase, WARM)).resolves.toBeUndefined();
  });
});

describe.runIf(mayUseNginx)("the contract on a warm nginx", () => {
  const applicable = cases.filter(({ id }) => CASES_WHEN_WARM.includes(id));

  test("has all chosen cases", () => expect(applicable).toHaveLength(CASES_WHEN_WARM.length));

  test.each(applicable)("$id: $name", async (contractCase) => {
    expect(await fixture.warm(WARM)).toEqual({ ...stopped, idle: true });
    await expect(runContractCase(contractCase, WARM)).resolves.toBeUndefined();
  });
});
