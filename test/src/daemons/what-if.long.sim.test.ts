// `systole simulate` begins with the cluster as it is, and so agrees with the forecast of the status.
import type { WhatIf } from "@systole/simulate/port";
import { expect, it } from "vitest";

import { daemons } from "./in-test.js";
import { HEARTBEAT_FILES, refusal, startedWith, untilServedBy } from "./operating.js";
import { YAML } from "./simulated-daemons.js";
import { ask } from "./results.js";
import type { SimulatedDaemons } from "./simulated-daemons.js";

/** Simulates the loss of the node that serves, and holds the result to the forecast. Returns the nodes that would serve. */
async function withoutServer(cluster: SimulatedDaemons): Promise<readonly string[]> {
  await cluster.pass(10_000);
  const [server = ""] = cluster.servers();
  const { forecast = [] } = await ask(cluster.bravo, "status");
  const { start, atFirst, acts }: WhatIf = await ask(cluster.bravo, `simulate --power-off ${server}`);
  expect([start, atFirst[0]?.servedBy]).toEqual(["present", [server]]);
  const { servedBy = [], unservedMs } = acts[0]?.groups[0] ?? {};
  const isAtRisk = forecast[0].risks.some(({ without }: { without: string }) => without === server);
  expect(servedBy.length === 0).toBe(isAtRisk);
  expect(unservedMs).toBeGreaterThan(0);
  return servedBy;
}

it("agrees with the forecast after a failover, and with standby, bans, maintenance and an offline node", async () => {
  const cluster = await daemons(3);
  const { alpha, bravo, charlie } = cluster;
  alpha.card.plug(false);
  await cluster.pass(15_000);
  alpha.card.plug(true);
  await cluster.pass(15_000);
  await untilServedBy(cluster, "bravo");
  expect(await withoutServer(cluster)).toEqual(["alpha"]);
  await bravo.must("node standby alpha");
  expect(await withoutServer(cluster)).toEqual(["charlie"]);
  await bravo.must("ban web charlie");
  expect(await withoutServer(cluster)).toEqual([]);
  await bravo.must("clear web");
  await bravo.must("node online alpha");
  await bravo.must("maintenance on");
  const { acts }: WhatIf = await ask(bravo, "simulate --power-off bravo");
  expect(acts[0]?.groups[0]?.servedBy).toEqual([]);
  await bravo.must("maintenance off");
  charlie.cutPower();
  expect(await withoutServer(cluster)).toEqual([]);
  expect(await bravo.systole("simulate --kill charlie")).toMatchObject(refusal("offline already", 64));
});

it("begins with the present placement under heartbeat's files", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  await cluster.alpha.must("standby");
  expect(await withoutServer(cluster)).toEqual(["alpha"]);
  await cluster.bravo.must("node standby alpha");
  expect(await withoutServer(cluster)).toEqual([]);
});

it("begins with a fresh cluster for a file that is not the running one, and says so", async () => {
  const { alpha } = await daemons(2);
  await alpha.must("move web bravo");
  expect(await alpha.must("simulate --kill bravo")).toContain("as it is now: web on bravo.");
  alpha.edit(YAML, (text) =>
    text.replace(/deadtime: \w+|$/, (old) => (old ? "deadtime: 9s" : "timings: { deadtime: 9s }\n")),
  );
  expect(await alpha.must("simulate --kill bravo")).toMatch(
    /a fresh cluster, because the daemon runs another configuration\.\n.*web on alpha/,
  );
});
