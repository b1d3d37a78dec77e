// The results of `npm run verify`: a line of JSON for each run of a test file or command, with the tree on which it ran.
import { execFileSync } from "node:child_process";
import { appendFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { resolve } from "node:path";

/** @typedef {{ item: string, tree: string, state: "green" | "red" | "skipped", seconds: number, detail?: string }} Result */

const FILE = "build/verify.jsonl";

/**
 * Returns git's hash of the files as they are now, committed or not.
 * @type {() => string}
 */
export function currentTree() {
  const git = (args, env) =>
    execFileSync("git", args, { env: { ...process.env, ...env }, encoding: "utf8" }).trim();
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
 * Returns for each item its last result on this tree, or else its last one on another.
 * @type {(tree: string) => ReadonlyMap<string, Result>}
 */
export function resultsFor(tree) {
  const results = new Map();
  for (const line of existsSync(FILE) ? readFileSync(FILE, "utf8").split("\n") : []) {
    try {
      const result = JSON.parse(line);
      if (result.tree === tree || results.get(result.item)?.tree !== tree) results.set(result.item, result);
    } catch {
      // A line that a power cut has torn: its item runs again.
    }
  }
  return results;
}
