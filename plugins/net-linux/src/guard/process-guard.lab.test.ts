// The guard process removes addresses of a real interface when the daemon is silent, and only then. Needs root.
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { LinuxNetwork } from "../linux-network.js";
import { canMakeHosts, eventually, hostsOfSuite, silent, VIP, VIP6 } from "../testing/two-hosts.js";
import { GUARD_LIMITS, type GuardOrder, monotonicMs, orderLine, RELIEF_SIGNAL } from "./guard-protocol.js";
import { ProcessGuard } from "./process-guard.js";

const PROGRAM = fileURLToPath(new URL("../../dist/guard/guard-program.js", import.meta.url));
const BOTH = [VIP, VIP6];
/** Longer than a busy machine keeps this process from sending signs of life. */
const AFTER_MS = 1000;
const BEAT_MS = 50;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe.skipIf(!canMakeHosts)("the guard process", () => {
  hostsOfSuite();
  let network: LinuxNetwork;
  let guard: ProcessGuard;
  let log: RecordingLogger;
  let started: ChildProcess[];
  let beating: NodeJS.Timeout | undefined;

  beforeEach(async () => {
    log = new RecordingLogger();
    started = [];
    network = new LinuxNetwork(silent);
    guard = new ProcessGuard(log, (args) => {
      const child = spawn(process.execPath, [PROGRAM, ...args], {
        detached: true,
        stdio: ["pipe", "pipe", "ignore"],
      });
      started.push(child);
      return child;
    });
    guard.open(AFTER_MS);
    await eventually("the guard to watch", () => guard.view()?.state === "watching");
    for (const one of BOTH) {
      guard.hold(one);
      await network.addresses.add(one);
    }
    beat();
  });
  afterEach(async () => {
    clearInterval(beating);
    for (const one of BOTH) {
      await network.addresses.remove(one);
      guard.letGo(one.address);
    }
    await guard.close();
    await network.stop();
    const leftBehind = started.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    if (leftBehind.length > 0) throw new Error("a guard is still running after its daemon has ended");
  });

  const beat = (): void => {
    guard.feed();
    beating = setInterval(() => guard.feed(), BEAT_MS);
  };
  const held = async (): Promise<number> => {
    const all = await network.addresses.list();
    return all.filter(({ address }) => BOTH.some((one) => one.address === address)).length;
  };
  const gone = (): Promise<void> => eventually("the addresses to be gone", async () => (await held()) === 0);

  it("removes the addresses when signs of life of the daemon stop, and not before", async () => {
    await pause(1.5 * AFTER_MS);
    expect(await held()).toBe(2);
    clearInterval(beating);
    const lastMs = performance.now();
    await gone();
    expect(performance.now() - lastMs).toBeGreaterThan(AFTER_MS - 2 * BEAT_MS);
    await eventually("it to say so", () => log.of("guard.removed").length === 1);
    expect(log.of("guard.removed")[0]?.fields).toMatchObject({
      addresses: `${VIP.address} ${VIP6.address}`,
    });
  });

  it("lets a daemon that responds again add its addresses", async () => {
    clearInterval(beating);
    await gone();
    beat();
    for (const one of BOTH) await network.addresses.add(one);
    await pause(1.5 * AFTER_MS);
    expect(await held()).toBe(2);
  });

  it("removes nothing if the guard itself was frozen", async () => {
    const { pid = 0 } = started[0] ?? {};
    process.kill(pid, "SIGSTOP");
    await pause(1.5 * AFTER_MS);
    process.kill(pid, "SIGCONT");
    await pause(AFTER_MS / 2);
    expect(await held()).toBe(2);
    expect(log.of("guard.removed")).toEqual([]);
  });

  it("ignores signals to the daemon's service, and ends after the daemon has ended", async () => {
    const [child] = started;
    for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) child?.kill(signal);
    await pause(2 * BEAT_MS);
    expect(guard.view()).toMatchObject({ state: "watching", restarts: 0 });
    clearInterval(beating);
    const endedMs = performance.now();
    child?.stdin?.destroy();
    await gone();
    expect(performance.now() - endedMs).toBeLessThan(AFTER_MS);
    await eventually("the guard to end", () => child?.exitCode === 0);
  });

  it("is restarted when it is killed, and gets all addresses again", async () => {
    const states = new Set();
    started[0]?.kill("SIGKILL");
    await eventually("another one", () => {
      states.add(guard.view()?.state);
      return started.length === 2 && guard.view()?.state === "watching";
    });
    // An address waits only for a guard that is starting.
    expect(states).toEqual(new Set(["watching", "starting"]));
    expect(log.of("guard.ended")[0]?.fields).toMatchObject({
      signal: "SIGKILL",
      againAfterMs: GUARD_LIMITS.restartMs,
    });
    expect(guard.view()).toMatchObject({ restarts: 1 });
    expect(await held()).toBe(2);
    clearInterval(beating);
    await gone();
  });

  it("is killed and restarted when it no longer answers", async () => {
    const { pid = 0 } = started[0] ?? {};
    process.kill(pid, "SIGSTOP");
    // Set back the time of the last answer. Otherwise this test would take GUARD_LIMITS.unansweredMs.
    const line: GuardOrder = { kind: "beat", atMs: monotonicMs() };
    for (let count = 0; count < 20_000; count += 1) started[0]?.stdin?.write(orderLine(line));
    await eventually("another one", () => started.length === 2 && guard.view()?.state === "watching");
    expect(log.of("guard.stands-still")).not.toEqual([]);
    expect(await held()).toBe(2);
  });

  it("leaves the addresses for a new daemon as long as one may come", async () => {
    guard.expectSuccessor(true);
    clearInterval(beating);
    guard.feed();
    const endedMs = performance.now();
    started[0]?.stdin?.destroy();
    await pause(AFTER_MS / 2);
    expect(await held()).toBe(2);
    await gone();
    expect(performance.now() - endedMs).toBeGreaterThan(AFTER_MS - 2 * BEAT_MS);
  });

  it("leaves the addresses to the guard of the new daemon", async () => {
    guard.expectSuccessor(true);
    clearInterval(beating);
    guard.feed();
    const [former] = started;
    former?.stdin?.destroy();
    const next = new ProcessGuard(log);
    expect(next.outlives()).toBe(true);
    next.open(AFTER_MS);
    const feeding = setInterval(() => next.feed(), BEAT_MS);
    await pause(2 * AFTER_MS);
    expect(await held()).toBe(2);
    expect(former?.exitCode).toBeNull();
    clearInterval(feeding);
    await next.close();
    await eventually("the former guard to end", () => former?.signalCode === "SIGKILL");
    expect(await held()).toBe(2);
  });

  it("gets no sign of life from a new daemon before its first status message", async () => {
    const next = new ProcessGuard(log);
    const kill = vi.spyOn(process, "kill").mockReturnValue(true);
    onTestFinished(() => kill.mockRestore());
    next.open(AFTER_MS);
    const atOpen = [...kill.mock.calls];
    next.feed();
    await next.close();
    expect(atOpen).toEqual([]);
    expect(kill).toHaveBeenCalledWith(started[0]?.pid, RELIEF_SIGNAL);
  });

  it("removes addresses that are still held when the daemon closes it", async () => {
    clearInterval(beating);
    await guard.close();
    expect(await held()).toBe(0);
    expect(guard.view()).toBeUndefined();
  });
});

