// Runs the program `systole-NAME` for a command that Systole does not have, as git does.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, isAbsolute } from "node:path";

/** Returns its exit code, as a shell would. Undefined: no directory of PATH has it. Relative directories are not searched, because root runs this. */
export function runExternalCommand(name: string, args: readonly string[]): number | undefined {
  const directories = (process.env["PATH"] ?? "").split(delimiter).filter(isAbsolute);
  const found = directories.map((directory) => `${directory}/systole-${name}`).find(existsSync);
  if (found === undefined || !/^\w[\w-]*$/.test(name)) return undefined;
  // Ctrl-C reaches the program too, which decides when to end.
  const ignore = (): void => undefined;
  process.on("SIGINT", ignore);
  const { status, signal, error } = spawnSync(found, args, { stdio: "inherit" });
  process.off("SIGINT", ignore);
  if (error !== undefined) throw new Error(`cannot run ${found}: ${error.message}; make it executable`);
  return signal === null ? (status ?? 1) : 128 + constants.signals[signal];
}
