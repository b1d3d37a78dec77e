// Makes docs/reference/errors.md and docs/reference/limits.md from comments in the source. `npm run test:unit -- reference-pages --update` writes them.
import { durationText, ERROR_CODES } from "@systole/core/ports";
import { expect, it } from "vitest";
import { sources, textOf } from "./repository.js";

it("docs/reference/errors.md has every error code", async () => {
  const found = [...textOf("core/src/ports/errors.ts").matchAll(/((?: {2}\/\/ .*\n)+) {2}"(\w+)",/g)];
  expect(found.map(([, , code]) => code)).toEqual(ERROR_CODES);
  const sections = found.map(([, comment = "", code]) => `## ${code}\n\n${comment.replaceAll("  // ", "")}`);
  await expect(`# Error codes

This page is generated from the source. Look up the code of a failure in the log or in a plugin to see its cause and what to do. The codes that
\`systole check\` prints are not listed, because each of its messages says what to do.

A \`SystoleError\` has a \`code\`, a \`message\` for people, and for programs \`details\` and \`retryable\`. A retryable call may succeed later without a
change. Messages may change between versions; codes do not.

${sections.join("\n")}`).toMatchFileSnapshot("../../../docs/reference/errors.md");
});

/** The comment of a constant or property: `@limit Section: What is bounded. What happens beyond it.` The name tells the unit. */
const LIMIT =
  /@limit ([^:\n]+): (.+?)\.(?: (.*?))? \*\/\n\s*(?:export )?(?:const )?(\w+)(?: =|:) ([\d_ *]+)[;,]/g;
const SECTIONS = [
  "Configuration",
  "Resources",
  "Databases",
  "Cluster state",
  "Virtual IPs",
  "Commands",
  "Event log and history",
  "Alerts",
  "Files",
  "Fencing and quorum",
  "Messages",
  "Web server",
];

function valueText(name: string, product: string): string {
  const value = product.split("*").reduce((all, factor) => all * Number(factor.replaceAll("_", "")), 1);
  if (/(Ms|_MS)$/.test(name)) return durationText(value);
  if (!/bytes$/i.test(name)) return value.toLocaleString("en");
  const power = [2, 1, 0].find((one) => value % 1024 ** one === 0) ?? 0;
  return `${(value / 1024 ** power).toLocaleString("en")} ${["bytes", "KiB", "MiB"][power]}`;
}

it("docs/reference/limits.md has every limit that is marked in the source", async () => {
  const code = sources
    .filter(({ path }) => !path.endsWith(".test.ts"))
    .map(({ text }) => text)
    .join("\n");
  const limits = [...code.matchAll(LIMIT)];
  const tables = SECTIONS.map((title) => {
    const rows = limits
      .filter(([, section]) => section === title)
      .map(([, , what, beyond = "It is refused.", name = "", value = ""]) => {
        return `| ${what} | ${valueText(name, value)} | ${beyond} |\n`;
      });
    return {
      rows,
      text: `## ${title}\n\n| Limit | Value | Beyond the limit |\n|---|---|---|\n${rows.join("")}`,
    };
  });
  expect(tables.flatMap(({ rows }) => rows)).toHaveLength(code.split("@limit ").length - 1);
  await expect(`# Limits

This page is generated from the source. It lists the limits that an operator can meet. Every other queue, retry and size is bounded too, by a constant
beside its code. The limits of single keys are in [the reference of systole.yaml](systole-yaml-keys.md).

${tables.map(({ text }) => text).join("\n")}`).toMatchFileSnapshot("../../../docs/reference/limits.md");
});
