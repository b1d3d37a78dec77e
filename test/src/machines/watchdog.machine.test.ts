// Two guests with the kernel's softdog write to ext4 on one shared disk. Whatever happens to the one that writes, the other begins only after it has
// ended, and no row that was flushed is lost.
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Host } from "../lab-kit/host.js";
import { documented } from "../lab-kit/page-steps.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { pause } from "../lab-kit/wait.js";
import { soakUnless } from "../soak.js";
import { bootMachine, HOST_ADDRESS, SBD, type VirtualMachine } from "./virtual-machine.js";

const SYSTOLE = `${process.execPath} ${LAUNCHER}`;
const PATIENCE = { timeout: 360_000, interval: 1000 };
const NUMBERS = { alpha: 11, bravo: 12 } as const;
type Name = keyof typeof NUMBERS;
const NAMES = ["alpha", "bravo"] as const;
const DAEMON = "$(grep -o 'daemon.starting.* pid=[0-9]*' /var/log/systole | sed 's/.*=//')";
const TIMEOUT_MS = 25_000;

/** Numbers its rows on from the last one, and tells the console of each that is flushed. */
const WRITER = `#!/bin/bash
rows() {
  echo $BASHPID >/run/writer; n=$(tail -1 /srv/rows)
  while echo $((++n)) >>/srv/rows && sync /srv/rows /srv; do echo "row $n;" >/dev/ttyS0; sleep 0.5; done
}
case $1 in
start) touch /srv/rows; rows >/dev/null 2>&1 & until [ -s /run/writer ]; do sleep 0.1; done ;;
stop) while "$0" status; do kill -9 "$(cat /run/writer)"; sleep 0.5; done; rm -f /run/writer ;;
status) grep -qs writer "/proc/$(cat /run/writer 2>/dev/null || echo none)/cmdline" && echo running || { echo stopped; exit 3; } ;;
esac
`;

const onDisks = (name: string): string =>
  documented("docs/recipes/shared-disk.md", name)
    .replace("/dev/disk/by-id/DATA", "/dev/vda")
    .replace("/dev/disk/by-id/MESSAGES", "/dev/vdb");

/** What `systole init --watchdog` and `systole witness add` write, with times for an emulated processor. */
const WITNESS = `plugins:
  - { use: quorum-majority, with: { tieBreaker: { quorum: witness } } }
  - use: quorum-witness
    with: { cluster: disks, ttlMs: 20000, witnesses: [{ url: "http://${HOST_ADDRESS}:8470/", key: { file: /etc/systole/witness.key } }] }
quorum: [majority]
fencing: { watchdog: true, watchdog-timeout: ${TIMEOUT_MS}ms }`;
const SHARED_DISK = `${onDisks("fencing")}
fencing: { watchdog-timeout: ${TIMEOUT_MS}ms }`;

const configuration = (fencing: string, deadSeconds: number): string => `cluster: disks
timings: { keepalive: 1s, deadtime: ${deadSeconds}s, initdead: 240s }
nodes: { alpha: { address: 192.0.2.11 }, bravo: { address: 192.0.2.12 } }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
${fencing}
defaults: { timeouts: { start: 120s, stop: 30s, monitor: 120s }, monitor: { every: 30s } }
groups: { files: { resources: [data, writer], failback: manual } }
${onDisks("resource")}
`;

const machines = new Map<Name, VirtualMachine>();
let directory: string;
let host: Host;
let watcher: NodeJS.Timeout;
/** The rows that the consoles have shown, in the order of time. */
let rows: { readonly name: Name; readonly number: number }[];

function machine(name: Name): VirtualMachine {
  const found = machines.get(name);
  if (found === undefined) throw new Error(`${name} was never booted`);
  return found;
}
const writer = (): Name => rows.at(-1)?.name ?? "alpha";
const other = (name: Name): Name => (name === "alpha" ? "bravo" : "alpha");
const consoleOf = (name: Name): string => join(directory, `${name}.log`);

function readConsoles(): void {
  for (const name of machines.keys())
    for (const [, number] of readFileSync(consoleOf(name), "latin1").matchAll(/row (\d+);/g))
      if (!rows.some((row) => row.name === name && row.number === Number(number)))
        rows.push({ name, number: Number(number) });
}

