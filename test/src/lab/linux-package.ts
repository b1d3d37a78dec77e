// Finds the packages of this checkout. `npm run test:PART` builds them once, before the tests that need them.
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { LAUNCHER } from "../lab-kit/programs.js";

export const ROOT = dirname(dirname(LAUNCHER));
const ENDINGS = { deb: ".deb", rpm: ".rpm", archive: ".tar.gz", npm: ".tgz" } as const;

export function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: ROOT, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

/** Returns the path of the file. */
export function builtPackage(format: keyof typeof ENDINGS): string {
  const name = readdirSync(join(ROOT, "build")).find(
    (one) => /^systole[-_]\d/.test(one) && one.endsWith(ENDINGS[format]),
  );
  if (name === undefined)
    throw new Error(`build/ has no ${format} package. Run this test with npm run test:PART.`);
  return join(ROOT, "build", name);
}

/** The last file that a script has reported. */
export const packageIn = (output: string): string => output.trimEnd().split("package: ").at(-1) ?? "";
