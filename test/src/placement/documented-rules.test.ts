// The manual shows the plan that Systole makes for its example, and situations/README.md has the decisions of Systole.
import { readFileSync } from "node:fs";
import { contradictionsIn, place, type PlacementState } from "@systole/core/engine";
import type { PlacementConstraint, PlacementGroup, PlacementRules } from "@systole/core/ports";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { outcomeOf, textOf } from "./outcome.js";
import { rulesFor, stateFor } from "./situation.js";
import { THEMES } from "./situations/index.js";

/** The rules on the page as plain data, without the rest of a configuration file. */
interface RulesWords {
  readonly nodes: Readonly<Record<string, { readonly site?: string } | null>>;
  readonly groups: Readonly<
    Record<string, Omit<PlacementGroup, "name" | "resources"> & { readonly resources: readonly string[] }>
  >;
  readonly constraints: readonly ConstraintWords[];
}

interface ConstraintWords {
  readonly together?: readonly [string, string];
  readonly apart?: readonly [string, string];
  readonly start?: string;
  readonly after?: string;
  readonly score?: number;
}

function rulesFromWords({ nodes, groups, constraints }: RulesWords): PlacementRules {
  return {
    nodes: Object.entries(nodes).map(([name, words]) => ({ name, weight: 1, attributes: {}, ...words })),
    groups: Object.entries(groups).map(([name, words]) => ({
      ...words,
      name,
      resources: words.resources.map((resource) => ({ name: resource })),
    })),
    constraints: constraints.map(constraintFrom),
  };
}

function constraintFrom({ together, apart, start, after, score }: ConstraintWords): PlacementConstraint {
  const worth = score === undefined ? {} : { score };
  if (together !== undefined) return { kind: "together", names: together, ...worth };
  if (apart !== undefined) return { kind: "apart", names: apart, ...worth };
  if (start === undefined || after === undefined)
    throw new Error("a constraint is together, apart, or start and after");
  return { kind: "start-after", start, after, ...worth };
}

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

function block(page: string, language: string): string {
  const found = new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(read(`../../../docs/${page}`))?.[1];
  if (found === undefined) throw new Error(`docs/${page} has no block of ${language}`);
  return found;
}

const example = parse(block("reference/placement.md", "yaml")) as RulesWords;
const rules = rulesFromWords(example);
const nodes = Object.keys(example.nodes);
const running = [
  ...[
    ["db", "alpha"],
    ["web", "bravo"],
    ["mail", "charlie"],
  ].map(([group = "", node = ""]) => ({ group, node, instance: 0 })),
  ...nodes.map((node, instance) => ({ group: "exporter", node, instance })),
].map((one) => ({ ...one, role: "started" as const }));
const state: PlacementState = {
  nowMs: 0,
  quorum: true,
  nodes: nodes.map((name) => ({ name, standing: name === "alpha" ? "unclean" : "online" })),
  running,
  failures: [],
  wishes: [],
  promotion: [],
  maintenance: [],
};

it("shows the plan that Systole makes for its example", () => {
  expect(contradictionsIn(rules)).toEqual([]);
  const lines = place(rules, state).actions.map(
    ({ id, after, why }) => `${id}${after.length === 0 ? "" : `   after: ${after.join(", ")}`}\n    ${why}`,
  );
  expect(block("internals/engine-rules.md", "text").trimEnd().split("\n")).toEqual(
    lines.join("\n").split("\n"),
  );
});

it("lists the situations of each theme in order, with the decisions of Systole", () => {
  const rows = THEMES.flatMap(({ title, situations }) => [
    `## ${title}`,
    ...situations.map((one) => {
      const placed = rulesFor(one);
      return `${one.title} | ${textOf(outcomeOf(place(placed, stateFor(one)), placed.groups))} | ${one.differs ?? one.freer ?? ""}`;
    }),
  ]);
  const printed = read("situations/README.md")
    .split("\n")
    .filter((line) => line.startsWith("## ") || /^\| (?!situation |-)/.test(line))
    .map((line) => {
      if (line.startsWith("##")) return line;
      const [title, theirs, ours, why = ""] = line
        .replaceAll(String.raw`\*`, "*")
        .replace(/^\| | ?\|$/g, "")
        .replace(/ \|$/, "")
        .split(" | ");
      return `${title} | ${ours === "the same" ? theirs : ours} | ${why}`;
    });
  expect(printed).toEqual(rows);
});
