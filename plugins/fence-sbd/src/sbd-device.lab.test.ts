// The device on files. Debian's `sbd` reads and writes the same format in test/src/machines.
import { execFileSync } from "node:child_process";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeClock } from "@systole/core/node";
import { Clock, FenceDevice, type Mailbox, type NodeView } from "@systole/sdk";
import { contractFor, runContract, service, TestHost } from "@systole/sdk/testkit";
import { afterEach, beforeEach, expect, it } from "vitest";
import plugin from "./index.js";

const { signal } = new AbortController();
const EMPTY = { kind: "empty" };
const FENCED = { kind: "fence", action: "reset", from: "alpha" };

let directory: string;
beforeEach(async () => void (directory = await mkdtemp(join(tmpdir(), "fence-sbd-"))));
afterEach(() => rm(directory, { recursive: true, force: true }));

function format(name: string, sectorBytes = 512): string {
  const disk = Buffer.alloc(512 * sectorBytes);
  disk.write("SBD_SBD_\x02\xff", "latin1");
  [sectorBytes, 120, 2, 1, 240].forEach((number, index) => disk.writeUInt32BE(number, 12 + 4 * index));
  writeFileSync(join(directory, name), disk);
  return join(directory, name);
}

async function on(node: string, disks: readonly string[]) {
  const services = [service(Clock, new NodeClock())];
  const host = await TestHost.boot(plugin, { config: { disks }, services });
  const nodes = ["alpha", "bravo", "charlie"].map((name) => ({ name, kind: "normal" }) as NodeView);
  host.cluster.situation = { ...host.cluster.situation, node, nodes };
  const device = host.get(FenceDevice, "sbd");
  const mailbox = device.mailbox as Mailbox;
  return { host, device, mailbox, read: () => mailbox.read(node, signal) };
}

it("passes the fence device contract", async () => {
  const results = await runContract(contractFor("fence-device"), {
    open: async () => {
      const disks = [format("one")];
      const [alpha, bravo, charlie] = [
        await on("alpha", disks),
        await on("bravo", disks),
        await on("charlie", disks),
      ];
      await Promise.all([bravo.read(), charlie.read()]);
      const observe = async (node: string) =>
        (await (node === "bravo" ? bravo : charlie).read()).kind === "fence" ? "off" : "on";
      const breakDisk = () => rm(disks[0] ?? "");
      return {
        device: alpha.device,
        node: "bravo",
        bystander: "charlie",
        actions: ["off", "reset"] as const,
        observe,
        break: breakDisk,
      };
    },
  });
  expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
});

it.each([512, 4096])(
  "delivers a message on a disk with sectors of %i bytes, and notices when it has gone",
  async (bytes) => {
    const disks = [format("one", bytes)];
    const [alpha, bravo, charlie] = [
      await on("alpha", disks),
      await on("bravo", disks),
      await on("charlie", disks),
    ];
    expect(await alpha.device.problem?.("bravo", signal)).toContain("bravo has no slot");
    expect(await bravo.read()).toEqual(EMPTY);
    expect(await alpha.device.execute("reset", "bravo", signal)).toEqual({ ok: true });
    expect(alpha.mailbox.deliveryMs()).toBe(240_000);
    await charlie.device.execute("off", "bravo", signal);
    expect([await bravo.read(), await alpha.device.status("bravo", signal)]).toEqual([FENCED, "off"]);
    await bravo.mailbox.clear("bravo", signal);
    await alpha.device.execute("reset", "bravo", signal);
    expect(await charlie.device.status("bravo", signal)).toBe("unknown");
  },
);

it("works with two of three disks, shows the lost one, and ignores an old message on it when it is back", async () => {
  const disks = ["one", "two", "three"].map((name) => format(name));
  const [alpha, bravo] = [await on("alpha", disks), await on("bravo", disks)];
  const shows = async () => (await bravo.read(), readFileSync(disks[2] ?? "", "latin1"));
  await expect.poll(shows).toContain("\x01bravo");
  await expect
    .poll(async () => (await alpha.device.execute("reset", "bravo", signal), shows()))
    .toContain("\x02alpha");
  renameSync(disks[2] ?? "", join(directory, "away"));
  expect(await bravo.read()).toEqual(FENCED);
  await bravo.mailbox.clear("bravo", signal);
  expect(await bravo.read()).toEqual(EMPTY);
  expect(bravo.host.problems.reported.get("fence-sbd")).toContain("three: no such file");
  renameSync(join(directory, "away"), disks[2] ?? "");
  expect(await bravo.read()).toEqual(EMPTY);
  await expect.poll(shows).not.toContain("\x02alpha");
  for (const disk of disks.slice(1)) await rm(disk);
  expect((await bravo.read()).kind).toBe("unreadable");
  expect((await alpha.device.execute("reset", "bravo", signal)).ok).toBe(false);
});

it("does not wait for a disk that hangs, and leaves threads for the other disks", async () => {
  const hung = join(directory, "hung");
  execFileSync("mkfifo", [hung]);
  const bravo = await on("bravo", [format("one"), format("two"), hung]);
  for (let count = 0; count < 30; count += 1) expect(await bravo.read()).toEqual(EMPTY);
  expect(bravo.host.problems.reported.get("fence-sbd")).toContain("hung: it hangs");
});

it("writes nothing to a disk that has another format", async () => {
  const path = join(directory, "data");
  writeFileSync(path, "x".repeat(1 << 20));
  const { read } = await on("bravo", [path]);
  expect(await read()).toEqual({ kind: "unreadable", reason: expect.stringContaining("sbd -d DISK create") });
  expect(readFileSync(path, "latin1")).toBe("x".repeat(1 << 20));
});