describe.skipIf(!canMakeHosts)("the guard's process", () => {
  it("has a session of its own and a high priority, gets no signals meant for the daemon, and ends when it is closed", async () => {
    process.env["SYSTOLE_TEST_SECRET"] = "of the daemon";
    const guard = new ProcessGuard(silent);
    guard.open(AFTER_MS);
    await eventually("the guard to watch", () => guard.view()?.state === "watching");
    const { pid = 0 } = guard.view() ?? {};
    delete process.env["SYSTOLE_TEST_SECRET"];
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
    // Fields 5 and 6 of proc(5), group and session: signals to the daemon's process group or terminal do not reach the guard.
    expect([Number(stat[2]), Number(stat[3])]).toEqual([pid, pid]);
    const environment = readFileSync(`/proc/${pid}/environ`, "utf8")
      .split("\0")
      .filter((one) => one !== "");
    expect(environment.map((one) => one.split("=")[0])).toEqual(["PATH"]);
    // Fields 40 and 41 of proc(5): real-time, or a higher priority than every ordinary process.
    const isRealTime = stat[38] === "2" && Number(stat[37]) > 0;
    expect(isRealTime || Number(stat[16]) < 0).toBe(true);
    await guard.close();
    await eventually("its end", () => !isAlive(pid));
  });

  it("does not block its processor when it collects garbage", async () => {
    const guard = new ProcessGuard(silent);
    guard.open(AFTER_MS);
    await eventually("the guard to watch", () => guard.view()?.state === "watching");
    const { pid = 0 } = guard.view() ?? {};
    const [, processor = "0"] =
      /Cpus_allowed_list:\s(\d+)/.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
    execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", processor, String(pid)]);
    const processorMs = () => Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
    const beforeMs = processorMs();
    // V8 collects the garbage of an idle process after eight seconds.
    await pause(10_000);
    const usedMs = processorMs() - beforeMs;
    await guard.close();
    expect(usedMs).toBeLessThan(400);
  });

  it("runs in the daemon's service if it cannot be started outside of it", async () => {
    const outside: boolean[] = [];
    const guard = new ProcessGuard(silent, (args, apart) => {
      outside.push(apart);
      return spawn(apart ? "false" : process.execPath, [PROGRAM, ...args], {
        stdio: ["pipe", "pipe", "ignore"],
      });
    });
    guard.open(AFTER_MS);
    await eventually("the guard to watch", () => guard.view()?.state === "watching");
    expect(outside).toEqual([true, false]);
    await guard.close();
  });
});

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
