// `npm run screenshots` takes the pictures of the page in docs/images, from a real cluster after an update, a drill and a pulled cable.
import { writeFileSync } from "node:fs";
import { openNight } from "../lab-kit/night.js";

const { cluster, page, systole, close } = await openNight();

/** Chromium's own protocol can write WebP, which is smaller than PNG. */
async function save(name: string): Promise<void> {
  const browser = await page.context().newCDPSession(page);
  const { data } = await browser.send("Page.captureScreenshot", { format: "webp", quality: 85 });
  writeFileSync(new URL(`../../../docs/images/page-${name}.webp`, import.meta.url), data, "base64");
}

try {
  await cluster.inject({ kind: "pull-cable", node: "alpha" });
  await page.getByText(/1 failover/).waitFor();
  await page.waitForTimeout(20_000);
  await cluster.inject({ kind: "mend" });
  await page.getByText("3 of 3 online").waitFor();
  await page.waitForTimeout(40_000);
  await save("now");
  process.stdout.write(await systole("history", "web", "db"));
  await page.setViewportSize({ width: 1040, height: 780 });
  await page.getByRole("link", { name: "db", exact: true }).click();
  await page
    .getByRole("row", { name: /^charlie/ })
    .getByText("Move here")
    .click();
  await page.getByText("start db on charlie").waitFor();
  await save("plan");
  await page.keyboard.press("Escape");
  await page.emulateMedia({ colorScheme: "dark" });
  await page.getByRole("link", { name: "Now", exact: true }).click();
  await page
    .getByRole("listitem", { name: "web" })
    .getByRole("link", { name: /^failover/ })
    .click();
  await page.getByText("From the event logs of").first().waitFor();
  await save("story");
} finally {
  await close();
}
