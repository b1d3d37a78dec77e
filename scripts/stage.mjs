// Lays the built program down in build/systole, as it is installed: our packages and the npm packages that they need, all as real folders in one
// node_modules. Every way of installing Systole copies this tree, so that all run the same files.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { writeBundle } from "../daemon/bundle.mjs";
import { root } from "./package-tools.mjs";
import { buildVersion } from "./version.mjs";

/** The finished tree. It is made beside this place, because other programs may be reading it. */
const TREE = join(root, "build/systole");
const target = `${TREE}.${process.pid}`;
const OWN = [
  "core",
  "sdk",
  "sim",
  "witness",
  "daemon",
  "program",
  ...readdirSync(join(root, "plugins")).map((name) => `plugins/${name}`),
];

const manifestOf = (directory) => JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
const writeManifest = (directory, manifest) =>
  writeFileSync(join(directory, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
const ownNames = new Set(OWN.map((name) => manifestOf(join(root, name)).name));

/** Whether a compiled file or directory is needed. The compiler leaves the output of removed sources behind. */
function isCompiled(workspace, path) {
  const source = join(workspace, "src", relative(join(workspace, "dist"), path));
  if (statSync(path).isDirectory()) return existsSync(source);
  const file = source.replace(/(\.d\.ts|\.js)$/, ".ts");
  return file !== source && !file.endsWith(".test.ts") && existsSync(file);
}

/** What a workspace has at run time: compiled modules with types, scripts, schemas, templates, and its page. No tests, no sources. */
function partsOf(workspace) {
  const listed = manifestOf(workspace).files.filter((name) => !name.startsWith("!") && name !== "src");
  return ["package.json", "README.md", "api.md", ...listed].filter((name) =>
    existsSync(join(workspace, name)),
  );
}

const NOT_INSTALLED = new Set(["dist/bundle", "templates/dist", "templates/tsconfig.json"]);

function copyOwn(workspace, directory) {
  for (const name of partsOf(workspace))
    cpSync(join(workspace, name), join(directory, name), {
      recursive: true,
      filter: (path) =>
        !NOT_INSTALLED.has(relative(workspace, path)) && (name !== "dist" || isCompiled(workspace, path)),
    });
}

/** Finds an installed package as Node.js does: in the folder of the package that needs it, then in each folder above. */
function installed(name, from) {
  for (let directory = from; directory.startsWith(root.slice(0, -1)); directory = dirname(directory)) {
    const found = join(directory, "node_modules", name);
    if (existsSync(join(found, "package.json"))) return found;
  }
  return undefined;
}

/** Directories of an npm package that nobody needs to run it. Only at its top: further down, code can have such names. */
const UNUSED_DIRECTORIES = /^(tests?|__tests__|benchmarks?|examples?|docs?|\.github)$/;
/** Node.js loads `dist-cjs` of the packages of AWS's SDK. The other folders are for bundlers and compilers. */
const NOT_FOR_NODE = /\/node_modules\/@(aws-sdk|smithy)\/[^/]+\/dist-(es|types)$/;
const USED_FILES = /\.([cm]?js|json|node)$|^(licen[cs]e|notice|copying)/i;

/** Whether a file or directory of an npm package is needed to run it or to pass it on. `path` is relative to the package. */
function isUsed(path, isDirectory) {
  return isDirectory
    ? !UNUSED_DIRECTORIES.test(path) && basename(path) !== "node_modules"
    : USED_FILES.test(basename(path));
}

/** Copies the npm packages that the package in `directory` needs, and what these need. Folders keep their places below node_modules. */
function copyNeeds(directory, done) {
  const {
    dependencies = {},
    optionalDependencies = {},
    peerDependencies = {},
    peerDependenciesMeta = {},
  } = manifestOf(directory);
  const optional = { ...optionalDependencies, ...peerDependenciesMeta };
  // What is optional for users of a package of ours, such as the client of a cloud, they install themselves.
  const peers = Object.keys(peerDependencies).filter((name) => peerDependenciesMeta[name]?.optional !== true);
  for (const name of [...Object.keys({ ...dependencies, ...optionalDependencies }), ...peers]) {
    if (ownNames.has(name) || name.startsWith("@types/")) continue;
    const found = installed(name, directory);
    if (found === undefined && name in optional) continue;
    if (found === undefined)
      throw new Error(`${name}, which ${directory} needs, is not installed. Run npm ci.`);
    if (done.has(found)) continue;
    done.add(found);
    cpSync(found, join(target, placeOf(found)), {
      recursive: true,
      filter: (path) =>
        !NOT_FOR_NODE.test(path) && isUsed(relative(found, path), statSync(path).isDirectory()),
    });
    copyNeeds(found, done);
  }
}

/** Where an installed package belongs in the tree: what npm put below a workspace stays below that workspace's package. */
function placeOf(found) {
  const path = relative(root, found);
  const workspace = OWN.find((name) => path.startsWith(`${name}/`));
  if (workspace === undefined) return path;
  return join("node_modules", manifestOf(join(root, workspace)).name, path.slice(workspace.length + 1));
}

/** The processors for which a package has native code. npm installs that of this machine only. */
const PROCESSORS = ["x64", "arm64"];
const nativeCode = (tree, processor) => join(tree, `node_modules/@koromix/koffi-linux-${processor}`);

/** Fetches the native code for the other processors. A failure is only reported, because the package still runs on this one. */
function addOtherProcessors() {
  const { version } = manifestOf(join(root, "node_modules/koffi"));
  for (const processor of PROCESSORS.filter((name) => !existsSync(nativeCode(target, name)))) {
    const directory = nativeCode(target, processor);
    mkdirSync(directory, { recursive: true });
    const packed = spawnSync(
      "npm",
      [
        "pack",
        "--silent",
        "--prefer-offline",
        "--fetch-retries=0",
        `@koromix/koffi-linux-${processor}@${version}`,
      ],
      {
        cwd: directory,
        encoding: "utf8",
      },
    );
    const tarball = packed.stdout?.trim() ?? "";
    const isThere =
      packed.status === 0 &&
      spawnSync("tar", ["-xzf", tarball, "--strip-components=1"], { cwd: directory }).status === 0;
    if (isThere) rmSync(join(directory, tarball));
    else {
      rmSync(directory, { recursive: true });
      console.warn(
        `package: npm cannot fetch koffi for ${processor}; on that processor this package will refuse to start`,
      );
    }
  }
}

const writtenMs = (path) => {
  const entry = statSync(path, { throwIfNoEntry: false });
  if (entry?.isDirectory() !== true) return entry?.mtimeMs ?? 0;
  return Math.max(0, ...readdirSync(path).map((name) => writtenMs(join(path, name))));
};

/** Whether nothing that the tree is made from was written since. */
function isUpToDate() {
  const ownParts = OWN.flatMap((name) => [
    join(name, "dist/.tsbuildinfo"),
    ...partsOf(join(root, name))
      .filter((part) => part !== "dist")
      .map((part) => join(name, part)),
  ]);
  const others = [
    "bin",
    "packaging/monitoring",
    "packaging/sos",
    "packaging/systemd",
    "packaging/unattended-upgrades",
    "LICENSE",
    "package.json",
    "node_modules/.package-lock.json",
    "daemon/bundle.mjs",
    "scripts/stage.mjs",
  ];
  const madeMs = writtenMs(join(TREE, "package.json"));
  return [...ownParts, ...others].every((path) => writtenMs(join(root, path)) < madeMs);
}

/** Makes the tree if it is not up to date. Resolves with its path. `forOthers`: the tree is for other machines too. */
export async function stage({ forOthers }) {
  const version = buildVersion();
  if (isUpToDate() && manifestOf(TREE).version === version && !(forOthers && "cpu" in manifestOf(TREE)))
    return TREE;
  try {
    await makeTree(version, forOthers);
    rmSync(TREE, { recursive: true, force: true });
    renameSync(target, TREE);
  } finally {
    rmSync(target, { recursive: true, force: true });
  }
  return TREE;
}

/** A package that needs the daemon needs the one of this build. npm would remove any other. */
function requireDaemon(directory, version) {
  const manifest = manifestOf(directory);
  for (const needs of [manifest.dependencies, manifest.peerDependencies])
    if (needs?.["@systole/daemon"] !== undefined) needs["@systole/daemon"] = version;
  writeManifest(directory, manifest);
}

async function makeTree(version, forOthers) {
  mkdirSync(join(target, "bin"), { recursive: true });
  const done = new Set();
  for (const name of OWN) {
    const workspace = join(root, name);
    copyOwn(workspace, join(target, "node_modules", manifestOf(workspace).name));
    copyNeeds(workspace, done);
  }
  if (forOthers) addOtherProcessors();
  await writeBundle({ directory: target, placeOf: (name) => `node_modules/@systole/${basename(name)}` });
  cpSync(join(root, "bin"), join(target, "bin"), { recursive: true });
  cpSync(join(root, "LICENSE"), join(target, "LICENSE"));
  for (const name of ["monitoring", "sos", "systemd", "unattended-upgrades"])
    cpSync(join(root, "packaging", name), join(target, name), { recursive: true });
  // The other packages keep the version of the SDK: to npm, `^1.0.0` of a plugin does not allow 1.1.0-dev.
  const daemon = join(target, "node_modules/@systole/daemon");
  writeManifest(daemon, { ...manifestOf(daemon), version });
  for (const name of ownNames) requireDaemon(join(target, "node_modules", name), version);
  // A daemon of 1.2 that still runs starts the worker of an update by this path.
  writeFileSync(join(daemon, "dist/main.js"), 'import "./bundle/main.js";\n');
  const { name, description, license, engines } = manifestOf(root);
  const manifest = {
    name,
    version,
    description,
    license,
    type: "module",
    bin: { systole: "bin/systole" },
    engines,
    // A tree without other native code is for this processor.
    ...(!forOthers && { cpu: [process.arch] }),
  };
  writeManifest(target, manifest);
}
