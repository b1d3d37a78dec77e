// The web UI of `systole web` in Chromium, used as an operator would while a real cluster fails behind it. The tests of a cluster build on each other.
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { openNight } from "../lab-kit/night.js";
import { openPageLab, type PageLab } from "../lab-kit/page-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";

const BROKEN = "/etc/ha.d/store.broken";
const PATIENTLY = { timeout: 60_000, interval: 250 };

let lab: PageLab;
let page: Page;

function withCluster(groups?: string, timings?: string): void {
  const errors: string[] = [];
  beforeAll(async () => {
    lab = await openPageLab(groups, timings);
    ({ page } = lab);
    page.on("pageerror", ({ message }) => errors.push(message));
  }, 240_000);
  afterEach(() => expect(errors).toEqual([]));
  afterAll(() => lab.close());
}

const region = (name: string): Locator => page.getByRole("region", { name });
const row = (name: string): Locator => page.getByRole("row", { name: new RegExp(`^${name}\\b`) });
const group = (name: string): Locator => region("Groups").getByRole("listitem", { name, exact: true });
const button = (name: string): Locator => page.getByRole("button", { name, exact: true });

function textOf(locator: Locator): ReturnType<typeof expect.poll<string>> {
  return expect.poll(async () => (await locator.allInnerTexts()).join("\n"), PATIENTLY);
}

async function follow(...links: readonly string[]): Promise<void> {
  for (const name of links) await page.getByRole("link", { name, exact: true }).click();
}

async function planSteps(): Promise<readonly string[]> {
  await page.locator(".plan").waitFor();
  return page.locator(".plan strong").allInnerTexts();
}

async function confirm(title: string): Promise<void> {
  await button(title).click();
  await textOf(page.getByRole("dialog")).toContain("Done:");
  await page.keyboard.press("Escape");
}

async function pressWithKeyboard(target: Locator): Promise<void> {
  await target.waitFor();
  const focused = target.and(page.locator(":focus"));
  for (let tabs = 0; tabs < 40 && (await focused.count()) === 0; tabs += 1) await page.keyboard.press("Tab");
  expect(await focused.count()).toBe(1);
  await page.keyboard.press("Enter");
}

async function ownerOf(group: string): Promise<unknown> {
  return (await lab.cluster.status("bravo"))?.groups.find(({ key }) => key === group)?.owner;
}

