// The public surface of this checkout as lines of text, one thing a line: commands with their arguments and options, exit codes, programs, fields of
// `systole status --json`, keys of systole.yaml, and what the SDK and the witness export. test/released/surface.txt has those of the last release.
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { systole } from "../../../daemon/dist/testkit/command-line.js";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

const json = (path: string): unknown => JSON.parse(readFileSync(join(ROOT, path), "utf8"));

export async function surface(): Promise<ReadonlySet<string>> {
  const programs = readdirSync(join(ROOT, "bin"), { recursive: true, encoding: "utf8" });
  return new Set([
    ...(await commandLines([])),
    ...exitCodes(await helpOf([])),
    ...programs.map((name) => `program bin/${name}`),
    ...schemaLines("status", json("daemon/status.schema.json") as Schema),
    ...schemaLines("yaml", json("daemon/systole.schema.json") as Schema),
    ...exportLines(),
  ]);
}

async function helpOf(path: readonly string[]): Promise<string> {
  const { out, err } = await systole(...(path.length === 0 ? ["help", "--all"] : [...path, "--help"]));
  return out + err;
}

/** The lines of a command and of those below it. */
async function commandLines(path: readonly string[]): Promise<readonly string[]> {
  const text = await helpOf(path);
  const name = ["systole", ...path].join(" ");
  const usage = /^Usage: (.*)$/m.exec(text)?.[1];
  // heartbeat's commands print a help of their own.
  if (usage === undefined) return [`cli ${name} (no usage)`];
  // A command loses nothing when it gets optional subcommands.
  const lines = [`cli ${usage}`, `cli ${usage.replace(/ \[command]$/, "")}`];
  const below: string[] = [];
  let part = "";
  for (const line of text.split("\n")) {
    const head = /^([A-Z][a-z]+):\s*$/.exec(line)?.[1];
    if (head !== undefined) part = head;
    else if (/^\S/.test(line)) part = "";
    const entry = /^ {2}(\S.*?)(?: {2,}.*)?$/.exec(line)?.[1];
    if (entry === undefined) continue;
    if (part === "Commands") below.push(entry.split(/[ |]/)[0] ?? "");
    else if (part === "Options") lines.push(`cli ${name} option ${entry}`);
    else if (part === "Arguments") lines.push(`cli ${name} argument ${entry}`);
  }
  const oneLine = text.replaceAll(/\s+/g, " ");
  const choices = [...oneLine.matchAll(/\(choices: ([^)]*?)(?:, default: [^)]*)?\)/g)].map(
    ([, values]) => `cli ${name} choices ${values}`,
  );
  const further = await Promise.all(below.map((command) => commandLines([...path, command])));
  return [...lines, ...choices, ...further.flat()];
}

function exitCodes(help: string): readonly string[] {
  const codes = /Exit codes:([\s\S]*?)(?:\n\n|$)/.exec(help)?.[1] ?? "";
  return codes
    .replaceAll(/\s+/g, " ")
    .split("·")
    .map((code) => `exit ${code.trim()}`);
}

interface Schema extends Readonly<Record<string, unknown>> {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema | readonly Schema[];
  readonly prefixItems?: readonly Schema[];
}

