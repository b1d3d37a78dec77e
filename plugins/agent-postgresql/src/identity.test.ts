// Tests that the id of a copy, and the mark of an incomplete one, end with the data.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { afterEach, beforeEach, expect, it } from "vitest";
import { identityOf, markComplete, markIncomplete, OWN_LABEL } from "./identity.js";
import { type Host, Installation, type Paths } from "./installation.js";

let here: Installation;
const shell = (script: string) => execFileSync("sh", ["-ec", script], { cwd: here.paths.work });
const control = (state: number) => `printf '0123456789abcdef\\${state}\\0\\0\\0' >data/global/pg_control`;
const copyId = async () => (await identityOf(here))?.copyId;

beforeEach(async () => {
  const work = mkdtempSync(`${tmpdir()}/systole-identity-`);
  const paths = { data: `${work}/data`, work, user: userInfo().username };
  here = new Installation(paths as Paths, { processes: new NodeProcesses() } as unknown as Host);
  shell(`mkdir -p data/global; ${control(2)}; echo first >data/backup_label`);
  await markComplete(here);
});
afterEach(() => rmSync(here.paths.work, { recursive: true }));

it.each([
  ["its first start", "mv data/backup_label data/backup_label.old", true],
  ["the loss of its label", "rm data/backup_label", true],
  ["the loss of the file with its id", "rm data/systole.copy", true],
  ["a move to another disk", "cp -r data new; rm -r data; mv new data", true],
  ["a restore", "mv data/backup_label data/backup_label.old; echo second >data/backup_label", false],
])("after %s, by `%s`, it is the same copy: %s", async (_, script, isSame) => {
  const before = await copyId();
  shell(script);
  expect(await copyId()).toMatch(/^\w{8}$/);
  expect((await copyId()) === before).toBe(isSame);
});

it.each([OWN_LABEL, ""])(
  "a base backup with the label %j is incomplete until it has ended",
  async (label) => {
    shell(`printf '${label}' >data/backup_label`);
    expect(await copyId()).toBeUndefined();
    await markComplete(here);
    expect(await copyId()).toBeDefined();
  },
);

it.each([
  ["more of the rewind", `echo other >data/backup_label; ${control(5)}`, false],
  ["another directory", "cp -r data new; rm -r data; mv new data", true],
  ["a restore into it", `touch -d yesterday incomplete; ${control(1)}`, true],
  ["an empty mark", ": >incomplete", false],
])("after an interrupted rewind and %s, by `%s`, the data is complete: %s", async (_, script, isComplete) => {
  await markIncomplete(here);
  shell(script);
  expect((await copyId()) !== undefined).toBe(isComplete);
});
