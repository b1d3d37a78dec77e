// Makes the packages of this checkout that bring their runtime, for the tests that need them.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { LAUNCHER } from "../lab-kit/programs.js";

const ROOT = dirname(dirname(LAUNCHER));

export function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: ROOT, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

const made = new Map<string, string>();

/** Returns the path of the file. Nothing is fetched: the runtime is that of releases if scripts/node-runtime.mjs has installed it, or else the running one. */
export function makePackage(format: "deb" | "rpm" | "archive"): string {
  const known = made.get(format);
  if (known !== undefined && existsSync(known)) return known;
  const runtime = run(process.execPath, "scripts/node-runtime.mjs", "--installed").trimEnd();
  const file = packageIn(run(process.execPath, "scripts/package-linux.mjs", format, "--runtime", runtime));
  made.set(format, file);
  return file;
}

/** The last file that a script has reported. */
export const packageIn = (output: string): string => output.trimEnd().split("package: ").at(-1) ?? "";
