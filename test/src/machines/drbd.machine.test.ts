// docs/recipes/drbd.md: DRBD of Debian's kernel with its unmodified agent and handlers, and ext4 on it: no row that a writer has flushed is lost in a switchover, after a
// failure of the service, with the loss of a machine, or when a node with old data is left alone.
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Host } from "../lab-kit/host.js";
import { documented } from "../lab-kit/page-steps.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { soakUnless } from "../soak.js";
import { bootMachine, type VirtualMachine } from "./virtual-machine.js";

const SYSTOLE = `${process.execPath} ${LAUNCHER}`;
const PROGRAMS = "/run/systole/pacemaker";
const PATIENCE = { timeout: 360_000, interval: 3000 };
const NUMBERS = { alpha: 11, bravo: 12, charlie: 13 } as const;
type Name = keyof typeof NUMBERS;

const block = (name: string): string => documented("docs/recipes/drbd.md", name);

/** With times for an emulated processor. */
const DRBD_CONF = `global { usage-count no; }\n${block("mirror")}\n`
  .replace("/dev/vdb", "/dev/vda")
  .replaceAll("192.0.2.", "192.0.2.1")
  .replace("resource-only;", "resource-only; c-min-rate 0;")
  .replace("protocol C;", "protocol C; timeout 150; ping-int 20; connect-int 20; ping-timeout 100;");

/** DRBD 8.4 joins two nodes. A third one only votes. */
const configuration = (names: readonly Name[]): string => `cluster: disks
timings: { keepalive: 2s, deadtime: 30s, initdead: 180s }
nodes: { ${names.map((name) => `${name}: { address: 192.0.2.${NUMBERS[name]} }`).join(", ")} }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
plugins: [{ use: fence-meatware }${names.length > 2 ? ", { use: quorum-majority }" : ""}]
fence: [meatware]
${names.length > 2 ? "quorum: [majority]" : ""}
defaults: { timeouts: { start: 180s, stop: 180s, promote: 180s, demote: 180s, monitor: 120s }, monitor: { every: 15s } }
${block("groups").replace("never: []", `never: [${names.slice(2).join()}]`)}
`;

const HEALTHY = "Connected Primary/Secondary UpToDate/UpToDate mounted";
const ALONE = "Primary/Unknown UpToDate/Outdated mounted";

const machines = new Map<Name, VirtualMachine>();
/** All that was written and flushed. */
let rows = "";
let directory: string;
let host: Host;
let primary: Name;
const secondary = (): Name => (primary === "alpha" ? "bravo" : "alpha");

function on(name: Name, command: string): Promise<string> {
  return machines.get(name)?.must(command) ?? Promise.reject(new Error(`${name} is off`));
}
const onBoth = (command: string) => Promise.all([on("alpha", command), on("bravo", command)]);

async function boot(name: Name): Promise<void> {
  const files = { disks: [join(directory, `${name}.disk`)], consoleLog: join(directory, `${name}.log`) };
  machines.set(name, await bootMachine(host, { name, number: NUMBERS[name], ...files }));
  await on(
    name,
    `mkdir -p /etc/systole && cd ${directory} && cp -p systole.yaml cluster.key /etc/systole && cp drbd.conf /etc`,
  );
}

const startDaemon = (name: Name) =>
  on(name, `setsid ${SYSTOLE} run --ha-dir /etc/systole --state-dir /run/state >/var/log/systole 2>&1 &`);

/** Boots the machines, and leaves two equal disks with a file system. */
async function open(names: readonly Name[]): Promise<void> {
  rows = "";
  directory = mkdtempSync(join(tmpdir(), "systole-machines-"));
  const files = {
    "drbd.conf": DRBD_CONF,
    "systole.yaml": configuration(names),
    "cluster.key": "a-key-of-this-test\n",
  };
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(directory, name), text, { mode: 0o600 });
  for (const name of names) {
    writeFileSync(join(directory, `${name}.disk`), "");
    truncateSync(join(directory, `${name}.disk`), 64 * 1024 * 1024);
  }
  host = await Host.start({ name: "machines", asUser: false, mounts: "" });
  await Promise.all(names.map(boot));
  await onBoth(block("up"));
  await on("alpha", `set -e\n${block("format")}`);
  await onBoth("drbdadm down r0");
}

async function close(): Promise<void> {
  machines.clear();
  expect(await host.close()).toEqual([]);
  rmSync(directory, { recursive: true });
}

