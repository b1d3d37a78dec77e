// Planned changes under placement rules: each usual layout meets each act, and a client sees no interruption.
import { describe, expect, it } from "vitest";
import type { GroupMember, PlacementConstraint, PlacementGroup, RecordChange } from "@systole/core/ports";
import { allChecks, Complaints } from "@systole/sim";
import { after, together } from "../../placement/constraint-words.js";
import { SimulatedCluster } from "../simulated-cluster.js";
import { configured } from "./placed-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const SETTLE_MS = 4000;

/** Names that begin with `ip` are addresses. These services cannot run on two nodes; `pg` and `track` can be promoted. */
const SINGLE = ["disk", "pg", "app"];

function member(name: string): GroupMember {
  const isAddress = name.startsWith("ip");
  const canPromote = name === "pg" || name === "track";
  return {
    name,
    agent: isAddress ? "ipaddr" : name,
    isAddress,
    canPromote,
    canHandOver: !SINGLE.includes(name),
  };
}

interface Layout {
  readonly groups: Readonly<Record<string, readonly string[]>>;
  readonly rules?: Readonly<Record<string, Partial<PlacementGroup>>>;
  readonly constraints?: readonly PlacementConstraint[];
  /** The services that clients of `ip` use on its node. */
  readonly serves: readonly string[];
  /** The group that an operator moves. Default `web`. */
  readonly moved?: string;
}

const CLONE = { proxy: { clone: {} } };
const PROMOTABLE = { db: { promotable: { promoted: 1 }, prefer: [] } };

function configurationOf({ groups, rules = {}, constraints = [] }: Layout) {
  const { placement } = configured({
    nodes: NODES,
    groups: Object.entries(groups).map(([name, names]) => ({
      name,
      resources: names.map((one) => ({ name: one })),
      prefer: NODES,
      ...rules[name],
    })),
    constraints,
  });
  const specs = Object.entries(groups).map(([key, names]) => ({
    key,
    home: "alpha",
    resources: names.map(member),
  }));
  return { groups: specs, placement };
}

/** A cluster in which alpha serves, with all checks of the simulator, and a client that notes what is missing on the node that it reaches. */
function started(layout: Layout) {
  const cluster = new SimulatedCluster({ nodes: NODES, guardAfterMs: 700, ...configurationOf(layout) });
  const complaints = new Complaints();
  cluster.observers.push(...allChecks(cluster, "nothing", complaints));
  for (const [index, node] of NODES.entries())
    for (const name of ["pg", "track"]) cluster.promotionScores.set(`${node} ${name}`, 100 - index);
  for (const name of NODES) cluster.start(name);
  cluster.run(SETTLE_MS);
  expect(cluster.holders("ip")).toEqual(["alpha"]);
  cluster.operations.length = 0;
  const missed = new Set<string>();
  let reached = "alpha";
  const used = new Set<string>();
  cluster.observers.push({
    moment: () => {
      reached = cluster.holders("ip")[0] ?? reached;
      const draining = [...used.add(reached)].filter((name) =>
        [...cluster.node(name).operations.values()].some(
          ({ action, resource }) => action === "drain" && resource === "ip",
        ),
      );
      for (const node of [reached, ...draining].map((name) => cluster.node(name)))
        for (const name of ["ip", ...layout.serves])
          if (!node.running.has(name) && !node.idle.has(name)) missed.add(`${name} on ${node.name}`);
    },
  });
  const record = (change: RecordChange): number => cluster.ask("charlie", { kind: "record", change });
  const steps = (): readonly string[] => cluster.operations.filter((one) => !/ (status|announce) /.test(one));
  const idle = (): readonly string[] => NODES.flatMap((name) => [...cluster.node(name).idle]);
  const cuts = () =>
    cluster.events
      .filter(({ event }) => event.name === "group.not-handed-over")
      .map(({ event }) => event.fields["why"]);
  return { cluster, complaints, missed, record, steps, idle, cuts, moved: layout.moved ?? "web" };
}

