// Plays every script in test/scenarios again, and compares the results with those in the file. UPDATE=1 writes the new results into the files: read
// the changes before you commit them.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { play } from "../sim/lives/transcript.js";
import { describe, expect, it } from "vitest";
import { AUTHENTICATOR } from "../sim/simulated-cluster.js";

const FOLDER = new URL("../../scenarios/", import.meta.url);
const FILES = readdirSync(FOLDER).filter((name) => name.endsWith(".txt"));
const UPDATE = "UPDATE=1 npm run test:long -- test/src/scenarios";
const SHOWN_LINES = 40;

/** The lines that differ: `-` before those of the file, `+` before the new ones. */
function changedLines(oldText: string, newText: string): string {
  const [before, after] = [oldText.split("\n"), newText.split("\n")];
  const first = before.findIndex((line, index) => line !== after[index]);
  const fromEnd = [...before].toReversed().findIndex((line, index) => line !== after.at(-1 - index));
  const removed = before.slice(first, before.length - fromEnd).map((line) => `- ${line}`);
  const added = after.slice(first, after.length - fromEnd).map((line) => `+ ${line}`);
  const context = before.slice(Math.max(0, first - 3), first).map((line) => `  ${line}`);
  return [...context, ...removed.slice(0, SHOWN_LINES), ...added.slice(0, SHOWN_LINES)].join("\n");
}

describe("the results in", () => {
  it("at least 16 files with a question as their name are tested", () => {
    expect(FILES.length).toBeGreaterThanOrEqual(16);
    expect(FILES.filter((name) => !/^(what-if|what-happens)-[a-z0-9-]+\.txt$/.test(name))).toEqual([]);
  });

  it.each(FILES)("%s are still the same", (file) => {
    const path = new URL(file, FOLDER);
    const oldText = readFileSync(path, "utf8");
    const newText = play(oldText, AUTHENTICATOR);
    if (process.env.UPDATE === "1") writeFileSync(path, newText);
    else if (newText !== oldText)
      throw new Error(
        `The results in ${file} have changed:\n\n${changedLines(oldText, newText)}\n\nIf the new ones are right, write them with: ${UPDATE}`,
      );
    expect(newText.split("\n")[0]).toMatch(/\?$/);
    expect(newText).toContain("\n----\n");
    expect(newText).not.toContain("\n!! ");
  });
});
