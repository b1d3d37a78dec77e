// Reads the files of the repository once for all style tests, without generated and installed ones.
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

export interface RepositoryFile {
  /** Relative to the root of the repository, with slashes. */
  readonly path: string;
  readonly text: string;
}

/** Generated files, and files of other projects. */
const SKIPPED = new Set(["node_modules", "dist", "build", ".git", "coverage"]);
const SKIPPED_FILES = /\.(log|tsbuildinfo|tgz|png|jpg)$/;

/** All files, sorted by path. */
export const files: readonly RepositoryFile[] = walk(ROOT).map((path) => ({
  path,
  text: readFileSync(join(ROOT, path), "utf8"),
}));

/** All TypeScript files, including tests. */
export const sources = files.filter(({ path }) => path.endsWith(".ts"));

interface Manifest {
  readonly path: string;
  readonly json: Readonly<Record<string, unknown>>;
}

/** Every package.json. */
export const manifests: readonly Manifest[] = files
  .filter(({ path }) => path === "package.json" || path.endsWith("/package.json"))

  // That one only says that the launcher is CommonJS.
  .filter(({ path }) => path !== "bin/package.json")
  .map(({ path, text }) => ({ path, json: JSON.parse(text) as Manifest["json"] }));

/** Returns the text of a file. Throws if it does not exist. */
export function textOf(path: string): string {
  const file = files.find((candidate) => candidate.path === path);
  if (file === undefined) throw new Error(`${path} does not exist`);
  return file.text;
}

/** Returns every line that matches, as `path:number: text`. */
export function matches(given: readonly RepositoryFile[], pattern: RegExp): readonly string[] {
  return given.flatMap(({ path, text }) =>
    text
      .split("\n")
      .flatMap((line, index) => (pattern.test(line) ? [`${path}:${index + 1}: ${line.trim()}`] : [])),
  );
}

function walk(directory: string): readonly string[] {
  return readdirSync(directory, { withFileTypes: true })
    .flatMap((entry) => {
      if (SKIPPED.has(entry.name)) return [];
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return walk(path);
      return entry.isFile() && !SKIPPED_FILES.test(entry.name) ? [relative(ROOT, path)] : [];
    })
    .toSorted();
}
