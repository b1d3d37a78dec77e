// Schema of the groups in systole.yaml: `groups`, and `constraints` between them.
import { MUST_SCORE } from "@systole/core/ports";
import * as v from "valibot";
import { chosen } from "../../../kit/schemas.js";
import { MAX_GROUPS, MAX_NODES, MAX_RESOURCES_OF_GROUP } from "../cluster-settings.js";
import { MAX_CONDITION_CHARACTERS, parseCondition } from "./node-condition.js";
import {
  atMost,
  between,
  described,
  duration,
  Flag,
  list,
  mapping,
  NAME,
  names,
  oneOf,
  optional,
  table,
  text,
} from "./schema-parts.js";

const MAX_SCORE = MUST_SCORE;
/** @limit Configuration: Constraints. */
const MAX_CONSTRAINTS = 2000;
const MAX_RULES = 100;
/** Limit of the nodes on which a group runs, and of its copies on each node. */
const MAX_COPIES = 100;

const NODE = "write the name of a node from `nodes`";
const Names = names(MAX_NODES, "nodes", NODE);

const SCORE = `write a whole number from -${MAX_SCORE} to ${MAX_SCORE}`;
const Score = between(-MAX_SCORE, MAX_SCORE, SCORE);
const WORTH = `write a whole number from 1 to ${MAX_SCORE}, or remove the key if the constraint must hold`;

const Count = between(1, MAX_COPIES);

const AFTER = /^after\s+(\S+)$/;
const FAILBACK = "write `auto`, `manual`, or `after` and a time, such as `after 5m`";
const delay = duration({ leastMs: 1000 });

export type FailbackYaml = "auto" | "manual" | "legacy" | { readonly afterMs: number };

/** Undefined: the text is none of the forms. */
function parseFailback(written: string): FailbackYaml | undefined {
  if (written === "auto" || written === "manual" || written === "legacy") return written;
  const after = v.safeParse(delay, AFTER.exec(written)?.[1]);
  return after.success ? { afterMs: after.output } : undefined;
}

export const Failback = v.pipe(
  text(FAILBACK, (written) => parseFailback(written) !== undefined),
  v.transform((written) => parseFailback(written) ?? "manual"),
);

const Clone = mapping({
  max: optional(Count, "Largest number of nodes that run it, e.g. `3`. Without it, all nodes."),
  "per-node": optional(
    Count,
    "Instances on each node, e.g. `1`, which is the default. The second instance of a resource is called NAME.2, and its agent must distinguish the instances by name, as OCF agents and plugin agents can.",
  ),
});

const CONDITION = "write a condition, such as `not defined pingd or pingd < 1`";
const Condition = v.pipe(
  v.string(CONDITION),
  v.maxCodePoints(MAX_CONDITION_CHARACTERS, `at most ${MAX_CONDITION_CHARACTERS} characters; split the rule`),
  v.rawTransform(({ dataset: { value }, addIssue, NEVER }) => {
    const condition = parseCondition(value);
    if (typeof condition !== "string") return { condition, text: value };
    addIssue({ message: `${condition}; ${CONDITION}` });
    return NEVER;
  }),
);
const RULE_SCORE = `${SCORE}, or the name of an attribute`;

const Rule = v.pipe(
  mapping({
    never: optional(
      Condition,
      "Excludes the nodes that meet this condition, e.g. `not defined pingd or pingd < 1`.",
    ),
    score: optional(
      v.union([Score, text(RULE_SCORE, /^[^\d+-]/)], RULE_SCORE),
      "Score that is added to a node, e.g. `100`, or the name of the attribute that holds it.",
    ),
    if: optional(Condition, "Condition that a node must meet to get `score`, e.g. `disk = ssd`."),
  }),
  v.check(
    (rule) => (rule.never === undefined ? rule.score !== undefined : (rule.score ?? rule.if) === undefined),
    "write either `never: CONDITION`, or `score` with an optional `if: CONDITION`",
  ),
);
const Rules = list(Rule, MAX_RULES, "rules");

const Prefer = v.union(
  [v.pipe(Names, v.minLength(1, NODE)), table(Score)],
  "write nodes in their order, such as `[alpha, bravo]`, or with scores, such as `{ alpha: 100 }`",
);

const Promotable = mapping({
  promoted: optional(
    between(0, MAX_COPIES),
    "Number of instances that are promoted, e.g. `1`, which is the default.",
  ),
  "per-node": optional(Count, "Promoted instances on one node, e.g. `1`, which is the default."),
  "commit-alone": optional(
    v.boolean(),
    "Whether the primary of a database acknowledges commits while no replica follows, e.g. `true`. They are then on one disk. Without the key, it does so only in a cluster of two nodes.",
  ),
  prefer: optional(
    Prefer,
    "Nodes that should have a promoted instance, e.g. `{ alpha: 100 }`. It does not change where instances run.",
  ),
  never: optional(Names, "Nodes whose instances run, but must not be promoted, e.g. `[charlie]`."),
  rules: optional(
    Rules,
    "Rules about attributes that count only for the promotion, e.g. `[{ never: pingd < 1 }]`.",
  ),
});

const HEALTH = `${SCORE}, or \`never\``;
const HealthScore = v.union(
  [
    Score,
    v.pipe(
      v.literal("never"),
      v.transform(() => -MAX_SCORE),
    ),
  ],
  HEALTH,
);

