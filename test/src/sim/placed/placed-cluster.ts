// Simulated clusters with placement rules, in a short notation.
import type {
  GroupSpec,
  PlacementConstraint,
  PlacementGroup,
  PlacementRules,
  QuorumAnswer,
  QuorumQuestion,
} from "@systole/core/ports";
import { SimulatedCluster, type SimOptions } from "../simulated-cluster.js";

export const FIVE = ["alpha", "bravo", "charlie", "delta", "echo"] as const;

interface PlacedOptions extends Omit<SimOptions, "placement" | "groups" | "nodes"> {
  readonly nodes?: readonly string[];
  /** Default: each group has one resource with its own name. */
  readonly groups: readonly (Omit<PlacementGroup, "resources"> &
    Partial<Pick<PlacementGroup, "resources">>)[];
  readonly constraints?: readonly PlacementConstraint[];
  readonly sites?: Readonly<Record<string, string>>;
  /** The interval of monitors. Absent: the engine's default. */
  readonly monitorEveryMs?: number;
}

type Configuration = Pick<PlacedOptions, "nodes" | "groups" | "constraints" | "sites" | "monitorEveryMs">;

export function placed({
  nodes = FIVE,
  groups,
  constraints,
  sites,
  monitorEveryMs,
  ...options
}: PlacedOptions): SimulatedCluster {
  const configuration = {
    nodes: nodes.filter((name) => name !== options.arbiter),
    groups,
    ...(constraints !== undefined && { constraints }),
    ...(sites !== undefined && { sites }),
    ...(monitorEveryMs !== undefined && { monitorEveryMs }),
  };
  return new SimulatedCluster({
    isolation: "release",
    quorum: majority,
    ...(!("quorum" in options) && { voting: {} }),
    ...options,
    nodes,
    ...configured(configuration),
  });
}

/** Gives every running node the new configuration at once. `former`: see `Reconfigured`. */
export function reconfigure(
  cluster: SimulatedCluster,
  configuration: Configuration,
  former: Readonly<Record<string, string>> = {},
): void {
  for (const node of cluster.nodes.values())
    if (node.alive)
      cluster.offer(node, {
        kind: "reconfigured",
        ...configured({ nodes: cluster.names, ...configuration }),
        former,
      });
}

export function configured({
  nodes = FIVE,
  groups,
  constraints = [],
  sites = {},
  monitorEveryMs,
}: Configuration): {
  readonly groups: readonly GroupSpec[];
  readonly placement: PlacementRules;
} {
  const placement: PlacementRules = {
    nodes: nodes.map((name) => {
      const site = sites[name];
      return { name, weight: 1, attributes: {}, ...(site !== undefined && { site }) };
    }),
    groups: groups.map(({ resources = undefined, ...group }) => ({
      ...group,
      resources: resources ?? [{ name: group.name }],
    })),
    constraints,
  };
  const specs = placement.groups.map(({ name, resources, promotable }): GroupSpec => ({
    key: name,
    home: nodes[0] ?? "",
    resources: resources.map((one) => ({
      name: one.name,
      agent: "dummy",
      canPromote: promotable !== undefined,
      rules: { ...one.rules, ...(monitorEveryMs !== undefined && { monitorEveryMs }) },
    })),
  }));
  return { groups: specs, placement };
}

export function majority({ nodes, alive }: QuorumQuestion): QuorumAnswer {
  return alive.length * 2 > nodes.length ? { kind: "granted" } : { kind: "denied" };
}

/** A cluster in which all nodes run and are stable. */
export function booted(options: PlacedOptions): SimulatedCluster {
  const cluster = placed(options);
  for (const name of options.nodes ?? FIVE) cluster.start(name);
  cluster.until(() => cluster.stable(), 5000, "all nodes are up and stable");
  return cluster;
}

/** The nodes that run each resource. */
export function whereabouts(
  cluster: SimulatedCluster,
  ...resources: readonly string[]
): Record<string, string> {
  return Object.fromEntries(resources.map((name) => [name, cluster.holders(name).join(" ")]));
}
