// Reads the attributes of a node: conditions on them, scores in them, and the node's health.
import { type HealthScores, MUST_SCORE, type NodeCondition } from "../../ports/index.js";

/** All attributes of one node, by name. */
export type NodeAttributes = ReadonlyMap<string, string>;

type Comparison = Extract<NodeCondition, { readonly value: string }>;

const HEALTH = "#health";
const NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;

export function meets(condition: NodeCondition, node: string, attributes: NodeAttributes): boolean {
  const valueOf = (name: string): string | undefined => (name === "node" ? node : attributes.get(name));
  switch (condition.kind) {
    case "and":
      return condition.of.every((one) => meets(one, node, attributes));
    case "or":
      return condition.of.some((one) => meets(one, node, attributes));
    case "not":
      return !meets(condition.of, node, attributes);
    case "defined":
      return valueOf(condition.attribute) !== undefined;
    default: {
      const { kind, attribute } = condition;
      const actual = valueOf(attribute);
      if (actual === undefined) return kind === "!=";
      const sign = compare(actual, condition);
      if (kind === "!=") return sign !== 0;
      return kind.includes(sign === 0 ? "=" : sign < 0 ? "<" : ">");
    }
  }
}

function compare(actual: string, { value, as }: Comparison): number {
  if (as === "version") return compareVersions(actual, value);
  if (as !== "text" && NUMBER.test(actual) && NUMBER.test(value)) {
    const numberOf = (text: string): number => (as === "integer" ? Math.trunc(Number(text)) : Number(text));
    return signOf(numberOf(actual), numberOf(value));
  }
  return signOf(actual.toLowerCase(), value.toLowerCase());
}

function signOf<Value extends number | string>(one: Value, other: Value): number {
  return one < other ? -1 : one > other ? 1 : 0;
}

/** Compares the numbers between the dots. A missing one counts as 0. */
function compareVersions(one: string, other: string): number {
  const [left = [], right = []] = [one, other].map((text) =>
    text.split(".").map((part) => Number.parseInt(part, 10) || 0),
  );
  for (let at = 0; at < Math.max(left.length, right.length); at += 1) {
    const sign = signOf(left[at] ?? 0, right[at] ?? 0);
    if (sign !== 0) return sign;
  }
  return 0;
}

/** The score that the value of an attribute stands for: a number, an infinity, or a colour of `health`. Anything else is 0. */
export function scoreIn(value: string | undefined, health: HealthScores | undefined): number {
  const text = value?.toLowerCase() ?? "";
  if (text === "red" || text === "yellow" || text === "green") return health?.[text] ?? 0;
  if (/^[+-]?infinity$/.test(text)) return text.startsWith("-") ? -MUST_SCORE : MUST_SCORE;
  return Math.max(-MUST_SCORE, Math.min(MUST_SCORE, Number.parseInt(text, 10) || 0));
}

/** The attributes that describe the health of the node, sorted by name. */
export function healthIn(attributes: NodeAttributes): readonly (readonly [name: string, value: string])[] {
  return [...attributes].filter(([name]) => name.startsWith(HEALTH)).toSorted(([a], [b]) => signOf(a, b));
}