/** In the form of HEALTHY. */
async function stateOf(name: Name): Promise<string> {
  const text = await on(name, "cat /proc/drbd /proc/mounts");
  const [, ...state] = /cs:(\w+) ro:(\S+) ds:(\S+)/.exec(text) ?? [];
  return [...state, ...(text.includes("/dev/drbd0 /srv") ? ["mounted"] : [])].join(" ");
}

async function until(name: Name, state: string | RegExp): Promise<void> {
  await expect.poll(() => stateOf(name), PATIENCE).toMatch(state);
}

const bans = async (name: Name): Promise<readonly string[]> =>
  (await on(name, `${PROGRAMS}/crm_mon -X`)).match(/(?<=<ban .* node=")(alpha|bravo)/g) ?? [];

/** Adds a row, and returns the file. */
function write(row: string): Promise<string> {
  rows += `${row}\n`;
  return on(primary, `echo ${row} >> /srv/rows && sync /srv/rows /srv && cat /srv/rows`);
}

/** Waits until either node could be the primary. */
async function healed(): Promise<void> {
  await until(primary, HEALTHY);
  await expect.poll(() => bans(primary), PATIENCE).toEqual([]);
  const score = `${PROGRAMS}/crm_master -r r0 -N ${secondary()} -l reboot -q -d 0`;
  await expect.poll(() => on(primary, score), PATIENCE).toBe("10000\n");
}

async function findPrimary(): Promise<void> {
  await expect.poll(() => Promise.all([stateOf("alpha"), stateOf("bravo")]), PATIENCE).toContain(HEALTHY);
  primary = (await stateOf("alpha")) === HEALTHY ? "alpha" : "bravo";
  await healed();
}

afterEach(async ({ task }) => {
  if (task.result?.state !== "fail") return;
  for (const name of machines.keys())
    process.stderr.write(`${name}\n${await on(name, "dmesg | tail -40; tail -60 /var/log/systole")}`);
});

for (const names of [
  ["alpha", "bravo"],
  ["alpha", "bravo", "charlie"],
] as const)
  describe(`DRBD with ext4 on ${names.length} nodes`, soakUnless(names.length === 2), () => {
    beforeAll(() => open(names));
    afterAll(close);

    it("is promoted and mounted on one node", async () => {
      await Promise.all(names.map(startDaemon));
      await findPrimary();
      expect(await write("first")).toBe(rows);
    });

    it("switches over", { tags: "soak" }, async () => {
      await on(primary, `${SYSTOLE} move files ${secondary()} && ${SYSTOLE} clear files`);
      primary = secondary();
      await healed();
      expect(await write("switched")).toBe(rows);
    });

    it("is mounted again after it was unmounted by hand", { tags: "soak" }, async () => {
      await on(primary, "umount /srv");
      await healed();
      expect(await write("recovered")).toBe(rows);
    });

    it("is promoted on the other node when the machine is lost, which the handler bans", async () => {
      const lost = primary;
      primary = secondary();
      await machines.get(lost)?.cutPower();
      machines.delete(lost);
      await expect.poll(() => on(primary, "cat /var/log/systole"), PATIENCE).toContain("fence.");
      await on(primary, `${SYSTOLE} fence confirm ${lost} --yes`);
      await until(primary, ALONE);
      expect(await bans(primary)).toEqual([lost]);
      expect(await write("alone")).toBe(rows);
    });

    it("ends the ban when that machine has caught up", { tags: "soak" }, async () => {
      await boot(secondary());
      await startDaemon(secondary());
      await healed();
      expect(await write("together")).toBe(rows);
    });

    it("is not promoted on a node that has missed writes", { tags: "soak" }, async () => {
      const rules = "ip rule add dport 7789 table 7 && ip rule add sport 7789 table 7";
      await on(primary, `ip route add blackhole 192.0.2.0/24 table 7 && ${rules}`);
      await until(primary, ALONE);
      expect(await write("unreplicated")).toBe(rows);
      expect(await bans(secondary())).toEqual([secondary()]);
      await on(primary, `${SYSTOLE} node standby ${primary} || :`);
      await until(primary, /^$/);
      expect(await stateOf(secondary())).toContain("Secondary/Unknown");
      await on(primary, `ip route flush table 7; ${SYSTOLE} node online ${primary}`);
      await findPrimary();
      expect(await write("last")).toBe(rows);
    });
  });
