// Parses systole.yaml: text in, checked settings and every problem with its place out. Pure, never throws.
import { didYouMean } from "@systole/sdk";
import * as v from "valibot";
import type { Installation } from "../../../kit/machine.js";
import type { Sections } from "../feature-settings.js";
import { Problems, type Problem, WHOLE_FILE, type Parsed } from "../problem.js";
import { maskedSetting } from "../secret-settings.js";
import { withEverywhere } from "./everywhere.js";
import { withOwnSettings } from "./own-settings.js";
import { type Path, valueAt, isMapping } from "./plain-settings.js";
import { readYaml, type YamlText } from "./reader.js";
import { adviceForKey } from "./schema-keys.js";
import { keysInstead } from "./schema-parts.js";
import { systoleYamlSchema, type SystoleSettings } from "./schema.js";

export type { SystoleSettings };

/** The settings of a file that may be the whole configuration. */
export interface SystoleFile extends SystoleSettings {
  /** The key `nodes` is present, even if it is invalid. */
  readonly namesNodes: boolean;
  /** The keys at the top that neither Systole nor `sections` has, if the file names plugins. */
  readonly unknownKeys?: readonly string[];
  readonly sections?: Sections;
  /** Absent: there is no file, or it is not YAML. */
  readonly yaml?: Pick<YamlText, "value" | "secrets" | "maskedText">;
  /** The file with the `settings` that this node has under `overrides`. Undefined: it has none. */
  readonly forNode?: (node: string) => Parsed<SystoleFile> | undefined;
}

export function parseSystoleYaml(
  installation: Installation,
  text: string,
  file: string,
  sections: Sections = {},
): Parsed<SystoleFile> {
  const parsed = parseText(installation, readYaml(text), file, sections);
  const pasted = parsed.problems.length === 0 ? [] : pastingProblems(text, file);
  return pasted.length === 0 ? parsed : { ...parsed, problems: pasted };
}

