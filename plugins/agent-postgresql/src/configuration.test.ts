import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished, vi } from "vitest";
import { alteredSettings, standbyRole, writeRole } from "./auto-conf.js";
import { takeItems } from "./configuration.js";
import { type Host, Installation, type Paths } from "./installation.js";
import {
  keepLocalSettings,
  localSettings,
  migrateOwnSettings,
  sharedSettings,
  writeShared,
} from "./shared-settings.js";

const { signal } = new AbortController();

function newCopy() {
  const data = mkdtempSync(`${tmpdir()}/systole-settings-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const paths = { data, config: data, programs: data, work: data, user: userInfo().username } as Paths;
  const here = new Installation(paths, { processes: new NodeProcesses() } as unknown as Host);
  writeFileSync(`${data}/postgres`, '#!/bin/sh\n! grep -q typo "$4"/*.conf && echo 5432', { mode: 0o755 });
  return { data, here };
}

it("takes the primary's files whole, but none that PostgreSQL cannot read here", async () => {
  const { data, here } = newCopy();
  writeFileSync(`${data}/more.conf`, "a = 1");
  const take = (text: string) =>
    takeItems(here, "files", { "./more.conf": text, "./../x.conf": "b = 1" }, signal);
  expect([await take("a = 2"), await take("a = 2")]).toEqual([{ "./more.conf": "a = 1" }, undefined]);
  await expect(take("typo")).rejects.toThrow(/postgres/);
  expect(readFileSync(`${data}/more.conf`, "utf8")).toBe("a = 2");
});

it("replaces the shared settings, keeps the role, and lets no shared value override one of local.conf", async () => {
  const { data, here } = newCopy();
  writeFileSync(`${data}/postgresql.auto.conf`, "jit = off\n");
  await writeRole(here, standbyRole("host=alpha"));
  const shared = { work_mem: "8MB", application_name: "it's $& \\" };
  await writeShared(here, shared);
  expect([await alteredSettings(here), await writeRole(here, standbyRole("host=alpha"))]).toEqual([
    shared,
    false,
  ]);
  writeFileSync(`${data}/local.conf`, "work_mem = 2MB\n");
  expect(await keepLocalSettings(here)).toBe(true);
  expect([await alteredSettings(here), await sharedSettings(here)]).toEqual([
    { application_name: shared.application_name },
    shared,
  ]);
  writeFileSync(`${data}/local.conf`, "");
  await keepLocalSettings(here);
  expect(await alteredSettings(here)).toEqual(shared);
});

it.each([true, false])(
  "moves the own values of a standby of 1.2 to local.conf; standby: %s",
  async (isStandby) => {
    const { data, here } = newCopy();
    const base = {
      work_mem: "4MB",
      jit: "on",
      timezone: "UTC",
      "./postgresql.conf": "shared_buffers = 8GB\nport = 5432\n",
    };
    writeFileSync(`${data}/systole.settings`, JSON.stringify(base));
    writeFileSync(`${data}/systole.changes`, '["jit"]');
    writeFileSync(`${data}/postgresql.auto.conf`, "work_mem = '1MB'\njit = 'off'\ntimezone = 'UTC'\n");
    writeFileSync(`${data}/postgresql.conf`, "shared_buffers = 1GB\nport = 5432\n");
    await migrateOwnSettings(here, isStandby);
    expect(await localSettings(here)).toEqual(isStandby ? { shared_buffers: "1GB", work_mem: "1MB" } : {});
  },
);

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
