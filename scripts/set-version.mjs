// Sets the version of the program, and that of the SDK, which all workspaces and their dependencies on each other share. Running it again with
// the same versions repairs a workspace that has another one.
// Usage: node scripts/set-version.mjs VERSION SDK_VERSION
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./package-tools.mjs";

const [version = "", sdk = ""] = process.argv.slice(2);
if (!/^\d+\.\d+\.\d+(-dev)?$/.test(version) || !/^\d+\.\d+\.\d+$/.test(sdk))
  throw new Error("Give the versions of the program and of the SDK, such as 2.0.0-dev 1.3.0.");

/** @type {(path: string, change: (text: string) => string) => void} */
function edit(path, change) {
  writeFileSync(join(root, path), change(readFileSync(join(root, path), "utf8")));
}

/** @type {(text: string) => string} */
const withDependencies = (text) => text.replaceAll(/("@systole\/[\w-]+": ")\d[^"]*/g, `$1${sdk}`);

const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
lock.version = version;
for (const [place, entry] of Object.entries(lock.packages)) {
  if (place.includes("node_modules/")) continue;
  entry.version = place === "" ? version : sdk;
  edit(join(place, "package.json"), (text) =>
    withDependencies(text).replace(/("version": ")[^"]*/, `$1${entry.version}`),
  );
}
edit("package-lock.json", () => withDependencies(`${JSON.stringify(lock, undefined, 2)}\n`));
edit("core/src/ports/plugin.ts", (text) => text.replace(/(SDK_VERSION: string = ")[^"]*/, `$1${sdk}`));
