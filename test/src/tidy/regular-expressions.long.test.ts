// Tests that no regular expression can be made slow by a long input.
import { analyse } from "scslre";
import ts from "typescript";
import { expect, it } from "vitest";
import { matches, sources, type RepositoryFile } from "./repository.js";

/** Files with regular expressions whose time grows faster than their input, and why this does no harm there. */
const BOUNDED: ReadonlyMap<string, string> = new Map([
  ["core/src/host/terminal-text.ts", "lines of at most 1000 characters, of the operator's own files"],
  ["daemon/src/node/control/run-directory.ts", "a path that the operator has typed"],
  ["daemon/src/node/plugins/plugin-guard.ts", "a line of a stack that the engine has written"],
  ["plugins/agent-lsb/src/status-rule.ts", "lines of at most 500 characters"],
]);
/** Files that build regular expressions at run time, from words without quantifiers or from the name of an option. */
const BUILT = [
  // From constants, with bounded repetitions or one word.
  "core/src/engine/reason.ts",
  "core/src/ports/masking.ts",
  // From the options of root and from escaped secrets, never in the daemon.
  "plugins/report/src/masks.ts",
  "plugins/report/src/commands.ts",
  // From the operator's own CIB, with few repetitions, never in the daemon.
  "plugins/convert/src/pacemaker/cib-locations.ts",
  // From words without quantifiers.
  "sdk/src/node/service-request.ts",
  "plugins/agent-nginx/src/listening-processes.ts",
];

const shipped = sources.filter(
  ({ path }) =>
    /^(core|sdk|witness|daemon|plugins)\//.test(path) &&
    !/\.test\.ts$|\/test(kit|ing)\/|templates\//.test(path),
);

/** Returns the regular expressions of a file as they are written: `/source/flags`. */
function regularExpressions({ path, text }: RepositoryFile): readonly string[] {
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isRegularExpressionLiteral(node)) found.push(node.text);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.ES2023, false, ts.ScriptKind.TS));
  return found;
}

/** Whether the time of a regular expression can grow faster than its input. */
function isSlow(expression: string): boolean {
  const end = expression.lastIndexOf("/");
  const literal = { source: expression.slice(1, end), flags: expression.slice(end + 1) };
  return analyse(literal).reports.length > 0;
}

it("the time of regular expressions does not grow faster than their input", () => {
  const slow = shipped.flatMap((file) =>
    regularExpressions(file)
      .filter(isSlow)
      .map((expression) => ({ path: file.path, expression })),
  );
  expect(slow.filter(({ path }) => !BOUNDED.has(path))).toEqual([]);
  expect([...new Set(slow.map(({ path }) => path))].toSorted()).toEqual([...BOUNDED.keys()].toSorted());
});

it("the analysis recognises slow regular expressions", () => {
  expect([/^(a+)+$/, /\s*\n\s*/].map(({ source }) => isSlow(`/${source}/`))).toEqual([true, true]);
  expect(isSlow("/^[0-9a-f]{64}$/")).toBe(false);
});

it("no regular expression is built from untrusted text", () => {
  const built = matches(shipped, /new RegExp\(|[^.\w]RegExp\(/).map((line) => line.split(":")[0]);
  expect(built.filter((path) => path !== undefined && !BUILT.includes(path))).toEqual([]);
});
