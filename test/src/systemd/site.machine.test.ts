// The machines of the lab are what the other tests take them for.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { Site, type Machine } from "./site.js";
import { Visitors, writePages } from "./visitors.js";

let site: Site;
let alpha: Machine;

beforeAll(async () => {
  site = await Site.open(12);
  alpha = await site.boot("alpha");
});

afterAll(() => site.close());

it("keeps its disk over a reboot, and forgets its addresses", async () => {
  await alpha.must("touch kept && ip address add 192.0.2.77/24 dev eth0");
  await alpha.reboot();
  expect(await alpha.must("ls kept")).toBe("kept");
  expect(await alpha.must("ip -4 -brief address show dev eth0")).toMatch(/ UP +192\.0\.2\.1\/24$/);
});

it("has visitors who notice a restart of the web server", async () => {
  await alpha.install("nginx");
  await writePages(alpha);
  const visitors = new Visitors(site, alpha.address);
  await visitors.servedBy("alpha");
  expect(await visitors.during(() => alpha.must("sleep 1"))).toEqual({ lost: [], servers: ["alpha"] });
  const { lost } = await visitors.during(() =>
    alpha.must("systemctl kill --signal=KILL nginx; sleep 1; systemctl restart nginx"),
  );
  expect(lost).toContain("ECONNREFUSED");
  expect(lost).toContainEqual(expect.stringContaining("download"));
});
