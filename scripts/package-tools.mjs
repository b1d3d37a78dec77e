// What the scripts that make packages share: running programs, writing files, and failing with a message.
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, extname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("..", import.meta.url));

/** Ends the script with its message, without a stack trace. */
export class PackageFailure extends Error {}

/** @type {(error: unknown) => void} */
export function reportFailure(error) {
  if (!(error instanceof PackageFailure)) throw error;
  console.error(`package: ${error.message}`);
  process.exitCode = 1;
}

/** @type {(command: string, args: string[], cwd?: string) => string} */
export function run(command, args, cwd = root) {
  try {
    return execFileSync(command, args, { cwd, encoding: "utf8", stdio: "pipe" }).trim();
  } catch (error) {
    const output = `${error.stdout ?? error.message}${error.stderr ?? ""}`.trim();
    throw new PackageFailure(
      `${command} ${error.code === "ENOENT" ? "is not installed" : `has failed:\n${output}`}`,
    );
  }
}

/** @type {(path: string, contents: string | Buffer) => void} */
export function write(path, contents) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, contents);
}

/** @type {(directory: string) => string[]} */
export function filesBelow(directory) {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)))
    .toSorted();
}

/** Removes the other builds of a package, so that a pattern such as `systole_*.deb` names one file. @type {(file: string) => void} */
export function removeOtherBuilds(file) {
  const directory = dirname(file);
  for (const name of readdirSync(directory))
    if (/^systole[-_]\d/.test(name) && extname(name) === extname(file) && name !== basename(file))
      rmSync(join(directory, name), { force: true });
}
