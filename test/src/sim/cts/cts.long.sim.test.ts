// CTS classes on simulated clusters of two, three and five nodes, with audits after each.
import { describe, expect, it } from "vitest";
import { SIM_CLASSES } from "./catalogue.js";
import { runClass, type SimClass } from "./run-class.js";
import { firstSeeds, seeds } from "../../seeds.js";

const SEEDS = seeds(firstSeeds(2));

describe("CTS, simulated", () => {
  it.each(SIM_CLASSES.map((cls) => [cls.name, cls] as const))("%s", (_name, cls) => {
    const failed = SEEDS.flatMap((seed) => {
      const { wrong, scene } = runClass(cls, seed);
      if (wrong.length === 0) return [];
      return [`seed ${seed}, ${scene.nodes.length} nodes, around ${scene.around}: ${wrong.join("; ")}`];
    });
    expect(failed).toEqual([]);
  });
});

describe("faults that were found once", () => {
  /** A node that left gave a group away at the moment in which its home node became ready, and the group never returned home. */
  it("NearQuorumPoint, seed 376: the group returns to its home node", () => {
    const cls = SIM_CLASSES.find(({ name }) => name === "NearQuorumPoint");
    expect(cls && runClass(cls, 376).wrong).toEqual([]);
  });
});

describe("the audits of a class", () => {
  const wrongAfter = (perform: SimClass["perform"]): string =>
    runClass({ name: "Wrong", of: "both", around: ["fencing"], perform }, 1).wrong.join("; ");

  it("report a group that runs on two machines", () => {
    const twice = wrongAfter((cts) => {
      for (const name of cts.names) cts.cluster.node(name).running.add("web0");
      cts.pause(10);
    });
    expect(twice).toMatch(/owners, at \d+ ms: web0 is served by alpha and bravo/);
  });

  it("report a resource that is left on a machine where no node manages it", () => {
    const left = wrongAfter((cts) => {
      cts.cluster.node("charlie").running.add("web0");
      cts.cluster.node("alpha").running.delete("web0");
    });
    expect(left).not.toBe("");
  });

  it("report a class that does not have its expected result", () => {
    expect(wrongAfter((cts) => cts.must("it rains", false))).toContain(
      "it must be so that it rains, and is not",
    );
  });
});
