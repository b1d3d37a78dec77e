import { beforeEach, describe, expect, it } from "vitest";
import type { OperatorRequest, RecordChange } from "@systole/core/ports";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { booted, whereabouts } from "./placed-cluster.js";

let cluster: SimulatedCluster;

beforeEach(() => {
  cluster = booted({
    nodes: ["alpha", "bravo", "charlie"],
    monitorEveryMs: 500,
    groups: [
      { name: "web", prefer: ["alpha"] },
      { name: "mail", prefer: ["alpha"] },
    ],
  });
});

function record(change: RecordChange): void {
  const id = cluster.ask("bravo", { kind: "record", change });
  expect(cluster.answerWithin(5000, id)).toMatchObject({ ok: true });
}

function ended(maintenance: RecordChange): RecordChange {
  if (maintenance.kind === "mode") return { ...maintenance, mode: "online" };
  return { kind: "maintenance", on: false };
}

describe("maintenance", () => {
  it("of a group: a failed resource stays down, and is started when the maintenance ends", () => {
    record({ kind: "maintenance", group: "web", on: true });
    cluster.crash("alpha", "web");
    cluster.crash("alpha", "mail");
    cluster.run(3000);
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "", mail: "alpha" });
    record({ kind: "maintenance", group: "web", on: false });
    cluster.run(2000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
  });

  it("of a node: its groups stay, and it gets no others", () => {
    record({ kind: "mode", node: "alpha", mode: "maintenance" });
    record({ kind: "mode", node: "bravo", mode: "standby" });
    cluster.run(3000);
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "alpha", mail: "alpha" });
  });

  it("is answered at once, even if a group cannot start on any node", () => {
    for (const node of cluster.names)
      cluster.failures.set(`${node} web start`, { ok: false, kind: "error", reason: "no disk" });
    cluster.crash("alpha", "web");
    cluster.run(5000);
    expect(cluster.holders("web")).toEqual([]);
    record({ kind: "maintenance", on: true });
  });

  const CLUSTER = "the whole cluster is in maintenance; `systole maintenance off` ends that";
  const GROUP = "it is in maintenance; `systole maintenance off mail` ends that";
  const NODE = "alpha is in maintenance; `systole node online alpha` ends that";
  const MOVE: OperatorRequest = { kind: "move", group: "mail", to: "bravo" };
  const AWAY: OperatorRequest = { kind: "move", group: "mail" };
  const BAN: OperatorRequest = {
    kind: "record",
    change: { kind: "wish", wish: { kind: "ban", group: "mail", node: "alpha" } },
  };
  const STANDBY: OperatorRequest = {
    kind: "record",
    change: { kind: "mode", node: "alpha", mode: "standby" },
  };
  const RESTART: OperatorRequest = { kind: "restart", name: "mail" };
  const cases: readonly (readonly [string, OperatorRequest, RecordChange, string])[] = [
    ["move", MOVE, { kind: "maintenance", on: true }, CLUSTER],
    ["move", MOVE, { kind: "maintenance", on: true, group: "mail" }, GROUP],
    ["move", MOVE, { kind: "mode", node: "alpha", mode: "maintenance" }, NODE],
    ["move without a node", AWAY, { kind: "maintenance", on: true }, CLUSTER],
    ["ban", BAN, { kind: "maintenance", on: true, group: "mail" }, GROUP],
    ["standby", STANDBY, { kind: "maintenance", on: true, group: "mail" }, GROUP],
    [
      "restart",
      RESTART,
      { kind: "maintenance", on: true, group: "mail" },
      "`systole status` shows how to end",
    ],
  ];

  it.each(cases)(
    "a request (%s) is refused during a maintenance, and not carried out after it",
    (_, request, maintenance, why) => {
      record(maintenance);
      const id = cluster.ask("alpha", request);
      expect(cluster.answerWithin(5000, id)).toEqual({ ok: false, reason: expect.stringContaining(why) });
      const done: string[] = [];
      cluster.observers.push({
        ordered: ({ name }, resource, action) => {
          if (action !== "status") done.push(`${name} ${action} ${resource}`);
        },
      });
      record(ended(maintenance));
      cluster.run(5000);
      expect(done).toEqual([]);
      expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "alpha", mail: "alpha" });
    },
  );

  it("ends on a node that stops: it stops all its groups", () => {
    record({ kind: "maintenance", on: true });
    cluster.stop("alpha");
    cluster.until(() => cluster.left.has("alpha"), 5000, "it has left");
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "", mail: "" });
    record({ kind: "maintenance", on: false });
    cluster.run(2000);
    expect(whereabouts(cluster, "web")).not.toEqual({ web: "" });
  });
});

