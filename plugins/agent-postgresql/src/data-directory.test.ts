import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import { expect, onTestFinished, test } from "vitest";
import { canSpare } from "./data-directory.js";
import { type Host, Installation, type Paths } from "./installation.js";
import { makeRoom, type Plan, planRoom } from "./room.js";

test.each([
  { bytes: 300, freeBytes: 900, isKept: true },
  { bytes: 450, freeBytes: 900, isKept: false },
  { bytes: 20, freeBytes: 300, isKept: true },
  { bytes: 40, freeBytes: 300, isKept: false },
])("$bytes of $freeBytes free on a disk of 1000 are kept: $isKept", ({ bytes, freeBytes, isKept }) => {
  expect(canSpare(bytes, { freeBytes, totalBytes: 1000 })).toBe(isKept);
});

test.each([
  { bytes: 1, fate: (path: string) => ({ keptIn: `${path}.kept-19700101T000000` }) },
  { bytes: Infinity, fate: (path: string) => ({ path, reason: "the disk is too full" }) },
])("for a copy of $bytes bytes, the fate of each directory is told", async ({ bytes, fate }) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "systole-data-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [data, space] = [join(root, "data"), join(root, "space")];
  for (const name of ["data/global", "data/pg_tblspc", "data/base/16384", "space/tables"])
    mkdirSync(join(root, name), { recursive: true });
  writeFileSync(join(data, "global/pg_control"), "12345678");
  symlinkSync(space, join(data, "pg_tblspc/16385"));
  const host = { processes: new NodeProcesses(), clock: { wallMs: () => 0 } } as unknown as Host;
  const here = new Installation({ data, work: root, user: userInfo().username } as Paths, host);

  const { signal } = new AbortController();
  const layout = { bytes, tablespaces: { [space]: 0 }, subdirectory: "tables" };
  const plan = async () => (await planRoom(here, layout, true, signal)) as Plan;

  mkdirSync(join(space, "other"));
  await expect(plan()).rejects.toThrow("other there is not known to belong");
  rmSync(join(space, "other"), { recursive: true });
  // Data that may have the only copy of a commit is replaced only if it can be kept.
  expect((await planRoom(here, layout, false, signal))?.former?.isKept).toBe(bytes === 1 || undefined);
  expect(await makeRoom(here, await plan(), signal)).toEqual([fate(space), fate(data)]);
  // An interrupted copy leaves this, and no link to it.
  mkdirSync(join(space, "tables"));
  expect(await makeRoom(here, await plan(), signal)).toEqual([]);
  expect([space, data].flatMap((path) => readdirSync(path))).toEqual([]);
});
