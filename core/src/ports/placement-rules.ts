// The rules of placement, which say where groups may run: plain data, the same on every node. Configuration files are converted into them.
import type { RecoveryRules } from "./resource-agent.js";

/** A score of this value or more is mandatory: no finite score can outweigh it. Its negative excludes a node, and outweighs even that. */
export const MUST_SCORE = 1_000_000;

export interface PlacementNode {
  readonly name: string;
  /** Number of votes for `quorum-majority`. A whole number, 0 or more. */
  readonly weight: number;
  /** The location, for constraints with `by: site`. */
  readonly site?: string;
  /** Further properties, for constraints with `by` and the name of an attribute. */
  readonly attributes: Readonly<Record<string, string>>;
}

export interface PlacementResource {
  /** Unique among all resources of the cluster. */
  readonly name: string;
  /** Rules that are configured for this resource. The engine's defaults apply to the others. */
  readonly rules?: Partial<Pick<RecoveryRules, "onFail" | "migrationThreshold" | "failureTimeoutMs">>;
}

/**
 * `auto`: the group moves to a preferred node as soon as its stickiness permits. `manual`: it stays until an operator moves it. `afterMs`: it moves
 * when the preferred node has been available for this time.
 */
export type PlacementFailback = "auto" | "manual" | { readonly afterMs: number };

/** A group that runs on several nodes at the same time. */
export interface CloneRules {
  /** Number of instances in the cluster, 1 or more. Absent: one for each node. */
  readonly max?: number;
  /** Number of instances on one node, 1 or more. Absent: 1. */
  readonly perNode?: number;
}

/**
 * A statement about a node. The attribute `node` is its name, and `site` its site. Two numbers are compared as numbers, other values as text
 * without regard to case, unless `as` says otherwise. Of the comparisons with an attribute that is not defined, only `!=` holds.
 */
export type NodeCondition =
  | { readonly kind: "and" | "or"; readonly of: readonly NodeCondition[] }
  | { readonly kind: "not"; readonly of: NodeCondition }
  | { readonly kind: "defined"; readonly attribute: string }
  | {
      readonly kind: "=" | "!=" | "<" | "<=" | ">" | ">=";
      readonly attribute: string;
      readonly value: string;
      readonly as?: "text" | "integer" | "version";
    };

/** Adds a score to each node that meets a condition. It is evaluated again whenever an attribute changes. */
export interface AttributeRule {
  /** A number, or the name of the attribute that holds it. A node without such a number gets 0. */
  readonly score: number | string;
  /** Absent: every node. */
  readonly condition?: NodeCondition;
  /** The condition as it was written, for reasons. */
  readonly text?: string;
}

/** The nodes on which a group should run, or be promoted. */
export interface NodePreferences {
  /**
   * Preferred nodes. As a list, best node first: the last one has score 100, and each one before it 100 more. As an object, with a score for each
   * node: a whole number between minus and plus `MUST_SCORE`. All other nodes have score 0.
   */
  readonly prefer?: readonly string[] | Readonly<Record<string, number>>;
  /** Nodes that are excluded. */
  readonly never?: readonly string[];
  readonly rules?: readonly AttributeRule[];
}

/** Its preferences count for the promotion only, in addition to those of the group. */
export interface PromotionRules extends NodePreferences {
  /** Number of promoted instances in the cluster, 0 or more. */
  readonly promoted: number;
  /** Number of promoted instances on one node, 1 or more. Absent: 1. */
  readonly perNode?: number;
  /** Whether the primary of a replicated resource acknowledges writes while it has no standby. Absent: only with up to two nodes. */
  readonly commitsAlone?: boolean;
}

/** The scores of the values of attributes whose names begin with `#health`. Their sum, with `base`, counts for every group. */
export type HealthScores = Readonly<Record<"red" | "yellow" | "green" | "base", number>>;

export interface PlacementGroup extends NodePreferences {
  /** Unique among groups. A resource without a group forms a group with its own name. */
  readonly name: string;
  /** In the order in which they start. At least one. */
  readonly resources: readonly PlacementResource[];
  /** The health of nodes does not count for this group. Absent: it does. */
  readonly ignoresHealth?: boolean;
  /** Score for staying on the present node, for each resource of the group. 0 or more; absent: 1. */
  readonly stickiness?: number;
  /** Absent: `auto`. */
  readonly failback?: PlacementFailback;
  /** Absent: the group runs once in the cluster. */
  readonly clone?: CloneRules;
  /** A clone with promoted instances. Without `clone`, it has one instance on each node. */
  readonly promotable?: PromotionRules;
}

/** What the constraints `together` and `apart` have in common. */
export interface Colocation {
  readonly names: readonly [first: string, second: string];
  /** A preference with this score, 1 or more. Absent: mandatory. */
  readonly score?: number;
  /** Compares the `site` of nodes, or this attribute, instead of the nodes themselves. */
  readonly by?: string;
  /** Only the instances of the first group that have this role count. */
  readonly role?: "promoted" | "unpromoted";
  /** The constraint places the promotion of the second group, and not its instances. */
  readonly forPromotion?: boolean;
}

/** A relation between two groups. The name of a resource stands for its group. */
export type PlacementConstraint =
  /** The second group is placed where the first one is. */
  | ({ readonly kind: "together" } & Colocation)
  /** The second group is placed where the first one is not. */
  | ({ readonly kind: "apart" } & Colocation)
  | {
      /** `start` starts after `after`, and stops before it. */
      readonly kind: "start-after";
      readonly start: string;
      readonly after: string;
      /** If given, only the order is enforced, when both groups start or stop anyway. Absent: `start` runs only while `after` runs. */
      readonly score?: number;
      /** `start` starts after `after` was promoted. */
      readonly role?: "promoted";
      /** The constraint orders the promotion and demotion of `start`, and not its start and stop. */
      readonly forPromotion?: boolean;
      /** So many instances of `after` are needed, on any nodes. Absent: one; between two clones, that on the same node. */
      readonly copies?: number;
      /** Of the constraints with the same `start` and this label, one must be met. Absent: this one must. */
      readonly oneOf?: string;
    };

/**
 * What the part of a cluster without quorum does. `stop`: it stops all groups. `freeze`: it keeps its groups and starts none that ran elsewhere.
 * `ignore`: it behaves as if it had quorum.
 */
export type NoQuorumPolicy = "stop" | "freeze" | "ignore";

/** The order of `nodes`, `groups` and `constraints` has no influence. */
export interface PlacementRules {
  readonly nodes: readonly PlacementNode[];
  readonly groups: readonly PlacementGroup[];
  readonly constraints: readonly PlacementConstraint[];
  /** Absent: `stop`. */
  readonly noQuorum?: NoQuorumPolicy;
  /** Absent: the health of nodes does not count. */
  readonly health?: HealthScores;
}

/** The internal name of a service that several groups use: `httpd` in the first of them, `httpd#2` in the second. */
export function nameInGroup(name: string, number: number): string {
  return number === 1 ? name : `${name}#${number}`;
}

/** The name as it is written in the configuration. */
export function writtenName(name: string): string {
  return name.replace(/#\d+$/, "");
}

/** The name of something in one of several instances of a group on a node, such as a resource: `queue`, `queue.2`. `number` is counted from 1. */
export function nameInInstance(name: string, number: number): string {
  return number === 1 ? name : `${name}.${number}`;
}
