// Two nodes whose witness is down or emptied.
import { expect, it } from "vitest";
import { DEAD_MS, JoinedCluster } from "../agreement/joined-cluster.js";
import { checkWitness, forecastOn } from "./trial.js";

const NODES = ["alpha", "bravo"];

function pair() {
  const cluster = new JoinedCluster("witness", 2, 2);
  cluster.run(2 * DEAD_MS);
  const { witness } = cluster;
  return { cluster, witness, check: () => checkWitness({ cluster, witness, deadMs: DEAD_MS }) };
}

it("shows a silent witness in the forecast of each node", () => {
  const { cluster, witness, check } = pair();
  const causes = () =>
    NODES.map((name) => forecastOn({ cluster }, name, { how: "lost", name: "alpha" })[0]?.blocker?.cause);
  expect(causes()).toEqual([undefined, undefined]);
  witness.away = true;
  check();
  expect(causes()).toEqual(["quorum", "quorum"]);
});

it("gives an emptied witness its vote back after a check", () => {
  const { cluster, witness, check } = pair();
  witness.wipe();
  check();
  cluster.run(3 * DEAD_MS);
  cluster.kill("alpha", true);
  cluster.run(3 * DEAD_MS);
  expect(cluster.answerTo(cluster.change("bravo", { kind: "barrier" }))).toBe("done");
});

it("goes on without the witness when a peer with a long report leaves", () => {
  const { cluster, witness } = pair();
  witness.away = true;
  cluster.stop("bravo");
  cluster.run(3 * DEAD_MS);
  expect([cluster.serving("web"), cluster.serving("db")]).toEqual([["alpha"], ["alpha"]]);
});
