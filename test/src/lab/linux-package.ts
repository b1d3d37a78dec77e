// Makes the packages of this checkout that bring their runtime, for the tests that need them.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { LAUNCHER } from "./programs.js";

const ROOT = dirname(dirname(LAUNCHER));

export function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: ROOT, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

export const { version: VERSION } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  readonly version: string;
};

/** Returns the path of the file. */
export function makePackage(format: "deb" | "rpm" | "archive"): string {
  return run(process.execPath, "scripts/package-linux.mjs", format).replace("package: ", "").trimEnd();
}