describeInLab("the web UI", () => {
  withCluster();

  it("moves a group with the keyboard alone, after showing the plan and the command", async () => {
    await textOf(group("db")).toMatch(/^db\s+bravo/);
    await pressWithKeyboard(page.getByRole("link", { name: "db", exact: true }));
    await pressWithKeyboard(row("charlie").getByText("Move here"));
    expect(await planSteps()).toEqual([
      "stop web on alpha",
      "stop db on bravo",
      "start db on charlie",
      "start web on alpha",
    ]);
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await pressWithKeyboard(button("Copy"));
    await button("Copied").waitFor();
    expect(await page.evaluate("navigator.clipboard.readText()")).toBe("systole move db charlie");
    expect(await ownerOf("db")).toBe("bravo");
    await pressWithKeyboard(button("Move db to charlie"));
    await textOf(page.getByRole("dialog")).toContain("Done: db runs on charlie");
    await page.keyboard.press("Escape");
    expect(await ownerOf("db")).toBe("charlie");
  });

  it("does not carry out an action whose plan has changed", async () => {
    await row("charlie").getByText("Ban").click();
    expect(await planSteps()).toContain("start db on bravo");
    for (const node of ["alpha", "bravo"]) await lab.cluster.systole("bravo", "ban", "db", node);
    await button("Ban db from charlie").click();
    await textOf(page.getByRole("dialog")).toMatch(
      /Afterwards no node serves web, db[^]*the plan has changed/,
    );
    await page.keyboard.press("Escape");
    expect(await ownerOf("db")).toBe("charlie");
    await button("Clear moves and bans …").click();
    await confirm("Clear moves and bans of db");
    expect(await ownerOf("db")).toBe("bravo");
  });

  it("restarts a group that runs on another node", async () => {
    await button("Restart …").click();
    expect(await planSteps()).toContain("start db on bravo");
    await confirm("Restart db");
    await textOf(region("Latest change")).toContain("bravo has started store");
  });

  it("says what broke, as plain text, and offers the remedy", async () => {
    await follow("Now");
    for (const node of lab.cluster.nodes) node.write([{ path: BROKEN, text: "<b>disk</b> is full\n" }]);
    await textOf(page.locator("h1")).toContain("web and db are down");
    await textOf(region("Problems")).toMatch(/<b>disk<\/b> is full[^]*systole cleanup db/);
    await textOf(group("db")).toMatch(/^db\s+down/);
    await page.getByText("Clear failures …").first().click();
    for (const node of lab.cluster.nodes) node.remove(BROKEN);
    await confirm("Clear failures of db");
    await expect.poll(() => page.title(), PATIENTLY).toBe("✔ shop – Systole");
  });

  it("names the cause of a move that has failed", async () => {
    const charlie = lab.cluster.node("charlie");
    await follow("db");
    charlie.write([{ path: BROKEN, text: "port 80 is in use\n" }]);
    await row("charlie").getByText("Move here").click();
    await button("Move db to charlie").click();
    await textOf(page.getByRole("dialog")).toMatch(
      /db could not start on charlie\. Cause: .*port 80 is in use/,
    );
    await page.keyboard.press("Escape");
    expect(await row("charlie").innerText()).not.toContain("moved here");
    charlie.remove(BROKEN);
    for (const command of ["clear", "cleanup"]) await lab.cluster.systole("bravo", command, "db");
    await follow("Now");
    await expect.poll(() => page.title(), PATIENTLY).toBe("✔ shop – Systole");
  });

  it("shows the plan in an open dialog when the server answers again", async () => {
    await follow("db");
    await page.route("**/api/plan", (route) => route.abort());
    await button("Restart …").click();
    await textOf(page.getByRole("dialog")).toContain("does not answer");
    await page.unrouteAll();
    expect(await planSteps()).toContain("start db on bravo");
    await page.keyboard.press("Escape");
    await follow("Now");
  });

  it("closes a dialog when the operator goes back", async () => {
    await follow("web");
    await button("Restart …").click();
    await page.goBack();
    await textOf(page.getByRole("dialog")).toBe("");
  });

  it("predicts a failover, then shows it and tells its timeline from the event logs of the living nodes", async () => {
    await follow("What if");
    await button("Simulate").click();
    await textOf(region("What happens")).toMatch(/web\s+alpha\s+charlie\s+[\d.]+ s/);
    await follow("Now");
    await lab.cluster.inject({ kind: "power-off", node: "alpha" });
    await textOf(group("web")).toMatch(/^web\s+charlie/);
    await textOf(region("Problems")).toMatch(
      /alpha is (not heard|offline|unreachable)[^]*What happened to alpha/,
    );
    expect(await ownerOf("web")).toBe("charlie");
    await follow("web", "Earlier changes");
    await textOf(region("Changes of web")).toMatch(
      /event logs of (bravo, charlie|charlie, bravo)[^]*bravo declares alpha offline[^]*charlie has started nginx/,
    );
    await follow("Timeline");
    await textOf(region("Events, the latest first")).toContain("bravo declares alpha offline");
    await follow("Links and quorum");
    await textOf(region("Peers")).toMatch(/alpha[^]*eth0 down[^]*bravo[^]*eth0 up/);
  });

  it("explains why a move to a dead node is not possible", async () => {
    await follow("Now", "web");
    await row("alpha").getByText("Move here").click();
    await textOf(page.getByRole("dialog")).toContain("Not possible now: web cannot run on alpha");
    expect(await button("Move web to alpha").isDisabled()).toBe(true);
    await page.keyboard.press("Escape");
  });

  it("does not say that no quorum is configured before it knows the settings", { tags: "soak" }, async () => {
    const quorums = region("Witnesses, quorums and ping nodes");
    await page.route("**/settings", () => undefined);
    await follow("Links and quorum");
    await quorums.waitFor();
    expect(await quorums.innerText()).not.toContain("None is configured");
    await page.unrouteAll();
    await textOf(quorums).toContain("majority");
    await follow("Now");
  });

  it("fits a phone in every view", { tags: "soak" }, async () => {
    await page.setViewportSize({ width: 360, height: 700 });
    for (const link of ["Timeline", "Links and quorum", "What if", "Now", "web"]) {
      await follow(link);
      await textOf(page.locator("main")).not.toContain("Asking");
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
    }
  });

  it("shows nothing in green while its daemon does not answer", async () => {
    await follow("Now");
    const colourOf = (selector: string) =>
      page.evaluate(`getComputedStyle(document.querySelector("${selector}")).color`);
    expect(await colourOf("main .good")).not.toBe(await colourOf(".quiet"));
    lab.cluster.node("charlie").freeze();
    onTestFinished(() => lab.cluster.node("charlie").thaw());
    await textOf(page.locator("main")).toMatch(/No answer for [\d.]+ s/);
    expect(await colourOf("main .good")).toBe(await colourOf(".quiet"));
    expect(
      await page.getByLabel("Other nodes").getByRole("link", { name: "bravo" }).getAttribute("href"),
    ).toBe(`http://10.10.180.12:${new URL(page.url()).port}/#/`);
  });
});

