// Addresses with a lease: when a daemon ends or stands still, the kernel removes its address before the other node takes over. Every 5 ms
// the lab counts the nodes that have it.
import { release } from "node:os";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { activeNode, situation } from "../lab-kit/acts.js";
import { CLUSTER_ADDRESS, NODE_NAMES } from "../lab-kit/cluster-files.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";

/** With a keepalive of 100 ms this allows a lease of 1 s. */
const DEADTIME_SECONDS = 3;
const FROZEN_MS = 9000;
const SPIN_PROGRAM = "/etc/ha.d/spin.cjs";
const spin = { path: SPIN_PROGRAM, text: 'process.on("SIGUSR2", () => { for (;;); });\n' };
const YAML = "/etc/ha.d/systole.yaml";
/** The address guard is off, so that the tests see only the kernel's work. */
const guardOff = { path: YAML, text: "addresses: { guard: off }\n" };
const bothOff = { path: YAML, text: "addresses: { lease: off, guard: off, probe: off }\n" };
const REAP = [process.execPath, LAUNCHER, "reap"];
const removeAddress = ["ip", "address", "del", `${CLUSTER_ADDRESS}/24`, "dev", "eth0"];

/** How long in `fromMs..now` both nodes had the address, in ms. */
function bothHeldMs(lab: Lab, fromMs: number): number {
  return lab.holders.timeWith((count) => count > 1, fromMs, monotonicMs());
}

async function takenBy(lab: Lab, node: "master" | "cluster1"): Promise<void> {
  await waitFor(`${node} to take the address`, () => lab.holders.now().includes(node), {
    timeoutMs: PATIENCE_MS,
    describe: () => situation(lab),
  });
}

async function logged(lab: Lab, event: string): Promise<string> {
  const line = (): string | undefined =>
    lab
      .node("master")
      .logTail(500)
      .split("\n")
      .findLast((one) => one.includes(event));
  return await waitFor(`master to log ${event}`, line, {
    timeoutMs: PATIENCE_MS,
    describe: () => lab.node("master").logTail(),
  });
}

describeInLab("an address with a lease", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openStarted({
      variant: { deadtimeSeconds: DEADTIME_SECONDS, initdeadSeconds: DEADTIME_SECONDS + 1 },
      files: { master: [spin, guardOff], cluster1: [guardOff] },
    });
    // Only later starts of the daemon load the program that can block its event loop.
    lab.node("master").environment = { NODE_OPTIONS: `--require=${SPIN_PROGRAM}` };
  });

  it("is gone after kill -9 of the daemon, before the other node has it", async () => {
    const sinceMs = monotonicMs();
    await lab.node("master").killHard();
    await takenBy(lab, "cluster1");
    expect(lab.holders.now()).toEqual(["cluster1"]);
    expect(bothHeldMs(lab, sinceMs)).toBe(0);
    await lab.node("master").start();
  });

  it("is never on two nodes while a daemon stands still for 9 s and when it continues", async () => {
    const sinceMs = monotonicMs();
    lab.node("master").freeze();
    await takenBy(lab, "cluster1");
    await pause(Math.max(0, sinceMs + FROZEN_MS - monotonicMs()));
    lab.node("master").thaw();
    expect(await settledOn(lab, "master")).toBe("master");
    expect(bothHeldMs(lab, sinceMs)).toBe(0);
  });

  it("is never on two nodes when a daemon is in an endless loop", async () => {
    const sinceMs = monotonicMs();
    for (const { pid } of lab.node("master").daemonProcesses()) sendSignal(pid, "SIGUSR2");
    await takenBy(lab, "cluster1");
    expect(lab.holders.now()).toEqual(["cluster1"]);
    expect(lab.node("master").daemonProcesses()).not.toEqual([]);
    await lab.node("master").killHard();
    await lab.node("master").start();
    expect(await settledOn(lab, "master")).toBe("master");
    expect(bothHeldMs(lab, sinceMs)).toBe(0);
  });

  it("is put back at once when an operator deletes it", async () => {
    // After the last failback, cluster1 keeps a silent address until its drain has ended.
    await expect.poll(() => lab.holdersOf(CLUSTER_ADDRESS), { timeout: PATIENCE_MS }).toEqual(["master"]);
    const sinceMs = monotonicMs();
    const { host } = lab.node("master");
    await host.must(removeAddress);
    await logged(lab, "address.put-back");
    expect(lab.holdersOf(CLUSTER_ADDRESS)).toEqual(["master"]);
    // `holders` is sampled, so it follows the kernel a moment later.
    await expect.poll(() => lab.holders.now()).toEqual(["master"]);
    const goneMs = lab.holders.timeWith((count) => count === 0, sinceMs, monotonicMs());
    expect(goneMs).toBeLessThan(1000);
  });

  it("is given up after repeated deletions, and its group is recovered", async () => {
    const { host } = lab.node("master");
    await waitFor(
      "the address to be given up",
      async () => {
        await host.run(removeAddress);
        return lab.node("master").logTail(500).includes("address.given-up");
      },
      { timeoutMs: PATIENCE_MS, everyMs: 50 },
    );
    await logged(lab, "resource.failed");
    expect(await settledOn(lab, "master")).toBe("master");
  });

  it("is announced again when another host claims it, and the log has the hardware address of that host", async () => {
    const { gateway } = lab;
    const [link] = JSON.parse(await gateway.must(["ip", "-json", "link", "show", "eth0"])) as {
      readonly address: string;
    }[];
    await gateway.must(["ip", "address", "add", `${CLUSTER_ADDRESS}/32`, "dev", "eth0"]);
    await gateway.must(["arping", "-q", "-c", "1", "-w", "1", "-A", "-I", "eth0", CLUSTER_ADDRESS]);
    expect(await logged(lab, "address.contested")).toContain(link?.address);
    await gateway.must(["ip", "address", "del", `${CLUSTER_ADDRESS}/32`, "dev", "eth0"]);
    await logged(lab, "address.announced-again");
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterEach(async () => {
    await joined(lab, "master");
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterAll(() => lab.close());
});

describeInLab("an address without a lease and a guard", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openStarted({ files: [bothOff] });
  });

  it.skipIf(!kernelHasTags())("stays after kill -9 until `systole reap`", async () => {
    expect(activeNode(lab)).toBe("master");
    await lab.node("master").killHard();
    await takenBy(lab, "cluster1");
    expect(lab.holders.now().toSorted()).toEqual(NODE_NAMES.toSorted());
    const refused = await lab.node("cluster1").host.run(REAP);
    expect(refused).toMatchObject({ code: 108, stdout: "" });
    const reaped = await lab.node("master").host.run(REAP);
    expect(reaped).toMatchObject({ code: 0, stdout: `removed ${CLUSTER_ADDRESS}/24 from eth0\n` });
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });

  it.skipIf(!kernelHasTags())("is removed by the next daemon before that serves", async () => {
    await lab.node("master").start();
    expect(await settledOn(lab, "master")).toBe("master");
    await lab.node("master").killHard();
    await takenBy(lab, "cluster1");
    await lab.node("master").start();
    expect(await logged(lab, "address.leftover-removed")).toContain(CLUSTER_ADDRESS);
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterAll(() => lab.close());
});

/** The kernel marks addresses with their owner since Linux 5.18. */
function kernelHasTags(): boolean {
  const [major = 0, minor = 0] = release().split(".").map(Number);
  return major > 5 || (major === 5 && minor >= 18);
}
