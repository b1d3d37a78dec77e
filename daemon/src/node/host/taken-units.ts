// The note of the units that Systole has disabled on this machine, so that they can be enabled again. It has one name in each line, because the
// packages' scripts read it too (packaging/scriptlets.sh).
import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "@systole/core/errors";
import { replaceFile } from "@systole/core/files";

export const TAKEN_UNITS_FILE = "taken-units";

export async function takenUnits(stateDirectory: string): Promise<readonly string[]> {
  const text = await readFile(join(stateDirectory, TAKEN_UNITS_FILE), "utf8").catch((error: unknown) =>
    errnoOf(error) === "ENOENT" ? "" : Promise.reject(error),
  );
  return text.split("\n").filter((line) => line !== "");
}

/** Adds units to the note. Call it before they are disabled, so that an interruption loses none. */
export async function noteTakenUnits(stateDirectory: string, units: readonly string[]): Promise<void> {
  await replaceTakenUnits(stateDirectory, [...new Set([...(await takenUnits(stateDirectory)), ...units])]);
}

export async function replaceTakenUnits(stateDirectory: string, units: readonly string[]): Promise<void> {
  const path = join(stateDirectory, TAKEN_UNITS_FILE);
  if (units.length === 0) return rm(path, { force: true });
  await mkdir(stateDirectory, { recursive: true });
  await replaceFile(path, units.map((unit) => `${unit}\n`).join(""), { mode: 0o644 });
}
