import { describe, expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { booted, FIVE, whereabouts } from "./placed-cluster.js";

const CHAIN = {
  groups: [
    { name: "store", prefer: ["alpha"] },
    { name: "db", prefer: ["bravo"] },
    { name: "web", prefer: ["charlie"] },
  ],
  constraints: [
    { kind: "start-after", start: "db", after: "store" },
    { kind: "start-after", start: "web", after: "db" },
  ],
} as const;

/** The starts and stops of resources from now on, in order. */
function watched({ observers }: SimulatedCluster): readonly string[] {
  const done: string[] = [];
  observers.push({
    done: (_node, resource, action) => {
      if (action === "start" || action === "stop") done.push(`${action} ${resource}`);
    },
  });
  return done;
}

describe("groups placed by rules on five nodes", () => {
  it("run on their preferred nodes, and on the next possible one when a node is lost", () => {
    const cluster = booted({
      groups: [
        { name: "web", prefer: ["alpha", "bravo", "charlie"] },
        { name: "mail", prefer: ["bravo"] },
        { name: "batch" },
      ],
    });
    expect(whereabouts(cluster, "web", "mail", "batch")).toEqual({
      web: "alpha",
      mail: "bravo",
      batch: "alpha",
    });
    for (const node of ["alpha", "bravo"]) {
      cluster.kill(node, true);
      cluster.until(() => cluster.stable() && cluster.holders("web").length === 1, 5000, "web runs again");
      cluster.run(1000);
    }
    expect(whereabouts(cluster, "web", "mail", "batch")).toEqual({
      web: "charlie",
      mail: "delta",
      batch: "charlie",
    });
  });

  it("start after the group that they need, and stop before it", () => {
    const cluster = booted({
      groups: [
        { name: "db", prefer: ["alpha"] },
        { name: "web", prefer: ["bravo"] },
      ],
      constraints: [{ kind: "start-after", start: "web", after: "db" }],
    });
    expect(whereabouts(cluster, "db", "web")).toEqual({ db: "alpha", web: "bravo" });
    cluster.kill("alpha", true);
    cluster.until(() => cluster.holders("db").length === 1, 5000, "db runs again");
    cluster.until(() => cluster.holders("web").length === 1 && cluster.stable(), 5000, "web runs again");
  });

  it("stop in order when the group that they need is lost", () => {
    const cluster = booted(CHAIN);
    const done = watched(cluster);
    for (const node of FIVE)
      cluster.failures.set(`${node} store start`, { ok: false, kind: "error", reason: "its disk is broken" });
    cluster.kill("alpha", true);
    cluster.until(() => cluster.holders("db").length === 0, 60_000, "db has stopped");
    expect(done.filter((one) => one.startsWith("stop") && !one.endsWith("store"))).toEqual([
      "stop web",
      "stop db",
    ]);
    cluster.failures.clear();
  });

  it("stop before an operator restarts the group that they need, and start after it", () => {
    const cluster = booted(CHAIN);
    const done = watched(cluster);
    const id = cluster.ask("alpha", { kind: "restart", name: "store" });
    cluster.until(() => done.at(-1) === "start web", 5000, "all is as it was");
    expect(cluster.answers.get(id)).toEqual({ ok: true, reason: "store was restarted" });
    expect(done).toEqual(["stop web", "stop db", "stop store", "start store", "start db", "start web"]);
  });

  it("give the reason why they wait, on every node", () => {
    const cluster = booted({
      groups: [
        { name: "db", prefer: ["alpha"] },
        { name: "web", prefer: ["bravo"] },
      ],
      constraints: [{ kind: "start-after", start: "web", after: "db" }],
    });
    for (const node of FIVE)
      cluster.failures.set(`${node} db start`, { ok: false, kind: "error", reason: "its disk is broken" });
    cluster.crash("alpha", "db");
    const whys = (): readonly unknown[] =>
      FIVE.map((node) => cluster.view(node).groups.find(({ key }) => key === "web")?.why);
    const waits = "it starts only after db, which does not run";
    const isDown = (): boolean => cluster.holders("web").length === 0;
    cluster.until(() => isDown() && whys().every((why) => why === waits), 60_000, "all to say why");
    cluster.failures.clear();
  });

  it("run on every possible node, as clones", () => {
    const cluster = booted({ groups: [{ name: "exporter", clone: {}, never: ["echo"] }] });
    expect(whereabouts(cluster, "exporter")).toEqual({ exporter: "alpha bravo charlie delta" });
  });

  it("do not move while the coordinators hear each other only through other nodes", () => {
    const cluster = booted({
      nodes: FIVE.slice(0, 4),
      groups: [{ name: "exporter", clone: { max: 4 } }],
    });
    const done = watched(cluster);
    let claims = 0;
    cluster.observers.push({
      stepped: (_node, _input, effects) => {
        for (const effect of effects)
          if (effect.kind === "event" && effect.event.name === "group.claimed") claims += 1;
      },
    });
    cluster.cut("alpha", "bravo");
    cluster.cut("charlie", "delta");
    cluster.run(10_000);
    expect(done).toEqual([]);
    expect(claims).toBeLessThan(10);
  });

  it("do not move while the only node that hears both sides fails to stop", () => {
    const cluster = booted({
      nodes: FIVE.slice(0, 3),
      groups: [
        { name: "web", prefer: ["alpha"] },
        { name: "db", prefer: ["bravo"] },
        { name: "mail", prefer: ["charlie"] },
      ],
    });
    cluster.failures.set("bravo db stop", { ok: false, kind: "error", reason: "its disk is broken" });
    cluster.stop("bravo");
    cluster.run(1000);
    cluster.cut("alpha", "charlie");
    cluster.run(5000);
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "alpha", mail: "charlie" });
  });

  it("run as many copies as allowed while two coordinators hear each other only through other nodes", () => {
    const cluster = booted({ nodes: FIVE.slice(0, 4), groups: [{ name: "exporter", clone: { max: 3 } }] });
    cluster.ask("charlie", { kind: "stop" });
    cluster.until(
      () => cluster.holders("exporter").join(" ") === "alpha bravo delta",
      5000,
      "charlie has left",
    );
    cluster.cut("alpha", "bravo");
    cluster.cut("charlie", "delta");
    cluster.run(10_000);
    cluster.start("charlie");
    cluster.run(10_000);
    expect(whereabouts(cluster, "exporter")).toEqual({ exporter: "alpha bravo delta" });
  });
});
