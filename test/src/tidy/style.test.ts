// Tests the rules for source files in CONTRIBUTING.md that a program can check.
import { describe, expect, it } from "vitest";
import { files, matches, sources } from "./repository.js";

/** Words in file names that do not say what the file contains. */
const EMPTY_WORDS = /(^|-)(util|utils|helper|helpers|types|manager|managers|misc|common)(-|\.|$)/;
/** Before the first statement, or after the imports. */
const COMMENT_FIRST = /^(#!.*\n)?(import [^;]*;\s*)*\/[/*]/;
const ONLY_EXPORTS = /^(export (type )?[{*][^;]*;\s*)*$/;
const code = files.filter(({ path }) => /\.(ts|mjs|cjs)$/.test(path));

function baseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

describe("source files", () => {
  it("are found by these tests", () => {
    expect(sources.length).toBeGreaterThan(50);
    expect(sources.some(({ path }) => path === "core/src/ports/plugin.ts")).toBe(true);
  });

  it("have names that say what is inside", () => {
    expect(code.map(({ path }) => path).filter((path) => EMPTY_WORDS.test(baseName(path)))).toEqual([]);
  });

  it("begin with a comment that says why they exist", () => {
    const uncommented = sources
      .filter(({ path }) => !/\.(test|lab)\.ts$/.test(path))
      .filter(({ text }) => !COMMENT_FIRST.test(text) && !ONLY_EXPORTS.test(text));
    expect(uncommented.map(({ path }) => path)).toEqual([]);
  });

  it("use `timeLimit` of core/src/ports/host-services.ts instead of AbortSignal.timeout, which ignores fake timers", () => {
    const shipped = sources.filter(({ path }) => !/\.test\.ts$|^test\//.test(path));
    expect(matches(shipped, /^(?! \*)[^/]*AbortSignal\.timeout\(/)).toEqual([]);
  });

  it("await each property, whose failure would otherwise come after the end of its test", () => {
    expect(matches(sources, /(?<!await |await expect\()\bfc\.assert\(/)).toEqual([]);
  });

  it("skip no test", () => {
    const skipped =
      /\b(it|test|describe|suite)(\.\w+)*\.(only|skip|todo)\b|\b(xit|fit|xdescribe|fdescribe)\(/;
    const tests = sources.filter(
      ({ path }) => /\.(test|lab)\.ts$/.test(path) && !path.startsWith("test/src/tidy/"),
    );
    expect(matches(tests, skipped)).toEqual([]);
  });

  it("disable the compiler only to test that it refuses a line, and the linter only for one line and with a reason", () => {
    const others = code.filter(({ path }) => !path.startsWith("test/src/tidy/"));
    const reasoned = /lint-disable-next-line [\w/-]+ -- \w/;
    const disabled = matches(others, /@ts-(ignore|nocheck|expect-error)|(oxlint|eslint)-disable/);
    const provesTypeError = /\.test\.ts:\d+: \/\/ @ts-expect-error -- \w/;
    expect(disabled.filter((line) => !reasoned.test(line) && !provesTypeError.test(line))).toEqual([]);
  });
});
