// Placement by attributes and by roles, and disabled groups.
import { contradictionsIn, place, type PlacementState } from "@systole/core/engine";
import {
  MUST_SCORE,
  type AttributeRule,
  type NodeCondition,
  type PlacementConstraint,
  type PlacementRules,
} from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { rulesFor, stateFor, type Situation } from "./situation.js";

type Case = Omit<Situation, "title"> & {
  /** Of the group `web`. */
  readonly rules?: readonly AttributeRule[];
  readonly health?: PlacementRules["health"];
  /** Attributes that agents have set. */
  readonly told?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly state?: Partial<PlacementState>;
};

function placed({ rules = [], health, told, state, ...situation }: Case): ReturnType<typeof place> {
  const whole = { title: "", ...situation };
  const [base, before] = [rulesFor(whole), stateFor(whole)];
  const groups = base.groups.map((group) => (group.name === "web" ? { ...group, rules } : group));
  const nodes = before.nodes.map((node) => ({ ...node, attributes: told?.[node.name] ?? {} }));
  return place({ ...base, groups, ...(health && { health }) }, { ...before, nodes, ...state });
}

/** The nodes of a group. A star marks a promoted copy. */
function where(group: string, situation: Case): string {
  return placed(situation)
    .instances.flatMap((one) =>
      one.group === group && one.node ? [one.node + (one.role === "promoted" ? "*" : "")] : [],
    )
    .toSorted()
    .join(" ");
}

const rated = (group: string): string[] => [`${group} alpha 30`, `${group} bravo 20`, `${group} charlie 10`];
const after = (start: string, first: string, more: object = {}): PlacementConstraint => ({
  kind: "start-after",
  start,
  after: first,
  ...more,
});
const promotable = { promotable: { promoted: 1 } };

describe("a rule", () => {
  const exporter = { web: { clone: {} } };
  const told = { alpha: { a: "10" }, bravo: { a: "9.5" } };

  it.each<[NodeCondition, string]>([
    [{ kind: "defined", attribute: "a" }, "charlie"],
    [{ kind: "<", attribute: "a", value: "10" }, "alpha charlie"],
    [{ kind: "<=", attribute: "a", value: "10.0" }, "charlie"],
    [{ kind: "!=", attribute: "a", value: "10" }, "alpha"],
    [{ kind: ">", attribute: "a", value: "2", as: "text" }, "alpha charlie"],
    [{ kind: "=", attribute: "a", value: "9", as: "integer" }, "alpha charlie"],
    [{ kind: ">=", attribute: "a", value: "9.10", as: "version" }, "bravo charlie"],
    [{ kind: "=", attribute: "node", value: "Bravo" }, "alpha charlie"],
  ])("excludes the nodes that meet %j", (condition, nodes) => {
    expect(where("web", { groups: exporter, told, rules: [{ score: -MUST_SCORE, condition }] })).toBe(nodes);
  });

  it("takes its score from an attribute, whose present value overrides the configured one", () => {
    const web = { groups: { web: {} }, rules: [{ score: "a" }], attributes: { bravo: { a: "50" } } };
    expect(where("web", web)).toBe("bravo");
    expect(where("web", { ...web, told })).toBe("alpha");
    expect(where("web", { ...web, told: { bravo: { a: "-INFINITY" } }, runs: ["web bravo"] })).toBe("alpha");
  });

  it("is named as the reason", () => {
    const rules = [
      { score: -MUST_SCORE, condition: { kind: "defined", attribute: "node" }, text: "it rains" },
    ] as const;
    expect(placed({ groups: { web: {} }, rules }).instances[0]?.why).toContain(
      "forbids it on alpha while it rains",
    );
  });
});

it("the health of a node counts for every group that does not ignore it", () => {
  const health = { red: -MUST_SCORE, yellow: -60, green: 0, base: 100 };
  const told = {
    alpha: { "#health-cpu": "red" },
    bravo: { "#health-cpu": "yellow", "#health-disk": "-41" },
    charlie: { "#health-cpu": "yellow" },
  };
  const groups = { web: { clone: {} }, probe: { clone: {}, ignoresHealth: true } };
  expect(where("web", { groups, told, health })).toBe("charlie");
  expect(where("probe", { groups, told, health })).toBe("alpha bravo charlie");
  expect(where("web", { groups, told })).toBe("alpha bravo charlie");
});

