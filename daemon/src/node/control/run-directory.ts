// The directory of the control sockets (/run/systole): created with safe permissions, and refused when another user could write to it.
import { chmodSync, chownSync, lstatSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { SystoleError, errorText } from "@systole/core/errors";

const MODE = 0o750;

export function controlSocketPath(runDirectory: string): string {
  return join(runDirectory, "control.sock");
}

/** The socket for members of the readers' group; it accepts only requests that change nothing. */
export function readerSocketPath(runDirectory: string): string {
  return join(runDirectory, "status.sock");
}

/** The socket for members of the operators' group; it also accepts requests that move and restart groups. */
export function operatorSocketPath(runDirectory: string): string {
  return join(runDirectory, "operate.sock");
}

/**
 * Creates the directory if it is missing, and gives members of the group `readers` access to it. Throws `CONTROL_REFUSED` when
 * another user could create a socket in it.
 */
export function prepareRunDirectory(path: string, readers?: number): void {
  const refuse = (reason: string, cause?: unknown) => {
    const advice = "correct it, or give another one with --run-dir";
    return new SystoleError("CONTROL_REFUSED", `the run directory ${path} ${reason}; ${advice}`, { cause });
  };
  try {
    mkdirSync(path, { mode: MODE, recursive: true });
  } catch (error) {
    throw refuse(`cannot be created: ${errorText(error)}`, error);
  }
  const directory = lstatSync(path.replace(/(?<=.)\/+$/, ""));
  if (directory.isSymbolicLink()) throw refuse("is a symbolic link");
  if (!directory.isDirectory()) throw refuse("is not a directory");
  if (directory.uid !== process.geteuid?.())
    throw refuse(`belongs to user ${directory.uid}, not to the user of the daemon`);
  if ((directory.mode & 0o022) !== 0) {
    throw refuse(`is writable by other users (mode ${(directory.mode & 0o777).toString(8)})`);
  }
  if (readers === undefined) return;
  try {
    chownSync(path, directory.uid, readers);
    chmodSync(path, MODE);
  } catch (error) {
    throw refuse(`cannot be assigned to the group ${readers}`, error);
  }
}
