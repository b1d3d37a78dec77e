// The idle node stops while no node can reach the witness: the active node must serve on, and stay the only one.
import { beforeEach, describe, expect, it } from "vitest";
import { newWitness, SimulatedCluster } from "./simulated-cluster.js";

describe("a node that stopped while the witness was away", () => {
  let cluster: SimulatedCluster;
  const witness = newWitness();

  beforeEach(() => {
    witness.away = false;
    cluster = new SimulatedCluster({ isolation: "release", witness });
    for (const name of cluster.names) cluster.start(name);
    cluster.until(() => cluster.stable(), 5000, "both are up");
    witness.away = true;
    cluster.stop("cluster1");
    cluster.until(() => cluster.left.has("cluster1"), 5000, "it has left");
  });

  /** Runs, and fails as soon as another node than `owner` serves. */
  const onlyServes = (owner: string, durationMs: number): void =>
    cluster.run(durationMs, () => expect(cluster.serving()).toEqual([owner]));

  it("takes no group after its next start, not even when it is cut off", () => {
    onlyServes("master", 20_000);
    expect(cluster.view("master").isolation).toMatchObject({ rule: "left-behind", serves: true });
    cluster.cut("master", "cluster1");
    witness.away = false;
    cluster.start("cluster1");
    onlyServes("master", 20_000);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "gave-way", serves: false });
    cluster.heal();
    onlyServes("master", 5000);
    expect(cluster.view("cluster1").isolation).toMatchObject({ rule: "in-company" });
  });

  it("takes over when a person confirms that the other node is off", () => {
    cluster.kill("master", true);
    witness.away = false;
    cluster.start("cluster1");
    cluster.run(20_000);
    expect(cluster.serving()).toEqual([]);
    cluster.fenceBy("cluster1", "fence-confirm", "master");
    cluster.until(() => cluster.serving().join() === "cluster1", 20_000, "it serves");
  });
});
