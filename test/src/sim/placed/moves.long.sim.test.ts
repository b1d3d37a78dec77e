// What `systole move` leaves in the cluster state.
import { describe, expect, it } from "vitest";
import type { PlacementGroup } from "@systole/core/ports";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { Database, THREE } from "./database-cluster.js";
import { booted, whereabouts } from "./placed-cluster.js";

function withWeb(web: Partial<PlacementGroup>): SimulatedCluster {
  return booted({ nodes: THREE, groups: [{ name: "web", prefer: THREE, ...web }] });
}

function moved(cluster: SimulatedCluster, group: string, to?: string) {
  return cluster.answerWithin(20_000, cluster.move("charlie", group, to));
}

/** What any living node has in its record. */
function wishes(cluster: SimulatedCluster) {
  const living = cluster.names.filter((name) => cluster.node(name).alive);
  return living.flatMap((name) => cluster.view(name).record?.wishes ?? []);
}

function reboot(cluster: SimulatedCluster, node: string): void {
  cluster.kill(node, true);
  cluster.run(8000);
  cluster.start(node);
  cluster.run(8000);
}

describe("a group that the rules leave where it is", () => {
  it.each(["bravo", undefined])("has nothing left of a move to %s when that is answered", (to) => {
    const cluster = withWeb({ failback: "manual" });
    expect(moved(cluster, "web", to)).toEqual({ ok: true, reason: "web runs on bravo" });
    expect(wishes(cluster)).toEqual([]);
    reboot(cluster, "bravo");
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
  });

  it("stays if no other node can run it", () => {
    const cluster = withWeb({ never: ["bravo", "charlie"] });
    expect(moved(cluster, "web")).toMatchObject({
      ok: false,
      reason: expect.stringContaining("stays on alpha"),
    });
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
    expect(wishes(cluster)).toEqual([]);
  });

  it("keeps an operator's ban", () => {
    const cluster = withWeb({ failback: "manual" });
    const wish = { kind: "ban", group: "web", node: "bravo" } as const;
    cluster.answerWithin(5000, cluster.ask("alpha", { kind: "record", change: { kind: "wish", wish } }));
    expect(moved(cluster, "web")?.reason).toBe("web runs on charlie");
    expect(cluster.view("alpha").record?.wishes).toEqual([wish]);
  });

  it("is not moved later by a move that has failed", () => {
    const cluster = withWeb({ failback: "manual" });
    cluster.failures.set("bravo web start", { ok: false, kind: "error", reason: "no space left" });
    const answer = moved(cluster, "web", "bravo");
    expect(answer).toMatchObject({ ok: false, reason: expect.stringContaining("called off") });
    expect(answer).not.toHaveProperty("mayStillHappen");
    expect(wishes(cluster)).toEqual([]);
  });

  it("has nothing left of a move whose node was lost on the way", () => {
    const cluster = withWeb({ failback: "manual" });
    cluster.move("charlie", "web", "bravo");
    cluster.until(() => cluster.view("alpha").record?.wishes.length === 1, 5000, "the move is recorded");
    cluster.kill("charlie", true);
    cluster.run(610_000);
    expect(wishes(cluster)).toEqual([]);
    expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
  });
});

describe.each([{}, { failback: { afterMs: 60_000 } }])(
  "a group that the rules would move back: %o",
  (web) => {
    it.each(["bravo", undefined])("prefers its new node after a move to %s, and still fails over", (to) => {
      const cluster = withWeb(web);
      expect(moved(cluster, "web", to)?.reason).toContain("until you run `systole clear web`");
      expect(cluster.view("alpha").record?.wishes).toEqual([{ kind: "move", group: "web", node: "bravo" }]);
      reboot(cluster, "alpha");
      cluster.run(70_000);
      expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
      cluster.kill("bravo", true);
      cluster.run(8000);
      expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
    });

    it("returns at `systole clear`", () => {
      const cluster = withWeb(web);
      moved(cluster, "web", "bravo");
      cluster.ask("bravo", { kind: "record", change: { kind: "clear", group: "web" } });
      cluster.run(70_000);
      expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
    });

    it("has nothing left after a move back", () => {
      const cluster = withWeb(web);
      moved(cluster, "web", "bravo");
      expect(moved(cluster, "web", "alpha")?.reason).toBe("web runs on alpha");
      expect(wishes(cluster)).toEqual([]);
    });
  },
);

describe("a primary", () => {
  it("does not switch over again when the node of an earlier move returns", () => {
    const database = new Database().boot();
    const { cluster } = database;
    expect(moved(cluster, "db", "bravo")?.reason).toBe("db is promoted on bravo");
    reboot(cluster, "bravo");
    database.rate("bravo", 100);
    cluster.run(8000);
    expect(cluster.holders("address")).toEqual(["alpha"]);
  });

  it("stays preferred if the former primary would take over once it has caught up", () => {
    const database = new Database().boot();
    const { cluster } = database;
    database.rate("alpha", 500_000);
    cluster.run(11_000);
    const id = cluster.move("charlie", "db", "bravo");
    cluster.until(() => database.asked.includes("alpha demote"), 5000, "alpha is demoted");
    database.rate("alpha", -1);
    expect(cluster.answerWithin(20_000, id)?.reason).toContain("`systole clear db`");
    database.rate("alpha", 500_000);
    cluster.run(8000);
    expect(cluster.holders("address")).toEqual(["bravo"]);
  });
});
