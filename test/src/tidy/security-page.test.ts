// Tests that the table of attacks in docs/internals/testing.md names existing tests and fuzz targets.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { TARGETS } from "../fuzz/targets.js";
import { ROOT, textOf } from "./repository.js";

const names = TARGETS.map(({ name }) => name);

/** Returns the cells of each row of the table below a heading. */
function rowsUnder(page: string, heading: string): readonly (readonly string[])[] {
  const section = textOf(page).split(`## ${heading}\n`)[1]?.split(/^## /m)[0] ?? "";
  const rows = section.split("\n").filter((line) => line.startsWith("| "));
  return rows.slice(1).map((row) => row.split(/(?<!\\)\|/).map((cell) => cell.trim()).slice(1, -1)); // prettier-ignore
}

function quoted(cell: string): readonly string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].flatMap(([, word]) => (word === undefined ? [] : [word]));
}

describe("the table of attacks", () => {
  const rows = rowsUnder("docs/internals/testing.md", "Attacks on other cluster managers");

  it("has a weakness, a protection and a test in each row", () => {
    expect(rows.length).toBeGreaterThanOrEqual(15);
    for (const row of rows) {
      expect(row).toHaveLength(3);
      expect(row[2]).toMatch(/`[^`]+\.test\.ts`/);
    }
  });

  it("names only tests and fuzz targets that exist", () => {
    const named = rows.flatMap(([, , cell = ""]) => quoted(cell));
    const missing = named.filter((word) =>
      word.includes("/") ? !existsSync(join(ROOT, word)) : !names.includes(word),
    );
    expect(missing).toEqual([]);
  });
});
