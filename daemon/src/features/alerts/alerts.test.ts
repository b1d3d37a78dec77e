// Tests that alerts survive every end of a daemon, with real journals on the disk.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AlertReceiver } from "@systole/core";
import { NodeClock } from "@systole/core/node";
import { MemoryProcesses, MemoryStore, RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, expect, it } from "vitest";
import { Journal } from "../../node/journal/journal.js";
import { Alerts } from "./alerts.js";

const PROGRAM = "/usr/local/lib/alert.sh";
const receiver = (recipient: string, on: readonly string[] = ["resource"]): AlertReceiver => {
  return { to: { kind: "program", program: PROGRAM, recipient, variables: {} }, on, timeoutMs: 5000 };
};
const PAGER = receiver("pager");
const clock = new NodeClock();

let directory: string;
let store: MemoryStore;
let log: RecordingLogger;
/** `RECIPIENT RESOURCE` of each alert that was accepted. */
let accepted: string[];
let isWorking: boolean;
let journal: Journal;
let alerts: Alerts;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-alerts-"));
  store = new MemoryStore();
  log = new RecordingLogger();
  accepted = [];
  isWorking = true;
});
afterEach(async () => {
  await alerts.close();
  await journal.close();
  rmSync(directory, { recursive: true });
});

function modelWith(...receivers: readonly AlertReceiver[]) {
  return { nodes: ["alpha", "bravo"], groups: [], alerts: receivers };
}

function start(...receivers: readonly AlertReceiver[]): void {
  const processes = new MemoryProcesses(clock).install(PROGRAM, ({ env = {} }) => {
    if (isWorking) accepted.push(`${env["CRM_alert_recipient"]} ${env["CRM_alert_rsc"]}`);
    return { exitCode: isWorking ? 0 : 1 };
  });
  journal = new Journal({ directory, node: "alpha", clock, log });
  journal.logger.info("daemon.configured", { nodes: ["alpha", "bravo"], groups: [] });
  alerts = new Alerts({
    node: "alpha",
    recent: journal.recent,
    journalDirectory: directory,
    store,
    clock,
    log,
    processes: () => processes,
  });
  alerts.begin(modelWith(...receivers));
}

function started(resource: string): void {
  journal.tell({ name: "resource.started", level: "info", fields: { resource, tookMs: 1 } });
}

async function stop(): Promise<void> {
  await alerts.close();
  journal.logger.info("daemon.stopped");
  await journal.close();
}

/** The daemon ends without a word: its journal is on the disk, and what it has sent since `disk` was copied is not. */
async function kill(disk: ReadonlyMap<string, Uint8Array>): Promise<void> {
  await stop();
  store = new MemoryStore(new Map(disk));
}

/** Waits until so many alerts were accepted, and returns them. */
async function untilAccepted(count: number): Promise<readonly string[]> {
  await expect.poll(() => accepted.length).toBeGreaterThanOrEqual(count);
  return accepted;
}

it("sends what happens to each receiver that wants it, also before the cluster has started", async () => {
  start(PAGER, receiver("other", ["node"]), receiver("named", ["resource.started"]));
  started("nginx");
  expect(await untilAccepted(2)).toEqual(["pager nginx", "named nginx"]);
});

it("the next daemon sends the alerts that were refused, and does not repeat the accepted ones", async () => {
  start(PAGER);
  started("one");
  expect(await untilAccepted(1)).toEqual(["pager one"]);
  isWorking = false;
  started("two");
  await expect.poll(() => log.of("alert.failed").length).toBeGreaterThan(0);
  await stop();
  isWorking = true;
  start(PAGER);
  started("three");
  expect(await untilAccepted(3)).toEqual(["pager one", "pager two", "pager three"]);
});

it("a daemon that was killed may repeat an alert, but loses none", async () => {
  start(PAGER);
  started("one");
  expect(await untilAccepted(1)).toEqual(["pager one"]);
  await expect.poll(() => store.disk.size).toBe(1);
  await new Promise((resolve) => setTimeout(resolve, 20));
  const disk = new Map(store.disk);
  started("two");
  expect(await untilAccepted(2)).toEqual(["pager one", "pager two"]);
  await kill(disk);
  start(PAGER);
  expect(await untilAccepted(3)).toEqual(["pager one", "pager two", "pager two"]);
});

it("a new receiver hears only of what happens from now on", async () => {
  start(PAGER);
  started("one");
  expect(await untilAccepted(1)).toEqual(["pager one"]);
  await stop();
  start(PAGER, receiver("new"));
  started("two");
  expect(await untilAccepted(3)).toEqual(["pager one", "pager two", "new two"]);
});

it("receivers can change while the daemon runs", async () => {
  start();
  started("one");
  await new Promise((resolve) => setTimeout(resolve, 20));
  alerts.use(modelWith(PAGER));
  started("two");
  expect(await untilAccepted(1)).toEqual(["pager two"]);
  alerts.use(modelWith());
  started("three");
  alerts.use(modelWith(PAGER));
  started("four");
  expect(await untilAccepted(2)).toEqual(["pager two", "pager four"]);
});

it("damaged state is reported, and new alerts are sent nevertheless", async () => {
  store.disk.set("alerts", new TextEncoder().encode("{"));
  start(PAGER);
  started("one");
  expect(await untilAccepted(1)).toEqual(["pager one"]);
  expect(log.of("alert.state-unusable")).toHaveLength(1);
});
