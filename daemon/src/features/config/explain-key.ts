// `systole config explain KEY`: shows what a key of systole.yaml means, from the schema that checks the file.
import { advised } from "@systole/core/command-lines";
import { nearestWord } from "@systole/sdk";
import * as v from "valibot";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Installation } from "../../kit/machine.js";
import type { Schema } from "../../kit/schemas.js";
import { paint, WIDTH, wrappedText, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import {
  adviceForKey,
  alternativesOf,
  childrenOf,
  OWN_NAMES,
} from "../../node/config/systole-yaml/schema-keys.js";
import { systoleYamlSchema } from "../../node/config/systole-yaml/schema.js";
import { DEFAULT_PRESET, writtenDuration, PRESETS, timesInOrder } from "../../node/config/timings.js";

const NAME_WIDTH = 22;

/** Returns the exit code: 1 when there is no such key. */
export function explainKey(
  installation: Installation,
  dotted: string,
  json: boolean,
  { out, err }: Terminal,
): number {
  const found = findKey(installation, dotted);
  if (!found.ok) {
    const where = found.known === "" ? "systole.yaml" : found.known;
    const nearest = [...(found.known === "" ? [] : [found.known]), found.nearest].join(".");
    const ifMisspelt = found.nearest === undefined ? "" : `; did you mean "${nearest}"?`;
    const advice = adviceForKey(installation, dotted.split("."), ifMisspelt);
    err.write(`systole: there is no key "${dotted.split(".").at(-1) ?? ""}" in ${where}${advice}\n`);
    if (advice === "")
      err.write(`systole: ${advised`systole config explain ${found.known}`} lists the possible keys\n`);
    return EXIT_CODES.error;
  }
  out.write(json ? jsonText(found.key) : page(installation, found.key, out));
  return EXIT_CODES.ok;
}

function page(installation: Installation, key: SchemaKey, out: Output): string {
  const head = key.path === "" ? "systole.yaml" : key.path;
  const row = (name: string, value: string): string =>
    wrappedText(value, "           ").replace(/^ {11}/, `  ${paint(out, "dim", name.padEnd(8))} `);
  const exampleRow = (example: string): string => `  ${paint(out, "dim", "example ")} ${example}\n`;
  const rows = [
    row("type", key.type),
    key.default === undefined ? "" : row("default", key.default),
    key.example === undefined ? "" : exampleRow(key.example),
  ];
  const below = key.below.map((name) => belowLine(installation, key.path, name)).join("");
  return [
    `${paint(out, "bold", head)}\n`,
    wrappedText(key.description, "  "),
    ...rows,
    below === "" ? "" : `\n  Keys below it:\n${below}`,
    key.path === "preset" ? presetTable() : "",
  ].join("");
}

function belowLine(installation: Installation, path: string, name: string): string {
  const found = findKey(installation, [...(path === "" ? [] : [path]), name].join("."));
  const text = found.ok && found.key.path !== path ? found.key.description : "";
  const [first = ""] = text.split(/[:;.](?= |$)|, e\.g\./);
  const room = WIDTH - NAME_WIDTH - 6;
  const short = first.length <= room ? first : `${first.slice(0, first.lastIndexOf(" ", room - 2))} …`;
  return `    ${name.padEnd(NAME_WIDTH)} ${/^[A-Z]+$/.test(name) ? "a name that you choose" : short}\n`;
}

function presetTable(): string {
  const rows = Object.entries(PRESETS).map(([name, preset]) => {
    const cells = timesInOrder(preset).map((ms) => writtenDuration(ms).padStart(11));
    const mark = name === DEFAULT_PRESET ? "*" : " ";
    return `  ${name.padEnd(9)}${mark}${cells.join("")}\n${wrappedText(preset.reason, "      ")}`;
  });
  const head = ["keepalive", "warntime", "deadtime", "initdead", "retransmit"].map((word) =>
    word.padStart(11),
  );
  return `\n  ${"PRESET".padEnd(10)}${head.join("")}\n${rows.join("")}  * the default; keys under \`timings\` override single values\n`;
}

// Reading the schema: the type of a key in words, its description, and the keys below it.

interface SchemaKey {
  /** Dotted, as `groups.NAME.prefer`; capitals stand for a name that the user chooses. */
  readonly path: string;
  readonly type: string;
  readonly description: string;
  /** The default and an example, from the description. */
  readonly default: string | undefined;
  readonly example: string | undefined;
  /** The names of the keys below it. */
  readonly below: readonly string[];
}

type FoundKey =
  | { readonly ok: true; readonly key: SchemaKey; readonly schema: Schema }
  | { readonly ok: false; readonly known: string; readonly nearest: string | undefined };

/** `dotted` is the path of a key without list indexes: `media.unicast.port`, `nodes.alpha.address`. */
export function findKey(installation: Installation, dotted: string): FoundKey {
  let at: Schema = systoleYamlSchema(installation);
  let description = "The configuration of a cluster.";
  const path: string[] = [];
  for (const step of dotted === "" ? [] : dotted.split(".")) {
    const children = childrenOf(at);
    const known = children.get(step) ?? children.get("*");
    if (known === undefined)
      return { ok: false, known: path.join("."), nearest: nearestWord(step, namesOf(children)) };
    path.push(children.has(step) ? step : (OWN_NAMES[path.at(-1) ?? ""] ?? "NAME"));
    description = described(known) ?? description;
    at = known;
  }
  return { ok: true, key: keyAt(path, at, description), schema: at };
}

function keyAt(path: readonly string[], schema: Schema, description: string): SchemaKey {
  const children = childrenOf(schema);
  const own = OWN_NAMES[path.at(-1) ?? ""] ?? "NAME";
  const below = [...children.keys()].map((name) => (name === "*" ? own : name));
  return {
    path: path.join("."),
    type: typeOf(schema),
    description,
    default: defaultIn(description),
    example: exampleIn(description, path.at(-1) ?? ""),
    below,
  };
}

function defaultIn(description: string): string | undefined {
  return (
    /default:? `([^`]+)`/i.exec(description)?.[1] ??
    /`([^`]+)` \((?:the )?default\)/.exec(description)?.[1] ??
    /`([^`]+)`, which is the default/.exec(description)?.[1]
  );
}

/** The example in a description: the first code span after `e.g.`, else after a colon or comma, else the first of all. */
function exampleIn(description: string, name: string): string | undefined {
  const [, value] =
    /e\.g\. `([^`]+)`/.exec(description) ??
    /[:,] `([^`]+)`/.exec(description) ??
    /`([^`]+)`/.exec(description) ??
    [];
  if (value === undefined || name === "") return undefined;
  if (/^[A-Z]+$/.test(name)) return value;
  return /^[\w-]+: /.test(value) ? `${name}: { ${value} }` : `${name}: ${value}`;
}

function described(schema: Schema): string | undefined {
  return v.getDescription(schema) ?? (schema.wrapped && described(schema.wrapped));
}

function namesOf(children: ReadonlyMap<string, Schema>): readonly string[] {
  return [...children.keys()].filter((name) => name !== "*");
}

const TYPES: Readonly<Record<string, string>> = {
  strict_tuple: "list of two names",
  strict_object: "keys",
  record: "keys",
  number: "whole number",
  boolean: "true | false",
  unknown: "anything",
};

function typeOf(schema: Schema): string {
  const { type, wrapped, item, options, literal } = schema;
  if (wrapped !== undefined) return typeOf(wrapped);
  if (item !== undefined) return listOf(typeOf(item));
  if (type === "union") return [...new Set(alternativesOf(schema).map(typeOf))].join(" | ");
  if (type === "picklist" || type === "literal") return (options ?? [literal]).join(" | ");
  // Times are strings that the schema converts to milliseconds.
  return TYPES[type] ?? (v.safeParse(schema, "10s").output === 10_000 ? "time" : "text");
}

function listOf(type: string): string {
  return type === "keys" ? "list, each with keys" : `list of ${type.includes(" | ") ? `(${type})` : type}`;
}