const FACETS = ["minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "pattern", "default"];
const MAX_DEPTH = 24;

/** Each key by its path; `*` stands for any name, `[]` for an item of a list. */
function schemaLines(kind: string, whole: Schema): readonly string[] {
  const lines = [`${kind} $id ${String(whole.$id)}`];
  const walk = (node: unknown, at: string, depth: number, seen: readonly string[]): void => {
    if (typeof node !== "object" || node === null || depth > MAX_DEPTH) return;
    const schema = node as Schema;
    if (schema.$ref !== undefined) {
      if (seen.includes(schema.$ref)) return void lines.push(`${kind} ${at} as ${schema.$ref}`);
      walk(referred(whole, schema.$ref), at, depth + 1, [...seen, schema.$ref]);
    }
    const below = (name: string): string => (at === "" ? name : `${at}.${name}`);
    if (at !== "" && schema.type !== undefined)
      lines.push(`${kind} ${at} type ${[schema.type].flat().join("|")}`);
    const values = schema.enum ?? (schema.const === undefined ? [] : [schema.const]);
    lines.push(...values.map((value) => `${kind} ${at} value ${JSON.stringify(value)}`));
    lines.push(...(schema.required ?? []).map((name) => `${kind} ${below(name)} required`));
    for (const facet of FACETS) {
      const value = schema[facet];
      if (value !== undefined && Math.abs(Number(value)) !== Number.MAX_SAFE_INTEGER)
        lines.push(`${kind} ${at} ${facet} ${JSON.stringify(value)}`);
    }
    for (const [name, value] of Object.entries(schema.properties ?? {})) {
      lines.push(`${kind} ${below(name)}`);
      walk(value, below(name), depth + 1, seen);
    }
    walk(schema.additionalProperties, below("*"), depth + 1, seen);
    const items = [schema.items ?? [], schema.prefixItems ?? []].flat();
    for (const item of items) walk(item, `${at}[]`, depth + 1, seen);
    for (const key of ["anyOf", "oneOf", "allOf"])
      for (const one of (schema[key] ?? []) as readonly unknown[]) walk(one, at, depth + 1, seen);
  };
  walk(whole, "", 0, []);
  return lines;
}

function referred(whole: Schema, reference: string): unknown {
  const names = reference.replace(/^#\/?/, "").split("/").filter(Boolean);
  return names.reduce<unknown>((from, name) => (from as Schema | undefined)?.[name], whole);
}

interface Manifest {
  readonly name: string;
  readonly exports?: Readonly<Record<string, string | { readonly types?: string }>>;
}

/** The entry points of the promised packages, and the names that these export, as the compiler sees the published declarations. */
function exportLines(): readonly string[] {
  const entries = ["sdk", "witness"]
    .map((place) => ({ place, manifest: json(`${place}/package.json`) as Manifest }))
    .flatMap(({ place, manifest }) =>
      Object.entries(manifest.exports ?? {}).map(([entry, target]) => ({
        id: manifest.name + entry.slice(1),
        file: typeof target === "object" && target.types ? resolve(ROOT, place, target.types) : undefined,
      })),
    );
  const files = entries.flatMap(({ file }) => file ?? []);
  const program = ts.createProgram(files, {
    module: ts.ModuleKind.NodeNext,
    moduleResolution: ts.ModuleResolutionKind.NodeNext,
    // Only names are needed.
    noLib: true,
    types: [],
  });
  return entries.flatMap(({ id, file }) => [
    `package ${id}`,
    ...(file === undefined ? [] : exportsOf(program, file).map((name) => `export ${id} ${name}`)),
  ]);
}

function exportsOf(program: ts.Program, file: string): readonly string[] {
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) return ["(nothing)"];
  return checker.getExportsOfModule(module).map((symbol) => {
    const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    return `${symbol.name} ${target.flags & ts.SymbolFlags.Value ? "value" : "type"}`;
  });
}

const UPPER_BOUNDS = ["maximum", "maxLength", "maxItems"];
const LOWER_BOUNDS = ["minimum", "minLength", "minItems"];

/**
 * What the released surface has and today's lacks, and what today's asks for and the released one did not. A further choice, and a wider bound, pattern or type of a key, are no loss.
 */
export function lost(released: ReadonlySet<string>, today: ReadonlySet<string>): readonly string[] {
  const lines = [...today];
  const isWider = (line: string): boolean => {
    const [, command, choices] = /^(cli .* choices )(.*)$/.exec(line) ?? [];
    if (command !== undefined)
      return lines.some(
        (one) => one.startsWith(command) && choices?.split(", ").every((choice) => one.includes(choice)),
      );
    // A pattern whose last group has further alternatives.
    const [, head, units] = /^(yaml .* pattern .*\()([\w|]+)\)\$"$/.exec(line) ?? [];
    if (head !== undefined) {
      const now = lines
        .find((one) => one.startsWith(head))
        ?.slice(head.length, -')$"'.length)
        .split("|");
      return units?.split("|").every((unit) => now?.includes(unit)) === true;
    }
    const [, typed] = /^(yaml .*) type \S+$/.exec(line) ?? [];
    if (typed !== undefined)
      return typesOf(typed, [line]).every((type) => typesOf(typed, lines).includes(type));
    const [, key = "", facet = "", value = ""] = /^(yaml .*) (\w+) (-?[\d.]+)$/.exec(line) ?? [];
    if (![...UPPER_BOUNDS, ...LOWER_BOUNDS].includes(facet)) return false;
    const now = lines
      .filter((one) => one.startsWith(`${key} ${facet} `))
      .map((one) => Number(one.split(" ").at(-1)));
    return now.every((bound) =>
      UPPER_BOUNDS.includes(facet) ? bound >= Number(value) : bound <= Number(value),
    );
  };
  const isFreer = (line: string): boolean => /^yaml .* required$/.test(line);
  const isDemand = (line: string): boolean => {
    const parent = /^(yaml .*)\.\S* required$/.exec(line)?.[1];
    // A mapping that is a new form of a value demands nothing of the old forms.
    const types = typesOf(parent ?? "", [...released]);
    if (types.length > 0 && !types.includes("object")) return false;
    const existed = (one: string): boolean => one === parent || one.startsWith(`${parent} `);
    return isFreer(line) && !released.has(line) && (parent === undefined || [...released].some(existed));
  };
  const gone = [...released].filter((line) => !today.has(line) && !isWider(line) && !isFreer(line));
  return [...gone, ...lines.filter(isDemand).map((line) => `new demand: ${line}`)];
}

function typesOf(key: string, lines: readonly string[]): readonly string[] {
  const head = `${key} type `;
  return lines.flatMap((line) => (line.startsWith(head) ? line.slice(head.length).split("|") : []));
}
