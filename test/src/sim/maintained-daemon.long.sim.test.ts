// The daemon of a node in maintenance is killed, and the next one starts after any time: in time to adopt, too late for that, or after a takeover.
import { describe, expect, it } from "vitest";
import type { PlacementConstraint } from "@systole/core/ports";
import { configured, majority } from "./placed/placed-cluster.js";
import { DEAD_MS, SimulatedCluster, type SimOptions } from "./simulated-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const GUARD_MS = 400;
const GAPS_MS = [0, 200, 450, 700, 900, 1100, 3000];
const ADDRESS = { agent: "ipaddr", isAddress: true } as const;

function byRules(
  groups: Parameters<typeof configured>[0]["groups"],
  constraints: readonly PlacementConstraint[] = [],
): SimOptions {
  const { groups: specs, placement } = configured({ nodes: NODES, groups, constraints });
  const withAddresses = specs.map((group) => ({
    ...group,
    resources: group.resources.map((one) => (one.name.startsWith("ip") ? { ...one, ...ADDRESS } : one)),
  }));
  return { groups: withAddresses, placement, isolation: "release", quorum: majority, voting: {} };
}

const SETUPS: Readonly<Record<string, SimOptions>> = {
  "a group with a home node": {
    groups: [
      {
        key: "web",
        home: "alpha",
        resources: [
          { name: "ip", ...ADDRESS },
          { name: "service", agent: "nginx" },
        ],
      },
    ],
  },
  "a group that rules place": byRules([
    { name: "web", prefer: ["alpha"], resources: [{ name: "service" }, { name: "ip" }] },
  ]),
  "addresses that are bound to a group, one through the other": byRules(
    [{ name: "service", prefer: ["alpha"] }, { name: "ip2" }, { name: "ip" }],
    [
      { kind: "together", names: ["service", "ip2"] },
      { kind: "together", names: ["ip2", "ip"] },
    ],
  ),
  "the address of a primary": byRules(
    [{ name: "service", promotable: { promoted: 1 } }, { name: "ip" }],
    [
      { kind: "together", names: ["service", "ip"], role: "promoted" },
      { kind: "start-after", start: "ip", after: "service", role: "promoted" },
    ],
  ),
};

describe.each(Object.entries(SETUPS))("in maintenance, %s", (_, options) => {
  const isPromoted = options.placement?.groups[0]?.promotable !== undefined;

  function maintained(...nodes: readonly string[]): SimulatedCluster {
    const cluster = new SimulatedCluster({ ...options, nodes: NODES, guardAfterMs: GUARD_MS });
    for (const [index, name] of NODES.entries()) {
      cluster.promotionScores.set(`${name} service`, 100 - index);
      cluster.start(name);
    }
    cluster.until(() => cluster.stable() && cluster.holders("ip").join() === "alpha", 5000, "alpha serves");
    for (const node of nodes) {
      const id = cluster.ask("bravo", {
        kind: "record",
        change: { kind: "mode", node, mode: "maintenance" },
      });
      expect(cluster.answerWithin(5000, id)).toMatchObject({ ok: true });
    }
    cluster.operations.length = 0;
    return cluster;
  }

  function replaceDaemon(cluster: SimulatedCluster, gapMs: number): void {
    cluster.kill("alpha");
    cluster.run(gapMs);
    cluster.start("alpha");
    cluster.run(3000, () => expect(cluster.holders("ip").length).toBeLessThan(2));
  }

  const servers = (cluster: SimulatedCluster): readonly string[] =>
    cluster.holders("service").filter((name) => !isPromoted || cluster.node(name).promoted.has("service"));

  it.each(GAPS_MS)("is served by one node after %i ms without a daemon", (gapMs) => {
    const cluster = maintained("alpha");
    replaceDaemon(cluster, gapMs);
    expect(servers(cluster)).toHaveLength(1);
    expect(cluster.holders("ip")).toEqual(servers(cluster));
    // Under the home rule, peers take over from every daemon that begins anew.
    if (gapMs > (options.placement === undefined ? GUARD_MS : DEAD_MS / 2)) return;
    expect(cluster.operations.filter((one) => / (start|stop|demote) service/.test(one))).toEqual([]);
  });

  it("is served again if no other node could take over, and is left alone after that", () => {
    const cluster = maintained("charlie", "bravo", "alpha");
    replaceDaemon(cluster, GUARD_MS + 50);
    expect([servers(cluster), cluster.holders("ip")]).toEqual([["alpha"], ["alpha"]]);
    cluster.crash("alpha", "ip");
    cluster.run(3000);
    expect(cluster.holders("ip")).toEqual([]);
  });

  it.each(GAPS_MS)("is served by another node after %i ms without power", (gapMs) => {
    const cluster = maintained("alpha");
    cluster.kill("alpha", true);
    replaceDaemon(cluster, gapMs);
    expect(servers(cluster)).toEqual([expect.stringMatching(/bravo|charlie/)]);
    expect(cluster.holders("ip")).toEqual(servers(cluster));
  });

  it.each(isPromoted ? [1, 2] : [])(
    "gets no other primary if that was stopped by hand, and the daemon is replaced %i times",
    (times) => {
      const cluster = maintained("alpha");
      cluster.crash("alpha", "service");
      for (let done = 0; done < times; done += 1) replaceDaemon(cluster, 0);
      expect(servers(cluster)).toEqual([]);
    },
  );

  it("does not start a service there that was stopped by hand", () => {
    const cluster = maintained("alpha");
    cluster.crash("alpha", "service");
    replaceDaemon(cluster, GUARD_MS + 50);
    expect(cluster.operations).not.toContain("alpha start service");
  });
});
