// What the manual imports can be installed as it says, outside the checkout and without a Systole.
// @module-tag soak
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, beforeEach, expect, it } from "vitest";
import { files, ROOT, textOf } from "../tidy/repository.js";
import { installedVersion, PackedSite } from "./installed-systole.js";
import { packageIn, run } from "./linux-package.js";

const TIMEOUT_MS = 300_000;
const MANUAL = /^(docs\/.*\.md|((examples|plugins)\/.*\/)?README\.md)$/;
const IMPORT = /^import [^;"]* from "@systole\/[^"]+"/gm;
/** An entry point that a sentence or a table names. */
const MENTION = /`(@systole\/(?!(?:sim|program)`)[a-z\d/-]+)`/g;

const pages = files.filter(({ path }) => MANUAL.test(path)).map(({ text }) => text);
const imports = [
  ...new Set(
    pages.flatMap((text) => [
      ...(text.match(IMPORT) ?? []),
      ...[...text.matchAll(MENTION)].map(([, name]) => `import * as all from "${name}"`),
    ]),
  ),
];
const packageOf = (statement: string): string => /"@systole\/([\w-]+)/.exec(statement)?.[1] ?? "";
const [, block = ""] =
  /<!-- executed: libraries -->\s+```sh\n([^`]*)\n```/.exec(textOf("docs/guides/install.md")) ?? [];
const installations = [
  ...block.split("\n").map((line) => line.replace(/ +#.*/, "")),
  `npm install ${[...new Set(imports.map(packageOf))].map((name) => `./systole-${name}-*.tgz`).join(" ")}`,
];

let libraries: string;
let site: PackedSite;

beforeAll(() => {
  libraries = packageIn(run(process.execPath, "scripts/package-libraries.mjs"));
}, TIMEOUT_MS);

beforeEach(() => {
  site = PackedSite.empty();
});

afterEach(() => site.close());

/** Runs commands with only the system's programs and those of Node.js. npm fails if it looks for a package of ours in a registry. */
function shell(directory: string, commands: string): Promise<string> {
  const settings = ["prefer_offline=true", "audit=false", "fund=false", "@systole:registry=file:///nowhere/"];
  const env = [
    ...settings.map((one) => `npm_config_${one}`),
    `PATH=${join(process.execPath, "..")}:/usr/bin:/bin`,
  ];
  return site.run(directory, "env", ...env, "bash", "--norc", "-ec", commands);
}

it.each(installations)(
  "after `%s`, the manual's imports from these packages resolve, with types",
  async (command) => {
    const statements = imports.filter((one) => command.includes(`./systole-${packageOf(one)}-*`));
    expect(statements).not.toEqual([]);
    cpSync(libraries, site.directory, { recursive: true });
    site.write("package.json", JSON.stringify({ type: "module" }));
    const others = ["@types/node", ...(command.includes("-witness-") ? ["@aws-sdk/client-dynamodb"] : [])];
    await shell(".", `${command} ${others.map((name) => `${name}@${installedVersion(name)}`).join(" ")}`);
    for (const [at, statement] of statements.entries()) site.write(`src/${at}.ts`, statement);
    site.write("src/all.ts", statements.map((_, at) => `import "./${at}.js";\n`).join(""));
    // The declarations are checked too, so that a type which does not resolve is an error instead of `any`.
    const compilerOptions = { module: "nodenext", types: ["node"], strict: true, verbatimModuleSyntax: true };
    site.write("tsconfig.json", JSON.stringify({ compilerOptions }));
    await site.run(".", process.execPath, join(ROOT, "node_modules/@typescript/native/bin/tsc"));
    await site.run(".", process.execPath, "src/all.js");
  },
  TIMEOUT_MS,
);

it.each(["bin/systole", "build/systole/bin/systole"])(
  "a new plugin of %s gets a dependency, and passes its tests in a fresh clone",
  async (program) => {
    await site.run(".", process.execPath, join(ROOT, program), "plugin", "new", "check", "license");
    const author = "systole-check-license";
    await shell(author, `npm install; npm install yaml@${installedVersion("yaml")}; git init -q; git add .`);
    expect(JSON.parse(site.read(`${author}/package.json`))).toMatchObject({
      peerDependencies: { "@systole/sdk": expect.stringMatching(/^\^\d/) },
    });
    await shell(author, "git checkout-index --all --prefix=../clone/");
    rmSync(site.path(author), { recursive: true });
    expect(await shell("clone", "npm ci; npm test")).toMatch(/pass 2\b/);
  },
  TIMEOUT_MS,
);
