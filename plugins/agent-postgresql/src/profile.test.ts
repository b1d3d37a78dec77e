import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished } from "vitest";
import { writeBase } from "./configuration.js";
import { type Host, Installation, type Paths } from "./installation.js";
import { PROFILE_FILE } from "./primary-facts.js";
import { ProfileWriter } from "./profile.js";
import type { Server } from "./server.js";

const { signal } = new AbortController();

/** Its standbys have work_mem = 4MB. Its clock passes each pause at once. */
async function newPrimary() {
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
  const here = new Installation(paths, { processes: new NodeProcesses(), clock } as unknown as Host);
  const ask = async (query: string) => {
    seen.queries += 1;
    if (query.includes("failoverSlots")) await seen.onFacts();
    return [{ paths: [], plugins: [] }];
  };
  const server = { here, observer: {}, asker: () => ask, askerIn: () => async () => [] };
  const writer = new ProfileWriter(server as unknown as Server);
  const alter = (value: string) => writeFileSync(`${data}/postgresql.auto.conf`, `work_mem = '${value}'\n`);
  alter("4MB");
  await writeBase(here, { work_mem: "4MB" });
  async function handOver() {
    const sinceMs = seen.nowMs;
    await writer.handOver(signal);
    const { items } = JSON.parse(readFileSync(`${data}/${PROFILE_FILE}`, "utf8"));
    return { ...items, hasWaited: seen.nowMs - sinceMs >= 5000 };
  }
  return { data, writer, seen, alter, handOver };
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

it("lets the server stop when its settings cannot be read", async () => {
  const { data, writer, handOver } = await newPrimary();
  await writer.refresh();
  rmSync(`${data}/postgresql.auto.conf`);
  mkdirSync(`${data}/postgresql.auto.conf`);
  expect(await handOver()).toEqual({ work_mem: "4MB", hasWaited: false });
});
