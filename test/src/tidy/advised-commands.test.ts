// Tests that the values in advised commands are quoted: a template with such a command needs the tag `advised` or `commandLine`.
import ts from "typescript";
import { expect, it } from "vitest";
import { files, type RepositoryFile } from "./repository.js";

const PROGRAMS = "systole|systemctl|journalctl|chmod|chown|touch|scp|cd|ip link|ip address";
/** The end of a text, if that is within a command: after a backtick, after words that introduce one, or on an indented line. */
const OPEN_COMMAND = new RegExp(`(?:[\`"]|: |\\b(?:run|see) |(?:^|\\n) +)(?:${PROGRAMS}) [^\`";,\\n]*$`);

/** Where a value is put into a command, by a template without a tag or by `+`. */
function unquotedIn({ path, text }: RepositoryFile): readonly string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const found: string[] = [];
  const check = (before: string, value: ts.Node): void => {
    if (OPEN_COMMAND.test(before))
      found.push(
        `${path}:${file.getLineAndCharacterOfPosition(value.getStart()).line + 1}: ${value.getText()}`,
      );
  };
  const visit = (node: ts.Node): void => {
    if (ts.isTemplateExpression(node) && !ts.isTaggedTemplateExpression(node.parent)) {
      let before = node.head.text;
      for (const { expression, literal } of node.templateSpans) {
        check(before, expression);
        before += `VALUE${literal.text}`;
      }
    }
    if (
      ts.isBinaryExpression(node) &&
      node.operatorToken.kind === ts.SyntaxKind.PlusToken &&
      ts.isStringLiteralLike(node.left)
    )
      check(node.left.text, node.right);
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

it.each([
  "`run \\`systole clear ${group}\\``",
  "`then run: systole fence confirm --yes ${node}`",
  "`Then:\\n  systole arbiter add ${folder} URL`",
  '"run `systole clear " + group + "`"',
])("finds the value in %s", (text) => {
  expect(unquotedIn({ path: "example.ts", text })).toHaveLength(1);
});

it("no advised command has a value that is not quoted", () => {
  const shipped = files
    .filter(({ path }) => /^(core|sdk|witness|daemon|plugins)\/.*\.tsx?$/.test(path))
    .filter(({ path }) => !/\.test\.ts$|\/test(kit|ing)\//.test(path))
    .filter(({ text }) => new RegExp(`\\b(?:${PROGRAMS}) `).test(text));
  expect(shipped.flatMap(unquotedIn)).toEqual([]);
});
