// Programs, scripts and configurations that work with the last release work with this one.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { lost, ROOT, surface } from "./surface.js";

it("keeps every command, option, exit code, key, field and export of the last release", async () => {
  const released = readFileSync(join(ROOT, "test/released/surface.txt"), "utf8").trimEnd().split("\n");
  expect(lost(new Set(released), await surface())).toEqual([]);
});

it("tells a lost key and a new demand from a wider bound", () => {
  const released = ["yaml a.b", "yaml a.b maximum 5", "yaml a.c maximum 5", "yaml a.d", "yaml a"];
  const today = ["yaml a.b", "yaml a.b maximum 6", "yaml a.c maximum 4", "yaml a", "yaml a.e required"];
  expect(lost(new Set(released), new Set(today))).toEqual([
    "yaml a.c maximum 5",
    "yaml a.d",
    "new demand: yaml a.e required",
  ]);
});

it("tells a lost type from a further form of a value", () => {
  const released = ["yaml a type string|number", "yaml b type string|number"];
  const today = [
    "yaml a type string",
    "yaml a type number",
    "yaml a type object",
    "yaml a.file required",
    "yaml b type string",
  ];
  expect(lost(new Set(released), new Set(today))).toEqual(["yaml b type string|number"]);
});

it("tells a lost unit from a further one", () => {
  const released = ['yaml a pattern "^(1)(s|m)$"', 'yaml b pattern "^(1)(s|m)$"'];
  const today = ['yaml a pattern "^(1)(s|m|d)$"', 'yaml b pattern "^(1)(s|min)$"'];
  expect(lost(new Set(released), new Set(today))).toEqual(released.slice(1));
});

it("tells a lost choice from a further one", () => {
  const released = ['cli a choices "x", "y"', 'cli b choices "x", "y"'];
  const today = ['cli a choices "x", "y", "z"', 'cli b choices "x", "z"'];
  expect(lost(new Set(released), new Set(today))).toEqual(released.slice(1));
});
