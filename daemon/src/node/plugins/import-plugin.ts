// Runs the module of a plugin in this process.
import { pathToFileURL } from "node:url";
import { waitFor } from "@systole/core/ports";
import { offerSdk } from "./own-sdk.js";

/** Time limit for importing one plugin. */
export const IMPORT_TIMEOUT_MS = 10_000;

/** Returns the default export of the module `entry` of a package that is not part of Systole. */
export function importPlugin(
  { directory, entry }: { readonly directory: string; readonly entry: string },
  timeoutMs = IMPORT_TIMEOUT_MS,
): Promise<unknown> {
  offerSdk(directory);
  return importDefault(() => importFile(entry), timeoutMs);
}

export function importFile(path: string): Promise<unknown> {
  return import(/* @vite-ignore */ pathToFileURL(path).href);
}

/** Returns the default export of a module. Rejects if the module throws, or is not loaded within the time limit. */
export async function importDefault(load: () => Promise<unknown>, timeoutMs: number): Promise<unknown> {
  const module = await waitFor(load(), { limitMs: timeoutMs });
  if (module === undefined) throw new Error(`it took longer than ${timeoutMs} ms`);
  return (module as { readonly default?: unknown }).default;
}