describeInLab("the web UI on a wall, after a night", { tags: "soak" }, () => {
  let night: Awaited<ReturnType<typeof openNight>>;
  beforeAll(async () => {
    night = await openNight();
    ({ page } = night);
  }, 600_000);
  afterAll(() => night.close());
  const happened = () => textOf(region("In the last day"));
  const marks = async () => JSON.parse(await night.systole("history", "--json", "web")).marks;

  it("shows a node as unreachable before it is offline", async () => {
    await night.cluster.inject({ kind: "isolate", node: "alpha" });
    await expect.poll(() => region("Nodes").innerText(), PATIENTLY).toMatch(/alpha\s+unreachable for/);
  });

  it("tells the update, the drill and the failover on its first screen, with all groups and nodes", async () => {
    await happened().toContain("1 failover, 1 update, 1 drill\n");
    await happened().toMatch(/alpha went offline: .*moved to .*; not served for up to [\d.]+ s/);
    await textOf(page.locator("main")).toMatch(/60 of 60 served[^]*2 of 3 online/);
    await textOf(region("Updates and checks")).toMatch(
      /update\s.*done[^]*drill\s.*passed[^]*files of web[^]*Doctor\s+\d/,
    );
    expect(await page.locator(".heading").count()).toBe(60);
    const bottoms = await Promise.all(["Nodes", "In the last day"].map((name) => region(name).boundingBox()));
    for (const box of bottoms) expect((box?.y ?? 2000) + (box?.height ?? 0)).toBeLessThanOrEqual(1080);
  });

  it("opens the timeline of a mark", async () => {
    await group("web")
      .getByRole("link", { name: /^failover/ })
      .click();
    await textOf(region("Timeline of web")).toMatch(/declares alpha offline[^]*charlie has started nginx/);
    expect(await region("Groups").innerText()).toMatch(/web\s+[\d:]+\s+alpha\s+charlie\s+[\d.]+ s/);
  });

  it("has the same history when the node is back, the journals are gone and the daemons are new", async () => {
    const told = ({ kind, text }: { kind: string; text: string }) =>
      `${kind}: ${text.split(":")[0]?.split(";")[0]}`;
    const before = (await marks()).map(told);
    await night.cluster.inject({ kind: "mend" });
    await follow("Now");
    await textOf(page.locator("h1")).toMatch(/ are served\.$/);
    for (const node of night.cluster.nodes) {
      await node.host.must(["rm", "-r", "/var/lib/systole/journal"]);
      await node.host.must([process.execPath, LAUNCHER, "restart-daemon"]);
    }
    const after = await marks();
    expect(after.map(told)).toEqual(before);
    // The moves of web during the update were handovers.
    expect(after[0].changes.filter((one: { group: string }) => one.group === "web")).toMatchObject([
      { from: ["alpha"], unservedMs: 0 },
      { to: ["alpha"], unservedMs: 0 },
    ]);
  });
});

describeInLab("the web UI with 250 groups", { tags: "soak" }, () => {
  const each = (line: (index: number) => string): string =>
    Array.from({ length: 250 }, (_, index) => `  ${line(index)}\n`).join("");
  const groups = each(
    (index) => `g${index}: { resources: [r${index}], prefer: [${index % 2 === 0 ? "alpha" : "charlie"}] }`,
  );
  const resources = each(
    (index) =>
      `r${index}: { agent: "heartbeat:service", arguments: [r${index}], monitor: { every: ${index === 200 ? 1 : 600}s } }`,
  );
  withCluster(`sync: {}\ngroups:\n${groups}resources:\n${resources}`, "{ keepalive: 2s, deadtime: 30s }");

  it("shows the first ones, and finds the others", async () => {
    const names = page.locator(".heading a");
    expect(await names.count()).toBe(60);
    await page.getByLabel("Filter groups").fill("R249");
    await textOf(names).toBe("g249");
    await page.getByLabel("Filter groups").fill("");
    await button("Show all 250").click();
    await expect.poll(() => names.count(), PATIENTLY).toBe(250);
  });

  it("plans the standby of a node", async () => {
    await page.getByRole("listitem", { name: "charlie" }).getByText("Put in standby").click();
    await textOf(page.getByRole("dialog")).toMatch(/stop g\d+ on charlie[^]*Show all \d{3}/);
    expect(await planSteps()).toHaveLength(12);
    await page.keyboard.press("Escape");
  });

  it("puts a broken group first", async () => {
    for (const node of lab.cluster.nodes) node.write([{ path: "/etc/ha.d/r200.broken", text: "broken\n" }]);
    await textOf(page.locator(".heading").first()).toMatch(/^g200\s+down/);
    expect(await page.title()).not.toBe("✔ shop – Systole");
  });
});
