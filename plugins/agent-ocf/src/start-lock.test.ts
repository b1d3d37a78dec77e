// Tests that copies start one at a time, whichever asks first.
import { setTimeout as pause } from "node:timers/promises";
import { type NodeView, timeLimit } from "@systole/sdk";
import { MemoryAttributes, MemoryClusterAccess } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import { StartLock } from "./start-lock.js";

const NAMES = ["alpha", "bravo", "charlie"];
const live = new AbortController().signal;

function lockOn(node: string, attributes: MemoryAttributes, dead?: string): StartLock {
  const cluster = new MemoryClusterAccess();
  const nodes = NAMES.map((name) => ({ name, state: name === dead ? "dead" : "active" }) as NodeView);
  cluster.situation = { ...cluster.situation, node, nodes };
  return new StartLock("queue", { cluster, attributes });
}

it.concurrent.each([[[0, 0, 0]], [[0, 5, 10]], [[10, 5, 0]]])(
  "copies that ask after %j ms never start together",
  async (delaysMs) => {
    const attributes = new MemoryAttributes();
    const steps: string[] = [];
    const starts = NAMES.map(async (name, at) => {
      await pause(delaysMs[at]);
      await lockOn(name, attributes).during(live, async () => {
        steps.push("begin");
        steps.push(await pause(30, "end"));
      });
    });
    await Promise.all(starts);
    expect(steps).toEqual(NAMES.flatMap(() => ["begin", "end"]));
  },
);

it("a copy waits for a node that has crashed in its start only until that node is dead", async () => {
  const attributes = new MemoryAttributes();
  await attributes.write({ node: "bravo", lifetime: "forever", name: "starting-queue", value: "true" }, live);
  const start = () => Promise.resolve("started");
  expect(await lockOn("alpha", attributes).during(timeLimit(20), start)).toMatchObject({ kind: "timeout" });
  expect(await lockOn("charlie", attributes, "bravo").during(live, start)).toBe("started");
});
