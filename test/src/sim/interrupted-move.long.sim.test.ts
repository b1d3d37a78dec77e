// A cut between two nodes that a third one still hears, before or during a switchover. The move may wait, but the address is never without an owner
// for longer than in a failover, and never has two.
import { describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { LIMITS } from "@systole/core/engine";
import { configured, majority } from "./placed/placed-cluster.js";
import { DEAD_MS, KEEPALIVE_MS, type SimOptions, SimulatedCluster } from "./simulated-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const WEB: GroupSpec = {
  key: "web",
  home: "alpha",
  resources: [
    { name: "ip", agent: "ipaddr", isAddress: true, canHandOver: true },
    { name: "nginx", agent: "nginx", canHandOver: true },
  ],
};
const FAILOVER_MS = DEAD_MS + KEEPALIVE_MS;
const STAGES = ["offered", "preparing", "released"];

function placedOn(nodes: readonly string[]): SimOptions {
  const groups = [{ name: "web", resources: [{ name: "ip" }, { name: "nginx" }], prefer: nodes }];
  return { placement: configured({ nodes, groups }).placement };
}

/** A cluster in which alpha serves, and what clients see of it. */
class Watched {
  readonly cluster: SimulatedCluster;
  private longestGapMs = 0;
  private mostOwners = 0;

  constructor(options: SimOptions) {
    const common = {
      nodes: NODES,
      groups: [WEB],
      isolation: "release",
      quorum: majority,
      voting: {},
    } as const;
    const cluster = (this.cluster = new SimulatedCluster({ ...common, ...options }));
    for (const name of NODES) cluster.start(name);
    this.settleOn("alpha");
    let gapFromMs: number | undefined;
    cluster.observers.push({
      moment: (nowMs) => {
        const owners = cluster.holders("ip").length;
        this.mostOwners = Math.max(this.mostOwners, owners);
        this.longestGapMs = Math.max(this.longestGapMs, nowMs - (gapFromMs ?? nowMs));
        gapFromMs = owners === 0 ? (gapFromMs ?? nowMs) : undefined;
      },
    });
  }

  moveTo(node: string, by = "alpha"): void {
    this.cluster.ask(by, {
      kind: "record",
      change: { kind: "wish", wish: { kind: "move", group: "web", node } },
    });
  }

  reach(stage: string): void {
    const { cluster } = this;
    const isReached = (): boolean => cluster.events.some(({ event }) => event.fields["stage"] === stage);
    cluster.until(isReached, DEAD_MS, `the group is ${stage}`);
  }

  settleOn(node: string): void {
    const { cluster } = this;
    cluster.until(() => cluster.holders("ip").join() === node && cluster.stable(), 5000, `${node} serves`);
    cluster.run(3 * KEEPALIVE_MS);
  }

  /** Empty if one node answers now, two never have, and no gap was as long as `gapMs`. */
  faults(gapMs: number): readonly string[] {
    return [
      ...(this.longestGapMs < gapMs ? [] : [`no owner for ${this.longestGapMs} ms`]),
      ...(this.mostOwners > 1 ? ["two owners"] : []),
      ...(this.cluster.holders("ip").length === 0 ? ["no owner now"] : []),
    ];
  }
}

describe.each<readonly [string, SimOptions]>([
  ["home nodes", {}],
  ["placement rules", placedOn(NODES)],
  ["an arbiter", { ...placedOn(["alpha", "bravo"]), arbiter: "charlie" }],
])("a switchover with %s", (_name, options) => {
  it.each([
    ["the next node does not reach the last one", ["alpha>bravo"]],
    ["the last node does not reach the next one", ["bravo>alpha"]],
    ["the two nodes do not reach each other", ["alpha>bravo", "bravo>alpha"]],
  ])("is no worse than a failover if, from any stage on, %s", (_cut, cuts) => {
    for (const stage of STAGES) {
      const watched = new Watched(options);
      const { cluster } = watched;
      watched.moveTo("bravo");
      watched.reach(stage);
      for (const cut of cuts) cluster.cuts.add(cut);
      cluster.run(2 * DEAD_MS);
      expect(watched.faults(FAILOVER_MS)).toEqual([]);
      cluster.heal();
      cluster.run(2 * DEAD_MS);
      expect(watched.faults(FAILOVER_MS)).toEqual([]);
    }
  });
});

describe("a switchover to a node that does not reach an earlier owner", () => {
  it.each<readonly [string, SimOptions]>([
    ["home nodes", {}],
    ["placement rules", placedOn(NODES)],
  ])("leaves no gap, with %s", (_name, options) => {
    const watched = new Watched(options);
    const { cluster } = watched;
    cluster.cut("alpha", "bravo");
    cluster.run(2 * DEAD_MS);
    for (const node of ["charlie", "bravo"]) {
      watched.moveTo(node, "charlie");
      cluster.run(DEAD_MS);
      expect(cluster.holders("ip")).toEqual([node]);
    }
    expect(watched.faults(KEEPALIVE_MS)).toEqual([]);
  });
});

it("a move whose next node is never heard to be prepared ends on that node after the time limit", () => {
  const watched = new Watched({});
  const { cluster } = watched;
  watched.moveTo("bravo");
  watched.reach("offered");
  cluster.cut("alpha", "bravo");
  cluster.until(() => cluster.holders("ip").join() === "bravo", 5 * LIMITS.handoverMs, "bravo serves");
  expect(watched.faults(FAILOVER_MS)).toEqual([]);
});

it("the last node serves while the next one must wait for the fence of a third node", () => {
  const mail: GroupSpec = { key: "mail", home: "charlie", resources: [{ name: "mail", agent: "mail" }] };
  const watched = new Watched({ fencing: true, groups: [WEB, mail] });
  const { cluster } = watched;
  cluster.switches.set("charlie", "fails");
  cluster.kill("charlie", true);
  cluster.move("alpha", "web", "bravo");
  watched.reach("offered");
  cluster.run(5 * LIMITS.handoverMs);
  cluster.fenceBy("alpha", "fence-confirm", "charlie");
  watched.settleOn("bravo");
  expect(watched.faults(KEEPALIVE_MS)).toEqual([]);
});
