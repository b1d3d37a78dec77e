// Bundles the compiled modules into a few files in `dist/bundle` of each package, because Node needs more time to find 600 files than to run
// their code. Run it after `tsc -b`. bin/systole uses the bundle as long as nothing was compiled later. scripts/stage.mjs writes another bundle,
// for the program as it is installed.
import { existsSync, readFileSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { buildVersion } from "../scripts/version.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const OUT = "dist/bundle";
/** Lists the files of the bundle, relative to the checkout. It is written last, so it exists only for a complete bundle. */
const LIST = join(root, "daemon", OUT, "files.json");
/** Packages that are not bundled, because they contain native code, or because they are large and seldom needed. */
const EXTERNAL = [/^koffi$/, /^serialport$/, /^mqtt$/, /^@aws-sdk\//, /^@clack\//];

const plugins = readdirSync(join(root, "plugins")).map((name) => join("plugins", name));
const packages = ["core", "sdk", "sim", "witness", "daemon", "program", ...plugins];

/** Where the bundle is written: a directory, and the place of each package in it. */
const CHECKOUT = { directory: root, placeOf: (name) => name };

/** The place of a module of the checkout in a layout, relative to its directory. */
function placeOfFile(file, { placeOf }) {
  const name = packageOf(file);
  const path = relative(root, file);
  return path.startsWith(name + sep) ? join(placeOf(name), path.slice(name.length + 1)) : path;
}

/** The package whose `dist/bundle` receives a module, so that a stack trace still names the package. npm packages and the program belong to the daemon. */
function packageOf(file) {
  const path = relative(root, file);
  return packages.find((name) => name !== "program" && path.startsWith(name + sep)) ?? "daemon";
}

/**
 * Two bundles: one for the daemon, in as few files as possible, and one for all other commands. Each has its own copy of shared modules, because
 * more files would take longer to find. `groups`: modules that every command loads, each group in one file.
 */
const PROGRAMS = [
  {
    name: "run",
    // With CommonJS, Node.js can keep the compiled code: see run-bundled.ts.
    form: "cjs",
    entry: "program/dist/daemon.js",
    groups: [{ name: "daemon", tags: ["$initial"] }],
  },
  {
    name: "main",
    entry: "program/dist/main.js",
    groups: [
      { name: "commands", tags: ["$initial"], priority: 4 },
      { name: "ports", test: /\/core\/dist\/ports\//, priority: 3 },
      { name: "sdk", test: /\/sdk\/dist\/[^/]+$/, priority: 2 },
      { name: "core", test: /\/core\/dist\/(engine|runtime|message|di)\//, priority: 1 },
    ],
  },
];

/**
 * Functions that a command writes into a folder for a cloud, each as one module. See function-folder.ts. The files that deploy one are in
 * daemon/functions/NAME.
 */
const FUNCTIONS = [
  { name: "witness-workers", host: "workers", entry: "witness/dist/workers.js" },
  { name: "witness-lambda", host: "lambda", entry: "witness/dist/lambda-function.js" },
  { name: "arbiter-workers", host: "workers", entry: "program/dist/arbiter-on-workers.js" },
  { name: "arbiter-lambda", host: "lambda", entry: "program/dist/arbiter-on-lambda.js" },
];

/** What a host offers a function. The runtime of Lambda has the clients of AWS. */
const HOSTS = {
  workers: {
    platform: "browser",
    external: ["node:crypto"],
    resolve: { conditionNames: ["workerd", "worker", "browser", "import"] },
  },
  lambda: { platform: "node", external: [/^@aws-sdk\//] },
};

/** Connects the bundle of the commands to that of the daemon. */
const linkDaemon = {
  name: "link-daemon",
  resolveId: (id) => (id === "./daemon.js" ? join(root, "daemon/dist/linux/run-bundled.js") : null),
};

/** An `import` of one of these reads all its exports, and so loads the streams, workers and parsers that Node would load only at their first use. */
const lazyBuiltIns = {
  name: "lazy-built-ins",
  resolveId: (id) => (/^node:(?:fs|util|process|net|crypto)$/.test(id) ? `\0${id}` : null),
  load: (id) =>
    id.startsWith("\0node:")
      ? `module.exports = globalThis.process.getBuiltinModule("${id.slice(1)}");`
      : null,
};

const readsCommands = (file) =>
  file.endsWith("/commands.js") && /^export const commands = /m.test(readFileSync(file, "utf8"));

/** The daemon parses no command line. */
const withoutCommands = {
  name: "without-commands",
  load: (file) => (readsCommands(file) ? "export const commands = undefined;" : null),
};

/** Corrects `import.meta.url`, so that a module still finds the files next to it. The new path is known only when the bundle is written. */
const keepModuleUrls = (layout) => ({
  name: "keep-module-urls",
  transform(code, file) {
    // The names of the bundler's own modules begin with a zero character.
    if (file.startsWith("\0") || !code.includes("import.meta.url")) return null;
    const originalUrl = `new URL("checkout:${placeOfFile(file, layout)}", import.meta.url).href`;
    return { code: code.replaceAll("import.meta.url", originalUrl), map: null };
  },
  generateBundle(_options, files) {
    for (const file of Object.values(files).filter(({ type }) => type === "chunk"))
      file.code = file.code.replaceAll(/(["'`])checkout:([^"'`]+)\1/g, (_text, _quote, path) =>
        JSON.stringify(relative(dirname(file.fileName), path)),
      );
  },
});

/** Escapes other characters than ASCII. Node keeps the source text in memory, and pure ASCII needs half the space. */
const escapeNonAscii = {
  name: "escape-non-ascii",
  generateBundle(_options, files) {
    for (const file of Object.values(files).filter(({ type }) => type === "chunk"))
      file.code = file.code.replaceAll(/[^\0-\x7f]/g, escaped);
  },
};

/** See `importModule` in cached-code.ts. */
const importThroughLoader = {
  name: "import-through-loader",
  generateBundle(_options, files) {
    for (const file of Object.values(files).filter(({ type }) => type === "chunk"))
      file.code = file.code.replaceAll(/\bimport\(/g, "importModule(");
  },
};

function escaped(unit) {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** `inOrder`: wraps each module, so that files may import each other. The start then takes 10 % longer. */
async function write({ name, entry, groups, form = "esm" }, layout, inOrder) {
  const { rolldown } = await import("rolldown");
  const bundle = await rolldown({
    input: { [name]: join(root, entry) },
    external: EXTERNAL,
    checks: {
      // The daemon loads at its start what a command loads late.
      ineffectiveDynamicImport: name !== "run",
      // `groups` decide which modules share a file.
      ineffectiveChunkOptimization: false,
    },
    platform: "node",
    // No module of the daemon is imported for its effects, so a plugin loads only the modules of `internal` that it uses. The daemon shares modules
    // with the commands, but parses no command line.
    treeshake: {
      moduleSideEffects: [{ test: /\/(node_modules\/commander|daemon\/dist)\//, sideEffects: false }],
    },
    plugins: [
      ...(name === "run" ? [importThroughLoader, withoutCommands] : [linkDaemon, lazyBuiltIns]),
      keepModuleUrls(layout),
      escapeNonAscii,
    ],
  });
  const ending = form === "cjs" ? "cjs" : "js";
  const { output } = await bundle.write({
    dir: layout.directory,
    format: form,
    comments: false,
    entryFileNames: `${layout.placeOf("daemon")}/${OUT}/[name].${ending}`,
    chunkFileNames: ({ name, moduleIds }) =>
      `${layout.placeOf(packageOf(moduleIds.at(-1) ?? ""))}/${OUT}/${name.replaceAll("/", "-")}-[hash].${ending}`,
    strictExecutionOrder: inOrder,
    codeSplitting: { groups },
  });
  await bundle.close();
  return output;
}

/** Returns the file, relative to the directory of the layout. */
async function writeFunction({ name, host, entry }, { directory, placeOf }) {
  const { build } = await import("rolldown");
  const file = `${placeOf("daemon")}/${OUT}/function-${name}.mjs`;
  const output = { file: join(directory, file), format: "esm", comments: false, codeSplitting: false };
  await build({ input: join(root, entry), cwd: root, ...HOSTS[host], output });
  return file;
}

/** Whether files import each other in a circle, so that one would run before the code that it needs. */
function hasImportCycle(chunks) {
  const left = new Map(chunks.map(({ fileName, imports }) => [fileName, imports]));
  for (let before = 0; before !== left.size;) {
    before = left.size;
    for (const [name, imports] of left) if (!imports.some((one) => left.has(one))) left.delete(name);
  }
  return left.size > 0;
}

/** Writes the bundle. Returns its files, relative to the directory of the layout. */
export async function writeBundle(layout) {
  const files = [];
  for (const program of PROGRAMS) {
    let chunks = await write(program, layout, false);
    if (hasImportCycle(chunks)) chunks = await write(program, layout, true);
    files.push(...chunks.map(({ fileName }) => fileName));
  }
  for (const one of FUNCTIONS) files.push(await writeFunction(one, layout));
  return files;
}

const writtenMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Whether nothing was compiled since the bundle was written. bin/systole applies the same rule. */
function isUpToDate() {
  const compiled = packages.map((name) => join(root, name, "dist/.tsbuildinfo"));
  return [fileURLToPath(import.meta.url), ...compiled].every((path) => writtenMs(path) <= writtenMs(LIST));
}

async function bundleCheckout() {
  const before = existsSync(LIST) ? JSON.parse(readFileSync(LIST, "utf8")) : [];
  rmSync(LIST, { force: true });
  const files = await writeBundle(CHECKOUT);
  // The previous bundle stays, because a running daemon may still load files of it.
  const needed = new Set([...files, ...before]);
  for (const name of packages) {
    const directory = join(root, name, OUT);
    const there = existsSync(directory) ? readdirSync(directory).map((file) => join(name, OUT, file)) : [];
    for (const file of there) if (!needed.has(file)) rmSync(join(root, file));
  }
  writeFileSync(LIST, `${JSON.stringify(files, undefined, 1)}\n`);
}

/** See `daemonVersion`. Commands may be reading the file. */
function writeVersion() {
  const file = join(root, "daemon/dist/version.json");
  writeFileSync(`${file}.${process.pid}`, `${JSON.stringify({ version: buildVersion() })}\n`);
  renameSync(`${file}.${process.pid}`, file);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeVersion();
  if (!isUpToDate()) await bundleCheckout();
}
