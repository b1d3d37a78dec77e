// New placement rules and groups for running nodes.
import { beforeEach, describe, expect, it } from "vitest";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { configured, placed, reconfigure, whereabouts } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
const WEB = { name: "web", prefer: ["alpha", "bravo"] };
const DB = { name: "db", promotable: { promoted: 1 } };
let cluster: SimulatedCluster;

beforeEach(() => {
  cluster = placed({ nodes: NODES, groups: [WEB, DB] });
  for (const [index, name] of NODES.entries()) {
    cluster.promotionScores.set(`${name} db`, 100 - index);
    cluster.start(name);
  }
  cluster.until(() => cluster.stable() && cluster.holders("web").length === 1, 5000, "it serves");
  cluster.run(500);
  deeds();
});

/** The operations since the last call, without monitors. */
function deeds(): readonly string[] {
  return cluster.operations.splice(0).filter((line) => / (start|stop|promote|demote) /.test(line));
}

function rest(): void {
  cluster.run(500);
  cluster.until(() => cluster.stable(), 5000, "it rests");
}

describe("new placement rules", () => {
  it("move a group to the right node, and leave all others as they are", () => {
    reconfigure(cluster, {
      groups: [WEB, DB, { name: "batch" }, { name: "exporter", clone: {} }],
      constraints: [{ kind: "apart", names: ["batch", "web"] }],
    });
    rest();
    expect(whereabouts(cluster, "web", "batch", "exporter")).toEqual({
      web: "alpha",
      batch: "charlie",
      exporter: "alpha bravo charlie",
    });
    expect(deeds().filter((line) => / (web|db)$/.test(line))).toEqual([]);
    reconfigure(cluster, {
      groups: [WEB, DB, { name: "batch" }],
      constraints: [{ kind: "together", names: ["web", "batch"] }],
    });
    rest();
    expect(whereabouts(cluster, "web", "batch", "exporter")).toEqual({
      web: "alpha",
      batch: "alpha",
      exporter: "",
    });
    expect(deeds().filter((line) => / (web|db)$/.test(line))).toEqual([]);
  });

  it("can be previewed on any node, and then nothing changes", () => {
    const groups = [{ name: "web", prefer: ["charlie"] }, DB, { name: "batch", prefer: ["bravo"] }];
    const { placement } = configured({ nodes: NODES, groups });
    for (const name of NODES)
      expect(
        cluster
          .node(name)
          .engine.preview?.(placement)
          ?.map(({ id, after }) => [id, ...after]),
      ).toEqual([
        ["start batch on bravo"],
        ["start web on charlie", "stop web on alpha"],
        ["stop web on alpha"],
      ]);
    cluster.run(1000);
    expect(deeds()).toEqual([]);
    reconfigure(cluster, { groups });
    rest();
    expect(whereabouts(cluster, "web", "batch")).toEqual({ web: "charlie", batch: "bravo" });
  });

  it("demote a changed resource before it is stopped, and promote it again", () => {
    for (const name of NODES) {
      const { running, promoted } = cluster.node(name);
      for (const set of [running, promoted]) if (set.delete("db")) set.add("db (as it was)");
    }
    reconfigure(cluster, { groups: [WEB, DB] }, { db: "db (as it was)" });
    rest();
    const alpha = deeds().filter((line) => line.startsWith("alpha"));
    expect(alpha).toEqual([
      "alpha demote db (as it was)",
      "alpha stop db (as it was)",
      "alpha start db",
      "alpha promote db",
    ]);
    expect(whereabouts(cluster, "db")).toEqual({ db: "alpha bravo charlie" });
  });
});

describe("a resource that is added to a group", () => {
  const constraints = [{ kind: "start-after", start: "batch", after: "web" }] as const;
  const groupsWith = (...names: readonly string[]) => ({
    groups: [{ ...WEB, resources: names.map((name) => ({ name })) }, DB, { name: "batch" }],
    constraints,
    monitorEveryMs: 1000,
  });

  beforeEach(() => {
    reconfigure(cluster, groupsWith("web"));
    rest();
    deeds();
    cluster.failures.set("alpha new start", { ok: false, kind: "error", reason: "a wrong path" });
  });

  it("stops no group that starts after that one, if it fails", () => {
    reconfigure(cluster, groupsWith("web", "new"));
    cluster.run(10_000);
    expect(new Set(deeds())).toEqual(new Set(["alpha start new", "alpha stop new"]));
  });

  it("stops none either when it works, or when it is removed again", () => {
    cluster.failures.clear();
    for (const names of [["web", "new"], ["web"]]) {
      reconfigure(cluster, groupsWith(...names));
      rest();
    }
    expect(deeds()).toEqual(["alpha start new", "alpha stop new"]);
  });

  it.each(["works", "fails"])("leaves the group served in the view of every node, if it %s", (outcome) => {
    if (outcome === "works") cluster.failures.clear();
    const servers = new Set<string | undefined>();
    const states = new Set<string | undefined>();
    cluster.observers.push({
      stepped: ({ engine }) => {
        const { state, owner, servedBy } = engine.view().groups.find(({ key }) => key === "web") ?? {};
        states.add(state);
        servers.add(state === "started" ? owner : servedBy);
      },
    });
    reconfigure(cluster, groupsWith("web", "new"));
    cluster.run(10_000);
    expect(states).toContain("starting");
    expect(servers).toEqual(new Set(["alpha"]));
  });

  it("keeps every node from calling the cluster stable while its start waits for a slow check", () => {
    cluster.failures.set("alpha web status", { kind: "hangs" });
    cluster.run(1200);
    reconfigure(cluster, groupsWith("web", "new"));
    cluster.run(300);
    expect(deeds()).toEqual([]);
    expect(NODES.filter((name) => cluster.node(name).engine.view().stable)).toEqual([]);
  });
});
