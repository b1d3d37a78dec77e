// Brings the state directory to the format that the rest of the program reads. The file `format` holds the number of the last migration that has
// completed. Releases up to 1.2 have no such file, and ignore it.
//
// Invariants:
// - A step replaces each file atomically, and leaves a converted one alone. The stamp is written last, so after a power cut all steps run again.
// - The last release still reads what the steps write, so an update can be rolled back.
import { join } from "node:path";
import { errorText, SystoleError } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { STEPS } from "./to-format-1.js";

const STAMP = "format";
const FORMAT = 1;

/**
 * Throws `STORE_FAILED` if a later release has migrated the directory, or if a step fails. `expectUnused` is called before anything is changed, and
 * throws if a daemon uses the directory.
 */
export async function migrateState(
  files: Files,
  directory: string,
  {
    haDirectory,
    expectUnused,
  }: { readonly haDirectory?: string; readonly expectUnused?: () => Promise<unknown> } = {},
): Promise<void> {
  const path = join(directory, STAMP);
  // The steps can be repeated, so a stamp that cannot be read counts as none.
  const format = Number(await files.text(path).catch(() => 0));
  if (format === FORMAT) return;
  if (format > FORMAT)
    throw new SystoleError(
      "STORE_FAILED",
      `${directory} has format ${format}, which a later release of Systole wrote, and this one reads format ${FORMAT}; install the later release again`,
      { details: { path } },
    );
  if (await files.exists(directory)) {
    await expectUnused?.();
    try {
      for (const step of STEPS) await step(files, directory, haDirectory);
    } catch (cause) {
      throw new SystoleError(
        "STORE_FAILED",
        `the state in ${directory} could not be migrated (${errorText(cause)}); nothing is lost, so fix that and try again`,
        { cause, details: { path: directory } },
      );
    }
  }
  try {
    await files.makeDirectory(directory, 0o700);
    await files.replace(path, `${FORMAT}\n`, { mode: 0o600 });
  } catch {
    // A node with a full disk must start too. The next start writes the stamp.
  }
}