async function boot(name: Name): Promise<void> {
  const disks = ["data", "sbd"].map((disk) => join(directory, disk));
  const options = { name, number: NUMBERS[name], disks, consoleLog: consoleOf(name), reachesHost: true };
  machines.set(name, await bootMachine(host, options));
  await machine(name).must(`cp -rp ${directory}/etc /etc/systole`);
  // A reset destroys the log, which alone tells its cause.
  await machine(name).must("setsid tail -F /var/log/systole >/dev/ttyS0 2>/dev/null &");
}

const startDaemon = (name: Name) =>
  machine(name).must(
    `setsid ${SYSTOLE} run --ha-dir /etc/systole --state-dir /run/state >/var/log/systole 2>&1 &`,
  );

async function open(fencing: string, deadSeconds = 25): Promise<void> {
  rows = [];
  directory = mkdtempSync(join(tmpdir(), "systole-machines-"));
  host = await Host.start({ name: "machines", asUser: false, mounts: "" });
  await host.must(["mkdir", "-p", `${directory}/etc/resource.d`, `${directory}/store`]);
  const write = (name: string, text: string, mode = 0o600) =>
    writeFileSync(join(directory, name), text, { mode });
  write("secret", "0123456789abcdef".repeat(4));
  const witness = [process.execPath, LAUNCHER, "witness"];
  const secret = ["--secret-file", `${directory}/secret`];
  write("etc/witness.key", await host.must([...witness, "key", "disks", ...secret]));
  host.spawn(
    [
      ...witness,
      "--listen",
      "127.0.0.1:8470",
      "--store",
      `${directory}/store`,
      "--longest-lease",
      "20",
      ...secret,
    ],
    "ignore",
  );
  write("etc/systole.yaml", configuration(fencing, deadSeconds));
  write("etc/cluster.key", "a-key-of-this-test\n");
  write("etc/resource.d/writer", WRITER, 0o755);
  for (const disk of ["data", "sbd"]) {
    write(disk, "");
    truncateSync(join(directory, disk), 64 * 1024 * 1024);
  }
  await Promise.all(NAMES.map(boot));
  await machine("alpha").must(`set -e\n${onDisks("format").replace(/^sbd/m, SBD)}`);
  watcher = setInterval(readConsoles, 100);
  await Promise.all(NAMES.map(startDaemon));
}

async function close(): Promise<void> {
  clearInterval(watcher);
  machines.clear();
  expect(await host.close()).toEqual([]);
  rmSync(directory, { recursive: true });
}

/** Boots what was reset, and waits until either node could take over. */
async function healed(): Promise<void> {
  for (const name of NAMES.filter((one) => machine(one).isOff())) {
    await boot(name);
    await startDaemon(name);
  }
  // On an emulated processor each command takes seconds, and would slow down the start.
  await expect.poll(() => rows.length, PATIENCE).toBeGreaterThan(0);
  const status = () => machine(other(writer())).must(`${SYSTOLE} status || :`);
  await expect.poll(status, PATIENCE).toMatch(/(watchdog armed[^]*){2}files +started/);
  const count = rows.length;
  await expect.poll(() => rows.length, PATIENCE).toBeGreaterThan(count);
}

/** Returns whether the machine that wrote was off when the other one began. */
async function takeover(fault: (name: Name) => unknown): Promise<boolean> {
  const first = writer();
  await fault(first);
  await expect.poll(writer, { ...PATIENCE, interval: 100 }).toBe(other(first));
  return machine(first).isOff();
}

afterEach(async ({ task }) => {
  // A second writer would repeat a number, and so would one that finds a flushed row missing.
  const isOrdered = rows.every(({ number }, index) => number > (rows[index - 1]?.number ?? 0));
  for (const name of task.result?.state === "fail" || !isOrdered ? machines.keys() : [])
    process.stderr.write(
      `${name}\n${readFileSync(consoleOf(name), "latin1").replaceAll(/row \d+;\s*/g, "")}`,
    );
  if (!isOrdered) throw new Error(`the rows are out of order: ${JSON.stringify(rows)}`);
});

