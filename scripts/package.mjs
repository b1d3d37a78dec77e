// Makes build/systole, the program as it is installed, and build/systole-VERSION.tgz, which npm installs on a machine without build tools.
// `--tree` makes the first only. npm runs it so in a checkout or a git address that it is told to install, and after `npm install` here.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { removeOtherBuilds, root } from "./package-tools.mjs";

const compiler = "node_modules/@typescript/native/bin/tsc";

// What `npm install --global` and the like tell the scripts that they run does not hold for the packages of the checkout itself.
const FOR_ANOTHER_PLACE =
  /^npm_config_(global|location|prefix|local_prefix|global_prefix|omit|include|production|save|dry_run|install_links)/i;
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !FOR_ANOTHER_PLACE.test(name)));

function run(command, ...args) {
  const { status, error } = spawnSync(command, args, {
    cwd: root,
    env,
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

/**
 * To install a git address globally, npm clones it to a temporary directory. Before version 12 it then also links that directory as the global package,
 * and so loses the package when it removes the clone. A real directory in place of the link receives the package.
 */
function keepGlobalPackage() {
  const { _PACOTE_NO_PREPARE_: clone, npm_config_global_prefix: prefix } = process.env;
  if (clone === undefined || prefix === undefined) return;
  const place = join(prefix, "lib/node_modules/systole");
  const isLink = lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() === true;
  if (!isLink || realpathSync(place) !== realpathSync(root)) return;
  unlinkSync(place);
  mkdirSync(place);
}

async function main() {
  const isTreeOnly = process.argv.includes("--tree");
  // Setup installs the packages of the checkout and builds, so that npm need not do it once more.
  if (isTreeOnly && env.SYSTOLE_SETUP !== undefined) return;
  keepGlobalPackage();
  if (existsSync(`${root}${compiler}`)) run(process.execPath, compiler, "-b");
  else run(process.execPath, "scripts/setup.mjs");
  const { stage } = await import("./stage.mjs");
  const tree = await stage({ forOthers: process.env.npm_lifecycle_event !== "prepare" });
  console.log(`package: ${tree}`);
  if (isTreeOnly) return;
  const manifest = JSON.parse(readFileSync(`${tree}/package.json`, "utf8"));
  const tarball = `${root}build/systole-${manifest.version}.tgz`;
  const writtenMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (writtenMs(tarball) < writtenMs(`${tree}/package.json`)) packTree(manifest, tarball);
  removeOtherBuilds(tarball);
  console.log(`package: ${tarball}`);
}

/** Packs the tree and the manual as npm does a git address, but without the scripts of the checkout, about which npm would warn. */
function packTree(manifest, tarball) {
  const directory = mkdtempSync(`${root}build/manifest-`);
  try {
    const bin = { systole: "build/systole/bin/systole" };
    writeFileSync(`${directory}/package.json`, `${JSON.stringify({ ...manifest, bin }, undefined, 2)}\n`);
    const names = ["--transform=s,^,package/,", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"];
    const { files } = JSON.parse(readFileSync(`${root}package.json`, "utf8"));
    run("tar", "-czf", tarball, ...names, "-C", directory, "package.json", "-C", root, ...files);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

await main();
