// Parses and prints the conditions of placement rules, such as `not defined pingd or pingd < 1`. `not` binds more tightly than `and`, and `and` than `or`.
import type { NodeCondition } from "@systole/core/ports";

/** @limit Configuration: Characters of a condition. */
export const MAX_CONDITION_CHARACTERS = 4096;
const MAX_DEPTH = 32;
const COMPARISONS = ["=", "!=", "<", "<=", ">", ">="] as const;
const TYPES = ["text", "integer", "version"] as const;
const KEYWORDS = new Set(["and", "or", "not", "defined", "as"]);
const TOKEN = /"[^"]*"|'[^']*'|[!<>=]+|[^\s()"'!<>=]+|\S/g;
const PLAIN_WORD = /^[^\s()"'!<>=]+$/;

function isPlain(word: string): boolean {
  return PLAIN_WORD.test(word) && !KEYWORDS.has(word);
}

function quoted(word: string): string {
  return isPlain(word) ? word : word.includes("'") ? `"${word}"` : `'${word}'`;
}

export function conditionText(condition: NodeCondition): string {
  const term = (one: NodeCondition): string =>
    one.kind === "and" || one.kind === "or" ? `(${conditionText(one)})` : conditionText(one);
  switch (condition.kind) {
    case "and":
    case "or":
      return condition.of.map(term).join(` ${condition.kind} `);
    case "not":
      return `not ${term(condition.of)}`;
    case "defined":
      return `defined ${quoted(condition.attribute)}`;
    default: {
      const { attribute, kind, value, as } = condition;
      return `${quoted(attribute)} ${kind} ${quoted(value)}${as === undefined ? "" : ` as ${as}`}`;
    }
  }
}

/** A string says what is wrong. */
export function parseCondition(text: string): NodeCondition | string {
  const parser = new Parser(text.match(TOKEN) ?? []);
  const condition = parser.list("or", 0);
  if (parser.tokens.length > 0) parser.expected("`and` or `or`");
  return parser.problem ?? condition;
}

class Parser {
  /** The first problem. No token is left after it. */
  problem: string | undefined;

  constructor(readonly tokens: string[]) {}

  list(kind: "and" | "or", depth: number): NodeCondition {
    const next = (): NodeCondition => (kind === "or" ? this.list("and", depth) : this.term(depth));
    const first = next();
    const of = [first];
    while (this.take([kind])) of.push(next());
    return of.length === 1 ? first : { kind, of };
  }

  expected(what: string): undefined {
    const [found] = this.tokens.splice(0);
    this.problem ??= `${what} is expected ${found === undefined ? "at the end" : `in place of ${found}`}`;
    return undefined;
  }

  private term(depth: number): NodeCondition {
    if (depth > MAX_DEPTH) this.expected("less nesting");
    if (this.take(["not"])) return { kind: "not", of: this.term(depth + 1) };
    if (this.take(["defined"])) return { kind: "defined", attribute: this.word("an attribute") };
    if (this.take(["("])) {
      const inner = this.list("or", depth + 1);
      if (!this.take([")"])) this.expected("`)`");
      return inner;
    }
    const attribute = this.word("an attribute");
    const kind = this.take(COMPARISONS) ?? this.expected(`one of ${COMPARISONS.join(" ")}`) ?? "=";
    const value = this.word("a value");
    const as = this.take(["as"]) && (this.take(TYPES) ?? this.expected(`one of ${TYPES.join(", ")}`));
    return { kind, attribute, value, ...(as && { as }) };
  }

  private take<Token extends string>(tokens: readonly Token[]): Token | undefined {
    const found = tokens.find((one) => one === this.tokens[0]);
    if (found !== undefined) this.tokens.shift();
    return found;
  }

  private word(what: string): string {
    const [token = ""] = this.tokens;
    const isQuoted = /^["']./s.test(token);
    if (!isQuoted && !isPlain(token)) return this.expected(what) ?? "";
    this.tokens.shift();
    return isQuoted ? token.slice(1, -1) : token;
  }
}
