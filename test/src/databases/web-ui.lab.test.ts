// The web UI in Chromium, over three nodes with a real PostgreSQL. The tests build on each other.
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { startWeb } from "../lab-kit/lab-web.js";
import { openBrowser } from "../lab-kit/page-lab.js";
import { NativeLab } from "./native-lab.js";

const PATIENTLY = { timeout: 40_000, interval: 250 };

describeInLab("the web UI with PostgreSQL", { timeout: 180_000 }, () => {
  let native: NativeLab;
  let page: Page;
  const errors: string[] = [];
  const region = (name: string): Locator => page.getByRole("region", { name });
  const follow = (name: string): Promise<void> =>
    page.getByRole("link", { name, exact: true }).first().click();
  const textOf = (locator: Locator): ReturnType<typeof expect.poll<string>> =>
    expect.poll(async () => (await locator.allInnerTexts()).join("\n"), PATIENTLY);

  async function act(button: Locator, title: string): Promise<void> {
    await button.click();
    await page.getByRole("button", { name: title, exact: true }).click();
    await textOf(page.getByRole("dialog")).toContain("Done:");
    await page.keyboard.press("Escape");
  }

  beforeAll(async () => {
    native = await NativeLab.open();
    const browser = await openBrowser();
    native.lab.onClose(browser.close);
    const web = await startWeb(native.lab.node("charlie"));
    native.lab.onClose(web.close);
    ({ page } = browser);
    page.on("pageerror", ({ message }) => errors.push(message));
    await page.goto(web.url);
  }, 300_000);
  afterEach(() => expect(errors).toEqual([]));
  afterAll(() => native.lab.close());

  it("shows the primary and its standby replicas", async () => {
    await textOf(page.locator("h1")).toMatch(/ served\.$/);
    await textOf(region("Groups")).toMatch(/a failover is safe[^]*bravo\s+streaming[^]*charlie\s+streaming/);
  });

  it("switches over, and names the user in the history", async () => {
    await follow("db");
    await act(page.getByRole("row", { name: /^bravo/ }).getByText("Move here"), "Move db to bravo");
    await follow("Now");
    await textOf(region("In the last day")).toMatch(/moved to bravo.*requested by operator/);
  });

  it("simulates the loss of the new primary as the forecast does, also with a node in standby", async () => {
    await native.whole();
    await textOf(region("Groups")).toContain("a failover is safe");
    await follow("What if");
    await page.getByRole("button", { name: "Simulate" }).click();
    await textOf(region("What happens")).toMatch(/db\s+bravo\s+(alpha|charlie)\s+[\d.]+ s/);
    await follow("Now");
    const alpha = region("Nodes").getByRole("listitem", { name: "alpha" });
    await act(alpha.getByText("Put in standby"), "Put alpha in standby");
    await textOf(alpha).toMatch(/standby[^]*Bring online/);
    await textOf(region("Groups")).toContain("a failover is not safe");
    await follow("What if");
    await page.getByRole("button", { name: "Simulate" }).click();
    await textOf(region("What happens")).toMatch(/db\s+bravo\s+no node\s+does not end/);
  });

  it("calls a group in maintenance not monitored", async () => {
    await native.lab.systole("bravo", "node", "online", "alpha");
    await native.whole();
    await native.lab.systole("bravo", "maintenance", "on");
    await follow("Now");
    await textOf(page.locator("h1")).toMatch(/not monitored\.$/);
    await textOf(region("Groups")).toMatch(/2 not monitored[^]*on bravo, not monitored/);
    expect(await region("Groups").locator(".heading .good").count()).toBe(0);
  });

  it("records the loss of the primary as a failover", async () => {
    await native.lab.systole("bravo", "maintenance", "off");
    await textOf(page.locator("h1")).toMatch(/ served\.$/);
    await native.lab.inject({ kind: "isolate", node: "bravo" });
    await textOf(region("In the last day")).toMatch(
      /1 failover[^]*bravo went offline.* moved to (alpha|charlie)/,
    );
    await textOf(region("Nodes")).toMatch(/bravo\s+offline/);
  });

  it("puts the groups before the history on a phone", async () => {
    await page.setViewportSize({ width: 360, height: 700 });
    const [groups, history] = await Promise.all(
      ["Groups", "In the last day"].map((name) => region(name).boundingBox()),
    );
    expect(groups?.y).toBeLessThan(history?.y ?? 0);
  });

  it("does not judge the peers of a node that is cut off", async () => {
    await page.setViewportSize({ width: 1300, height: 700 });
    await native.lab.inject({ kind: "isolate", node: "charlie" });
    await textOf(region("Nodes")).toMatch(
      /alpha\s+unreachable\s+may be serving[^]*charlie\s+no (quorum|link)/,
    );
  });

  it("asks for a new login when the server refuses the old one", async () => {
    await page.route("**/api/status", (route) => route.fulfill({ status: 401 }));
    await textOf(page.locator("main")).toMatch(/You are not logged in[^]*log in again/);
    expect(await page.locator("main").innerText()).not.toContain("Other nodes may");
    await page.unrouteAll();
  });
});
