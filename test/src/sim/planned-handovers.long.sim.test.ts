// A plan says `handover` exactly when the move, once it is made, leaves no gap.
import { expect, it } from "vitest";
import type {
  OperatorRequest,
  PlacementConstraint,
  PlacementGroup,
  PlannedAction,
} from "@systole/core/ports";
import { after, together } from "../placement/constraint-words.js";
import { configured } from "./placed/placed-cluster.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const NODES = ["alpha", "bravo", "charlie"];
const SETTLE_MS = 3000;

interface Layout {
  /** Names that begin with `ip` are addresses. `disk`, `app` and `pg` cannot run on two nodes; `pg` and `track` can be promoted. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
  readonly rules?: Readonly<Record<string, Partial<PlacementGroup>>>;
  /** Absent: the home rule places the groups. */
  readonly constraints?: readonly PlacementConstraint[];
}

function configurationOf({ groups, rules = {}, constraints }: Layout) {
  const specs = Object.entries(groups).map(([key, names]) => ({
    key,
    home: "alpha",
    resources: names.map((name) => ({
      name,
      agent: name,
      isAddress: name.startsWith("ip"),
      canPromote: name === "pg" || name === "track",
      canHandOver: !["disk", "app", "pg"].includes(name),
    })),
  }));
  if (constraints === undefined) return { groups: specs };
  const placed = specs.map(({ key, resources }) => {
    return { name: key, resources: resources.map(({ name }) => ({ name })), prefer: NODES, ...rules[key] };
  });
  return { groups: specs, placement: configured({ nodes: NODES, groups: placed, constraints }).placement };
}

function started(layout: Layout): SimulatedCluster {
  const cluster = new SimulatedCluster({ nodes: NODES, ...configurationOf(layout) });
  for (const [index, node] of NODES.entries())
    for (const name of ["pg", "track"]) cluster.promotionScores.set(`${node} ${name}`, 100 - index);
  for (const name of NODES) cluster.start(name);
  cluster.run(SETTLE_MS);
  expect(cluster.holders("ip")).toEqual(["alpha"]);
  return cluster;
}

function planOf(cluster: SimulatedCluster, node: string, request: OperatorRequest): readonly PlannedAction[] {
  const plan = cluster.node(node).engine.plan?.(request);
  if (plan === undefined || "refused" in plan) throw new Error(`no plan: ${plan?.refused}`);
  return plan.actions;
}

/** Makes the request. Returns what has happened to each group that runs once, unless it was left alone. */
function observed(
  cluster: SimulatedCluster,
  { groups, rules }: Layout,
  request: OperatorRequest,
): Record<string, string> {
  const single = Object.entries(groups).filter(([key]) => !(rules?.[key]?.clone ?? rules?.[key]?.promotable));
  const outcomes: Record<string, string> = {};
  const reached = new Map(single.map(([key, [first = ""]]) => [key, cluster.holders(first).join()]));
  // Clients reach the node that has started the whole group last.
  cluster.observers.push({
    moment: () => {
      for (const [key, names] of single) {
        const node = NODES.find((one) => names.every((name) => cluster.node(one).running.has(name)));
        if (node !== undefined && node !== reached.get(key)) outcomes[key] ??= "handover";
        if (node !== undefined) reached.set(key, node);
        const { running, idle } = cluster.node(reached.get(key) ?? "");
        if (!names.every((name) => running.has(name) || idle.has(name))) outcomes[key] = "gap";
      }
    },
  });
  cluster.ask("bravo", request);
  cluster.run(SETTLE_MS);
  return outcomes;
}

/** The same as a plan foresees it, without the copies of `db` and `proxy`. */
function foreseen(actions: readonly PlannedAction[]): Record<string, string> {
  const outcomes: Record<string, string> = {};
  for (const { group = "", handover } of actions)
    if (group !== "db" && group !== "proxy" && outcomes[group] !== "gap")
      outcomes[group] = handover ? "handover" : "gap";
  return outcomes;
}

const follows = (first: string, second: string): PlacementConstraint[] => [
  together(first, second),
  after(first, second),
];
const WEB = ["ip", "nginx"];
const ELSEWHERE = { prefer: ["charlie"] };

const besidePrimary = (web: readonly string[], primary: string): Layout => ({
  groups: { web, db: [primary] },
  rules: { db: { promotable: { promoted: 1 }, prefer: [] } },
  constraints: follows("db", "web").map((one) => ({ ...one, role: "promoted" })),
});

