import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished } from "vitest";
import { alteredSettings, standbyRole, writeRole } from "./auto-conf.js";
import { mergeItems, noteChanges, otherFiles, settleChanges, writeBase } from "./configuration.js";
import { type Host, Installation, type Paths } from "./installation.js";

const { signal } = new AbortController();

function newCopy() {
  const data = mkdtempSync(`${tmpdir()}/systole-settings-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const paths = { data, config: data, programs: data, work: data, user: userInfo().username } as Paths;
  const here = new Installation(paths, { processes: new NodeProcesses() } as unknown as Host);
  writeFileSync(`${data}/postgres`, '#!/bin/sh\n! grep -q typo "$4"/*.conf && echo 5432', { mode: 0o755 });
  return { data, here };
}

/** It began its term with the first value of work_mem, and has published the others. */
async function formerPrimary(values: readonly (string | undefined)[]) {
  const { data, here } = newCopy();
  for (const value of values) {
    writeFileSync(`${data}/postgresql.auto.conf`, value === undefined ? "" : `work_mem = '${value}'\n`);
    await noteChanges(here, await alteredSettings(here));
  }
  return here;
}

it("takes the primary's changes, keeps its own, and undoes what PostgreSQL cannot read", async () => {
  const { data, here } = newCopy();
  writeFileSync(`${data}/postgresql.auto.conf`, "changed = 1\nreset = '1'\nown = '2'\n");
  await writeRole(here, standbyRole(""));
  await writeBase(here, { changed: "1", reset: "1", own: "1" });
  const settings = { changed: "it's \\", own: "3", restore_command: "cp" };

  expect(await mergeItems(here, { ...settings, "./more.conf": "a = 1" }, signal)).toBe(true);
  expect(await mergeItems(here, { "./more.conf": "typo" }, signal)).toBe(false);
  expect(await alteredSettings(here)).toEqual({ ...settings, own: "2" });
  expect(readFileSync(`${data}/more.conf`, "utf8")).toBe("a = 1");
  expect(await writeRole(here, standbyRole(""))).toBe(false);
});

it.each([
  { what: "it has changed itself", own: "work_mem = 26MB", primary: "work_mem = 25MB" },
  { what: "both have changed", own: "work_mem = 26MB", primary: "work_mem = 27MB" },
  { what: "is in another encoding", own: "work_mem = 25MB", primary: "# Gr\uFFFD\uFFFDe" },
  { what: "it cannot read", own: "work_mem = 25MB", primary: "typo" },
])("names a file that $what, until it is equal", async ({ own, primary }) => {
  const { data, here } = newCopy();
  async function namedAfterMerge(text: string) {
    await mergeItems(here, { "./postgresql.conf": text }, signal);
    const now = readFileSync(`${data}/postgresql.conf`, "utf8");
    return otherFiles({ "./postgresql.conf": now }, { "./postgresql.conf": text });
  }
  await namedAfterMerge("work_mem = 25MB");
  writeFileSync(`${data}/postgresql.conf`, own);

  expect(await namedAfterMerge(primary)).toEqual(["the primary's version of the file postgresql.conf"]);
  expect([await namedAfterMerge(own), await namedAfterMerge("work_mem = 28MB")]).toEqual([[], []]);
});

it.each([
  {
    what: "takes the next value of a setting that it has handed over",
    own: ["4", "7"],
    had: "7",
    has: "9",
    ends: "9",
  },
  { what: "takes the next value of a setting that it has reset", own: ["4", undefined], has: "9", ends: "9" },
  { what: "takes what a primary in between has set", own: ["4"], had: "9", has: "9", ends: "9" },
  { what: "keeps a setting that its successor has missed", own: ["4", "7"], had: "4", has: "4", ends: "7" },
  { what: "keeps a new setting that its successor has missed", own: [undefined, "7"], ends: "7" },
  {
    what: "keeps a return to the first value that its successor has missed",
    own: ["4", "7", "4"],
    had: "7",
    has: "7",
    ends: "4",
  },
])("a former primary $what", async ({ own, had, has, ends }) => {
  const here = await formerPrimary(own);
  await settleChanges(here, had ? { work_mem: had } : {});
  await mergeItems(here, has ? { work_mem: has } : {}, signal);
  expect(await alteredSettings(here)).toEqual({ work_mem: ends });
});

it("takes the next value of a setting that came with a copy of the primary", async () => {
  const here = await formerPrimary(["4", "7"]);
  await settleChanges(here);
  await settleChanges(here, { work_mem: "4" });
  await mergeItems(here, { work_mem: "9" }, signal);
  expect(await alteredSettings(here)).toEqual({ work_mem: "9" });
});
