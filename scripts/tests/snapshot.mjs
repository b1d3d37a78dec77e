// The built checkout as it was at one moment. Jobs run on copies of it, so edits and builds do not disturb them, and their reads can be told apart.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { EVERYTHING, inputsOf } from "./inputs.mjs";
import { CODE_OF_PAGES, codeOf } from "./page-code.mjs";
import { root } from "./run.mjs";

/** @import { Inputs } from "./inputs.mjs" */

/** The hosts of a lab see these folders through read-only mounts, which note no access. */
const HIDDEN_READS = /^\/(etc|run|var)\//;

export class Snapshot {
  #directory = mkdtempSync(join(tmpdir(), "systole-snapshot-"));
  #files = join(this.#directory, "files");
  #jobs = 0;

  /** Without the right to mount, jobs run in the checkout itself, and every file counts as their input. */
  isCopied = !HIDDEN_READS.test(root) && spawnSync("unshare", ["--mount", "true"]).status === 0;

  constructor() {
    process.once("exit", () => rmSync(this.#directory, { recursive: true, force: true }));
    if (!this.isCopied) return;
    for (const folder of [this.#files, `${this.#files}.copy`]) mkdirSync(folder, { mode: 0o755 });
    const isShared = (name) => ["node_modules", ".git"].includes(name) && statSync(root + name).isDirectory();
    const names = readdirSync(root).filter((name) => !isShared(name));
    const copy = 'tar -c --format=posix --exclude=build/verify "$@" | tar -xp -C "$0"';
    const { status, stderr } = spawnSync("bash", ["-o", "pipefail", "-c", copy, this.#files, ...names], {
      cwd: root,
    });
    if (status !== 0) throw new Error(`The checkout could not be copied to ${this.#files}: ${stderr}`);
    const pages = readdirSync(join(this.#files, "docs"), { recursive: true }).map((name) => `docs/${name}`);
    for (const page of [...names, ...pages].filter((path) => path.endsWith(".md"))) {
      const path = join(this.#files, CODE_OF_PAGES, page);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, codeOf(readFileSync(join(this.#files, page), "utf8")));
    }
  }

  /**
   * Returns the words that run a command on a new copy, and a function that gives the inputs of the command after its end.
   * @type {() => { prefix: readonly string[], inputs: (sources: ReadonlySet<string>) => Inputs }}
   */
  open() {
    const list = join(this.#directory, String((this.#jobs += 1)));
    const script = join(this.#files, "scripts/tests/in-copy.sh");
    return {
      prefix: this.isCopied ? ["unshare", "--mount", script, this.#files, list] : [],
      inputs: (sources) =>
        existsSync(list)
          ? inputsOf(readFileSync(list, "utf8").match(/.+/g) ?? [], sources, this.#files)
          : [EVERYTHING],
    };
  }
}
