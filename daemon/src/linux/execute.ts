// Replaces the program of this process with execve(2).
import type { Environment } from "../kit/machine.js";

/** Runs the installed program in this process, with the same arguments. Throws if that fails. */
export function execute(environment: Readonly<Environment>): void {
  const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve?.(process.execPath, words, environment);
}
