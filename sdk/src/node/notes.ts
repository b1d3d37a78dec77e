// Small files in which an agent notes what the process table does not show, for the next daemon and for commands. A service must not fail because
// its note cannot be written, so such a note is kept in memory.
import { rm } from "node:fs/promises";
import { readRegularFile, replaceFile } from "@systole/core/files";
import { untilChanged } from "./until-changed.js";

const MAX_NOTE_BYTES = 16_777_216;
const unwritten = new Map<string, string>();
const read = untilChanged(async ([path = ""]) => (await readRegularFile(path, MAX_NOTE_BYTES)) ?? "");

/** Empty if there is no note. Rejects only for a shortage. */
export async function readNote(path: string): Promise<string> {
  return unwritten.get(path) ?? read([path]);
}

/** Every user can read the note, and it need not survive a power failure. Never rejects. */
export async function writeNote(path: string, text: string): Promise<void> {
  try {
    await replaceFile(path, text, { mode: 0o644, durable: false });
    unwritten.delete(path);
  } catch {
    // An outdated note would mislead the next daemon.
    await removeNote(path);
    unwritten.set(path, text);
  }
}

/** Never rejects. */
export async function removeNote(path: string): Promise<void> {
  unwritten.delete(path);
  await rm(path, { force: true }).catch(() => undefined);
}
