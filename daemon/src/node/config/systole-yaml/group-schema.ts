// Schema of the groups in systole.yaml: `groups`, and `constraints` between them.
import { MUST_SCORE } from "@systole/core/ports";
import { z } from "zod";
import { MAX_GROUPS, MAX_NODES, MAX_RESOURCES_OF_GROUP } from "../cluster-settings.js";
import { MAX_CONDITION_CHARACTERS, parseCondition } from "./node-condition.js";
import { duration, LIST, mapping, MAPPING, NAME } from "./schema-parts.js";

const MAX_SCORE = MUST_SCORE;
const MAX_CONSTRAINTS = 2000;
const MAX_RULES = 100;
/** Limit of the nodes on which a group runs, and of its copies on each node. */
const MAX_COPIES = 100;

const NODE = "write the name of a node from `nodes`";
const Names = z
  .array(z.string(NODE).min(1, NODE), LIST)
  .max(MAX_NODES, `at most ${MAX_NODES} nodes`)
  .refine((list) => new Set(list).size === list.length, "a name is listed twice; remove one of the two");

const SCORE = `write a whole number from -${MAX_SCORE} to ${MAX_SCORE}`;
const Score = z.int(SCORE).min(-MAX_SCORE, SCORE).max(MAX_SCORE, SCORE);
const WORTH = `write a whole number from 1 to ${MAX_SCORE}, or remove the key if the constraint must hold`;
const STICKINESS = `write a whole number from 0 to ${MAX_SCORE}`;
const COUNT = `write a whole number from 1 to ${MAX_COPIES}`;
const Count = z.int(COUNT).min(1, COUNT).max(MAX_COPIES, COUNT);

const AFTER = /^after\s+(\S+)$/;
const FAILBACK = "write `auto`, `manual`, or `after` and a time, such as `after 5m`";
const delay = duration({ leastMs: 1000 });

export type FailbackYaml = "auto" | "manual" | "legacy" | { readonly afterMs: number };

export const Failback = z
  .string(FAILBACK)
  .refine((text) => {
    const after = AFTER.exec(text)?.[1];
    return (
      ["auto", "manual", "legacy"].includes(text) || (after !== undefined && delay.safeParse(after).success)
    );
  }, FAILBACK)
  .transform((text): FailbackYaml => {
    const after = AFTER.exec(text)?.[1];
    if (after !== undefined) return { afterMs: delay.parse(after) };
    return text === "auto" || text === "legacy" ? text : "manual";
  });

const Clone = mapping({
  max: Count.optional().describe("Largest number of nodes that run it, e.g. `3`. Without it, all nodes."),
  "per-node": Count.optional().describe("Copies on each node, e.g. `1`, which is the default."),
});

const CONDITION = "write a condition, such as `not defined pingd or pingd < 1`";
const Condition = z
  .string(CONDITION)
  .max(MAX_CONDITION_CHARACTERS, `at most ${MAX_CONDITION_CHARACTERS} characters; split the rule`)
  .transform((text, context) => {
    const condition = parseCondition(text);
    if (typeof condition !== "string") return { condition, text };
    context.issues.push({ code: "custom", input: text, message: `${condition}; ${CONDITION}` });
    return z.NEVER;
  });
const RULE_SCORE = `${SCORE}, or the name of an attribute`;

const Rule = mapping({
  never: Condition.optional().describe(
    "Excludes the nodes that meet this condition, e.g. `not defined pingd or pingd < 1`.",
  ),
  score: z
    .union([Score, z.string(RULE_SCORE).regex(/^[^\d+-]/, RULE_SCORE)], RULE_SCORE)
    .optional()
    .describe("Score that is added to a node, e.g. `100`, or the name of the attribute that holds it."),
  if: Condition.optional().describe("Condition that a node must meet to get `score`, e.g. `disk = ssd`."),
}).refine(
  (rule) => (rule.never === undefined ? rule.score !== undefined : (rule.score ?? rule.if) === undefined),
  "write either `never: CONDITION`, or `score` with an optional `if: CONDITION`",
);
const Rules = z.array(Rule, LIST).max(MAX_RULES, `at most ${MAX_RULES} rules`).optional();

const Prefer = z
  .union(
    [Names.min(1, NODE), z.record(z.string(), Score, MAPPING)],
    "write nodes in their order, such as `[alpha, bravo]`, or with scores, such as `{ alpha: 100 }`",
  )
  .optional();

const PROMOTED = `write a whole number from 0 to ${MAX_COPIES}`;
const Promotable = mapping({
  promoted: z
    .int(PROMOTED)
    .min(0, PROMOTED)
    .max(MAX_COPIES, PROMOTED)
    .optional()
    .describe("Number of copies that are promoted, e.g. `1`, which is the default."),
  "per-node": Count.optional().describe("Promoted copies on one node, e.g. `1`, which is the default."),
  prefer: Prefer.describe(
    "Nodes that should have a promoted copy, e.g. `{ alpha: 100 }`. It does not change where copies run.",
  ),
  never: Names.optional().describe("Nodes whose copies run, but must not be promoted, e.g. `[charlie]`."),
  rules: Rules.describe(
    "Rules about attributes that count only for the promotion, e.g. `[{ never: pingd < 1 }]`.",
  ),
});

const HEALTH = `${SCORE}, or \`never\``;
const HealthScore = z.union([Score, z.literal("never").transform(() => -MAX_SCORE)], HEALTH).optional();

