// Tests mixed clusters of a modelled heartbeat and a Systole node, in the situations that their operators meet.
import { describe, expect, it } from "vitest";
import { HeartbeatCluster, GROUPS, NODES } from "../testing/heartbeat-cluster.js";

const PAIRS = (["on", "off", "legacy"] as const).flatMap((failback) =>
  NODES.map((systole) => ({ systole, failback })),
);

function startBoth(cluster: HeartbeatCluster): void {
  cluster.start("alpha");
  cluster.run(600);
  cluster.start("bravo");
  cluster.waitForOwners("alpha bravo");
  cluster.run(10_000);
}

describe.each(PAIRS)("Systole on $systole, auto_failback $failback", ({ systole, failback }) => {
  const ownersAfterReturn = (before: string): string => (failback === "off" ? before : "alpha bravo");

  it.each(NODES)("groups move when %s stops or dies, and return with it if configured", (name) => {
    const cluster = new HeartbeatCluster({ seed: 1, systole, failback });
    startBoth(cluster);
    const other = name === "alpha" ? "bravo" : "alpha";
    for (const act of ["stop", "kill"] as const) {
      if (act === "stop") cluster.stop(name);
      else cluster.kill(name, true);
      cluster.waitForOwners(`${other} ${other}`);
      cluster.run(10_000);
      cluster.start(name);
      cluster.run(20_000);
      expect(cluster.owners()).toBe(ownersAfterReturn(`${other} ${other}`));
    }
  });

  it.each(NODES)("a standby on %s moves all groups away, and a takeover returns them", (name) => {
    const cluster = new HeartbeatCluster({ seed: 2, systole, failback });
    startBoth(cluster);
    const other = name === "alpha" ? "bravo" : "alpha";
    cluster.request(name, "standby");
    cluster.run(12_000);
    expect(cluster.owners()).toBe(failback === "legacy" ? "alpha bravo" : `${other} ${other}`);
    cluster.request(name, "takeover");
    cluster.run(12_000);
    expect(cluster.owners()).toBe(failback === "legacy" ? "alpha bravo" : `${name} ${name}`);
  });

  it.each(["cut", ...NODES])(
    "each group is served once after both nodes have declared each other dead: %s",
    (what) => {
      const cluster = new HeartbeatCluster({ seed: 3, systole, failback });
      startBoth(cluster);
      if (what === "cut") cluster.cutNetwork();
      else cluster.freeze(what);
      cluster.run(9000);
      if (what === "cut") cluster.cuts.clear();
      else cluster.thaw(what);
      cluster.run(60_000);
      expect(GROUPS.map((group) => cluster.nodesOf(group).length)).toEqual([1, 1]);
      expect(cluster.stable()).toBe(true);
    },
  );
});