describe("a promotion", () => {
  const promotion = rated("db");
  const bound = [{ kind: "together", names: ["db", "ip"], role: "promoted" }] as const;

  it("has preferences that do not change where copies run", () => {
    const db = {
      prefer: { charlie: -50 },
      promotable: { promoted: 1, never: ["alpha"], prefer: { charlie: 100 } },
    };
    expect(where("db", { groups: { db }, promotion })).toBe("alpha bravo*");
  });

  it("is not lifted over an objection by a preference for running", () => {
    const db = { prefer: { alpha: 500 }, promotable: { promoted: 1, prefer: { alpha: -50 } } };
    expect(where("db", { groups: { db }, promotion })).toBe("alpha bravo* charlie");
  });

  it("is banned even from the last node, and whatever its followers or a move want", () => {
    const ban = { kind: "ban", group: "db", node: "alpha", role: "promoted" } as const;
    const state = { wishes: [ban, { kind: "move", group: "db", node: "alpha" }] } as const;
    const groups = { db: promotable, ip: { prefer: { alpha: MUST_SCORE } } };
    const nodes = { alpha: "online", bravo: "lost" } as const;
    expect(
      where("db", { groups, constraints: bound, promotion, nodes, state, runs: ["db alpha promoted"] }),
    ).toBe("alpha");
  });

  it.each([
    [undefined, "alpha alpha* bravo bravo*"],
    [2, "alpha* alpha* bravo bravo"],
  ])("has at most %s copies on a node, by default one", (perNode, nodes) => {
    const db = { clone: { max: 4, perNode: 2 }, promotable: { promoted: 2, ...(perNode && { perNode }) } };
    expect(where("db", { groups: { db }, promotion, nodes: { alpha: "online", bravo: "online" } })).toBe(
      nodes,
    );
  });

  it("is not withheld for the sake of a follower", () => {
    const groups = { db: { promotable: { promoted: 2 } }, ip: { never: ["alpha", "bravo"] } };
    expect(where("db", { groups, constraints: bound, promotion })).toBe("alpha* bravo charlie*");
  });

  it.each<[PlacementConstraint, string]>([
    [
      { kind: "together", names: ["disk", "db"], role: "promoted", forPromotion: true },
      "alpha bravo* charlie",
    ],
    [
      { kind: "apart", names: ["disk", "db"], role: "unpromoted", forPromotion: true },
      "alpha bravo* charlie",
    ],
    [after("db", "disk", { role: "promoted", forPromotion: true, copies: 2 }), "alpha bravo charlie"],
  ])("follows %j, while the copies run everywhere", (constraint, nodes) => {
    const situation = { groups: { db: promotable, disk: promotable }, constraints: [constraint] };
    expect(where("db", { ...situation, promotion: [...promotion, "disk bravo 1"] })).toBe(nodes);
  });

  it.each([[[]], [["db alpha 1"]], [["db bravo 1"]], [promotion]])(
    "draws the group that it is bound to where it may be, whatever the ratings are: %j",
    (ratings) => {
      const groups = {
        disk: { prefer: { alpha: 50 } },
        db: { promotable: { promoted: 1, prefer: { bravo: 90, charlie: 70 } } },
      };
      const constraints = [{ kind: "together", names: ["disk", "db"], forPromotion: true }] as const;
      const situation = { groups, constraints, promotion: ratings };
      expect(where("disk", situation)).toBe("bravo");
      expect(where("disk", { ...situation, failures: ["db bravo 100"] })).toBe("charlie");
    },
  );

  it.each([["storage"], ["mount"]])("is not ended by a move of %s that only spreads the load", (first) => {
    const situation = {
      nodes: { alpha: "online", bravo: "online" },
      groups: { db: promotable, ip: {}, mount: { stickiness: 0 }, storage: { stickiness: 0 } },
      constraints: [...bound, { kind: "together", names: ["storage", "mount"] }, after("db", first)],
      runs: ["db:0 alpha promoted", "db:1 bravo", "ip alpha", "mount alpha", "storage alpha"],
    } as const;
    expect(placed({ ...situation, promotion }).actions).toEqual([]);
  });

  it("that is bound to a clone leaves the choice to a mandatory preference", () => {
    const groups = { ping: { clone: {} }, db: { ...promotable, prefer: { charlie: MUST_SCORE } } };
    const constraints = [{ kind: "together", names: ["ping", "db"], forPromotion: true }] as const;
    expect(where("db", { groups, constraints, promotion })).toBe("alpha bravo charlie*");
  });

  it("must not wait for a group that waits for it", () => {
    const refusals = (role: object): number => {
      const constraints = [after("db", "ip", { forPromotion: true }), after("ip", "db", role)];
      return contradictionsIn(rulesFor({ title: "", groups: { db: promotable, ip: {} }, constraints }))
        .length;
    };
    expect([refusals({}), refusals({ role: "promoted" })]).toEqual([0, 1]);
  });
});

