// Whichever node is asked, the forecast has what only one node sees.
import { expect, it } from "vitest";
import { DEAD_MS, JoinedCluster } from "../agreement/joined-cluster.js";
import { checkWitness, forecastOn } from "./trial.js";

/** For each node: those without which it expects the first group to stop. */
function needed(cluster: JoinedCluster, silences?: ReadonlyMap<string, string>) {
  const names = [...cluster.nodes.keys()];
  return names.map((asked) =>
    names
      .filter((name) => forecastOn({ cluster }, asked, { how: "lost", name }, silences)[0]?.blocker)
      .join(),
  );
}

it.each([[["alpha>charlie"]], [["alpha>charlie", "charlie>alpha"]]])(
  "needs only the node in the middle with the cuts %j",
  (cuts) => {
    const cluster = new JoinedCluster("init", 3, 2);
    for (const cut of cuts) cluster.cuts.add(cut);
    cluster.run(4 * DEAD_MS);
    expect(needed(cluster)).toEqual(["bravo", "bravo", "bravo"]);
  },
);

it("needs the only node that reaches the witness", () => {
  const cluster = new JoinedCluster("witness", 2, 2);
  cluster.run(2 * DEAD_MS);
  cluster.network.cut("bravo", "witness");
  const silences = checkWitness({ cluster, witness: cluster.witness, deadMs: DEAD_MS });
  expect(needed(cluster, silences)).toEqual(["alpha", "alpha"]);
});