type Started = ReturnType<typeof started>;

const ACTS = {
  move: ({ record, moved }) => record({ kind: "wish", wish: { kind: "move", group: moved, node: "bravo" } }),
  ban: ({ record, moved }) => record({ kind: "wish", wish: { kind: "ban", group: moved, node: "alpha" } }),
  standby: ({ record }) => record({ kind: "mode", node: "alpha", mode: "standby" }),
  stop: ({ cluster }) => cluster.stop("alpha"),
} satisfies Record<string, (stage: Started) => unknown>;

const LOSSLESS = {
  "one group": { groups: { web: ["ip", "nginx"] }, serves: ["nginx"] },
  "the address last": { groups: { web: ["nginx", "ip"] }, serves: ["nginx"] },
  "a clone beside the address": {
    groups: { proxy: ["app"], web: ["ip"] },
    rules: CLONE,
    constraints: [together("proxy", "web")],
    serves: ["app"],
  },
  "an address after a clone": {
    groups: { proxy: ["app"], web: ["ip"] },
    rules: CLONE,
    constraints: [together("proxy", "web"), after("proxy", "web")],
    serves: ["app"],
  },
  "a service after its address": {
    groups: { web: ["ip"], site: ["nginx"] },
    constraints: [together("web", "site"), after("web", "site")],
    serves: ["nginx"],
  },
  "a service after its address, which follows it": {
    groups: { web: ["ip"], site: ["nginx"] },
    constraints: [together("site", "web"), after("web", "site")],
    serves: ["nginx"],
    moved: "site",
  },
  "an address after its service": {
    groups: { web: ["ip"], site: ["nginx"] },
    constraints: [together("site", "web"), after("site", "web")],
    serves: ["nginx"],
    moved: "site",
  },
  "an address that follows a check": {
    groups: { web: ["ip"], db: ["track"] },
    rules: PROMOTABLE,
    constraints: [together("db", "web", { role: "promoted" }), after("db", "web", { role: "promoted" })],
    serves: ["track"],
  },
} satisfies Record<string, Layout>;

const database = (...order: readonly PlacementConstraint[]): Layout => ({
  groups: { web: ["ip"], db: ["pg"] },
  rules: PROMOTABLE,
  constraints: [together("db", "web", { role: "promoted" }), ...order],
  serves: [],
  moved: "db",
});
const DATABASES = {
  "without an order": database(),
  "with an order": database(after("db", "web", { role: "promoted" })),
  "with a preferred order": database({ ...after("db", "web", { role: "promoted" }), score: 100 }),
};

const cells = (layouts: Readonly<Record<string, Layout>>) =>
  Object.entries(layouts).flatMap(([name, layout], row) =>
    Object.entries(ACTS).map(([act, perform], column) => {
      // Groups are decided in the order of the configuration, which must not matter.
      const reversed = { ...layout, groups: Object.fromEntries(Object.entries(layout.groups).toReversed()) };
      return [name, act, (row + column) % 2 === 0 ? layout : reversed, perform] as const;
    }),
  );

function inOrder(steps: readonly string[], ...expected: readonly string[]): void {
  expect(steps.filter((one) => expected.includes(one))).toEqual(expected);
}

