// Writes sdk/api.md with every public declaration of @systole/sdk and its comment, so that each change of the interface is visible in a diff.
// Usage: node scripts/api.mjs [--check]      --check: writes nothing, and fails if the file is out of date
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import ts from "typescript";
import { root } from "./package-tools.mjs";

const page = `${root}sdk/api.md`;
const COMMAND = "npm run api";
const entries = [
  { name: "@systole/sdk", file: `${root}sdk/dist/index.d.ts` },
  { name: "@systole/sdk/functions", file: `${root}sdk/dist/functions/index.d.ts` },
  { name: "@systole/sdk/functions/node", file: `${root}sdk/dist/functions/node.d.ts` },
  { name: "@systole/sdk/functions/settings", file: `${root}sdk/dist/functions/settings.d.ts` },
  { name: "@systole/sdk/http", file: `${root}sdk/dist/http/index.d.ts` },
  { name: "@systole/sdk/node", file: `${root}sdk/dist/node/index.d.ts` },
  { name: "@systole/sdk/testkit", file: `${root}sdk/dist/testkit/index.d.ts` },
];

/** The declaration files that `tsc -b` has written. */
const program = ts.createProgram(
  entries.map(({ file }) => file),
  { module: ts.ModuleKind.NodeNext, noLib: true, types: [] },
);

/** Returns the statements of a declaration file by the names that they declare. */
function statementsOf(source) {
  const found = new Map();
  for (const statement of source.statements) {
    const named = ts.isVariableStatement(statement) ? statement.declarationList.declarations : [statement];
    for (const { name } of named)
      if (name !== undefined) found.set(name.text, [...(found.get(name.text) ?? []), textOf(statement)]);
  }
  return found;
}

/** Returns a declaration with its comment, without `export`, `declare` and private members. */
function textOf(statement) {
  const comments = ts.getLeadingCommentRanges(statement.getSourceFile().text, statement.pos) ?? [];
  const documentation = comments
    .map(({ pos, end }) => statement.getSourceFile().text.slice(pos, end))
    .filter((comment) => comment.startsWith("/**"));
  const code = statement
    .getText()
    .replace(/^export /, "")
    .replace(/^declare /, "")
    .replaceAll(/^ +#private;\n/gm, "")
    .replaceAll(/^ +private .*;\n/gm, "");
  return [...documentation.slice(-1), code].join("\n");
}

/** Returns the exported declarations of an entry point, grouped by source file. Files and names are in alphabetical order. */
function exportsOf(entry) {
  const checker = program.getTypeChecker();
  const module = checker.getSymbolAtLocation(program.getSourceFile(entry.file));
  const files = new Map();
  for (const symbol of checker.getExportsOfModule(module)) {
    const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    const file = target.declarations[0].getSourceFile().fileName;
    const statements = statementsOf(program.getSourceFile(file)).get(target.name) ?? [];
    files.set(file, [...(files.get(file) ?? []), { name: symbol.name, text: statements.join("\n\n") }]);
  }
  return [...files]
    .map(([file, names]) => ({ title: basename(file, ".d.ts"), names: names.toSorted(byName) }))
    .toSorted((one, other) => (one.title < other.title ? -1 : 1));
}

function byName(one, other) {
  return one.name < other.name ? -1 : 1;
}

function pageText() {
  const parts = entries.map((entry) => {
    const sections = exportsOf(entry).map(
      ({ title, names }) =>
        `### ${title}\n\n\`\`\`ts\n${names.map(({ text }) => text).join("\n\n")}\n\`\`\`\n`,
    );
    return `## ${entry.name}\n\n${sections.join("\n")}`;
  });
  const intro = `Written by \`${COMMAND}\`; do not edit. Each section contains the declarations of one source file.`;
  return `# The public interface of @systole/sdk\n\n${intro}\n\n${parts.join("\n")}`;
}

const text = pageText();
if (!process.argv.includes("--check")) writeFileSync(page, text);
else if (text !== readFileSync(page, "utf8")) {
  console.error(
    `sdk/api.md is out of date: the public interface of @systole/sdk has changed. Run \`${COMMAND}\`, check the difference, and commit it.`,
  );
  process.exitCode = 1;
}