export const Health = mapping({
  red: HealthScore.describe("Score of an attribute that is `red`. Default `never`."),
  yellow: HealthScore.describe("Score of an attribute that is `yellow`, e.g. `-100`. Default 0."),
  green: HealthScore.describe("Score of an attribute that is `green`, e.g. `10`. Default 0."),
  base: Score.optional().describe("Score that every node begins with, e.g. `100`. Default 0."),
});

const Group = mapping({
  resources: z
    .array(z.string(NAME).min(1, NAME), LIST)
    .min(1, "name at least one resource")
    .max(MAX_RESOURCES_OF_GROUP, `at most ${MAX_RESOURCES_OF_GROUP} resources in a group; split it`)
    .describe(
      "Resources of the group, in the order in which they start, e.g. `[192.0.2.10/24/eth0, nginx]`. Each is a name from `resources`, or a resource as written in haresources.",
    ),
  prefer: Prefer.describe(
    "Nodes that should run the group: in their order, `[alpha, bravo]`, or with scores, `{ alpha: 100, bravo: 50 }`. Without it, the first node of `nodes`.",
  ),
  never: Names.optional().describe("Nodes that must not run the group, e.g. `[charlie]`."),
  rules: Rules.describe(
    "Scores and exclusions by the attributes of nodes, e.g. `[{ never: not defined pingd or pingd < 1 }]`.",
  ),
  "ignore-health": z
    .boolean("write true or false")
    .optional()
    .describe(
      "`true`: `defaults.health` does not count for this group, as for the one that measures the health.",
    ),
  stickiness: z
    .int(STICKINESS)
    .min(0, STICKINESS)
    .max(MAX_SCORE, STICKINESS)
    .optional()
    .describe(
      "Score for staying on the present node, for each resource of the group, e.g. `100`. Default `1`.",
    ),
  failback: Failback.optional().describe(
    "What the group does when its preferred node is back. `auto`: it returns. `manual`: it stays until an operator moves it. `after 5m`: it returns after that time.",
  ),
  clone: Clone.optional().describe("Runs a copy of the group on each of several nodes: `{ max: 3 }`."),
  promotable: Promotable.optional().describe(
    "Runs copies of the group on several nodes, and promotes some of them: `{ promoted: 1 }`.",
  ),
});

const WHAT = "write the name of a group, or of a resource that is in no group";
const Pair = z.tuple(
  [z.string(WHAT).min(1, WHAT), z.string(WHAT).min(1, WHAT)],
  "write two names, such as `[web, data]`",
);
const score = z
  .int(WORTH)
  .min(1, WORTH)
  .max(MAX_SCORE, WORTH)
  .optional()
  .describe(
    "Weight of the constraint against other scores, e.g. `100`. Without it, the constraint must hold.",
  );
const by = z
  .string("write `site`, or the name of an attribute")
  .min(1, "write `site`, or the name of an attribute")
  .optional()
  .describe("Compares the `site` or an attribute of the nodes instead of the nodes themselves.");
const role = z
  .enum(["promoted", "unpromoted"], "write promoted, unpromoted, or nothing")
  .optional()
  .describe(
    "Counts only the nodes on which the first group, or the one of `after`, is `promoted`, or `unpromoted`.",
  );

const Constraint = mapping({
  together: Pair.optional().describe("Places the second group on the node of the first: `[data, web]`."),
  apart: Pair.optional().describe("Places two groups on different nodes: `[web, batch]`."),
  start: z
    .string(WHAT)
    .min(1, WHAT)
    .optional()
    .describe("Group that starts when the one of `after` runs: `web`."),
  after: z.string(WHAT).min(1, WHAT).optional().describe("Group that must run first: `data`."),
  score,
  by,
  role,
  for: z
    .enum(["promotion"], "write promotion, or nothing")
    .optional()
    .describe("`promotion`: restricts only the promotion of the second group, or of the one of `start`."),
  copies: Count.optional().describe(
    "Copies of `after` that must run, on any nodes, e.g. `2`. Without it, each copy of a clone needs the copy on its own node.",
  ),
  "one-of": z
    .string("write a word")
    .min(1, "write a word")
    .optional()
    .describe(
      "A label, e.g. `uplinks`. Of the constraints with the same `start` and label, one must be met.",
    ),
})
  .refine(
    (one) =>
      one.start === undefined ? (one.copies ?? one["one-of"]) === undefined : one.role !== "unpromoted",
    "`copies` and `one-of` go with `start`, and `role: unpromoted` with `together` or `apart`; delete the key",
  )
  .refine(
    ({ together, apart, start, after }) =>
      [together, apart, start].filter((one) => one !== undefined).length === 1 &&
      (start === undefined) === (after === undefined),
    "write one of `together: [a, b]`, `apart: [a, b]`, or `start: b` with `after: a`",
  );

export const placementKeys = {
  groups: z
    .record(z.string().min(1), Group, MAPPING)
    .refine((all) => Object.keys(all).length <= MAX_GROUPS, `at most ${MAX_GROUPS} groups`)
    .optional()
    .describe(
      "Groups of resources that run together on one node: `web: { resources: [192.0.2.10/24/eth0, nginx], prefer: [alpha] }`. A resource in no group is a group of its own.",
    ),
  constraints: z
    .array(Constraint, LIST)
    .max(MAX_CONSTRAINTS, `at most ${MAX_CONSTRAINTS} constraints`)
    .optional()
    .describe("Rules between groups: `[{ apart: [web, batch] }]`."),
};

export type GroupYaml = z.infer<typeof Group>;
export type ConstraintYaml = z.infer<typeof Constraint>;
