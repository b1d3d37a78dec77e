// `npm run screenshots` takes the pictures of the page in docs/images, from a real cluster in which a node loses its power.
import { writeFileSync } from "node:fs";
import { openPageLab } from "./page-lab.js";

const { cluster, page, close } = await openPageLab();

/** Chromium's own protocol can write WebP, which is smaller than PNG. */
async function save(name: string): Promise<void> {
  const browser = await page.context().newCDPSession(page);
  const { data } = await browser.send("Page.captureScreenshot", { format: "webp", quality: 85 });
  writeFileSync(new URL(`../../../docs/images/page-${name}.webp`, import.meta.url), data, "base64");
}

try {
  await cluster.node("alpha").losePower("10.10.180.20");
  await page.getByRole("heading", { name: "Every group is served, with 1 problem" }).waitFor();
  await save("now");
  await page.getByRole("link", { name: "db", exact: true }).click();
  await page
    .getByRole("row", { name: /^charlie/ })
    .getByText("Move here")
    .click();
  await page.getByText("start db on charlie").waitFor();
  await save("plan");
  await page.keyboard.press("Escape");
  await page.emulateMedia({ colorScheme: "dark" });
  await page.getByRole("link", { name: "Story" }).click();
  await page.getByLabel("Node or group").selectOption("web");
  await page.getByText("outage of").first().waitFor();
  await save("story");
} finally {
  await close();
}
