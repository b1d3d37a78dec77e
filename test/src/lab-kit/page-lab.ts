// A cluster of three nodes, with `systole web` on charlie and its page in Chromium: for the tests of the page, and for its screenshots.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium, type Page } from "playwright-core";
import { startWeb } from "./lab-web.js";
import { Lab } from "./lab.js";
import { resourceScript, WEB } from "./machine-files.js";
import { LabError } from "./wait.js";

/** Only root can become another user. Every Debian has the two groups. */
const GROUPS = process.getuid?.() === 0 ? ["users", "staff"] : undefined;
const CLUSTER = `cluster: shop
${GROUPS === undefined ? "" : "security: { mode: enforce, readers: users, operators: staff }"}
`;
const TIMINGS = "{ keepalive: 500ms, deadtime: 4s }";
const SHOP = `groups:
  web: { resources: [10.10.180.20/24/eth0, nginx], prefer: [alpha, charlie, bravo], failback: auto }
  db: { resources: [10.10.180.30/24/eth0, store], prefer: [bravo, alpha, charlie], failback: auto }
  metrics: { resources: [exporter], clone: {} }
constraints: [{ start: web, after: db }]
resources:
  store: { agent: "heartbeat:service", arguments: [store], monitor: { every: 1s } }
  exporter: { agent: "heartbeat:service", arguments: [exporter] }
`;
/** A service that is only a file. It fails while /etc/ha.d/NAME.broken exists, with the text of that file. */
const SERVICE = `#!/bin/sh
case $2 in
start) if cat /etc/ha.d/$1.broken >&2 2>/dev/null; then exit 1; fi; : > /run/$1.up ;;
stop) rm -f /run/$1.up ;;
status) if [ -e /run/$1.up ] && [ ! -e /etc/ha.d/$1.broken ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;
/** Chromium asks its maker's servers for updates otherwise. */
const QUIET = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-quic",
  "--disable-gpu",
];
const PATIENCE_MS = 90_000;

export interface OpenPage {
  readonly page: Page;
  close(): Promise<void>;
}

/** An empty page in a new browser. Throws LabError when Chromium is missing. */
export async function openBrowser(): Promise<OpenPage> {
  const executablePath = (process.env.PATH ?? "")
    .split(":")
    .map((place) => join(place, "chromium"))
    .find((path) => existsSync(path));
  if (executablePath === undefined)
    throw new LabError("chromium is not installed: run `npm run setup -- --comparison`");
  // Chromium leaves files behind.
  const directory = mkdtempSync(join(tmpdir(), "systole-browser-"));
  const browser = await chromium.launch({
    executablePath,
    args: QUIET,
    env: { ...process.env, TMPDIR: directory },
  });
  const page = await browser.newPage({ viewport: { width: 1920, height: 1080 } });
  page.setDefaultTimeout(PATIENCE_MS);
  const close = async (): Promise<void> => {
    await browser.close();
    rmSync(directory, { recursive: true, force: true });
  };
  return { page, close };
}

export interface PageLab extends OpenPage {
  readonly cluster: Lab;
}

/** Resolves when the page shows a healthy cluster. `groups`: the groups and resources of systole.yaml. */
export async function openPageLab(groups = SHOP, timings = TIMINGS): Promise<PageLab> {
  const cluster = await Lab.open({
    files: [resourceScript("service", SERVICE)],
    init: ["--address", WEB, "--service", "nginx"],
    settings: `${CLUSTER}timings: ${timings}`,
    apply: groups,
  });
  let page!: Page;
  await cluster.prepare(async () => {
    const browser = await openBrowser();
    cluster.onClose(browser.close);
    const web = await startWeb(cluster.node("charlie"), GROUPS);
    cluster.onClose(web.close);
    ({ page } = browser);
    await page.goto(web.url);
    await page.getByRole("heading", { name: / (is|are) served\.$/ }).waitFor();
  });
  return { cluster, page, close: () => cluster.close() };
}