describe("a planned change", () => {
  it.each(cells(LOSSLESS))("interrupts nothing, there and back: %s, %s", (_name, act, layout, perform) => {
    const stage = started(layout);
    const { cluster, record } = stage;
    perform(stage);
    cluster.run(SETTLE_MS);
    expect(cluster.holders("ip")).toEqual(["bravo"]);
    expect(stage.steps()).toContain("alpha drain ip");
    if (act === "stop") cluster.start("alpha");
    record({ kind: "clear" });
    record({ kind: "mode", node: "alpha", mode: "online" });
    cluster.run(SETTLE_MS);
    expect(cluster.holders("ip")).toEqual(["alpha"]);
    expect([...stage.missed, ...stage.idle(), ...stage.cuts(), ...stage.complaints.list()]).toEqual([]);
    expect([...cluster.answers.values()].filter(({ ok }) => !ok)).toEqual([]);
  });

  it("keeps a clone that is banned from a node until its address has drained there", () => {
    const stage = started({ ...LOSSLESS["a clone beside the address"], moved: "proxy" });
    ACTS.ban(stage);
    stage.cluster.run(SETTLE_MS);
    inOrder(stage.steps(), "alpha drain app", "alpha stop app");
    expect([...stage.missed]).toEqual([]);
  });

  it("does not restart a group that starts after one that is handed over", () => {
    const stage = started({
      groups: { web: ["ip", "nginx"], batch: ["app"] },
      rules: { batch: { prefer: ["charlie"] } },
      constraints: [after("web", "batch")],
      serves: ["nginx"],
    });
    ACTS.stop(stage);
    stage.cluster.run(SETTLE_MS);
    expect([stage.cluster.holders("ip"), stage.steps().filter((one) => one.endsWith(" app"))]).toEqual([
      ["bravo"],
      [],
    ]);
  });

  it("is called off when its reason ends while the new node prepares", () => {
    const stage = started({ ...LOSSLESS["one group"], rules: { web: { failback: "manual" } } });
    stage.cluster.failures.set("bravo nginx warm", { kind: "hangs" });
    ACTS.move(stage);
    stage.cluster.run(SETTLE_MS);
    stage.record({ kind: "clear" });
    stage.cluster.run(SETTLE_MS);
    expect([stage.steps().filter((one) => one.startsWith("alpha")), stage.idle()]).toEqual([[], []]);
    expect(stage.cluster.stable()).toBe(true);
  });

  it("outwaits a start that hangs on the new node, and stays", () => {
    const stage = started(LOSSLESS["one group"]);
    stage.cluster.failures.set("bravo nginx warm", { kind: "hangs" });
    ACTS.move(stage);
    stage.cluster.run(65_000);
    expect([stage.steps().filter((one) => one.startsWith("alpha")), stage.idle()]).toEqual([[], []]);
  });

  it.each(cells(LOSSLESS).filter(([, , { serves }]) => serves.includes("nginx")))(
    "interrupts nothing if the new node cannot prepare the service: %s, %s",
    (_name, act, layout, perform) => {
      const stage = started(layout);
      stage.cluster.failures.set("bravo nginx warm", { ok: false, kind: "not-here", reason: "bad file" });
      perform(stage);
      stage.cluster.run(SETTLE_MS);
      expect(stage.cluster.holders("ip")).toEqual([act === "move" ? "alpha" : "charlie"]);
      expect([...stage.missed, ...stage.idle(), ...stage.cuts(), ...stage.complaints.list()]).toEqual([]);
    },
  );

  it("leaves the clients where they are if the service fails on the new node after it was prepared", () => {
    const stage = started(LOSSLESS["one group"]);
    stage.cluster.failures.set("bravo nginx start", {
      ok: false,
      kind: "not-here",
      reason: "bad configuration",
    });
    ACTS.move(stage);
    stage.cluster.run(SETTLE_MS);
    expect([stage.cluster.holders("ip"), [...stage.missed], stage.idle()]).toEqual([["alpha"], [], []]);
  });

  it.each<readonly [string, Layout, RegExp]>([
    [
      "starts after a disk",
      {
        groups: { web: ["ip", "nginx"], data: ["disk"] },
        constraints: [together("data", "web"), after("data", "web")],
        serves: [],
      },
      /after data/,
    ],
    [
      "begins with a disk",
      { groups: { web: ["disk", "ip", "nginx"] }, serves: [] },
      /disk must stop.*handover: true/,
    ],
  ])("stops first, in order, and says why, if the group %s", (_name, layout, why) => {
    const stage = started(layout);
    ACTS.standby(stage);
    stage.cluster.run(500);
    inOrder(
      stage.steps(),
      "alpha stop nginx",
      "alpha stop ip",
      "alpha stop disk",
      "bravo start disk",
      "bravo start ip",
    );
    expect(stage.cuts()).toEqual([expect.stringMatching(why)]);
  });

  it("lets two groups that must be apart change places at once", () => {
    const stage = started({
      groups: { web: ["ip", "nginx"], mail: ["ip2"] },
      rules: { mail: { prefer: ["bravo", "alpha"], never: ["charlie"] } },
      constraints: [{ kind: "apart", names: ["web", "mail"] }],
      serves: [],
    });
    ACTS.move(stage);
    stage.cluster.run(500);
    expect([stage.cluster.holders("ip"), stage.cluster.holders("ip2"), stage.complaints.list()]).toEqual([
      ["bravo"],
      ["alpha"],
      [],
    ]);
  });
});

