// Tests when a program of ha.cf is restarted, and when its end stops the node.
import { describe, expect, it } from "vitest";
import { isFatal, judgeExit, MAX_SHORT_RUNS } from "./client-programs.js";

const exited = (code: number) => ({ code, signal: null });

describe("a program that has ended", () => {
  it("is restarted at once if it ran for 30 seconds, and its earlier short runs no longer count", () => {
    expect(judgeExit(exited(1), 30_000, 9)).toEqual({ kind: "restart", pauseMs: 0, shortRuns: 0 });
  });

  it("is restarted after a pause if it ran for a shorter time", () => {
    expect(judgeExit(exited(0), 29_999, 0)).toEqual({ kind: "restart", pauseMs: 1000, shortRuns: 1 });
  });

  it("is not restarted after more than ten short runs in a row", () => {
    expect(judgeExit(exited(0), 5, MAX_SHORT_RUNS - 1).kind).toBe("restart");
    expect(judgeExit(exited(0), 5, MAX_SHORT_RUNS)).toEqual({ kind: "too-fast", shortRuns: 11 });
  });

  it("is not restarted after exit code 100", () => {
    expect(judgeExit(exited(100), 5, 0)).toEqual({ kind: "done" });
  });
});

it.each([
  [{ code: 0, signal: null }, false],
  [{ code: 100, signal: null }, false],
  [{ code: 1, signal: null }, true],
  [{ code: null, signal: "SIGKILL" }, true],
])("a failfast program that ends with %j stops the node: %j", (exit, fatal) => {
  expect(isFatal(exit)).toBe(fatal);
});
