// docs/tutorials/quick-start.md, step by step.
import { expect, it, onTestFinished } from "vitest";
import { bootThree, Guide } from "./guide.js";
import { Site } from "./site.js";

const PATIENCE = { timeout: 60_000 };

it("ends with a switchover and a failover", async () => {
  const site = await Site.open();
  onTestFinished(() => site.close());
  const all = await bootThree(site);
  const guide = new Guide("tutorials/quick-start.md", all);
  for (const step of ["install", "page", "init"]) await guide.type(step);
  expect(await guide.type("join")).toContain("charlie has joined");
  await expect.poll(() => guide.type("status"), PATIENCE).toMatch(/^OK: web is served/);
  expect(await guide.type("ask")).toContain("Hello from alpha");
  expect(await guide.type("move")).toContain("web runs on bravo");
  expect(await guide.type("ask")).toContain("Hello from bravo");

  await all[1].cutPower();
  await expect
    .poll(() => guide.type("check"), PATIENCE)
    .toMatch(/^DEGRADED: web is served.*bravo is offline/s);
  expect(await guide.type("ask")).toMatch(/Hello from (alpha|charlie)/);
});
