// A cluster with placement rules that is cut into two and three nodes, with different settings of `isolation`.
import { describe, expect, it } from "vitest";
import type { IsolationPolicy } from "@systole/core/ports";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { booted, FIVE } from "./placed-cluster.js";

const SMALLER = ["alpha", "bravo"];

/** `web` runs on the smaller side, `mail` on the larger one. The power switches fail, so no node can be fenced. */
function divided(isolation: IsolationPolicy): SimulatedCluster {
  const cluster = booted({
    isolation,
    fencing: true,
    groups: [
      { name: "web", prefer: ["alpha"] },
      { name: "mail", prefer: ["charlie"] },
    ],
  });
  for (const name of FIVE) cluster.switches.set(name, "fails");
  for (const one of SMALLER)
    for (const other of FIVE.filter((name) => !SMALLER.includes(name))) cluster.cut(one, other);
  cluster.run(5000);
  return cluster;
}

describe("the side without quorum", () => {
  it("with `freeze` keeps its groups and restarts them, but starts no others", () => {
    const cluster = divided("freeze");
    expect(cluster.holders("web")).toEqual(["alpha"]);
    expect(cluster.holders("mail")).toEqual(["charlie"]);
    expect(cluster.view("alpha").isolation).toMatchObject({ rule: "frozen", serves: true });
    cluster.crash("alpha", "web");
    expect(cluster.holders("web")).toEqual([]);
    cluster.until(() => cluster.holders("web").join() === "alpha", 30_000, "web is started again");
    cluster.switches.clear();
  });

  it("with `release` stops its groups", () => {
    const cluster = divided("release");
    expect(cluster.holders("web")).toEqual([]);
    expect(cluster.holders("mail")).toEqual(["charlie"]);
    cluster.switches.clear();
  });
});
