// Loads the bundled daemon with V8's code cache, which an earlier daemon has saved. Without it, compiling takes almost half of the time until a
// daemon sends its first message.
import { createHash } from "node:crypto";
import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { Script } from "node:vm";
import { LOCAL_FILES, replaceAtOnce } from "@systole/core/files";
import { orUndefined } from "../kit/or-undefined.js";

const DIRECTORY = "/var/cache/systole";
/** Others may read the directory, but not write to it: the daemon runs what it finds there. */
const WRITABLE_BY_OTHERS = 0o022;
/** Modules that are loaded after this time bypass the cache, because a running daemon must not block on the disk. */
const START_MS = 3000;

type Require = (name: string) => unknown;
type ModuleBody = (
  exports: object,
  require: Require,
  module: object,
  file: string,
  directory: string,
  importModule: (specifier: string) => Promise<unknown>,
) => void;

/** Code that V8 has compiled before cannot call `import()`. The bundle calls this function instead. */
const importModule = (specifier: string): Promise<unknown> => import(specifier) as Promise<unknown>;

/** CommonJS modules that are loaded with their compiled code, if there is any. */
export class CachedCode {
  readonly #modules = new Map<string, { readonly exports: object }>();
  readonly #scripts = new Map<string, { readonly script: Script; readonly isKept: boolean }>();
  readonly #sinceMs = performance.now();

  constructor(private readonly directory = DIRECTORY) {}

  load(file: string): object {
    const known = this.#modules.get(file);
    if (known !== undefined) return known.exports;
    const module = { exports: {} };
    this.#modules.set(file, module);
    const ordinary = createRequire(file);
    const require: Require = (name) =>
      name.startsWith(".") && name.endsWith(".cjs")
        ? this.load(resolve(dirname(file), name))
        : (ordinary(name) as unknown);
    const body = this.#compile(file).runInThisContext() as ModuleBody;
    body(module.exports, require, module, file, dirname(file), importModule);
    return module.exports;
  }

  /** Saves the code cache for the next start, unless it exists. Never throws: after a failure the next daemon only starts more slowly. */
  keep(): void {
    if ([...this.#scripts.values()].every(({ isKept }) => isKept)) return;
    try {
      mkdirSync(this.directory, { recursive: true, mode: 0o755 });
      if (!isOwn(this.directory)) return;
      for (const [name, { script }] of this.#scripts)
        replaceAtOnce(LOCAL_FILES, join(this.directory, name), script.createCachedData(), 0o644);
      for (const name of readdirSync(this.directory))
        if (!this.#scripts.has(name)) rmSync(join(this.directory, name), { force: true });
    } catch {
      // No such directory can be made, or the disk is full.
    }
  }

  #compile(file: string): Script {
    // The bundle is pure ASCII.
    const source = readFileSync(file, "latin1");
    // V8 itself compares only the length of the source.
    const name = createHash("sha1").update(file).update(source, "latin1").digest("hex");
    const isStarting = performance.now() < this.#sinceMs + START_MS;
    const cachedData = isStarting ? this.#read(name) : undefined;
    const script = new Script(
      `(function (exports, require, module, __filename, __dirname, importModule) {${source}\n})`,
      {
        filename: file,
        ...(cachedData !== undefined && { cachedData }),
      },
    );
    const isKept = cachedData !== undefined && script.cachedDataRejected === false;
    if (isStarting) this.#scripts.set(name, { script, isKept });
    return script;
  }

  #read(name: string): Buffer | undefined {
    return orUndefined(() => (isOwn(this.directory) ? readFileSync(join(this.directory, name)) : undefined));
  }
}

/** Whether only this user can have written to the directory, which must not be a link. */
function isOwn(directory: string): boolean {
  const status = lstatSync(directory);
  return (
    status.isDirectory() && status.uid === process.getuid?.() && (status.mode & WRITABLE_BY_OTHERS) === 0
  );
}
