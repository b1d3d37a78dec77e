// The version of a build, as docs/guides/install.md describes it. Builds are ordered by the time of their commit, because a shallow clone and a source
// archive cannot count commits.
// Usage: node scripts/version.mjs [DIRECTORY]
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "./package-tools.mjs";

/** `git archive` writes the same fields into packaging/commit. */
const COMMIT_FORMAT = "%H %ct %T %(trailers:key=Release-Tree,valueonly)";
/** What .gitignore names and a build or a test writes. */
const WRITTEN = /^(node_modules|dist|\.setup-stamp|.*\.(log|tsbuildinfo))$/;
const NOT_SOURCES = /^(\..*|node_modules|dist|build)$/;

/** @type {(directory: string, ...args: string[]) => string | undefined} */
function git(directory, ...args) {
  // Sources without a repository may lie inside another one.
  if (!existsSync(join(directory, ".git"))) return undefined;
  const options = {
    cwd: directory,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
    maxBuffer: 2 ** 28,
  };
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...args], options);
  return status === 0 ? stdout : undefined;
}

/**
 * A release names its own tree in its message, so a commit with other sources is none even if it has copied that message.
 * @type {(directory: string) => { hash: string, atMs: number, tree: string, isRelease: boolean } | undefined}
 */
function commitOf(directory) {
  const text =
    git(directory, "log", "-1", "--no-show-signature", `--format=${COMMIT_FORMAT}`) ??
    readFileSync(join(directory, "packaging/commit"), "utf8");
  const [, hash, seconds, tree, named] = /^([\da-f]{8})[\da-f]+ (\d+) (\w+) (.*)/.exec(text) ?? [];
  return hash === undefined ? undefined : { hash, atMs: seconds * 1000, tree, isRelease: named === tree };
}

/** @type {(type: string, content: Buffer) => Buffer} */
const objectId = (type, content) =>
  createHash("sha1").update(`${type} ${content.length}\0`).update(content).digest();

/** The id that git would give a folder of an unpacked archive. Undefined: it has no sources. @type {(top: string, folder?: string) => Buffer | undefined} */
function treeId(top, folder = "") {
  const entries = readdirSync(join(top, folder), { withFileTypes: true })
    .map((entry) => ({ name: entry.name, path: `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}` }))
    .filter(({ name, path }) => !WRITTEN.test(name) && path !== "build/")
    .toSorted((one, other) => (one.path < other.path ? -1 : 1))
    .flatMap(({ name, path }) => {
      const [mode, id] = path.endsWith("/") ? ["40000", treeId(top, path)] : blobOf(top, path);
      return id === undefined ? [] : [Buffer.from(`${mode} ${name}\0`), id];
    });
  return entries.length === 0 ? undefined : objectId("tree", Buffer.concat(entries));
}

/** @type {(top: string, path: string) => [mode: string, id: Buffer]} */
function blobOf(top, path) {
  const file = join(top, path);
  const content =
    path === "packaging/commit" ? Buffer.from(`$Format:${COMMIT_FORMAT}$\n`) : readFileSync(file);
  return [lstatSync(file).mode & 0o100 ? "100755" : "100644", objectId("blob", content)];
}

/** A deleted file has the time of its directory. @type {(path: string) => number} */
const changedMs = (path) => (existsSync(path) ? lstatSync(path).mtimeMs : changedMs(dirname(path)));

/** @type {(directory: string) => number} */
function newestSourceMs(directory) {
  const entries = readdirSync(directory, { withFileTypes: true }).filter(
    ({ name }) => !NOT_SOURCES.test(name),
  );
  return Math.max(
    0,
    ...entries.map((entry) =>
      (entry.isDirectory() ? newestSourceMs : changedMs)(join(directory, entry.name)),
    ),
  );
}

/** The times of the changes that no commit has. @type {(directory: string, tree: string) => number[]} */
function changesOf(directory, tree) {
  const status = git(directory, "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all");
  if (status === undefined)
    return treeId(directory)?.toString("hex") === tree ? [] : [newestSourceMs(directory)];
  return status
    .split("\0")
    .slice(0, -1)
    .map((line) => changedMs(join(directory, line.slice(3))));
}

/** @type {(directory?: string) => string} */
export function buildVersion(directory = root) {
  const { version } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
  const [, series, patch, isComing] = /^(\d+\.\d+)\.(\d+)(-dev)?$/.exec(version) ?? [];
  if (series === undefined)
    throw new Error(`package.json has the version ${version}; write one such as 1.2.0 or 1.2.0-dev.`);
  const coming = isComing ? version : `${series}.${Number(patch) + 1}-dev`;
  const at = (ms) => `${coming}.${new Date(ms).toISOString().replaceAll(/\D/g, "").slice(0, 14)}`;
  const commit = commitOf(directory);
  if (commit === undefined) return at(newestSourceMs(directory));
  const changesMs = changesOf(directory, commit.tree);
  if (changesMs.length > 0) return `${at(Math.max(commit.atMs, ...changesMs))}.g${commit.hash}.modified`;
  return !isComing && commit.isRelease ? version : `${at(commit.atMs)}.g${commit.hash}`;
}

/**
 * The version for apt and rpm. To them a tilde means "before", as a hyphen does to npm. With the runtime in it, the same sources with a fix of Node.js
 * are an upgrade. rpm ignores separators, so the runtime is its release.
 * @type {(version: string, runtime: string) => { deb: string, rpm: string }}
 */
export function packageVersions(version, runtime) {
  const own = version.replace("-", "~");
  return { deb: `${own}+node${runtime}`, rpm: `${own}-1.node${runtime}` };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(buildVersion(process.argv[2]));
