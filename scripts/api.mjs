// Writes sdk/api.md with every public declaration of @systole/sdk and its comment, so that each change of the interface is visible in a diff.
// Usage: node scripts/api.mjs [--check]      --check: writes nothing, and fails if the file is out of date
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import ts from "typescript";
import { TOPICS } from "./api-topics.mjs";
import { root } from "./package-tools.mjs";

const page = `${root}sdk/api.md`;
const COMMAND = "npm run api";
const entries = [
  { name: "@systole/sdk", file: `${root}sdk/dist/index.d.ts` },
  { name: "@systole/sdk/daemon", file: `${root}sdk/dist/daemon/index.d.ts` },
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

/** Returns the exported declarations of an entry point, in the alphabetical order of their files and names. */
function exportsOf(entry) {
  const checker = program.getTypeChecker();
  const module = checker.getSymbolAtLocation(program.getSourceFile(entry.file));
  const declarations = checker.getExportsOfModule(module).map((symbol) => {
    const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    const source = target.declarations[0].getSourceFile();
    const text = (statementsOf(source).get(target.name) ?? []).join("\n\n");
    return { entry: entry.name, file: basename(source.fileName, ".d.ts"), name: symbol.name, text };
  });
  return declarations.toSorted((one, other) =>
    `${one.file} ${one.name}` < `${other.file} ${other.name}` ? -1 : 1,
  );
}

/** Returns a block of code for each entry point that has some of the declarations. */
function blocksOf(declarations) {
  return entries.flatMap(({ name }) => {
    const texts = declarations.filter(({ entry }) => entry === name).map(({ text }) => text);
    return texts.length === 0 ? [] : `From \`${name}\`:\n\n\`\`\`ts\n${texts.join("\n\n")}\n\`\`\``;
  });
}

function topicOf({ name, file }) {
  return TOPICS.find(({ first }) => first.includes(name)) ?? TOPICS.find(({ files }) => files?.test(file));
}

function sectionOf({ title, first }, declarations) {
  const leading = first.map((name) => {
    const found = declarations.find((one) => one.name === name);
    if (found === undefined)
      throw new Error(`The SDK does not export ${name}; correct scripts/api-topics.mjs.`);
    return found;
  });
  const rest = blocksOf(declarations.filter((one) => !leading.includes(one)));
  const heading = first.length > 0 && rest.length > 0 ? [`### More for ${title.toLowerCase()}`] : [];
  return [`## ${title}`, ...blocksOf(leading), ...heading, ...rest];
}

/** The names that most authors need, each with an example that the compiler has checked. */
function firstNames(declarations) {
  const [, ...pieces] = readFileSync(`${root}sdk/src/testing/first-names.ts`, "utf8").split(
    /^\/\/ (?=##|`)/m,
  );
  return pieces.map((piece) => {
    const [sentence, ...code] = piece.trim().split("\n");
    if (sentence.startsWith("##")) return `#${sentence}`;
    const [, name] = sentence.split("`");
    const { entry } = declarations.find((one) => one.name === name);
    const from = entry === entries[0].name ? "" : ` Import it from \`${entry}\`.`;
    return `${sentence}${from}\n\n\`\`\`ts\n${code.join("\n").replace(/^export (?!default)/, "")}\n\`\`\``;
  });
}

function pageText() {
  const declarations = entries.flatMap(exportsOf);
  const rows = TOPICS.map(({ title, first }) => {
    const link = `[${title.toLowerCase()}](#${title.toLowerCase().replaceAll(" ", "-")})`;
    return `| ${link} | ${first.map((name) => `\`${name}\``).join(", ")} |`;
  });
  const parts = [
    "# The public interface of @systole/sdk",
    `Written by \`${COMMAND}\`; do not edit.`,
    "## Thirty names to begin with",
    "Import them from `@systole/sdk`, unless an entry says otherwise. `host` is the first argument of `register`.",
    ...firstNames(declarations),
    "## All declarations",
    "A subject is what the contract tests need of a plugin.",
    ["| to write | begin with |", "|---|---|", ...rows].join("\n"),
    ...TOPICS.flatMap((topic) =>
      sectionOf(
        topic,
        declarations.filter((one) => topicOf(one) === topic),
      ),
    ),
  ];
  return `${parts.join("\n\n")}\n`;
}

const text = pageText();
if (!process.argv.includes("--check")) writeFileSync(page, text);
else if (text !== readFileSync(page, "utf8")) {
  console.error(
    `sdk/api.md is out of date: the public interface of @systole/sdk has changed. Run \`${COMMAND}\`, check the difference, and commit it.`,
  );
  process.exitCode = 1;
}