/** What a web page or a chat adds to a copied text. It causes other errors, which would only mislead. */
const PASTED = [
  [/^```/, "this line belongs to Markdown, not to the configuration; delete it"],
  [
    /[^\P{Zs} ]/u,
    "this is a no-break space or another special space character; replace it with an ordinary space",
  ],
] as const;

function pastingProblems(text: string, file: string): readonly Problem[] {
  const problems = new Problems(file);
  for (const [index, line] of text.split(/\r\n?|\n/).entries())
    for (const [pattern, message] of PASTED) {
      // Comments and quoted values may have any character.
      const at = (line.split(/[#"']/, 1)[0] ?? "").search(pattern);
      if (at >= 0) problems.error({ line: index + 1, column: at + 1 }, "yaml.syntax", message);
    }
  return problems.found;
}

function parseText(
  installation: Installation,
  yaml: YamlText,
  file: string,
  sections: Sections,
  value = yaml.value,
): Parsed<SystoleFile> {
  const problems = new Problems(file);
  for (const { at, message } of yaml.errors) problems.error(at, "yaml.syntax", message);
  if (yaml.value === undefined) {
    const namesNodes = /^nodes[ \t]*:/m.test(yaml.text);
    return { value: { settings: {}, namesNodes, place: () => WHOLE_FILE }, problems: problems.found };
  }
  // A copy, because a plugin may change the options that it gets.
  const checked = v.safeParse(
    systoleYamlSchema(installation, Object.keys(sections)),
    structuredClone(value ?? {}),
  );
  const issues = [...(checked.issues ?? []), ...Object.values(sections).flatMap((one) => one.issues ?? [])];
  reportIssues(installation, issues, yaml, value, problems);
  const unknownKeys = issues
    .filter((one) => pathOf(one).length === 1 && keysInstead(one) && valueAt(yaml.value, ["plugins"]))
    .map((one) => String(pathOf(one)[0]));
  const settings = checked.success ? { resources: {}, ...checked.output } : {};
  const namesNodes = valueAt(yaml.value, ["nodes"]) !== undefined;
  const place: SystoleSettings["place"] = (...path) => yaml.placeOfKey(path);
  const forNode: SystoleFile["forNode"] = (node) => {
    const own = checked.success && isMapping(value) ? withOwnSettings(value, node) : value;
    return own === value ? undefined : parseText(installation, yaml, file, sections, own);
  };
  return {
    value: {
      ...withEverywhere({ settings, place }, problems),
      namesNodes,
      yaml,
      unknownKeys,
      sections,
      forNode,
    },
    problems: problems.found,
  };
}

type Issue = v.GenericIssue;

function pathOf({ path }: Issue): Path {
  return path?.map(({ key }) => key as PropertyKey) ?? [];
}

/** Converts errors of the schema to problems with a position, which name the key, its value, and what to write instead. */
function reportIssues(
  installation: Installation,
  issues: readonly Issue[],
  yaml: YamlText,
  value: unknown,
  problems: Problems,
): void {
  const misspelt = new Set(issues.flatMap(misspeltPaths).map(named));
  for (const issue of issues.map((one) => exceededLimitIn(one) ?? one)) {
    const [path, known] = [pathOf(issue), keysInstead(issue)];
    const [parent, key] = [named(path.slice(0, -1)), String(path.at(-1))];
    if (known !== undefined) {
      const advice =
        adviceForKey(installation, path, didYouMean(key, known)) ||
        `; the keys of ${parent} are: ${known.join(", ")}`;
      problems.error(
        yaml.placeOfKey(path),
        "yaml.unknown-key",
        `there is no key "${key}" in ${parent}${advice}`,
      );
    } else if (misspelt.has(named(path))) continue;
    else if (valueAt(value, path) === undefined)
      problems.error(
        yaml.placeOfValue(path),
        "yaml.missing-key",
        `${parent} has no \`${key}\`; ${issue.message}`,
      );
    else {
      const quoted = quotedNumberIn(issue);
      const at = quoted ?? path;
      const advice =
        quoted === undefined ? issue.message : "the quotes make it a text; write the number without them";
      const message = `${named(at)} is ${shown(maskedSetting(at, valueAt(value, at)))}; ${advice}`;
      problems.error(yaml.placeOfValue(at), "yaml.invalid-value", message);
    }
  }
}

/** The advice of a union would hide that one of its forms only exceeds a limit. */
function exceededLimitIn({ path, issues }: Issue): Issue | undefined {
  const found = issues?.find(({ message }) => message.startsWith("at most "));
  return found && path && { ...found, path: [...path, ...(found.path ?? [])] };
}

/** The path of a number in quotes where the schema expects a number, as templates write it. */
function quotedNumberIn(issue: Issue, base: Path = []): Path | undefined {
  const path = [...base, ...pathOf(issue)];
  const { type, input, issues: ofUnion = [] } = issue;
  if (type === "number" && typeof input === "string" && /^-?\d+$/.test(input)) return path;
  return ofUnion.map((one) => quotedNumberIn(one, path)).find(Boolean);
}

/** Paths that are wrong only because a key is misspelt: that is reported once, at the key. */
function misspeltPaths(issue: Issue): readonly Path[] {
  const path = pathOf(issue);
  const parent = path.slice(0, -1);
  const meant = (keysInstead(issue) ?? []).filter((known) => didYouMean(String(path.at(-1)), [known]) !== "");
  return meant.length === 0 ? [] : [parent, ...meant.map((key) => [...parent, key])];
}

/** `plugins[0].use`; the file itself when the path is empty. */
function named(path: Path): string {
  const text = path
    .map((step) => (typeof step === "number" ? `[${step}]` : `.${String(step)}`))
    .join("")
    .replace(/^\./, "");
  return text === "" ? "this file" : `\`${text}\``;
}

const MAX_SHOWN_CHARACTERS = 40;

function shown(value: unknown): string {
  if (value === "***") return "not valid";
  if (value === null) return "empty";
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object") return "a mapping";
  const text = JSON.stringify(value);
  return text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}…` : text;
}
