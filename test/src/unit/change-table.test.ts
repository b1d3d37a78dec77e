// Tests that the table of planned changes covers every pair of values, except those that it names as impossible.
import { expect, it } from "vitest";
import { DIMENSIONS, IMPOSSIBLE, table, type Value } from "../lab/changes/table.js";

it("the table of planned changes has every possible pair of values, and no impossible one", () => {
  const cells = table().map((cell): readonly Value[] => Object.values(cell));
  const dimensions: readonly (readonly Value[])[] = Object.values(DIMENSIONS);
  const pairs = dimensions.flatMap((values, index) =>
    values.flatMap((one) =>
      dimensions
        .slice(index + 1)
        .flat()
        .map((other) => [one, other] as const),
    ),
  );
  const missing = pairs.filter((pair) => !cells.some((cell) => pair.every((value) => cell.includes(value))));
  const impossible = IMPOSSIBLE.flatMap(({ these, those }) =>
    these.flatMap((one) => those.map((other) => `${one},${other}`)),
  );
  expect(missing.map(String).toSorted()).toEqual(impossible.toSorted());
});
