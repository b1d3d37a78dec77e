// Decisions that cannot be compared with Pacemaker's: times, reasons, and groups that were removed from the configuration.
import { place, type Placement } from "@systole/core/engine";
import { describe, expect, it } from "vitest";
import { NOW_MS, rulesFor, stateFor, type Situation } from "./situation.js";

function placed(
  situation: Omit<Situation, "title">,
  state: Partial<ReturnType<typeof stateFor>> = {},
): Placement {
  const whole = { title: "", ...situation };
  return place(rulesFor(whole), { ...stateFor(whole), ...state });
}

function where(placement: Placement, group: string): string | undefined {
  return placement.instances.find((one) => one.group === group)?.node;
}

function why(placement: Placement, group: string): string | undefined {
  return placement.instances.find((one) => one.group === group)?.why;
}

describe("automatic failback", () => {
  it.each([1, 64, 100, 1024])("returns a group of %i resources to its first node", (length) => {
    const web = { resources: Array.from({ length }, (_, at) => `r${at}`), prefer: ["alpha", "bravo"] };
    expect(where(placed({ groups: { web }, runs: ["web bravo"] }), "web")).toBe("alpha");
  });
});

describe("failback after a time", () => {
  const web = { groups: { web: { prefer: ["alpha"], failback: { afterMs: 300_000 } } }, runs: ["web bravo"] };
  const online = (sinceMs: number) => ({
    nodes: ["alpha", "bravo", "charlie"].map((name) => ({
      name,
      standing: "online" as const,
      onlineSinceMs: sinceMs,
    })),
  });

  it("a group stays while its preferred node has not been online long enough, and the placement says until when", () => {
    const early = placed(web, online(NOW_MS - 299_999));
    expect([where(early, "web"), early.actions, early.againAtMs]).toEqual(["bravo", [], NOW_MS + 1]);
  });

  it("a group returns when the time is over", () => {
    const late = placed(web, online(NOW_MS - 300_000));
    expect([where(late, "web"), late.againAtMs]).toEqual(["alpha", Infinity]);
    expect(late.actions.map(({ id }) => id)).toEqual(["start web on alpha", "stop web on bravo"]);
  });

  it("a group that does not run, or whose node is in standby, does not wait", () => {
    expect(where(placed({ groups: web.groups }, online(NOW_MS)), "web")).toBe("alpha");
    const nodes = { alpha: "online", bravo: "standby", charlie: "online" } as const;
    const leaving = online(NOW_MS).nodes.map((one) => ({
      ...one,
      standing: nodes[one.name as keyof typeof nodes],
    }));
    expect(where(placed({ ...web, nodes }, { nodes: leaving }), "web")).toBe("alpha");
  });
});

describe("failures and bans that expire", () => {
  it("the placement is computed again when a failure expires", () => {
    const rules = { failureTimeoutMs: 60_000 };
    const { againAtMs } = placed({ groups: { web: { rules } }, failures: ["web alpha 3 20s"] });
    expect(againAtMs).toBe(NOW_MS + 40_000);
  });

  it("the placement is computed again when a ban expires, and ignores one that has", () => {
    const ban = (untilMs: number) => ({
      wishes: [{ kind: "ban" as const, group: "web", node: "alpha", untilMs }],
    });
    const during = placed({ groups: { web: {} } }, ban(NOW_MS + 5));
    expect([where(during, "web"), during.againAtMs]).toEqual(["bravo", NOW_MS + 5]);
    const past = placed({ groups: { web: {} } }, ban(NOW_MS));
    expect([where(past, "web"), past.againAtMs]).toEqual(["alpha", Infinity]);
  });
});

describe("groups and nodes that were removed from the configuration", () => {
  it("a removed group is stopped on every node, but not during a maintenance", () => {
    const runs = ["old alpha", "old:1 bravo", "web charlie"];
    const stopped = placed({ groups: { web: {} }, runs });
    expect(stopped.actions.map(({ id }) => id)).toEqual(["stop old:0 on alpha", "stop old:1 on bravo"]);
    expect(stopped.actions[0]?.why).toBe("it was removed from the configuration");
    expect(placed({ groups: { web: {} }, runs, maintenance: "cluster" }).actions).toEqual([]);
  });

  it("a group leaves a node that was removed", () => {
    const { actions } = placed(
      { nodes: { bravo: "online" }, groups: { web: {} }, runs: ["web alpha"] },
      { nodes: ["alpha", "bravo"].map((name) => ({ name, standing: "online" })) },
    );
    expect(actions.map(({ id }) => id)).toEqual(["start web on bravo", "stop web on alpha"]);
  });
});

