// Finds the package of a plugin, and reads its package.json. Only directories that the configuration or the daemon names are searched.
import { dirname, isAbsolute, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { advised } from "@systole/core/command-lines";
import type { PluginOrigin } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import type { Machine } from "../../kit/machine.js";
import { readConfigFile } from "../config/config-file.js";

/** The directory for plugins of this machine. The environment variable `SYSTOLE_PLUGINS` replaces it. */
const DEFAULT_PLUGIN_DIRECTORY = "/usr/lib/systole/plugins";

const PACKAGE_NAME = /^(@[a-z0-9~-][a-z0-9._~-]*\/)?[a-z0-9~-][a-z0-9._~-]*$/;

type Located =
  | { readonly ok: true; readonly directory: string }
  | { readonly ok: false; readonly reason: string };

/** Whether the plugin is given by a path, not by the name of a package. */
export function isPath(specifier: string): boolean {
  return isAbsolute(specifier) || /^\.\.?(\/|$)/.test(specifier);
}

/** Returns the directory of a package. Symbolic links are resolved, because Node.js reports files by their real paths. */
export function locatePlugin(machine: Machine, { specifier, directory, digest }: PluginOrigin): Located {
  if (digest !== undefined) {
    const found = at(machine.files, packedPlace(directory, digest));
    return found.ok
      ? found
      : {
          ok: false,
          reason: `${found.reason}; copy it from another node, or run \`systole plugin add\` with its file`,
        };
  }
  if (isPath(specifier)) return at(machine.files, resolve(directory, specifier));
  if (!PACKAGE_NAME.test(specifier))
    return {
      ok: false,
      reason: `"${specifier}" is neither the name of a package, such as @acme/systole-agent-queue, nor a path, such as ./queue`,
    };
  const roots = [
    directory,
    machine.process.env["SYSTOLE_PLUGINS"] ?? DEFAULT_PLUGIN_DIRECTORY,
    programDirectory(),
  ];
  const found = roots
    .flatMap((root) => withParents(root))
    .map((parent) => join(parent, "node_modules", specifier))
    .find((candidate) => machine.files.blocking.exists(join(candidate, "package.json")));
  if (found !== undefined) return at(machine.files, found);
  return {
    ok: false,
    reason: `it is not in node_modules of ${roots.join(" or ")}; run ${advised`npm install ${specifier}`} in one of these directories`,
  };
}

/** Where a packed plugin is unpacked. Its archive has the same path with `.tgz`. */
export function packedPlace(haDirectory: string, digest: string): string {
  return join(haDirectory, "packed-plugins", digest.replace("sha256:", ""));
}

function at(files: Files, path: string): Located {
  try {
    return { ok: true, directory: files.blocking.realPath(path) };
  } catch {
    return { ok: false, reason: `the directory ${path} does not exist` };
  }
}

/** The directory, and every directory above it. */
export function withParents(directory: string): readonly string[] {
  const parent = dirname(directory);
  return parent === directory ? [directory] : [directory, ...withParents(parent)];
}

/** The directory of this program. The packages of the built-in plugins are installed beside it. */
export function programDirectory(): string {
  return dirname(fileURLToPath(import.meta.url));
}

interface PackageManifest {
  readonly name: string;
  readonly version: string;
  /** The range of SDK versions that the package requires. Undefined: it names none. */
  readonly sdkRange: string | undefined;
  /** The entry points, from `exports` or else from `main`. */
  readonly exports: unknown;
}

type ReadManifest =
  | { readonly ok: true; readonly manifest: PackageManifest }
  | { readonly ok: false; readonly missing: boolean; readonly reason: string };

export const SDK_PACKAGE = "@systole/sdk";
/** Of a package that names none. */
export const NO_VERSION = "0.0.0";

/** Reads the package.json of a directory. Never throws. */
export function readManifest(files: Files, directory: string): ReadManifest {
  const path = join(directory, "package.json");
  const file = readConfigFile(files, path);
  if (!file.ok) return { ok: false, missing: file.missing, reason: `${path}: ${file.reason}` };
  try {
    const json = record(JSON.parse(file.text));
    const { name, version, main } = json;
    return {
      ok: true,
      manifest: {
        name: typeof name === "string" ? name : directory,
        version: typeof version === "string" ? version : NO_VERSION,
        sdkRange: range(json["peerDependencies"]) ?? range(json["dependencies"]),
        exports: json["exports"] ?? { ".": typeof main === "string" ? `./${main}` : "./index.js" },
      },
    };
  } catch (error) {
    const reason = errorText(error);
    return { ok: false, missing: false, reason: `${path} is not JSON: ${reason}` };
  }
}

/** Returns the full path of the entry point `.` or `./name`, as Node.js resolves it. Undefined: the package does not have it. */
export function entryOf(directory: string, { exports }: PackageManifest, entry: string): string | undefined {
  const isTable = typeof exports === "object" && exports !== null && Object.keys(exports)[0]?.startsWith(".");
  const target = isTable ? record(exports)[entry] : entry === "." ? exports : undefined;
  const path = pathFor(target);
  return path === undefined ? undefined : join(directory, path);
}

/** The conditions of `exports` that apply in this program. */
const CONDITIONS: ReadonlySet<string> = new Set(["node", "import", "module-sync", "default"]);

/** Resolves conditional exports: the first condition that applies counts, as in Node.js. */
function pathFor(target: unknown): string | undefined {
  if (typeof target === "string") return target;
  for (const [condition, branch] of Object.entries(record(target)))
    if (CONDITIONS.has(condition)) return pathFor(branch);
  return undefined;
}

function range(dependencies: unknown): string | undefined {
  const text = record(dependencies)[SDK_PACKAGE];
  return typeof text === "string" ? text : undefined;
}

function record(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}
