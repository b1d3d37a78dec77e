// Tests the width of a table's cells, and wrapping.
import { expect, it } from "vitest";
import { fitted, wrapped } from "./terminal.js";

it("gives a wide character two columns", () => {
  expect(fitted("支付", 5)).toBe("支付 ");
});

it("does not wrap within a command", () => {
  expect(wrapped("a`b has failed (`systole cleanup 'my shop'`); try it", "", "  ", 16)).toEqual([
    "a`b has failed",
    "  (`systole cleanup 'my shop'`);",
    "  try it",
  ]);
});
