// The fence device `suicide` with real files and processes. The tests never end this machine: the trigger is a plain file, and the command ends a
// process of the test.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { Clock, FenceDevice, Processes } from "@systole/sdk";
import { contractFor, runContract, service, TestHost } from "@systole/sdk/testkit";
import { afterEach, beforeEach, expect, it } from "vitest";
import plugin from "./index.js";

const live = (): AbortSignal => new AbortController().signal;
const WAIT_MS = 20;

let directory: string;
let sysrq: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "fence-suicide-"));
  sysrq = join(directory, "sysrq-trigger");
  await writeFile(sysrq, "");
});
afterEach(() => rm(directory, { recursive: true }));

/** Opens the device on a node named `master`. */
async function open(config: object) {
  const services = [service(Clock, new NodeClock()), service(Processes, new NodeProcesses())];
  const host = await TestHost.boot(plugin, { config: { waitMs: WAIT_MS, ...config }, services });
  return { host, device: host.get(FenceDevice, "suicide") };
}

it("passes the cases of the fence device contract that need no success", async () => {
  const { device } = await open({ sysrq });
  const results = await runContract(contractFor("fence-device"), {
    open: () => ({ device, node: "master", actions: [] }),
  });
  expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
  expect(results.filter(({ outcome }) => outcome === "passed").map(({ id }) => id)).toContain(
    "has-the-actions-it-says",
  );
});

it("writes b to the kernel's trigger, and fails if the node still runs", async () => {
  const { host, device } = await open({ sysrq });
  expect(await device.execute("reset", "master", live())).toEqual({
    ok: false,
    kind: "error",
    reason: `this node could not end itself: writing b to ${sysrq}: still running after ${WAIT_MS} ms`,
  });
  expect(await readFile(sysrq, "utf8")).toBe("b");
  expect(host.log.of("fence.self")).toMatchObject([{ fields: { node: "master", action: "reset" } }]);
});

it("powers off, and resets if the node still runs", async () => {
  const { device } = await open({ sysrq });
  await device.execute("off", "master", live());
  expect(await readFile(sysrq, "utf8")).toBe("ob");
});

it("does nothing for another node, for the action on, and after an abort", async () => {
  const { device } = await open({ sysrq });
  expect(await device.execute("reset", "slave", live())).toMatchObject({ kind: "unknown-node" });
  expect(await device.execute("on", "master", live())).toMatchObject({ kind: "error" });
  expect(await device.execute("off", "master", AbortSignal.abort())).toMatchObject({ kind: "timeout" });
  expect(await readFile(sysrq, "utf8")).toBe("");
});

it("runs the configured command", async () => {
  const victim = spawn("sleep", ["60"]);
  const ended = once(victim, "exit");
  const deadline = new AbortController();
  victim.once("exit", () => deadline.abort());
  const { device } = await open({
    command: ["/bin/sh", "-c", `kill -9 ${victim.pid}`],
    waitMs: 60_000,
  });
  await device.execute("reset", "master", deadline.signal);
  expect(await ended).toEqual([null, "SIGKILL"]);
});

it("writes to the kernel's trigger after a command that fails, hangs or does not exist", async () => {
  const check = async (command: readonly string[], waitMs: number, problem: string): Promise<void> => {
    const trigger = join(directory, basename(command[0] ?? ""));
    await writeFile(trigger, "");
    const { device } = await open({ command, sysrq: trigger, waitMs });
    const result = await device.execute("reset", "master", live());
    expect(result).toMatchObject({ reason: expect.stringContaining(`${command[0]}: ${problem}`) as string });
    expect(await readFile(trigger, "utf8")).toBe("b");
  };
  // A program can take seconds to start on a busy machine.
  await Promise.all([
    check(["/bin/false"], 5000, "exited with 1"),
    check(["/no/such/program"], 5000, "cannot start"),
    check(["/bin/sleep", "60"], WAIT_MS, `still running after ${WAIT_MS} ms`),
  ]);
});

it("does not create a missing trigger file", async () => {
  const { device } = await open({ sysrq: join(directory, "wrong") });
  expect(await device.execute("reset", "master", live())).toMatchObject({
    kind: "error",
    reason: expect.stringContaining("ENOENT") as string,
  });
});

it("ends its timers when it is aborted", async () => {
  const host = await TestHost.boot(plugin, { config: { sysrq } });
  const deadline = new AbortController();
  const result = host.get(FenceDevice, "suicide").execute("off", "master", deadline.signal);
  deadline.abort();
  expect(await result).toMatchObject({ ok: false, kind: "timeout" });
  await host.close();
});

it("stops feeding the watchdog before it runs the command, and waits for the reset at the end", async () => {
  const fed = join(directory, "fed");
  await writeFile(fed, "");
  const command = ["/bin/sh", "-c", `cp ${fed} ${fed}.then; exit 1`];
  const { host, device } = await open({ watchdog: true, command, waitMs: 2000 });
  host.selfReset.resetsWithinMs = 50;
  const stopFeeding = host.selfReset.stopFeeding.bind(host.selfReset);
  host.selfReset.stopFeeding = (reason) => {
    writeFileSync(fed, "no more");
    return stopFeeding(reason);
  };
  const begunMs = performance.now();
  const deadline = AbortSignal.timeout(1000);
  expect(await device.execute("reset", "master", deadline)).toMatchObject({
    kind: "timeout",
    reason: expect.stringMatching(
      /^\/bin\/sh: exited with 1; the watchdog: still running after \d+ ms$/u,
    ) as string,
  });
  expect(performance.now() - begunMs).toBeGreaterThan(900);
  expect(await readFile(`${fed}.then`, "utf8")).toBe("no more");
  expect(host.selfReset.reasons).toEqual(["reset of this node"]);
});

it("fails if the watchdog has not reset the node after its time and `waitMs`", async () => {
  const { host, device } = await open({ watchdog: true });
  host.selfReset.resetsWithinMs = 300;
  const begunMs = performance.now();
  expect(await device.execute("off", "master", live())).toMatchObject({ kind: "error" });
  expect(performance.now() - begunMs).toBeGreaterThan(300);
});

it("reports that no watchdog is in use, and does not touch the watchdog if it is not configured", async () => {
  const { device } = await open({ watchdog: true });
  expect(await device.execute("reset", "master", live())).toMatchObject({
    kind: "error",
    reason: expect.stringContaining("add `watchdog /dev/watchdog` to ha.cf") as string,
  });
  const other = await open({ sysrq });
  other.host.selfReset.resetsWithinMs = 1;
  await other.device.execute("reset", "master", live());
  expect(other.host.selfReset.reasons).toEqual([]);
});

it("refuses a command without an absolute path", async () => {
  await expect(open({ command: ["reboot"] })).rejects.toThrow(/absolute path of a program/);
  await expect(open({ command: [] })).rejects.toThrow(/a program and its arguments/);
});
