// Makes docs/reference/systole-yaml-keys.md from the schema. `npm run test:unit -- keys-page --update` writes it.
import { expect, it } from "vitest";
import type { Schema } from "../../kit/schemas.js";
import { everyKey } from "../../node/config/systole-yaml/schema-keys.js";
import { PRESETS, timesInOrder, writtenDuration } from "../../node/config/timings.js";
import { machine } from "../../testkit/real-machine.js";
import { findKey } from "./explain-key.js";

/** A schema or an action in a pipe. */
interface Part {
  readonly type: string;
  readonly pipe?: readonly Part[];
  readonly wrapped?: Part;
  readonly options?: readonly Part[];
  readonly requirement?: unknown;
  readonly message?: unknown;
}

function flattened(part: Part): readonly Part[] {
  return part.pipe?.flatMap(flattened) ?? (part.wrapped ? flattened(part.wrapped) : [part]);
}

function limitsOf(schema: Part): readonly string[] {
  const parts = flattened(schema);
  const [first] = parts;
  if (first?.type === "union") return first.options?.flatMap(limitsOf) ?? [];
  const bound = (...types: readonly string[]) =>
    parts.find(({ type }) => types.includes(type))?.requirement as number | undefined;
  if (first?.type === "number")
    return bound("min_value") === undefined ? [] : [`${bound("min_value")} to ${bound("max_value")}`];
  // The bounds of a time are in its advice.
  if (bound("max_value") !== undefined)
    return parts.flatMap(({ type, message }) => {
      const advice = String(message)
        .replace("write ", "")
        .replace(/, or (`0s`).*/, " or $1");
      return type === "check" && !advice.includes("168h") ? advice : [];
    });
  const most = bound("max_length", "max_code_points", "max_entries");
  return most === undefined ? [] : [`at most ${most} ${first?.type === "string" ? "characters" : "entries"}`];
}

/** A key that stands in each of several forms of a value is not required. */
function isRequired(schema: Schema, path: string): boolean {
  return schema.type !== "optional" && !/\.key\.\w+$/.test(path);
}

const PRESET_TABLE = [
  "| preset | keepalive | warntime | deadtime | initdead | retransmit | for |",
  "|---|---|---|---|---|---|---|",
  ...Object.entries(PRESETS).map(
    ([name, one]) =>
      `| \`${name}\` | ${timesInOrder(one).map(writtenDuration).join(" | ")} | ${one.reason} |`,
  ),
].join("\n");

function section(path: string): string {
  const found = findKey(machine.installation, path);
  if (!found.ok) throw new Error(`${path} is not a key`);
  const { type, description, default: byDefault } = found.key;
  const limits = limitsOf(found.schema as Part).join(", ");
  // "Default: `true` for addresses" is not the default of every resource.
  const hasOneDefault = byDefault !== undefined && !description.includes(`Default: \`${byDefault}\` for`);
  const facts = [
    `Type: ${type.replace(/ \| ([^|]*)$/, " or $1").replaceAll(" | ", ", ")}.`,
    isRequired(found.schema, path) && "Required.",
    hasOneDefault && `Default: \`${byDefault}\`.`,
    limits && `Limits: ${limits}.`,
  ];
  const text = description
    .replace(/ Default:? `[^`]+`\./, "")
    .replaceAll(/((?:docs|plugins)\/[\w/-]+\.md)(#[\w-]+)?/g, "[$1](../../$1$2)");
  const heading = `${path.includes(".") ? "###" : "##"} \`${path}\``;
  return [heading, facts.filter(Boolean).join(" "), text, ...(path === "preset" ? [PRESET_TABLE] : [])].join(
    "\n\n",
  );
}

it("docs/reference/systole-yaml-keys.md has every key", async () => {
  const top = everyKey(machine.installation).filter((path) => !path.includes("."));
  await expect(`# Keys of systole.yaml

This page is generated from the source. It lists every key of [systole.yaml](systole-yaml.md); \`systole config explain KEY\` shows one.

A dot separates a key from the key above it, also in the entries of a list. Capitals stand for a name that you choose. A time is at most a week.

${top.map((key) => `[\`${key}\`](#${key})`).join(" · ")}

${everyKey(machine.installation).map(section).join("\n\n")}
`).toMatchFileSnapshot("../../../../docs/reference/systole-yaml-keys.md");
});