/** Frames between the guests go to a hardware address that no machine has, so their links stay up. The witness has no route. */
async function cut(name: Name, verb: "replace" | "del" = "replace"): Promise<void> {
  const peerOf = (one: Name): string =>
    `ip neighbour ${verb} 192.0.2.${NUMBERS[other(one)]} dev eth0 lladdr 02:00:00:00:00:99 nud permanent`;
  await Promise.all([
    machine(name).must(`${peerOf(name)} && ip route ${verb} blackhole ${HOST_ADDRESS}/32`),
    machine(other(name)).isOff() || machine(other(name)).must(peerOf(other(name))),
  ]);
}

for (const { kind, fencing } of [
  { kind: "a witness", fencing: WITNESS },
  { kind: "a disk of SBD", fencing: SHARED_DISK },
])
  describe(`two guests with softdog and ${kind}`, soakUnless(fencing === SHARED_DISK), () => {
    beforeAll(() => open(fencing));
    afterAll(close);

    it("begin to write on one node", async () => {
      await healed();
      expect(rows.every(({ name }) => name === writer())).toBe(true);
    });

    if (fencing === WITNESS)
      it("survive a cut, without a reset", { tags: "soak" }, async () => {
        const first = writer();
        expect(await takeover(cut)).toBe(false);
        await cut(first, "del");
        await healed();
      });

    if (fencing === SHARED_DISK)
      it("survive a cut, by a message that Debian's sbd can read", { tags: "soak" }, async () => {
        const first = writer();
        await cut(first);
        await expect.poll(() => machine(other(first)).isOff(), PATIENCE).toBe(true);
        expect(await machine(first).must(`${SBD} -d /dev/vdb list`)).toContain(
          `${other(first)}\treset\t${first}`,
        );
        await cut(first, "del");
        await healed();
        expect(writer()).toBe(first);
      });

    it("survive a frozen daemon", async () => {
      expect(await takeover((name) => machine(name).must(`kill -STOP ${DAEMON}`))).toBe(true);
    });

    it("take the machine back that was reset", { tags: "soak" }, async () => {
      await healed();
      expect(NAMES.filter((name) => machine(name).isOff())).toEqual([]);
    });

    it("survive a frozen disk, on which the stop hangs", { tags: "soak" }, async () => {
      const freeze = (name: Name) =>
        machine(name).must(`fsfreeze --freeze /srv && (${SYSTOLE} standby >/dev/null 2>&1 &)`);
      expect(await takeover(freeze)).toBe(true);
      await healed();
    });

    if (fencing === SHARED_DISK)
      it("obey a message of Debian's sbd", { tags: "soak" }, async () => {
        expect(
          await takeover((name) => machine(other(name)).must(`${SBD} -d /dev/vdb message ${name} reset`)),
        ).toBe(true);
        await healed();
      });

    it("stay up after an orderly stop", { tags: "soak" }, async () => {
      await Promise.all(NAMES.map((name) => machine(name).must(`${SYSTOLE} stop`)));
      await pause(2 * TIMEOUT_MS);
      expect(NAMES.filter((name) => machine(name).isOff())).toEqual([]);
      await machine("alpha").must("blockdev --flushbufs /dev/vda && e2fsck -fn /dev/vda");
    });
  });

// An emulated processor needs half a minute to start a daemon.
describe("a guest with a long deadtime", () => {
  beforeAll(() => open(SHARED_DISK.replace(`${TIMEOUT_MS}ms`, "90s"), 90));
  afterAll(close);

  it(
    "writes on when its daemon is killed, and the next one takes the watchdog over",
    { tags: "soak" },
    async () => {
      await healed();
      const first = writer();
      await machine(first).must(`kill -9 ${DAEMON}; sleep 2`);
      await startDaemon(first);
      await pause(100_000);
      expect([machine(first).isOff(), rows.every(({ name }) => name === first)]).toEqual([false, true]);
      expect(await machine(first).must("cat /var/log/systole")).toMatch(
        /daemon\.continues[^]*watchdog\.opened/,
      );
    },
  );
});
