import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished } from "vitest";
import { alteredSettings, standbyRole, writeRole } from "./auto-conf.js";
import { mergeItems, writeBase } from "./configuration.js";
import { type Host, Installation, type Paths } from "./installation.js";

it("takes the primary's changes, keeps its own, and undoes what PostgreSQL cannot read", async () => {
  const data = mkdtempSync(`${tmpdir()}/systole-settings-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const paths = { data, config: data, programs: data, work: data, user: userInfo().username } as Paths;
  const here = new Installation(paths, { processes: new NodeProcesses() } as unknown as Host);
  const { signal } = new AbortController();
  writeFileSync(`${data}/postgres`, '#!/bin/sh\n! grep -q typo "$4"/*.conf && echo 5432', { mode: 0o755 });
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