const LAYOUTS: readonly (readonly [name: string, web: "handover" | "gap", Layout])[] = [
  ["the home rule", "handover", { groups: { web: WEB } }],
  ["the home rule, with a disk", "gap", { groups: { web: ["disk", "ip"] } }],
  ["the home rule, with a service that runs once", "gap", { groups: { web: ["ip", "app"] } }],
  ["scores", "handover", { groups: { web: WEB }, constraints: [] }],
  ["scores, with a service that runs once", "gap", { groups: { web: ["ip", "app"] }, constraints: [] }],
  [
    "after its service",
    "handover",
    { groups: { web: ["ip"], site: ["nginx"] }, constraints: follows("site", "web") },
  ],
  [
    "after a disk that moves too",
    "gap",
    { groups: { web: WEB, data: ["disk"] }, constraints: follows("data", "web") },
  ],
  [
    "beside a disk, in no order",
    "handover",
    { groups: { web: WEB, data: ["disk"] }, constraints: [together("data", "web")] },
  ],
  [
    "after a disk that stays",
    "handover",
    { groups: { web: WEB, data: ["disk"] }, rules: { data: ELSEWHERE }, constraints: [after("data", "web")] },
  ],
  [
    "after a group that a disk restarts",
    "gap",
    {
      groups: { web: WEB, site: ["cache"], data: ["disk"] },
      rules: { site: ELSEWHERE },
      constraints: [together("data", "web"), after("data", "site"), after("site", "web")],
    },
  ],
  [
    "before a group that stays",
    "handover",
    {
      groups: { web: WEB, batch: ["app"] },
      rules: { batch: ELSEWHERE },
      constraints: [after("web", "batch")],
    },
  ],
  [
    "before a group that moves too",
    "handover",
    { groups: { web: WEB, batch: ["app"] }, constraints: follows("web", "batch") },
  ],
  [
    "after a clone",
    "handover",
    {
      groups: { web: ["ip"], proxy: ["app"] },
      rules: { proxy: { clone: {} } },
      constraints: follows("proxy", "web"),
    },
  ],
  [
    "apart from a group on the next node",
    "gap",
    {
      groups: { web: WEB, worker: ["ip2"] },
      rules: { web: { never: ["charlie"] } },
      constraints: [{ kind: "apart", names: ["web", "worker"] }],
    },
  ],
  ["beside a primary", "gap", besidePrimary(["ip"], "pg")],
  ["beside a primary, with a service of its own", "handover", besidePrimary(WEB, "pg")],
  ["beside a check", "handover", besidePrimary(["ip"], "track")],
];

const REQUESTS: Readonly<Record<string, OperatorRequest>> = {
  move: { kind: "move", group: "web", to: "bravo" },
  standby: { kind: "record", change: { kind: "mode", node: "alpha", mode: "standby" } },
};

it.each(
  LAYOUTS.flatMap((row) => Object.entries(REQUESTS).map(([act, request]) => [act, ...row, request] as const)),
)("the plan of a %s is the same on each node, and comes true: %s", (_act, _name, web, layout, request) => {
  const cluster = started(layout);
  const plans = NODES.map((node) => foreseen(planOf(cluster, node, request)));
  const outcomes = observed(cluster, layout, request);
  expect(plans).toEqual([outcomes, outcomes, outcomes]);
  expect(outcomes["web"]).toBe(web);
});

it.each([
  ["handover", WEB],
  ["gap", ["ip", "app"]],
])("the plan for other rules foresees a %s for the resources %s", (outcome, web) => {
  const cluster = started({ groups: { web: WEB }, constraints: [] });
  const { placement } = configurationOf({ groups: { web }, rules: { web: ELSEWHERE }, constraints: [] });
  const actions = placement && cluster.node("bravo").engine.preview?.(placement);
  expect(foreseen(actions ?? [])).toEqual({ web: outcome });
});

it("no handover is foreseen from a node that is dead", () => {
  const cluster = started({
    groups: { web: WEB },
    rules: { web: { never: ["bravo", "charlie"] } },
    constraints: [],
  });
  cluster.kill("alpha", true);
  cluster.run(SETTLE_MS);
  const { placement } = configurationOf({ groups: { web: WEB }, constraints: [] });
  const actions = placement && cluster.node("bravo").engine.preview?.(placement);
  expect(foreseen(actions ?? [])).toEqual({ web: "gap" });
});
