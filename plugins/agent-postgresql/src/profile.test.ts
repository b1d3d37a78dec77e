import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { writeBase } from "./configuration.js";
import { type Host, Installation, type Paths } from "./installation.js";
import { PROFILE_FILE } from "./primary-facts.js";
import { ProfileWriter } from "./profile.js";
import type { Server } from "./server.js";

const { signal } = new AbortController();

/** Its standby has work_mem = 4MB, and reads the profile only after so many questions. Its clock passes each pause at once. */
async function newPrimary(questions = 1) {
  const data = mkdtempSync(`${tmpdir()}/systole-profile-`);
  onTestFinished(() => rmSync(data, { recursive: true }));
  const paths = { data, config: data, programs: data, work: data, user: userInfo().username } as Paths;
  const seen = { nowMs: 0, queries: 0, onFacts: (): unknown => undefined };
  const clock = {
    nowMs: () => seen.nowMs,
    wakeAt(atMs: number, wake: () => void) {
      const timer = setImmediate(() => ((seen.nowMs = atMs), wake()));
      return () => clearImmediate(timer);
    },
  };
  const log = new RecordingLogger();
  const here = new Installation(paths, { processes: new NodeProcesses(), clock, log } as unknown as Host);
  const ask = async (query: string) => {
    seen.queries += 1;
    if (query.includes("failoverSlots")) await seen.onFacts();
    return [{ paths: [], plugins: [] }];
  };
  const standby = `cd ${data}; echo >> asked; test $(wc -l < asked) -le ${questions} || cp ${PROFILE_FILE} read; sha256sum < read | cut -c -12`;
  writeFileSync(`${data}/psql`, `#!/bin/sh\n${standby}\n`, { mode: 0o755 });
  writeFileSync(`${data}/read`, JSON.stringify({ items: { work_mem: "4MB" } }));
  const observer = { last: { followerAddresses: ["127.0.0.1"] } };
  const server = { here, observer, asker: () => ask, askerIn: () => async () => [] };
  const writer = new ProfileWriter(server as unknown as Server);
  const alter = (value: string) => writeFileSync(`${data}/postgresql.auto.conf`, `work_mem = '${value}'\n`);
  alter("4MB");
  await writeBase(here, { work_mem: "4MB" });
  /** Resolves to the settings of the standby. */
  async function handOver() {
    await writer.handOver(signal);
    const { items } = JSON.parse(readFileSync(`${data}/read`, "utf8"));
    return { ...items, hasWaited: existsSync(`${data}/asked`) };
  }
  return { data, log, writer, seen, alter, handOver };
}

const HANDED_OVER = { work_mem: "7MB", hasWaited: true };

it("neither waits nor asks the server when no setting has changed", async () => {
  const { writer, seen, handOver } = await newPrimary();
  await writer.refresh();
  seen.queries = 0;
  expect([await handOver(), seen.queries]).toEqual([{ work_mem: "4MB", hasWaited: false }, 0]);
});

it("hands over a setting that an inspection notices at the same time", async () => {
  const { writer, alter, handOver } = await newPrimary();
  await writer.refresh();
  alter("7MB");
  const [, result] = await Promise.all([writer.refreshIfChanged(), handOver()]);
  expect(result).toEqual(HANDED_OVER);
});

it("hands over a setting that a refresh under way has missed", async () => {
  const { writer, seen, alter, handOver } = await newPrimary();
  await writer.refresh();
  await new Promise((resolve) => {
    seen.onFacts = () => resolve(alter("7MB"));
    void writer.refresh();
  });
  expect(await handOver()).toEqual(HANDED_OVER);
});

it.each([true, false])(
  "hands over a setting made before the first profile (written: %s)",
  async (isWritten) => {
    const { writer, alter, handOver } = await newPrimary();
    alter("7MB");
    if (isWritten) await writer.refresh();
    expect(await handOver()).toEqual(HANDED_OVER);
  },
);

it("waits for a standby that is slow", async () => {
  const { alter, handOver } = await newPrimary(40);
  alter("7MB");
  expect(await handOver()).toEqual(HANDED_OVER);
});

it("lets the server stop half a minute after a change that a standby does not read", async () => {
  const { log, writer, seen, alter, handOver } = await newPrimary(1e9);
  alter("7MB");
  await writer.refresh();
  seen.nowMs += 29_800;
  expect(await handOver()).toMatchObject({ work_mem: "4MB" });
  expect(log.of("postgresql.settings-not-seen")).toHaveLength(1);
});

it("does not say that it stops the server when the stop is cancelled", async () => {
  const { log, writer, alter } = await newPrimary(1e9);
  alter("7MB");
  await writer.handOver(AbortSignal.timeout(100));
  expect(log.of("postgresql.settings-not-seen")).toEqual([]);
});

it("lets the server stop when it cannot write its profile", async () => {
  const { seen, alter, handOver } = await newPrimary();
  seen.onFacts = () => Promise.reject(new Error("the server refuses the query"));
  alter("7MB");
  expect(await handOver()).toEqual({ work_mem: "4MB", hasWaited: false });
});

it("lets the server stop when its settings cannot be read", async () => {
  const { data, writer, handOver } = await newPrimary();
  await writer.refresh();
  rmSync(`${data}/postgresql.auto.conf`);
  mkdirSync(`${data}/postgresql.auto.conf`);
  expect(await handOver()).toEqual({ work_mem: "4MB", hasWaited: false });
});
