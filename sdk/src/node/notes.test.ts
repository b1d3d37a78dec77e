import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readNote, removeNote, writeNote } from "./notes.js";

it("keeps a note that cannot be written in memory, and leaves no outdated one on disk", async () => {
  const directory = mkdtempSync(join(tmpdir(), "systole-note-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "note");
  await writeNote(path, "idle");
  mkdirSync(`${path}.new`);
  await writeNote(path, "serving");
  expect([await readNote(path), existsSync(path)]).toEqual(["serving", false]);
  await removeNote(path);
  expect(await readNote(path)).toBe("");
  rmSync(`${path}.new`, { recursive: true });
  await writeNote(path, "idle again");
  expect(readFileSync(path, "utf8")).toBe("idle again");
});

it("does not wait for a pipe that another account has put in the place of a note", async () => {
  const directory = mkdtempSync(join(tmpdir(), "systole-note-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  execFileSync("mkfifo", [join(directory, "note")]);
  expect(await readNote(join(directory, "note"))).toBe("");
});
