// `systole history` records what happened, and nothing else.
import type { Mark } from "@systole/history/port";
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import type { SimulatedMachine } from "./machine/machine.js";
import { HEARTBEAT_FILES, startedWith, untilServedBy } from "./operating.js";
import { ask } from "./results.js";

async function marksOn(machine: SimulatedMachine): Promise<readonly string[]> {
  const { marks }: { marks: readonly Mark[] } = await ask(machine, "history");
  return marks.map(({ kind, text }) => `${kind}: ${text}`);
}

it("names the user of a switchover, also on another node", async () => {
  const cluster = await daemons(2);
  await cluster.pass(10_000);
  await cluster.alpha.must("move web bravo");
  expect((await marksOn(cluster.bravo)).at(-1)).toBe("move: web moved to bravo; no gap; requested by root");
});

it("shows no outage for the time in which the only node that answers was frozen", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const { alpha, bravo } = cluster;
  await cluster.pass(10_000);
  bravo.daemon?.signal("SIGSTOP");
  await cluster.pass(8000);
  bravo.daemon?.signal("SIGCONT");
  await cluster.pass(30_000);
  alpha.cutPower();
  await untilServedBy(cluster, "bravo");
  await cluster.pass(3000);
  expect(await marksOn(bravo)).toEqual([expect.stringMatching(/^failover: alpha .* moved to bravo/)]);
});

it("calls it an outage when a service is found dead at the end of maintenance", async () => {
  const cluster = await daemons(2);
  const { alpha } = cluster;
  await cluster.pass(10_000);
  const before = await marksOn(alpha);
  await alpha.must("maintenance on");
  alpha.process("nginx")?.signal("SIGKILL");
  await cluster.pass(20_000);
  await alpha.must("maintenance off");
  await cluster.pass(20_000);
  expect((await marksOn(alpha)).slice(before.length)).toEqual([
    expect.stringMatching(/^(outage|failover): /),
  ]);
});

it.each([
  ["init", () => daemons(2)],
  ["heartbeat's files", () => startedWith(HEARTBEAT_FILES)],
])("calls it an outage when all nodes of a cluster from %s are in standby", async (_, start) => {
  const cluster = await start();
  for (const line of ["node standby alpha", "node standby bravo", "node online alpha"]) {
    await cluster.pass(10_000);
    await cluster.alpha.must(line);
  }
  await cluster.pass(3000);
  expect((await marksOn(cluster.bravo)).slice(-2)).toEqual([
    expect.stringMatching(/^move: .* moved to bravo; no gap/),
    expect.stringMatching(
      /^outage: all online nodes were in standby: .* not served for 10.*; requested by root$/,
    ),
  ]);
});
