// docs/guides/two-nodes.md. These machines share the kernel of the host, so their watchdogs are stand-ins that cut the power. The kernel's own
// watchdog is tested in test/src/machines.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { STAND_IN, WatchdogStandIn } from "../lab-kit/watchdog-stand-in.js";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { type Machine, Site } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS } from "./web-cluster.js";

const TIMEOUT_MS = 5000;
const PATIENCE = { timeout: 120_000, interval: 500 } as const;

let site: Site;
let all: Three;
let guide: Guide;
let visitors: Visitors;
const watchdogs: WatchdogStandIn[] = [];
const resets = (): readonly string[] => watchdogs.map((one) => one.resets.join());

async function giveWatchdog(machine: Machine): Promise<void> {
  const outside = (path: string): string =>
    `/proc/${site.host.pid}/root/run/disks/${machine.name}/root${path}`;
  const reset = (): Promise<void> => machine.cutPower().then(() => machine.powerOn());
  watchdogs.push(new WatchdogStandIn({ outside }, TIMEOUT_MS, reset));
  await machine.write("/etc/tmpfiles.d/watchdog.conf", `L /dev/watchdog - - - - ${STAND_IN}\n`);
  await machine.must("systemd-tmpfiles --create watchdog.conf && test -p /dev/watchdog");
}

async function bothArmed(): Promise<void> {
  const status = (): Promise<string> => all[0].must("systole status --check && systole status");
  await expect.poll(status, PATIENCE).toMatch(/(watchdog armed[^]*){2}/);
}

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
  guide = new Guide("guides/two-nodes.md", all);
  await guide.type("install");
  for (const guest of all.slice(0, 2)) await Promise.all([giveWatchdog(guest), writePages(guest)]);
  await guide.type("cluster");
  await guide.type("witness");
  await guide.type("connect");
  visitors = new Visitors(site, ADDRESS);
});
afterAll(async () => {
  for (const watchdog of watchdogs) watchdog.close();
  await site.close();
});
explainFailures(() => all);

it("is set up without a reset, and passes the drill, in which the frozen guest is reset", async () => {
  await bothArmed();
  expect(resets()).toEqual(["", ""]);
  expect(await guide.type("drill")).toContain("alpha was reset");
  expect(resets()).toEqual(["starved", ""]);
});

it("lets the other guest serve when the cable of the first is pulled, and resets neither", async () => {
  await bothArmed();
  await visitors.servedBy("alpha");
  const before = resets();
  await site.host.must(["ip", "link", "set", "to-alpha", "down"]);
  await visitors.servedBy("bravo");
  expect(await all[0].must("ip -brief address")).not.toContain(ADDRESS);
  await site.host.must(["ip", "link", "set", "to-alpha", "up"]);
  await bothArmed();
  expect(resets()).toEqual(before);
});

it("loses no request when the witness fails, and names it", async () => {
  await bothArmed();
  const visit = await visitors.during(async () => {
    await all[2].cutPower();
    await expect
      .poll(async () => (await all[0].run("systole doctor")).stdout, PATIENCE)
      .toMatch(/witness\s+http:..192.0.2.3/);
  });
  expect(visit.lost).toEqual([]);
});
