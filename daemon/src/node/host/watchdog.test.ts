// Tests the watchdog device. A regular file replaces it, and shows the bytes that the kernel would receive.
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Cluster, ClusterModel } from "@systole/core";
import { NodeClock } from "@systole/core/node";
import type { OperatorRequest } from "@systole/core/ports";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { recordingLogger } from "../../testkit/fake-cluster.js";
import { Companions } from "../compose.js";
import { Watchdog } from "./watchdog.js";

let directory: string;
let device: string;
let log: ReturnType<typeof recordingLogger>;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-watchdog-"));
  device = join(directory, "watchdog");
  writeFileSync(device, "");
  log = recordingLogger();
});

afterEach(() => rmSync(directory, { recursive: true }));

/** The bytes that were written to the device. */
const written = () => readFileSync(device, "latin1");
/** Whether this process has the device open. Some drivers disarm the watchdog whenever it is closed. */
const isOpen = (): boolean =>
  readdirSync("/proc/self/fd").some((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`) === device;
    } catch {
      return false; // The descriptor with which the directory was read.
    }
  });
/** The logged events. */
const events = () => log.events.map(({ level, event }) => `${level} ${event}`);

describe("the watchdog device", () => {
  it("gets its timeout, is fed, and is disarmed when the daemon ends", () => {
    const requested: unknown[] = [];
    const setTimeout = (use: unknown) => (requested.push(use), undefined);
    const watchdog = Watchdog.open({ device, timeoutSeconds: 31 }, log, setTimeout);
    watchdog.feed();
    watchdog.feed();
    watchdog.close(true);
    watchdog.feed();
    expect(written()).toBe("\0\0V");
    expect(requested).toEqual([{ device, timeoutSeconds: 31 }]);
    expect(events()).toEqual(["info watchdog.opened"]);
  });

  it("stays armed if the daemon does not end cleanly", () => {
    const watchdog = Watchdog.open({ device, timeoutSeconds: 31 }, log, () => undefined);
    watchdog.feed();
    watchdog.close(false);
    expect(written()).toBe("\0");
    expect(events()).toContain("error watchdog.left-armed");
  });

  it("keeps its own timeout, with a warning, if that cannot be set", () => {
    Watchdog.open({ device, timeoutSeconds: 31 }, log).close(true);
    expect(events()).toEqual(["warn watchdog.own-timeout"]);
  });

  it("is never fed or disarmed again after a request to reset the machine", () => {
    const watchdog = Watchdog.open({ device, timeoutSeconds: 31 }, log, () => undefined);
    watchdog.feed();
    expect(watchdog.stopFeeding("reset of this node")).toBe(31_000);
    expect(watchdog.stopFeeding("again")).toBe(31_000);
    watchdog.feed();
    watchdog.close(true);
    expect(written()).toBe("\0");
    expect(isOpen()).toBe(true);
    expect(events()).toEqual(["info watchdog.opened", "error watchdog.starved"]);
  });

  it("is reported as an error if it is missing, and the node runs without it", () => {
    const missing = join(directory, "missing");
    const watchdog = Watchdog.open({ device: missing, timeoutSeconds: 31 }, log);
    watchdog.feed();
    expect(watchdog.stopFeeding("reset of this node")).toBeUndefined();
    watchdog.close(true);
    expect(events()).toEqual(["error watchdog.missing"]);
  });
});

describe("a node with a watchdog and programs", () => {
  const model = (clients: ClusterModel["clients"] = []): ClusterModel => {
    const timings = { keepaliveMs: 100 } as ClusterModel["timings"];
    const parts: Partial<ClusterModel> = { watchdog: { device, timeoutSeconds: 3 }, clients, timings };
    return parts as ClusterModel;
  };

  it("feeds the watchdog with each status message", async () => {
    const companions = new Companions(model(), new NodeClock(), log);
    companions.observer.pulsed?.();
    companions.observer.pulsed?.();
    const end = await companions.end({ kind: "left", reason: "every group was stopped or handed over" });
    expect(written()).toBe("\0\0V");
    expect(end.failed).toBe(false);
  });

  it("lets plugins reset the machine by the watchdog", async () => {
    const companions = new Companions(model(), new NodeClock(), log);
    companions.observer.pulsed?.();
    expect(companions.selfReset.stopFeeding("reset of this node")).toBe(3000);
    companions.observer.pulsed?.();
    await companions.end({ kind: "left", reason: "every group was stopped or handed over" });
    expect(written()).toBe("\0");
  });

  it("leaves the watchdog armed if a resource could not be stopped", async () => {
    const companions = new Companions(model(), new NodeClock(), log);
    await companions.end({ kind: "stuck", reason: "a resource could not be stopped" });
    expect(written()).toBe("");
  });

  it("stops, with a failure, when a failfast program fails", async () => {
    const client = {
      kind: "failfast",
      user: String(process.getuid?.()),
      program: "/bin/false",
      command: "/bin/false",
    } as const;
    const companions = new Companions(model([client]), new NodeClock(), log);
    const requests: OperatorRequest[] = [];
    const asked = new Promise<void>((resolve) => {
      const request = (one: OperatorRequest) => {
        requests.push(one);
        resolve();
        return Promise.resolve({ ok: true, reason: "done" });
      };
      const cluster: Partial<Cluster> = { request };
      companions.attach(cluster as Cluster);
    });
    companions.observer.active?.();
    await asked;
    const end = await companions.end({ kind: "left", reason: "every group was stopped or handed over" });
    expect(requests).toEqual([{ kind: "stop" }]);
    expect(end).toMatchObject({ failed: true, reason: expect.stringContaining("/bin/false exited with 1") });
    expect(written()).toBe("");
  });
});
