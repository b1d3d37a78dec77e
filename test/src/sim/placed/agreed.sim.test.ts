// A new configuration in the cluster state: each node runs with it once its daemon has read it.
import { beforeEach, describe, expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { configured, placed, whereabouts } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
/** The groups of each configuration, by its text. */
const CONFIGURATIONS: Readonly<Record<string, readonly string[]>> = {
  first: ["web", "mail"],
  second: ["web", "mail", "print"],
  third: ["web", "print"],
};
let cluster: SimulatedCluster;
let readsInMs: Readonly<Record<string, number>>;

/** Does what a daemon does: reads the agreed text and reconfigures its node. */
function readAgreed(): void {
  cluster.observers.push({
    stepped: (node, _input, effects) => {
      for (const effect of effects) {
        if (effect.kind !== "event" || effect.event.name !== "configuration.agreed") continue;
        const agreed = node.engine.view().record?.configuration ?? "";
        const groups = (CONFIGURATIONS[agreed] ?? []).map((name) => ({ name }));
        const input = {
          kind: "reconfigured",
          ...configured({ nodes: NODES, groups }),
          former: {},
          agreed,
        } as const;
        cluster.later(readsInMs[node.name] ?? 50, () => cluster.offer(node, input));
      }
    },
  });
}

function agree(text: string, on = "bravo"): number {
  return cluster.ask(on, { kind: "record", change: { kind: "configuration", text } });
}

beforeEach(() => {
  readsInMs = {};
  cluster = placed({ nodes: NODES, groups: ["web", "mail"].map((name) => ({ name })) });
  readAgreed();
  for (const name of NODES) cluster.start(name);
  cluster.until(() => cluster.stable() && cluster.holders("mail").length === 1, 5000, "it serves");
});

describe("systole apply, after the nodes have agreed", () => {
  it("is answered when every node runs the configuration, even the slowest", () => {
    readsInMs = { charlie: 2000 };
    const id = agree("second");
    cluster.run(1500);
    expect(cluster.answers.has(id)).toBe(false);
    expect(cluster.answerWithin(5000, id)).toMatchObject({ ok: true });
    expect(cluster.holders("print")).toHaveLength(1);
  });

  it("configures a node that was stopped, before it starts any group", () => {
    cluster.stop("alpha");
    cluster.run(2000);
    const id = agree("third");
    cluster.until(() => cluster.answers.has(id), 5000, "it is answered");
    readsInMs = { alpha: 3000 };
    cluster.start("alpha");
    cluster.operations.length = 0;
    cluster.run(2500);
    expect(cluster.operations.filter((line) => line.startsWith("alpha start"))).toEqual([]);
    cluster.run(5000);
    expect(whereabouts(cluster, "mail")).toEqual({ mail: "" });
    expect(cluster.view("alpha").groups.map(({ key }) => key)).toEqual(["web", "print"]);
    expect(cluster.stable()).toBe(true);
  });

  it("still holds when every node has restarted with an older configuration", () => {
    const id = agree("second");
    cluster.until(() => cluster.answers.has(id), 5000, "it is answered");
    for (const name of NODES) cluster.stop(name);
    cluster.run(3000);
    for (const name of NODES) cluster.start(name);
    cluster.until(() => cluster.stable() && cluster.holders("print").length === 1, 8000, "all of it runs");
    expect(cluster.view("charlie").groups).toHaveLength(3);
  });
});