describe("a group that cannot start yet", () => {
  it("does not make other groups move back and forth", () => {
    const nodes = { alpha: "online", bravo: "online", charlie: "online", echo: "online" } as const;
    const groups = {
      web: { resources: ["address", "nginx"], prefer: ["echo"], stickiness: 200 },
      mail: { never: ["bravo"], failback: "manual" as const },
      exporter: { clone: { max: 2 }, stickiness: 200 },
    };
    const constraints = [
      { kind: "apart" as const, names: ["exporter", "mail"] as const },
      { kind: "apart" as const, names: ["web", "exporter"] as const },
    ];
    const next = (web: string): string | undefined => {
      const runs = [`web ${web}`, "exporter:1 bravo", "exporter:2 charlie"];
      return where(placed({ nodes, groups, constraints, runs }, { waiting: ["mail"] }), "web");
    };
    expect([next("alpha"), next("echo")]).toEqual(["alpha", "echo"]);
  });
});

describe("names and sites", () => {
  it("the name of a resource stands for its group", () => {
    const groups = { web: { resources: ["address", "nginx"] }, db: {} };
    const bans = ["nginx alpha", "address bravo"];
    const constraints = [{ kind: "together" as const, names: ["nginx", "db"] as const }];
    const placement = placed({ groups, bans, constraints });
    expect([where(placement, "web"), where(placement, "db")]).toEqual(["charlie", "charlie"]);
  });

  it("groups can be kept on different sites", () => {
    const rules = rulesFor({ title: "", groups: { a: { prefer: ["alpha"] }, b: { prefer: ["bravo"] } } });
    const sites = ["north", "north", "south"];
    const nodes = rules.nodes.map((node, index) => ({ ...node, site: sites[index] ?? "" }));
    const constraints = [{ kind: "apart" as const, names: ["a", "b"] as const, by: "site" }];
    const placement = place({ ...rules, nodes, constraints }, stateFor({ title: "", groups: {} }));
    expect([where(placement, "a"), where(placement, "b")]).toEqual(["alpha", "charlie"]);
  });

  it("a preference decides between nodes that are otherwise equal", () => {
    const groups = { a: { clone: {} }, b: { prefer: { charlie: 5 } }, c: {} };
    const constraints = [{ kind: "together" as const, names: ["a", "b"] as const }];
    expect(where(placed({ groups, constraints }), "b")).toBe("charlie");
  });
});

describe("a move that cannot be carried out", () => {
  it.each<readonly [string, Partial<Situation>]>([
    ["is lost", { nodes: { alpha: "online", bravo: "lost", charlie: "online" } }],
    ["is in standby", { nodes: { alpha: "online", bravo: "standby", charlie: "online" } }],
    ["has failed", { failures: ["web bravo 3"] }],
    ["is forbidden by a constraint", { constraints: [{ kind: "apart", names: ["db", "web"] }] }],
  ])("does not send the group to a third node: its node %s", (_why, obstacle) => {
    const others = { batch: { never: ["bravo", "charlie"] }, db: { never: ["alpha", "charlie"] } };
    for (const web of [{}, { prefer: ["charlie"], failback: "manual" as const }]) {
      const runs = ["web alpha", "batch alpha"];
      const placement = placed({ groups: { ...others, web }, runs, moves: ["web bravo"], ...obstacle });
      expect(where(placement, "web")).toBe("alpha");
    }
  });
});

describe("a group that must run with two others", () => {
  it.each([
    ["a", "z"],
    ["z", "a"],
  ])("keeps %s from a node on which %s cannot run", (first, proxy) => {
    for (const role of [undefined, "promoted"] as const) {
      const leader = { prefer: ["alpha", "bravo"], ...(role && { promotable: { promoted: 1 } }) };
      const groups = { [first]: leader, [proxy]: { clone: {} }, web: {} };
      const constraints = [
        { kind: "together" as const, names: [first, "web"] as const, ...(role && { role }) },
        { kind: "together" as const, names: [proxy, "web"] as const },
      ];
      const promotion = ["alpha", "bravo", "charlie"].map((node) => ({ group: first, node, score: 10 }));
      const placement = placed({ groups, constraints, failures: [`${proxy} alpha 3`] }, { promotion });
      expect(where(placement, "web")).toBe("bravo");
    }
  });
});

