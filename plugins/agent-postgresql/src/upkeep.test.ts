import { expect, it } from "vitest";
import type { Archive } from "./archive.js";
import type { ProfileWriter } from "./profile.js";
import type { Server } from "./server.js";
import { Upkeep } from "./upkeep.js";

it.each([
  { archives: true, unarchived: undefined, notice: undefined },
  { archives: true, unarchived: 16, notice: "abc 16" },
  { archives: false, unarchived: undefined, notice: "abc " },
])("gives notice only when it knows what is archived: %o", ({ archives, unarchived, notice }) => {
  const server = { observer: { last: { archives }, pendingSettings: [] } };
  const upkeep = new Upkeep(server as unknown as Server, { unarchived } as Archive);
  const profile = { digest: "abc", trouble() {}, unreplicated() {} };
  upkeep.profile = profile as unknown as ProfileWriter;
  expect(upkeep.findings({ server: "running", isPrimary: true, pid: 1 }).notice).toBe(notice);
});
