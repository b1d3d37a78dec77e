// The results of `npm run verify`, in build/verify: for each job its last result and output. A result holds until one of its inputs changes.
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { release } from "node:os";
import { resolve } from "node:path";
import { changesOf } from "./inputs.mjs";
import { codeOf } from "./page-code.mjs";
import { root } from "./run.mjs";

/** @import { Change, Inputs } from "./inputs.mjs" */
/** @import { Job } from "./parts.mjs" */
/** @import { JobOutcome } from "./run-job.mjs" */
/**
 * `tree` is git's hash of the files on which the job ran. `runtime` names a file that describes the machine.
 * @typedef {Omit<JobOutcome, "output"> & { command: string, tree: string, runtime: string, inputs: Inputs }} Result
 */

const DIRECTORY = "build/verify";
const KINDS = { A: "added", D: "removed" };
/** Variables that change what tests do. */
const SETTINGS = /^(SYSTOLE|LAB|SAFETY)_/;

/** @type {(args: readonly string[], env?: NodeJS.ProcessEnv) => string} */
function git(args, env) {
  const options = { env: { ...process.env, ...env }, encoding: "utf8", stdio: "pipe", maxBuffer: 2 ** 28 };
  return execFileSync("git", args, options).trim();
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
 * What tests run on, one fact in a line. A result holds while all its facts do, so a package that is only added repeats nothing.
 * @type {() => readonly string[]}
 */
export function currentRuntime() {
  const said = (program, ...args) => spawnSync(program, args, { encoding: "utf8" }).stdout ?? "";
  return [
    `Node.js ${process.version}`,
    `Linux ${release()}`,
    ...(said("dpkg-query", "-W", "-f", "package ${Package} ${Version}\n").match(/.+/g) ?? []),
    ...Object.entries(process.env).flatMap(([name, value]) =>
      SETTINGS.test(name) ? `${name}=${value}` : [],
    ),
  ];
}

/** The results, as seen from one tree and one runtime. */
export class Results {
  /** @type {Map<string, readonly Change[] | undefined>} */
  #changes = new Map();

  /** @param {string} tree @param {readonly string[]} runtime */
  constructor(tree, runtime) {
    this.tree = tree;
    this.runtime = new Set(runtime);
    /** @type {ReadonlySet<string>} */
    this.sources = new Set(git(["ls-tree", "-r", "-z", "--name-only", tree]).split("\0"));
  }

  /** @type {(job: Job) => Result | undefined} */
  last(job) {
    try {
      return JSON.parse(readFileSync(`${pathOf(job)}.json`, "utf8"));
    } catch {
      // There is none, or a power cut has torn it.
      return undefined;
    }
  }

  /**
   * Says why the last result of a job does not hold here. Undefined: it holds.
   * @type {(job: Job) => string | undefined}
   */
  whyOutdated(job) {
    const result = this.last(job);
    if (result === undefined) return "it has no result";
    if (result.command !== commandOf(job)) return "its list of tests has changed";
    const gone = factsIn(result.runtime).find((fact) => !this.runtime.has(fact));
    if (gone !== undefined) return `it ran with ${gone}`;
    const all = this.#changesSince(result.tree);
    if (all === undefined) return "git no longer has the files on which it ran";
    const [first, ...others] = changesOf(result.inputs, all);
    return (
      first && `${first.path} was ${first.kind}${others.length > 0 ? ` (and ${others.length} more)` : ""}`
    );
  }

  /** @type {(job: Job, outcome: JobOutcome, inputs: Inputs) => void} */
  record(job, { output, ...outcome }, inputs) {
    const facts = [...this.runtime].join("\n");
    const runtime = `runtime-${createHash("sha1").update(facts).digest("hex").slice(0, 12)}.txt`;
    const result = { ...outcome, command: commandOf(job), tree: this.tree, runtime, inputs };
    replace(`${DIRECTORY}/${runtime}`, facts);
    replace(logOf(job), output);
    replace(`${pathOf(job)}.json`, JSON.stringify(result));
  }

  /** @type {(tree: string) => readonly Change[] | undefined} */
  #changesSince(tree) {
    if (!this.#changes.has(tree)) this.#changes.set(tree, changesBetween(tree, this.tree));
    return this.#changes.get(tree);
  }
}

/** The command without the path of the checkout, so that a result also holds in another clone. @type {(job: Job) => string} */
const commandOf = ({ command }) => command.join(" ").replaceAll(root, "");

/** @type {(job: Job) => string} */
const pathOf = ({ name }) => `${DIRECTORY}/${name.replaceAll(/[^\w.]+/g, "-")}`;

/** @type {(job: Job) => string} */
export const logOf = (job) => `${pathOf(job)}.log`;

/** @type {(runtime: string) => readonly string[]} */
function factsIn(runtime) {
  try {
    return readFileSync(`${DIRECTORY}/${runtime}`, "utf8").split("\n");
  } catch {
    return ["a runtime that is no longer known"];
  }
}

/** @type {(path: string, text: string) => void} */
function replace(path, text) {
  mkdirSync(DIRECTORY, { recursive: true });
  writeFileSync(`${path}.${process.pid}`, text);
  renameSync(`${path}.${process.pid}`, path);
}

/**
 * Undefined: git does not have the first tree.
 * @type {(from: string, to: string) => readonly Change[] | undefined}
 */
function changesBetween(from, to) {
  if (spawnSync("git", ["cat-file", "-e", from]).status !== 0) return undefined;
  const entries = git(["diff-tree", "-r", "-t", "-z", from, to]).matchAll(
    /:(\d+ \d+) [^\0]* (\w)\0([^\0]+)/g,
  );
  return [...entries].flatMap(([, modes, letter, path]) => {
    const kind = KINDS[letter] ?? "changed";
    if (modes.includes("040000")) return kind === "changed" ? [] : { path: `${path}/`, kind };
    const codeIn = (tree) => codeOf(git(["cat-file", "blob", `${tree}:${path}`]));
    return {
      path,
      kind,
      hasSameCode: kind === "changed" && path.endsWith(".md") && codeIn(from) === codeIn(to),
    };
  });
}
