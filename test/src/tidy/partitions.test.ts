// Tests that docs/internals/engine-rules.md shows the table by which nodes decide whether they may serve.
import { expect, it } from "vitest";
import { ISOLATION_ROWS } from "@systole/core/engine";
import { textOf } from "./repository.js";

const FIELDS = ["self", "sight", "quorum", "carrier", "isolation"] as const;

it("docs/internals/engine-rules.md contains every row of the isolation table", () => {
  const printed = textOf("docs/internals/engine-rules.md")
    .split("\n")
    .filter((line) => /^\| `[a-z-]+` \|.*\| (yes|no|unchanged) \|/.test(line));
  const rows = ISOLATION_ROWS.map(({ id, when, serve, take }) => {
    const cells = FIELDS.map((field) => when[field]?.join(", ") ?? "–");
    return `| ${[`\`${id}\``, ...cells, serve, take].join(" | ")} |`;
  });
  expect(printed).toEqual(rows);
});
