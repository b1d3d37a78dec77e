// The program of the last release, built from the history of this repository, as a program that the lab can run.
import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { licensedNode } from "../lab/licensed-node.js";
import { PROGRAMS, type ClusterProgram } from "../lab-kit/programs.js";
import { ROOT } from "./surface.js";

const COMMITS = { "1.2.0": "cf0ec13d63084e506d4e01a9720c605f51948b32" } as const;
export type Release = keyof typeof COMMITS;
/** Below node_modules, so that a second run need not build again and `npm ci` removes it. */
const CACHE = join(ROOT, "node_modules/.cache/systole-released");
const TIMEOUT_MS = 900_000;
const execute = promisify(execFile);

/** The root of the released checkout, built. Rejects when the history lacks the commit, as in a shallow clone. */
async function releasedCheckout(commit: string): Promise<string> {
  const finished = join(CACHE, commit);
  if (existsSync(finished)) return finished;
  mkdirSync(CACHE, { recursive: true });
  const directory = mkdtempSync(join(CACHE, "build-"));
  try {
    await build(commit, directory);
    // Another file of tests may have built it meanwhile.
    if (!existsSync(finished)) renameSync(directory, finished);
    return finished;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function build(commit: string, directory: string): Promise<void> {
  const run = (command: string, ...args: readonly string[]): Promise<unknown> =>
    execute(command, args, { cwd: directory, timeout: TIMEOUT_MS, maxBuffer: 64 * 1024 * 1024 });
  await execute("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).catch((cause: unknown) => {
    const remedy = "Fetch it with `git fetch --unshallow`.";
    throw new Error(`The history of this clone has no commit ${commit}. ${remedy}`, { cause });
  });
  // The tests need packages that are not installed here.
  const unpack = `git archive ${commit} | tar -x --exclude='*.test.ts' -C '${directory}'`;
  await execute("sh", ["-c", unpack], { cwd: ROOT });
  // Its modules name each other by conditions, which the compiler must know before anything is compiled.
  const settings = join(directory, "tsconfig.base.json");
  const conditions = '"compilerOptions": { "customConditions": ["@systole/source"],';
  writeFileSync(settings, readFileSync(settings, "utf8").replace('"compilerOptions": {', conditions));
  // What the daemon needs at run time, in the released versions. The compiler is today's.
  const only = ["--omit=dev", "--workspace=@systole/daemon", "--include-workspace-root=false"];
  const quiet = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"];
  await run("npm", "ci", ...only, ...quiet);
  const types = "node_modules/@types/node";
  mkdirSync(join(directory, "node_modules/@types"), { recursive: true });
  if (!existsSync(join(directory, types))) symlinkSync(join(ROOT, types), join(directory, types));
  await run(process.execPath, join(ROOT, "node_modules/@typescript/native/bin/tsc"), "-b", "daemon");
}

export async function releasedLauncher(release: Release): Promise<string> {
  return join(await releasedCheckout(COMMITS[release]), "bin/systole");
}

/** The Debian package of a release, as that builds it. */
export async function releasedDebianPackage(release: Release): Promise<string> {
  const finished = join(CACHE, `systole_${release}.deb`);
  if (existsSync(finished)) return finished;
  mkdirSync(CACHE, { recursive: true });
  // Outside the checkout, whose npm packages the build would find.
  const directory = mkdtempSync(join(tmpdir(), "systole-released-"));
  try {
    // A file beside the sources would make them a modified build, with another version.
    const script = `git archive --prefix=sources/ ${COMMITS[release]} | tar -x -C "$0" && cd "$0/sources" && npm run package:deb && mv build/*.deb "$1"`;
    const bin = dirname(licensedNode(join(directory, "node")));
    const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` };
    await execute("sh", ["-c", script, directory, finished], { cwd: ROOT, env, timeout: TIMEOUT_MS });
    return finished;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export function programAt(launcher: string): ClusterProgram {
  const isDaemon: ClusterProgram["isDaemon"] = ({ commandLine }) => commandLine.includes(`${launcher} run`);
  return {
    ...PROGRAMS.systole,
    command: (node) => [process.execPath, launcher, "run", "--node", node],
    isDaemon,
    isMain: isDaemon,
  };
}
