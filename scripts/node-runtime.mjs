// Installs the Node.js of the packages in node_modules/.cache.
// Usage: node scripts/node-runtime.mjs
// Prints the path of its `node`. It takes one that is there, then conda-forge's if micromamba is installed, then the official build. The running
// Node.js may lack the license that a package needs.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { PackageFailure, reportFailure, root, run, write } from "./package-tools.mjs";

/** The release line of Node.js that packages bring. */
export const PACKAGED_LINE = "26";

const { NODEJS_ORG_MIRROR, SYSTOLE_NODE_KEYRING, SYSTOLE_NODE_CACHE } = process.env;
const CACHE = resolve(SYSTOLE_NODE_CACHE || join(root, "node_modules/.cache/systole-node"));
const DOWNLOADS = (NODEJS_ORG_MIRROR || "https://nodejs.org/dist").replace(/\/$/, "");
/** The keys of those who release Node.js. They come from another host than the files that they sign. */
const KEYRING = SYSTOLE_NODE_KEYRING
  ? pathToFileURL(SYSTOLE_NODE_KEYRING).href
  : "https://github.com/nodejs/release-keys/raw/HEAD/gpg/pubring.kbx";

/** A source cannot be used from this machine, so another may be tried. A download that fails its verification is not such a case. */
export class Unavailable extends PackageFailure {}

/** @type {(program: string) => boolean} */
const isInstalled = (program) => spawnSync(program, ["--version"]).status === 0;

/** With curl, which knows the proxies of the environment. @type {(url: string, file: string) => void} */
function download(url, file) {
  try {
    run("curl", ["-fsSL", "--connect-timeout", "10", "--speed-time", "30", "--output", file, url]);
  } catch (error) {
    throw new Unavailable(`${url} cannot be fetched: ${error.message.split("\n").at(-1)}`);
  }
}

/** The latest archive of a line, according to its signed list. @type {(line: string, work: string) => { sum: string, name: string, version: string }} */
function signedArchive(line, work) {
  const [list, signature, keyring] = ["sums", "sums.sig", "keyring"].map((name) => join(work, name));
  const url = `${DOWNLOADS}/latest-v${line}.x/SHASUMS256.txt`;
  download(url, list);
  download(`${url}.sig`, signature);
  download(KEYRING, keyring);
  if (spawnSync("gpgv", ["--homedir", work, "--keyring", keyring, signature, list]).status !== 0)
    throw new PackageFailure(`${url} has no good signature of a key in ${KEYRING}`);
  const entry = new RegExp(`^(\\w{64})  (node-(v${line}\\.[\\d.]+)-linux-${process.arch}\\.tar\\.gz)$`, "m");
  const [, sum, name, version] = entry.exec(readFileSync(list, "utf8")) ?? [];
  if (sum === undefined) throw new Unavailable(`${url} lists no Node.js ${line} for ${process.arch}`);
  return { sum, name, version };
}

/** Installs the latest official build of a line. Returns the path of its `node`. @type {(line: string) => string} */
export function installOfficial(line) {
  if (!isInstalled("gpgv")) throw new Unavailable("gpgv, which verifies Node.js, is not installed");
  const prefix = join(CACHE, `official-${line}`);
  mkdirSync(CACHE, { recursive: true });
  const work = mkdtempSync(join(CACHE, "download-"));
  try {
    const { sum, name, version } = signedArchive(line, work);
    if (existsSync(join(prefix, sum))) return join(prefix, "bin/node");
    const url = `${DOWNLOADS}/${version}/${name}`;
    download(url, join(work, name));
    if (
      createHash("sha256")
        .update(readFileSync(join(work, name)))
        .digest("hex") !== sum
    )
      throw new PackageFailure(`${url} does not have its signed checksum`);
    write(join(work, "node", sum), "");
    run("tar", ["-xzf", name, "-C", "node", "--strip-components=1", "--no-same-owner"], work);
    rmSync(prefix, { recursive: true, force: true });
    renameSync(join(work, "node"), prefix);
    return join(prefix, "bin/node");
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Installs conda-forge's build of a line, unless one is there. Returns the path of its `node`. @type {(line: string) => string} */
export function installCondaForge(line) {
  const prefix = join(CACHE, `conda-forge-${line}`);
  const node = join(prefix, "bin/node");
  if (isInstalled(node)) return node;
  rmSync(prefix, { recursive: true, force: true });
  try {
    run("micromamba", [
      "create",
      "-qy",
      "-p",
      prefix,
      "--override-channels",
      "-c",
      "conda-forge",
      `nodejs=${line}`,
    ]);
  } catch (error) {
    throw new Unavailable(error.message);
  }
  return node;
}

/** @type {(line: string) => string} */
function nodeFor(line) {
  const cached = ["official", "conda-forge"]
    .map((source) => join(CACHE, `${source}-${line}/bin/node`))
    .find(isInstalled);
  if (cached !== undefined) return cached;
  return isInstalled("micromamba") ? installCondaForge(line) : installOfficial(line);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    console.log(nodeFor(PACKAGED_LINE));
  } catch (error) {
    reportFailure(error);
  }
}
