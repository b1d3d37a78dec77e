// Tests the messages to systemd, and the watchdog of systemd.
import { join } from "node:path";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openDatagramSocket } from "../../linux/datagram-socket.js";
import { NotifyReceiver } from "../../testkit/notify-receiver.js";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { Systemd } from "./systemd.js";

let directory: string;
let path: string;
let receiver: NotifyReceiver;
let log: RecordingLogger;
let opened: Systemd[];

function find(environment: Record<string, string | undefined>): Systemd | undefined {
  const manager = Systemd.find(machine, { environment, openNotifySocket: openDatagramSocket }, log);
  if (manager !== undefined) opened.push(manager);
  return manager;
}

beforeEach(() => {
  directory = temporaryDirectory();
  path = join(directory, "notify");
  receiver = new NotifyReceiver(path);
  log = new RecordingLogger();
  opened = [];
});

afterEach(() => {
  for (const manager of opened) manager.close();
  receiver.close();
});

describe("the messages to systemd", () => {
  it("are not sent if systemd has not started this process", () => {
    expect(find({})).toBeUndefined();
  });

  it("use variables that are removed from the environment, so that child processes do not use them", () => {
    const environment = { NOTIFY_SOCKET: path, WATCHDOG_USEC: "2000000", PATH: "/bin" };
    expect(find(environment)?.watchdogMs).toBe(2000);
    expect(environment).toEqual({ PATH: "/bin" });
  });

  it("include the watchdog only if it is meant for this process", () => {
    expect(find({ NOTIFY_SOCKET: path, WATCHDOG_USEC: "5", WATCHDOG_PID: "1" })?.watchdogMs).toBeUndefined();
    const pid = String(process.pid);
    expect(find({ NOTIFY_SOCKET: path, WATCHDOG_USEC: "5000", WATCHDOG_PID: pid })?.watchdogMs).toBe(5);
  });

  it("report ready, reloading and stopping", () => {
    const manager = find({ NOTIFY_SOCKET: path });
    manager?.ready();
    manager?.reloading();
    manager?.ready();
    manager?.stopping();
    manager?.stopping();
    const heard = receiver.heard();
    expect(heard.map((text) => text.replace(/=\d{3,}/, "=…"))).toEqual([
      "READY=1",
      "RELOADING=1\nMONOTONIC_USEC=…",
      "READY=1",
      "STOPPING=1",
    ]);
  });

  it("request more time once a second while a stop makes progress", () => {
    const manager = find({ NOTIFY_SOCKET: path });
    for (const nowMs of [5000, 5500, 6000]) manager?.stopProgressed(nowMs, 2000);
    expect(receiver.heard()).toEqual(["EXTEND_TIMEOUT_USEC=12000000", "EXTEND_TIMEOUT_USEC=12000000"]);
  });

  it("can be sent to a socket in the abstract namespace", () => {
    const name = `@systole-test-${process.pid}`;
    const abstract = new NotifyReceiver(name);
    find({ NOTIFY_SOCKET: name })?.ready();
    expect(abstract.heard()).toEqual(["READY=1"]);
    abstract.close();
  });

  it("are logged once as undeliverable if the socket is missing", () => {
    const manager = find({ NOTIFY_SOCKET: join(directory, "nobody") });
    manager?.ready();
    manager?.stopping();
    expect(log.entries.filter(({ event }) => event === "systemd.unreachable")).toHaveLength(1);
  });
});

describe("a status message of the engine", () => {
  const pulses = (manager: Systemd | undefined, momentsMs: readonly number[]): readonly string[] => {
    for (const nowMs of momentsMs) manager?.pulsed(nowMs, 100, () => "serves nothing");
    return receiver.heard();
  };

  it("feeds the watchdog before half of its time has passed; without heartbeats it is not fed", async () => {
    const manager = find({ NOTIFY_SOCKET: path, WATCHDOG_USEC: "1000000" });
    const everyTenthMs = Array.from({ length: 21 }, (_, index) => index * 100);
    const fed = pulses(manager, everyTenthMs).filter((text) => text === "WATCHDOG=1");
    expect(fed).toHaveLength(6); // At 0, 400, 800 ...
    await new Promise((resolve) => setTimeout(resolve, 1100));
    expect(receiver.heard().filter((text) => text === "WATCHDOG=1")).toHaveLength(6);
  });

  it("does not feed the watchdog if systemd has not set one", () => {
    expect(pulses(find({ NOTIFY_SOCKET: path }), [0, 1000])).toEqual(["STATUS=serves nothing"]);
  });

  it("sends a changed status in one line, at most once a second", () => {
    const manager = find({ NOTIFY_SOCKET: path });
    let state = "serves\nnothing";
    for (let nowMs = 0; nowMs < 3000; nowMs += 100) {
      if (nowMs === 1300) state = "serves 10.0.0.1";
      manager?.pulsed(nowMs, 100, () => state);
    }
    expect(receiver.heard()).toEqual(["STATUS=serves nothing", "STATUS=serves 10.0.0.1"]);
  });
});
