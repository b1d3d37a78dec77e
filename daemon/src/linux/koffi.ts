// Loads koffi, by which the daemon calls functions of the C library that Node.js does not offer.
import { createRequire } from "node:module";
import { errorText } from "@systole/core/errors";

export type Koffi = typeof import("koffi");

/** Throws where koffi is not installed, or has no native code for the machine. */
export const loadKoffi = (): Koffi => createRequire(import.meta.url)("koffi") as Koffi;

/** See `System.whyUnsupported`. */
export function whyUnsupported(): string | undefined {
  try {
    loadKoffi();
    return undefined;
  } catch (error) {
    const [reason] = errorText(error).split("\n");
    return `Systole makes its system calls through the native library koffi, which does not load on this machine (${reason}); install Systole again, from a package for ${process.platform}-${process.arch} or by npm without --omit=optional, on a file system that is not mounted noexec`;
  }
}
