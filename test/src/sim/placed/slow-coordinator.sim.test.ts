import { clusterOf } from "@systole/sim";
import { lifeOfSeed } from "../lives/life-of-seed.js";
import { expect, it } from "vitest";
import { AUTHENTICATOR } from "../simulated-cluster.js";

it.each([1000, 8000])(
  "a node that stops serves on while the coordinator reads its configuration for %i ms",
  (readsMs) => {
    const scene = { ...lifeOfSeed(4, AUTHENTICATOR, "init").scene, nodes: ["alpha", "bravo", "charlie"] };
    const { cluster } = clusterOf(scene, 1, AUTHENTICATOR);
    const { groups, placement } = cluster.plan;
    const read = (name: string) =>
      cluster.offer(cluster.node(name), {
        kind: "reconfigured",
        groups,
        ...(placement && { placement }),
        former: {},
        agreed: "text",
      });
    for (const name of scene.nodes) cluster.start(name);
    cluster.run(5000);
    cluster.ask("alpha", { kind: "record", change: { kind: "configuration", text: "text" } });
    cluster.run(1000);
    for (const name of scene.nodes) read(name);
    cluster.stop("alpha");
    cluster.run(5000);
    cluster.start("alpha");
    cluster.until(() => cluster.view("bravo").coordinator === "alpha", 5000, "alpha coordinates");
    expect(cluster.holders("web")).toEqual(["bravo"]);

    cluster.stop("bravo");
    cluster.run(readsMs);
    expect(cluster.holders("web")).toEqual(["bravo"]);
    read("alpha");
    cluster.until(() => cluster.left.has("bravo"), 5000, "bravo has left");
    expect(cluster.holders("web")).toHaveLength(1);
    expect(JSON.stringify(cluster.events)).not.toContain("group.not-handed-over");
  },
);