describe("a switchover", () => {
  it.each(cells(DATABASES))(
    "keeps the address until the primary is demoted: %s, %s",
    (_name, _act, layout, perform) => {
      const stage = started(layout);
      const { cluster } = stage;
      cluster.lookMs = 100;
      cluster.observers.push({
        done: ({ name }, resource, action) =>
          void cluster.operations.push(`${name} did ${action} ${resource}`),
      });
      perform(stage);
      cluster.run(SETTLE_MS);
      inOrder(stage.steps(), "alpha did demote pg", "alpha stop ip", "bravo start ip");
      inOrder(stage.steps(), "alpha did demote pg", "bravo promote pg");
      expect([...stage.steps().filter((one) => one.includes("warm")), ...stage.complaints.list()]).toEqual(
        [],
      );
      expect([...cluster.answers.values()].filter(({ ok }) => !ok)).toEqual([]);
    },
  );

  it.each([
    [
      ["ip", "app"],
      ["alpha stop app", "alpha demote pg", "alpha stop ip", "bravo start ip"],
    ],
    [
      ["ip", "nginx"],
      ["alpha demote pg", "bravo promote pg", "bravo warm ip", "bravo start ip", "alpha drain ip"],
    ],
    [
      ["disk", "ip"],
      ["alpha stop ip", "alpha stop disk", "alpha demote pg", "bravo start disk"],
    ],
  ])("has the right order for the group %s", (web, order) => {
    const stage = started({ ...DATABASES["with an order"], groups: { web, db: ["pg"] } });
    ACTS.move(stage);
    stage.cluster.run(SETTLE_MS);
    inOrder(stage.steps(), ...order);
    expect([...stage.cluster.answers.values()]).toEqual([{ ok: true, reason: "db is promoted on bravo" }]);
  });

  it("is refused for a copy that its agent does not allow to be promoted", () => {
    const stage = started(DATABASES["with an order"]);
    stage.cluster.promotionScores.set("bravo pg", -1);
    stage.cluster.run(12_000);
    ACTS.move(stage);
    stage.cluster.run(SETTLE_MS);
    expect([...stage.cluster.answers.values()]).toEqual([
      { ok: false, reason: expect.stringMatching(/db cannot be promoted on bravo: its agent/) },
    ]);
    expect(stage.steps()).toEqual([]);
  });
});

