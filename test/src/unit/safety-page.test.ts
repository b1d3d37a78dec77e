// docs/explanation/safety.md lists exactly the rows of the safety tests, by name.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { SCENARIOS } from "../lab/safety/scenarios.js";

const PAGE = readFileSync(new URL("../../../docs/explanation/safety.md", import.meta.url), "utf8");

/** The cells of each row of the first table after `mark`, without the line below its heading. */
function table(mark: string): readonly (readonly string[])[] {
  const lines = PAGE.slice(PAGE.indexOf(mark)).split("\n");
  const first = lines.findIndex((line) => line.startsWith("|"));
  const rows = lines.slice(
    first,
    lines.findIndex((line, index) => index > first && !line.startsWith("|")),
  );
  return rows
    .filter((_, index) => index !== 1)
    .map((row) => row.split(" | ").map((cell) => cell.replaceAll("|", "").trim()));
}

describe("docs/explanation/safety.md", () => {
  it("names a test in every row, and every test", () => {
    const named = ["## Faults of machines and networks", "## Other faults"]
      .flatMap((heading) => table(heading).slice(1))
      .flatMap((cells) => cells.at(-1)?.match(/(?<=`)[\w-]+(?=`)/g) ?? []);
    expect(named.toSorted()).toEqual(SCENARIOS.map(({ id }) => id).toSorted());
  });
});
