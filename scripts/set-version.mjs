// Sets the version of the program. The SDK, the workspaces and their dependencies on each other get the same one without `-dev`. Running it again
// with the version in package.json repairs a workspace that has another one.
// Usage: node scripts/set-version.mjs VERSION
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./package-tools.mjs";

const [version = "", released] = /^(\d+\.\d+\.\d+)(?:-dev)?$/.exec(process.argv[2] ?? "") ?? [];
if (released === undefined) throw new Error("Give a version such as 1.2.0 or 1.2.0-dev.");

/** @type {(path: string, change: (text: string) => string) => void} */
function edit(path, change) {
  writeFileSync(join(root, path), change(readFileSync(join(root, path), "utf8")));
}

/** @type {(text: string) => string} */
const withDependencies = (text) => text.replaceAll(/("@systole\/[\w-]+": ")\d[^"]*/g, `$1${released}`);

const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
lock.version = version;
for (const [place, entry] of Object.entries(lock.packages)) {
  if (place.includes("node_modules/")) continue;
  entry.version = place === "" ? version : released;
  edit(join(place, "package.json"), (text) =>
    withDependencies(text).replace(/("version": ")[^"]*/, `$1${entry.version}`),
  );
}
edit("package-lock.json", () => withDependencies(`${JSON.stringify(lock, undefined, 2)}\n`));
edit("core/src/ports/plugin.ts", (text) => text.replace(/(SDK_VERSION: string = ")[^"]*/, `$1${released}`));
