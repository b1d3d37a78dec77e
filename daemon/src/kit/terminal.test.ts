// Tests the width of a table's cells.
import { expect, it } from "vitest";
import { fitted } from "./terminal.js";

it.fails("gives a wide character two columns (known fault: code units are counted)", () => {
  expect(fitted("支付", 5)).toBe("支付 ");
});