describe("a constraint", () => {
  it.each([
    [{}, "alpha bravo"],
    [{ copies: 2 }, "alpha bravo charlie"],
    [{ copies: 3 }, ""],
  ])("between two clones with %j lets the later one run on “%s”", (more, nodes) => {
    const groups = { a: { clone: {}, never: ["charlie"] }, b: { clone: {} } };
    expect(where("b", { groups, constraints: [after("b", "a", more)] })).toBe(nodes);
  });

  it("with a score keeps no copy from running", () => {
    const constraints = [{ kind: "apart", names: ["a", "b"], score: 50 }] as const;
    expect(where("b", { groups: { a: {}, b: { clone: {} } }, constraints })).toBe("alpha bravo charlie");
  });

  it.each([
    [{}, "alpha bravo charlie"],
    [{ max: 2 }, "bravo charlie"],
  ])("takes no copy from a clone %j where its followers cannot run", (clone, nodes) => {
    const groups = { a: { clone, prefer: { bravo: 10 } }, b: { never: ["alpha", "bravo"] }, c: {} };
    const constraints = [
      { kind: "together", names: ["a", "b"] },
      { kind: "apart", names: ["a", "c"], score: 5 },
    ] as const;
    expect(where("a", { groups, constraints })).toBe(nodes);
  });

  it("with a clone leaves the choice to a mandatory preference", () => {
    const groups = { a: { clone: {} }, b: { prefer: { charlie: MUST_SCORE } } };
    expect(where("b", { groups, constraints: [{ kind: "together", names: ["a", "b"] }] })).toBe("charlie");
  });

  it("draws two groups together that a third one needs on its node", () => {
    const constraints = ["a", "b"].map((name) => ({ kind: "together", names: [name, "c"] }) as const);
    expect(where("c", { groups: { a: {}, b: {}, c: {} }, constraints })).toBe("alpha");
  });
});

it.each([
  [["a"], "b any near"],
  [["a", "b"], "near"],
  [["near"], "a b any with later"],
])("disabling %j leaves %s running", (disabled, running) => {
  const names = ["a", "b", "any", "with", "later", "near"];
  const constraints: PlacementConstraint[] = [
    { kind: "together", names: ["a", "with"] },
    { kind: "together", names: ["a", "near"], score: 10 },
    after("later", "with"),
    ...["a", "b"].map((name) => after("any", name, { oneOf: "x" })),
  ];
  const situation = {
    groups: Object.fromEntries(names.map((name) => [name, {}])),
    constraints,
    state: { disabled },
  };
  expect(names.filter((name) => where(name, situation) !== "").join(" ")).toBe(running);
  const stopped = placed(situation).instances.filter(({ node }) => node === undefined);
  expect(new Set(stopped.map(({ cause }) => cause))).toEqual(new Set(["operator"]));
});
