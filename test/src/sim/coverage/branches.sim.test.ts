// Runs a few lines of code, and compares the reported branches with those that a person sees in them.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ts from "typescript";
import { afterEach, beforeEach, expect, it } from "vitest";
import { branchesOf } from "./branches.js";
import { Recorder } from "./recorder.js";

const SOURCE = `
export function sign(number: number, unit = "m"): string {
  if (number < 0) {
    return number < -10 ? "far below" : "below";
  }
  if (number > 10) return "above";
  return number === 0 && unit !== "s" ? "zero" : unit;
}
export function never(): number {
  return Math.random() > 2 ? 1 : 2;
}
`;

let directory: string;
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), "systole-branches-"))));
afterEach(() => rmSync(directory, { recursive: true }));

it("reports the branches that were run and those that were not", async () => {
  const compilerOptions = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.CommonJS, sourceMap: true };
  const { outputText, sourceMapText = "" } = ts.transpileModule(SOURCE, {
    compilerOptions,
    fileName: "sign.ts",
  });
  const made = join(directory, "sign.cjs");
  writeFileSync(join(directory, "sign.ts"), SOURCE);
  writeFileSync(made, outputText);
  writeFileSync(`${made}.map`, sourceMapText);
  const recorder = new Recorder();
  // `require`, because vitest transforms imported files.
  const { sign } = createRequire(import.meta.url)(made) as {
    sign: (number: number, unit?: string) => string;
  };
  expect([sign(20), sign(0), sign(12, "s")]).toEqual(["above", "zero", "above"]);
  const branches = await branchesOf(made, await recorder.take(/sign\.cjs$/));
  const named = (reached: boolean): readonly string[] =>
    branches
      .filter((branch) => branch.reached === reached && !branch.inner)
      .map((branch) => `${branch.line} ${branch.function}, ${branch.kind}: ${branch.text}`);
  expect(named(false)).toEqual([
    "9 never, function: never(): number {",
    "3 sign, then: if (number < 0) {",
    "7 sign, else: unit",
  ]);
  expect(named(true)).toEqual([
    '2 sign, function: sign(number: number, unit = "m"): string {',
    '2 sign, default: "m"',
    "3 sign, else: if (number < 0) {",
    '6 sign, then: if (number > 10) return "above";',
    '6 sign, else: if (number > 10) return "above";',
    '7 sign, then: "zero"',
    "7 sign, operand: number === 0",
    '7 sign, operand: unit !== "s"',
  ]);
  // Without counts, as for a file that no thread has loaded, no branch is reached.
  expect((await branchesOf(made, [])).some(({ reached }) => reached)).toBe(false);
});