describe("the reason of a placement", () => {
  it("says why a group runs on its node", () => {
    const groups = { web: { prefer: ["alpha", "bravo"], stickiness: 500 } };
    expect(why(placed({ groups }), "web")).toBe("alpha had the highest score, 200 (bravo 100, charlie 0)");
    expect(why(placed({ groups, runs: ["web charlie"] }), "web")).toBe(
      "it stays on charlie with score 500 (alpha 200, bravo 100)",
    );
    expect(why(placed({ groups, runs: ["web charlie"], moves: ["web bravo"] }), "web")).toBe(
      "an operator moved it to bravo",
    );
    expect(why(placed({ groups, runs: ["web alpha failed"], failures: ["web alpha 3"] }), "web")).toBe(
      "web failed 3 times on alpha, and bravo had the highest score, 100 (charlie 0)",
    );
  });

  it("says for each node why a group cannot run there", () => {
    const nodes = {
      alpha: "standby",
      bravo: "lost",
      charlie: "online",
      delta: "online",
      echo: "unclean",
    } as const;
    const groups = { a: { prefer: ["delta"] }, web: { never: ["charlie"] } };
    const constraints = [{ kind: "apart" as const, names: ["a", "web"] as const }];
    expect(why(placed({ nodes, groups, constraints }), "web")).toBe(
      "alpha is in standby, bravo is offline, the configuration forbids it on charlie, it is never to run with a, which is on delta, and echo is offline, and must be fenced",
    );
  });

  it("says which group another one waits for", () => {
    const groups = { db: { never: ["alpha", "bravo", "charlie"] }, web: {} };
    const constraints = [{ kind: "start-after" as const, after: "db", start: "web" }];
    const placement = placed({ groups, constraints });
    expect([where(placement, "web"), why(placement, "web")]).toEqual([
      undefined,
      "it starts only after db, which does not run",
    ]);
  });
});

describe("actions", () => {
  it("are ordered only where they depend on each other, and wait only for the fence that they need", () => {
    const nodes = { alpha: "unclean", bravo: "unclean", charlie: "online", delta: "online" } as const;
    const { actions } = placed({ nodes, groups: { a: {}, b: {}, c: {} }, runs: ["a alpha", "b bravo"] });
    const orders = Object.fromEntries(actions.map(({ id, after }) => [id, after]));
    expect(orders).toEqual({
      "fence alpha": [],
      "fence bravo": [],
      "start a on charlie": ["fence alpha"],
      "start b on delta": ["fence bravo"],
      "start c on charlie": [],
    });
  });

  it("swap two groups that must be apart without a moment on the same node", () => {
    const groups = { a: { prefer: ["bravo"], stickiness: 0 }, b: { prefer: ["alpha"], stickiness: 0 } };
    const constraints = [{ kind: "apart" as const, names: ["a", "b"] as const }];
    const { actions } = placed({ groups, constraints, runs: ["a alpha", "b bravo"] });
    const orders = Object.fromEntries(actions.map(({ id, after }) => [id, after]));
    expect(orders["start a on bravo"]).toEqual(["stop a on alpha", "stop b on bravo"]);
    expect(orders["start b on alpha"]).toEqual(["stop a on alpha", "stop b on bravo"]);
  });

  it("do not use the number of an instance on a node that cannot be fenced", () => {
    const nodes = { alpha: "unclean", bravo: "online", charlie: "online", delta: "online" } as const;
    const { actions } = placed({
      nodes,
      quorum: false,
      noQuorum: "freeze",
      groups: { c: { clone: { max: 3 } } },
      runs: ["c:0 alpha", "c:1 bravo", "c:2 delta"],
      failures: ["c bravo 1 start"],
    });
    expect(actions.map(({ id, after }) => [id, ...after])).toEqual([
      ["start c:1 on charlie", "stop c:1 on bravo"],
      ["stop c:1 on bravo"],
    ]);
  });
});