describe("at any moment of a planned change", () => {
  const layouts = Object.entries({ ...LOSSLESS, ...DATABASES }).filter(([name]) =>
    /one group|after a clone|check|with an order/.test(name),
  );
  const moments = [0, 3, 6, 9, 12, 20, 40, 300];

  it.each(layouts)("all nodes can stop, and nothing is left: %s", (_name, layout) => {
    for (const afterMs of moments) {
      const { cluster, complaints } = started(layout);
      cluster.stop("alpha");
      cluster.run(afterMs);
      for (const name of ["bravo", "charlie"]) cluster.stop(name);
      cluster.run(2000);
      expect([afterMs, [...cluster.left.values()], complaints.list()]).toEqual([
        afterMs,
        [true, true, true],
        [],
      ]);
    }
  });

  it.each(layouts.slice(0, -1))("a new daemon on the old node goes on with it: %s", (_name, layout) => {
    for (const afterMs of moments) {
      const stage = started(layout);
      const { cluster } = stage;
      ACTS.move(stage);
      cluster.run(afterMs);
      cluster.kill("alpha");
      cluster.run(100);
      cluster.start("alpha");
      cluster.run(SETTLE_MS);
      expect([
        afterMs,
        cluster.holders("ip"),
        [...stage.missed, ...stage.idle(), ...stage.complaints.list()],
      ]).toEqual([afterMs, ["bravo"], []]);
    }
  });
});

describe("a new daemon", () => {
  const layout: Layout = {
    groups: { web: ["ip", "nginx"], db: ["pg"], batch: ["app"] },
    rules: { ...PROMOTABLE, batch: { prefer: ["bravo"] } },
    constraints: [
      together("db", "web", { role: "promoted" }),
      after("db", "web", { role: "promoted" }),
      after("db", "batch", { role: "promoted" }),
    ],
    serves: ["nginx"],
  };

  it.each(NODES)(
    "on %s only checks and adopts, and no claim changes, however slow the agents are",
    (name) => {
      const { cluster, steps } = started(layout);
      cluster.lookMs = 300;
      cluster.events.length = 0;
      cluster.kill(name);
      cluster.run(200);
      cluster.start(name);
      cluster.run(SETTLE_MS);
      expect(steps().filter((one) => !one.includes(" adopt "))).toEqual([]);
      expect(cluster.events.filter(({ event }) => event.name === "group.claimed")).toEqual([]);
    },
  );
});

describe("a changed group", () => {
  it.each(NODES)(
    "is handed over with its old service if the same configuration moves it: %s reads it first",
    (first) => {
      const stage = started({ ...LOSSLESS["one group"], serves: [] });
      const { cluster } = stage;
      const next = configurationOf({
        groups: { web: ["ip", "caddy"] },
        rules: { web: { prefer: ["bravo"] } },
        serves: [],
      });
      cluster.observers.length = 0;
      stage.record({ kind: "configuration", text: "next" });
      for (const name of new Set([first, ...NODES])) {
        cluster.run(200);
        cluster.offer(cluster.node(name), { kind: "reconfigured", ...next, former: {}, agreed: "next" });
      }
      cluster.run(SETTLE_MS);
      inOrder(stage.steps(), "bravo warm caddy", "bravo start ip", "alpha drain ip", "alpha stop nginx");
      expect([cluster.holders("caddy"), stage.idle(), stage.cuts()]).toEqual([["bravo"], [], []]);
    },
  );

  const layout = (web: readonly string[]): Layout => ({
    groups: { web, batch: ["app"] },
    constraints: [after("web", "batch")],
    serves: [],
  });

  it.each([
    [["ip", "ip3", "nginx"], ["alpha stop ip2"]],
    [["ip0", "ip", "ip2", "ip3", "nginx"], ["alpha start ip0"]],
    [
      ["ip3", "ip4", "ip", "nginx"],
      ["alpha stop ip2", "alpha start ip4"],
    ],
  ])(
    "disturbs neither its other resources nor its followers when its addresses become %s",
    (web, expected) => {
      const { cluster, steps } = started(layout(["ip", "ip2", "ip3", "nginx"]));
      cluster.observers.length = 0;
      for (const node of cluster.nodes.values())
        cluster.offer(node, { kind: "reconfigured", ...configurationOf(layout(web)), former: {} });
      cluster.run(SETTLE_MS);
      expect(steps()).toEqual(expected);
    },
  );
});
