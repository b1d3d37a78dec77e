import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished, vi } from "vitest";
import { alteredSettings, standbyRole, writeRole } from "./auto-conf.js";
import {
  mergeItems,
  noteChanges,
  otherFiles,
  restoreOwnItems,
  saveOwnItems,
  settleChanges,
  writeBase,
} from "./configuration.js";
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

async function rewind(here: Installation, source: Installation) {
  await saveOwnItems(here);
  for (const name of ["postgresql.auto.conf", "systole.settings", "systole.changes", "more.conf"]) {
    const text = await source.account.read(`${source.paths.data}/${name}`);
    if (text === undefined) rmSync(`${here.paths.data}/${name}`, { force: true });
    else writeFileSync(`${here.paths.data}/${name}`, text);
  }
  await restoreOwnItems(here);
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
])("a former primary $what, with or without a rewind", async ({ own, had, has, ends }) => {
  for (const isRewound of [false, true]) {
    const here = await formerPrimary(own);
    const successor = await formerPrimary([had, has]);
    if (isRewound) await rewind(here, successor);
    await settleChanges(here, had ? { work_mem: had } : {});
    await mergeItems(here, has ? { work_mem: has } : {}, signal);
    expect(await alteredSettings(here)).toEqual({ work_mem: ends });
  }
});

it("takes the next value of a setting that came with a copy of the primary", async () => {
  const here = await formerPrimary(["4", "7"]);
  await settleChanges(here);
  await settleChanges(here, { work_mem: "4" });
  await mergeItems(here, { work_mem: "9" }, signal);
  expect(await alteredSettings(here)).toEqual({ work_mem: "9" });
});

it("keeps what only it has changed through a rewind, and gets the rest from the primary", async () => {
  const [{ data, here }, primary] = [newCopy(), newCopy()];
  await writeBase(here, { set: "1", reset: "1", other: "1", "./more.conf": "a = 1" });
  writeFileSync(`${data}/postgresql.auto.conf`, "set = 2\nadded = 2\nother = 1\n");
  writeFileSync(`${data}/more.conf`, "a = 2");
  writeFileSync(`${primary.data}/postgresql.auto.conf`, "set = 1\nreset = 1\nother = 3\n");
  writeFileSync(`${primary.data}/more.conf`, "a = 1");
  await rewind(here, primary.here);
  expect(await alteredSettings(here)).toEqual({ set: "2", added: "2", other: "3" });
  expect(readFileSync(`${data}/more.conf`, "utf8")).toBe("a = 2");
});

it.each([
  { what: "stays", slot: "", isSlow: false },
  { what: "changes", slot: "next", isSlow: false },
  { what: "changes before the server has renamed its file", slot: "next", isSlow: true },
])("loses neither an ALTER SYSTEM of that moment nor its role, which $what", async ({ slot, isSlow }) => {
  const { data, here } = newCopy();
  const [file, read] = [`${data}/postgresql.auto.conf`, here.account.read.bind(here.account)];
  await writeRole(here, standbyRole("host=alpha"));
  const steps = [
    () => writeFileSync(`${file}.tmp`, `${readFileSync(file, "utf8")}work_mem = '7MB'\n`),
    () => renameSync(`${file}.tmp`, file),
  ];
  vi.spyOn(here.account, "read").mockImplementation((path) =>
    read(path).finally(() => steps.splice(0, isSlow ? 1 : 2).forEach((step) => step())),
  );
  await writeRole(here, standbyRole("host=alpha", slot));
  expect(await alteredSettings(here)).toEqual({ work_mem: "7MB" });
  expect(steps).toEqual([]);
  expect(await writeRole(here, standbyRole("host=alpha", slot))).toBe(false);
});
