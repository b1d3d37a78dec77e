// Tests how `cl_status` parses its options.
import { expect, it } from "vitest";
import { readOldOptions } from "./cl-status.js";

it("accepts options before and after parameters", () => {
  expect(readOldOptions("x", ["a", "-mv", "b", "-pname", "-p", "other", "--", "-z"], "mvp:")).toEqual({
    letters: ["m", "v"],
    values: { p: "other" },
    parameters: ["a", "b", "-z"],
    errors: [],
  });
});

it("reports invalid options with the messages of the C library", () => {
  expect(readOldOptions("x", ["-q", "-p"], "mp:").errors).toEqual([
    "x: invalid option -- 'q'",
    "x: option requires an argument -- 'p'",
  ]);
});