describe("a node that is cut off from its peers during a maintenance", () => {
  /** Runs, and fails as soon as two nodes have web. */
  function apart(durationMs: number): void {
    cluster.run(durationMs, () => expect(cluster.holders("web").length).toBeLessThan(2));
  }

  it("of the node: it stops its groups when others take them over, and they stay there", () => {
    record({ kind: "mode", node: "alpha", mode: "maintenance" });
    cluster.isolate("alpha");
    apart(5000);
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "charlie", mail: "bravo" });
    cluster.heal();
    apart(5000);
    expect(whereabouts(cluster, "web", "mail")).toEqual({ web: "charlie", mail: "bravo" });
  });

  it("of a group: it stops the group, which an operator may be working on, and starts it only after the maintenance", () => {
    record({ kind: "maintenance", group: "web", on: true });
    cluster.isolate("alpha");
    apart(5000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "" });
    cluster.heal();
    apart(5000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "" });
    record({ kind: "mode", node: "charlie", mode: "standby" });
    record({ kind: "maintenance", on: false });
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
  });

  it("of a group that ends during the cut: another node takes the group over", () => {
    record({ kind: "maintenance", group: "web", on: true });
    cluster.isolate("alpha");
    apart(4000);
    record({ kind: "maintenance", group: "web", on: false });
    apart(4000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "charlie" });
    cluster.heal();
    apart(5000);
    expect(cluster.holders("web")).toHaveLength(1);
  });

  it("of the node, restarted at once: its groups run elsewhere", () => {
    record({ kind: "mode", node: "alpha", mode: "maintenance" });
    cluster.kill("alpha");
    cluster.start("alpha");
    apart(8000);
    expect(cluster.holders("web")).toHaveLength(1);
  });
});

describe("a daemon that starts during a maintenance", () => {
  it("of its node: it reports its resources, so that another node can take a group", () => {
    record({ kind: "mode", node: "charlie", mode: "maintenance" });
    cluster.stop("charlie");
    cluster.until(() => cluster.left.has("charlie"), 5000, "it has left");
    cluster.start("charlie");
    cluster.run(3000);
    const id = cluster.ask("alpha", { kind: "move", group: "web", to: "bravo" });
    cluster.until(() => cluster.answers.has(id), 5000, "an answer");
    cluster.run(1000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
  });

  it("of a group: one that the node has stopped is not called about to start", () => {
    record({ kind: "maintenance", group: "web", on: true });
    cluster.stop("alpha");
    cluster.run(3000);
    cluster.start("alpha");
    cluster.run(5000);
    expect(cluster.view("bravo").why).toContain("web waits for the end of the maintenance");
  });

  it("of a group: it leaves the group as it is, and starts one that must be apart from it", () => {
    cluster = booted({
      nodes: ["alpha", "bravo", "charlie"],
      groups: [
        { name: "web", prefer: ["alpha"] },
        { name: "copy", prefer: ["bravo"] },
      ],
      constraints: [{ kind: "apart", names: ["web", "copy"] }],
    });
    record({ kind: "maintenance", group: "copy", on: true });
    for (const name of cluster.names) cluster.stop(name);
    cluster.until(() => cluster.left.size === cluster.names.length, 5000, "all have left");
    for (const name of cluster.names) cluster.start(name);
    cluster.run(5000);
    expect(whereabouts(cluster, "web", "copy")).toEqual({ web: "alpha", copy: "" });
  });
});

describe("failures of groups placed by rules", () => {
  it("are remembered when all nodes restart", () => {
    for (let times = 0; times < 2; times += 1) {
      cluster.run(4000);
      cluster.crash("alpha", "web");
    }
    cluster.run(4000);
    const counted = () => cluster.view("charlie").record?.failures;
    expect(counted()).toEqual({ alpha: { web: 2 } });
    for (const name of cluster.names) cluster.kill(name, true);
    for (const name of cluster.names) cluster.start(name);
    cluster.run(4000);
    expect(counted()).toEqual({ alpha: { web: 2 } });
    // The third failure reaches the limit.
    cluster.crash("alpha", "web");
    cluster.run(8000);
    expect(whereabouts(cluster, "web")).not.toEqual({ web: "alpha" });
  });

  it("keep a group away from the node after the first one with `on-fail: move`", () => {
    cluster = booted({
      nodes: ["alpha", "bravo"],
      monitorEveryMs: 500,
      groups: [{ name: "web", prefer: ["alpha"], resources: [{ name: "web", rules: { onFail: "move" } }] }],
    });
    cluster.crash("alpha", "web");
    cluster.run(3000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
    const [web] = cluster.view("bravo").groups;
    expect(web?.failures).toEqual([{ node: "alpha", count: 1, exhausted: true }]);
  });
});