export const Health = mapping({
  red: optional(HealthScore, "Score of an attribute that is `red`. Default `never`."),
  yellow: optional(HealthScore, "Score of an attribute that is `yellow`, e.g. `-100`. Default 0."),
  green: optional(HealthScore, "Score of an attribute that is `green`, e.g. `10`. Default 0."),
  base: optional(Score, "Score that every node begins with, e.g. `100`. Default 0."),
});

const Group = mapping({
  resources: described(
    list(text(NAME), MAX_RESOURCES_OF_GROUP, "resources in a group; split it", "name at least one resource"),
    "Resources of the group, in the order in which they start, e.g. `[192.0.2.10/24/eth0, nginx]`. Each is a name from `resources`, or a resource as written in haresources.",
  ),
  prefer: optional(
    Prefer,
    "Nodes that should run the group: in their order, `[alpha, bravo]`, or with scores, `{ alpha: 100, bravo: 50 }`. With `policy: haresources` the first is the home node of the group, by default the first of `nodes`.",
  ),
  never: optional(Names, "Nodes that must not run the group, e.g. `[charlie]`."),
  rules: optional(
    Rules,
    "Scores and exclusions by the attributes of nodes, e.g. `[{ never: not defined pingd or pingd < 1 }]`.",
  ),
  "ignore-health": optional(
    Flag,
    "`true`: `defaults.health` does not count for this group, as for the one that measures the health.",
  ),
  stickiness: optional(
    between(0, MAX_SCORE),
    "Score for staying on the current node, for each resource of the group, e.g. `100`. Default `1`.",
  ),
  failback: optional(
    Failback,
    "What the group does when its preferred node is back. `auto`: it returns. `manual`: it stays until an operator moves it. `after 5m`: it returns after that time. Without it, that of `defaults`.",
  ),
  warm: optional(
    Flag,
    "`true`: the services that may run on two nodes always run on the next node too, so that a takeover starts nothing. `false`: they do so only during a switchover. Without it, nginx and HAProxy start there when the active node becomes unreachable, unless the group has a script or unit with `handover`.",
  ),
  everywhere: optional(
    Flag,
    "`true`: the services run on every node, and only the virtual IPs move, to a node on which the services answer. See docs/reference/resources.md#services-on-every-node.",
  ),
  clone: optional(
    Clone,
    "Runs an instance of the group on each of several nodes: `{ max: 3 }`. A virtual IP can be cloned only on the interface lo.",
  ),
  promotable: optional(
    Promotable,
    "Runs instances of the group on several nodes, and promotes some of them: `{ promoted: 1 }`.",
  ),
});

const WHAT = "write the name of a group, or of a resource that is in no group";
const TWO = "write two names, such as `[web, data]`";
const Tuple = v.strictTuple([text(WHAT), text(WHAT)], TWO);
/** A wrong length is a mistake of the list, not of an entry. */
const Pair = chosen(Tuple, (value) => (Array.isArray(value) && value.length === 2 ? Tuple : v.never(TWO)));

const Constraint = v.pipe(
  mapping({
    together: optional(Pair, "Places the second group on the node of the first: `[data, web]`."),
    apart: optional(Pair, "Places two groups on different nodes: `[web, batch]`."),
    start: optional(text(WHAT), "Group that starts when the one of `after` runs: `web`."),
    after: optional(text(WHAT), "Group that must run first: `data`."),
    score: optional(
      between(1, MAX_SCORE, WORTH),
      "Weight of the constraint against other scores, e.g. `100`. Without it, the constraint must hold.",
    ),
    by: optional(
      text("write `site`, or the name of an attribute"),
      "Compares the `site` or an attribute of the nodes instead of the nodes themselves.",
    ),
    role: optional(
      oneOf(["promoted", "unpromoted"], "write promoted, unpromoted, or nothing"),
      "Counts only the nodes on which the first group, or the one of `after`, is `promoted`, or `unpromoted`.",
    ),
    for: optional(
      oneOf(["promotion"], "write promotion, or nothing"),
      "`promotion`: restricts only the promotion of the second group, or of the one of `start`.",
    ),
    copies: optional(
      Count,
      "Instances of `after` that must run, on any nodes, e.g. `2`. Without it, each instance of a clone needs the instance on its own node.",
    ),
    "one-of": optional(
      text("write a word"),
      "A label, e.g. `uplinks`. Of the constraints with the same `start` and label, one must be met.",
    ),
  }),
  v.check(
    (one) =>
      one.start === undefined ? (one.copies ?? one["one-of"]) === undefined : one.role !== "unpromoted",
    "`copies` and `one-of` go with `start`, and `role: unpromoted` with `together` or `apart`; delete the key",
  ),
  v.check(
    ({ together, apart, start, after }) =>
      [together, apart, start].filter((one) => one !== undefined).length === 1 &&
      (start === undefined) === (after === undefined),
    "write one of `together: [a, b]`, `apart: [a, b]`, or `start: b` with `after: a`",
  ),
);

export const placementKeys = {
  groups: optional(
    v.pipe(table(Group, text()), atMost(MAX_GROUPS, "groups")),
    "Groups of resources that run together on one node: `web: { resources: [192.0.2.10/24/eth0, nginx], prefer: [alpha] }`. A resource in no group is a group of its own. Beside nodes that run heartbeat, a group must have the name of its first resource.",
  ),
  constraints: optional(
    list(Constraint, MAX_CONSTRAINTS, "constraints"),
    "Rules between groups: `[{ apart: [web, batch] }]`. See docs/reference/placement.md#rules.",
  ),
};

export type GroupYaml = v.InferOutput<typeof Group>;
export type ConstraintYaml = v.InferOutput<typeof Constraint>;
