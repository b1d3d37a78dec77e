// The results of `npm run verify`: a line of JSON for each run of a test file or command, with the tree on which it ran.
import { execFileSync } from "node:child_process";
import { appendFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { resolve } from "node:path";

/** @import { Part } from "./parts.mjs" */
/** @typedef {{ item: string, tree: string, state: "green" | "red" | "skipped", seconds: number, detail?: string }} Result */

const FILE = "build/verify.jsonl";
/** A change to such a file affects only its own result, and the parts with `readsEveryFile`. */
const SELF_CONTAINED = /\.test\.ts$|^docs\/benchmarks\.md$|^CHANGELOG\.md$/;

/** @type {(args: readonly string[], env?: NodeJS.ProcessEnv) => string} */
function git(args, env) {
  return execFileSync("git", args, {
    env: { ...process.env, ...env },
    encoding: "utf8",
    stdio: "pipe",
  }).trim();
}

/**
 * Returns git's hash of the files as they are now, committed or not.
 * @type {() => string}
 */
export function currentTree() {
  const index = resolve(git(["rev-parse", "--git-path", "index"]));
  const env = { GIT_INDEX_FILE: `${index}.verify-${process.pid}` };
  try {
    cpSync(index, env.GIT_INDEX_FILE, { preserveTimestamps: true });
    git(["add", "--all"], env);
    return git(["write-tree"], env);
  } finally {
    rmSync(env.GIT_INDEX_FILE, { force: true });
  }
}

/**
 * Keeps a result. If files were edited since `result.tree` was built, it counts for no tree.
 * @type {(result: Result) => void}
 */
export function record(result) {
  mkdirSync("build", { recursive: true });
  const tree = result.tree === currentTree() ? result.tree : "edited";
  appendFileSync(FILE, `\n${JSON.stringify({ ...result, tree })}`);
}

/**
 * Returns for each item of a part its last result that holds for this tree, or else its last one on another.
 * @type {(tree: string, part: Part) => ReadonlyMap<string, Result>}
 */
export function resultsFor(tree, { readsEveryFile = false }) {
  const [results, changes] = [new Map(), new Map()];
  for (const result of allResults()) {
    if (!changes.has(result.tree)) changes.set(result.tree, changedFiles(result.tree, tree));
    const isHarmless = (file) => !readsEveryFile && file !== result.item && SELF_CONTAINED.test(file);
    if (changes.get(result.tree)?.every(isHarmless)) results.set(result.item, { ...result, tree });
    else if (results.get(result.item)?.tree !== tree) results.set(result.item, result);
  }
  return results;
}

/** @type {() => readonly Result[]} */
function allResults() {
  return (existsSync(FILE) ? readFileSync(FILE, "utf8").split("\n") : []).flatMap((line) => {
    try {
      return JSON.parse(line);
    } catch {
      // A line that a power cut has torn: its item runs again.
      return [];
    }
  });
}

/**
 * Undefined: git does not have one of the trees.
 * @type {(from: string, to: string) => readonly string[] | undefined}
 */
function changedFiles(from, to) {
  try {
    return git(["diff-tree", "-r", "--name-only", from, to]).match(/.+/g) ?? [];
  } catch {
    return undefined;
  }
}
