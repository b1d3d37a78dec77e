// The installed program, and the version that `systole --version` prints and the control socket reports.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The file that runs `systole` in another process. After an upgrade it is newer than this process. */
export const PROGRAM: string = fileURLToPath(new URL("../main.js", import.meta.url));

export function daemonVersion(): string {
  const text = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(text) as { version: string };
  return version;
}
