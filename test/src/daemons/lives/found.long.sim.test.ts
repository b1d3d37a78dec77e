// Lives of whole daemons that have shown a fault.
import { expect, it } from "vitest";
import { Life, planOf } from "./life.js";

it.each([
  [2, "a node leaves"],
  [5, "the file has the nodes in another order"],
  [63, "the page is enabled while the keys rotate"],
  [21, "an update reaches only one node before a blackout"],
  [24, "a disk is full when the node writes its file"],
  [49, "an operator saves an edit while the daemon writes the file"],
  [61, "a machine joins during a change of the settings"],
  [86, "a machine joins while an update begins"],
  [90, "a node is deleted while an update waits"],
  [10_050, "a disk is too full for the key of a new node"],
  [10_055, "the power fails during a revocation"],
  [20_119, "an update begins while a node leaves"],
  [20_414, "an edit is saved while a node is deleted"],
  [30_359, "the peer is lost during an edit"],
  [50_265, "a machine loses its power while it joins, and joins again"],
  [50_514, "the power fails right after a join"],
  [50_844, "an update has not reached the node that follows it"],
  [60_085, "a node is cut off while an edit is on probation"],
  [5_100_015, "a job for keys begins without the node that has lost its power"],
  [5_100_280, "the disk of a worker is too full to note that its update has stopped"],
])("seed %i: %s", async (seed) => expect((await Life.live(planOf(seed))).complaint).toBeUndefined());

it("serves the web UI on a node that returns while it is enabled", async () => {
  const fault = { kind: "power", step: 132, forMs: 8000 } as const;
  const { complaint, cluster } = await Life.live({
    seed: 54_271_511,
    nodes: 3,
    episodes: [{ orders: ["file/page"], fault }],
  });
  expect(complaint).toBeUndefined();
  await cluster.until(() => cluster.alpha.process("systole-web") !== undefined);
});

it("gives a node the secret files that it has lost, when its daemon starts", async () => {
  const { cluster } = await Life.live({ seed: 1, nodes: 3, episodes: [{ orders: ["file/page"] }] });
  const key = `/etc/ha.d/${/web\/\w+\.key/.exec(cluster.bravo.read("/etc/ha.d/systole.yaml") ?? "")}`;
  cluster.bravo.files.remove(key);
  await cluster.bravo.must("restart-daemon");
  await cluster.until(() => cluster.bravo.read(key) !== undefined);
  expect(cluster.bravo.read(key)).toBe(cluster.alpha.read(key));
});
