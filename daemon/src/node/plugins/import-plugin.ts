// Runs the module of a plugin in this process.
import { setSourceMapsSupport } from "node:module";
import { pathToFileURL } from "node:url";
import { advised, type Clock, faultText } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { waitFor } from "../../kit/time.js";
import { offerSdk } from "./own-sdk.js";

/** Time limit for importing one plugin. */
export const IMPORT_TIMEOUT_MS = 10_000;

/** Returns the default export of the module `entry` of a package that is not part of Systole. */
export function importPlugin(
  machine: Machine,
  { directory, entry }: { readonly directory: string; readonly entry: string },
  timeoutMs = IMPORT_TIMEOUT_MS,
): Promise<unknown> {
  offerSdk(machine.files, directory);
  // Stacks then name the lines of the plugin's source.
  setSourceMapsSupport(true, { nodeModules: true });
  return importDefault(machine.clock, () => importFile(entry), timeoutMs).catch((cause: unknown) => {
    const text = faultText(cause);
    // Node.js tells the place of an error in the syntax of a file only when the error ends a process.
    const hasNoPlace = cause instanceof SyntaxError && text === cause.message;
    throw new Error(hasNoPlace ? `${text}; ${advised`node ${entry}`} shows the line` : text, { cause });
  });
}

export function importFile(path: string): Promise<unknown> {
  return import(/* @vite-ignore */ pathToFileURL(path).href);
}

/** Returns the default export of a module. Rejects if the module throws, or is not loaded within the time limit. */
export async function importDefault(
  clock: Clock,
  load: () => Promise<unknown>,
  timeoutMs: number,
): Promise<unknown> {
  const module = await waitFor(clock, load(), { limitMs: timeoutMs });
  if (module === undefined) throw new Error(`it took longer than ${timeoutMs} ms`);
  return (module as { readonly default?: unknown }).default;
}
