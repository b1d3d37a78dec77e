// Gives plugins the SDK of this program: authors as a link in their package, for the compiler; plugins on a node when they are imported. So plugins build
// without a registry that has our packages, and always against the Systole that runs them.
import { registerHooks } from "node:module";
import { dirname, join, resolve } from "node:path";
import type { Files } from "@systole/core/files";
import { SystoleError } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import type { Terminal } from "../../kit/terminal.js";
import { locatePlugin, programDirectory, readManifest, SDK_PACKAGE, withParents } from "./locate-plugin.js";

/** `systole plugin link`: links the SDK into the package of a plugin. Prints nothing if the link exists. Returns the exit code. */
export function linkPlugin(machine: Machine, path: string, { out }: Terminal): number {
  const directory = packageAt(machine.files, path);
  if (linkSdk(machine, directory)) out.write(`linked ${SDK_PACKAGE} to the one of this Systole\n`);
  return EXIT_CODES.ok;
}

/** Returns the absolute path of a package's directory. Throws `PLUGIN_MISSING` if there is no package. */
export function packageAt(files: Files, path: string): string {
  const directory = resolve(path);
  if (files.blocking.exists(join(directory, "package.json"))) return directory;
  throw new SystoleError(
    "PLUGIN_MISSING",
    `${directory} has no package.json; give the directory of a plugin.`,
  );
}

/** Returns the directory of one of the packages of this program. */
export function ownPackage(machine: Machine, name: string): string {
  const found = locatePlugin(machine, { specifier: name, directory: programDirectory() });
  if (found.ok) return found.directory;
  throw new SystoleError("PLUGIN_MISSING", `This Systole has no ${name}: ${found.reason}.`);
}

/** Returns whether a link was made. A copy of the SDK that is installed in the package is kept. npm removes the link when it installs others. */
export function linkSdk(machine: Machine, directory: string): boolean {
  const sdk = ownPackage(machine, SDK_PACKAGE);
  const link = join(directory, "node_modules", SDK_PACKAGE);
  const there = orUndefined(() => machine.files.blocking.linkInfo(link));
  if (there !== undefined && (!there.isSymbolicLink() || machine.files.blocking.readLink(link) === sdk))
    return false;
  if (there !== undefined) machine.files.blocking.remove(link);
  machine.files.blocking.makeDirectory(dirname(link));
  machine.files.blocking.link("symbolic", sdk, link);
  return true;
}

let isOffered = false;

/** Lets a plugin whose directory has no SDK import that of this program. Does nothing for other plugins. */
export function offerSdk(files: Files, directory: string): void {
  const hasSdk = withParents(directory).some(
    (parent) => readManifest(files, join(parent, "node_modules", SDK_PACKAGE)).ok,
  );
  if (hasSdk || isOffered) return;
  isOffered = true;
  const program = import.meta.url;
  registerHooks({
    resolve(specifier, context, next) {
      if (!specifier.startsWith("@systole/")) return next(specifier, context);
      try {
        return next(specifier, context);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND") throw error;
        return next(specifier, { ...context, parentURL: program });
      }
    },
  });
}
