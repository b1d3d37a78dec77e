// Three nodes keep their files equal, and broken or stale files reach none. test/src/lab/sync.lab.test.ts has a real nginx with certificates.
import { expect, it } from "vitest";
import { CONF, joined, sharedKey, withFiles } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { filesBelow } from "./machine/service.js";
import { fileOf, set, start, when } from "./operator.js";
import { ask, saying } from "./results.js";

const WWW = "/var/www/html";
const sync = { web: { paths: ["/etc/nginx", WWW], copy: "auto" } };

async function three() {
  const site = await joined(3);
  site.alpha.write(`${WWW}/index.html`, "first");
  const web = { ...fileOf(site.alpha).groups.web, prefer: ["alpha", "bravo"], failback: "auto" };
  await set(site.alpha, { sync, groups: { web } }).must("apply");
  await site.allHave("first", `${WWW}/index.html`);
  return site;
}

it("compares files without encrypted packets, but shows no content, copies nothing, and says how to seal", async () => {
  const { alpha, bravo } = await withFiles(3, sharedKey(3));
  const path = "/etc/nginx/local.conf";
  for (const one of [alpha, bravo]) one.write(path, `gzip ${one.name};`);
  const differences = expect.arrayContaining([
    expect.objectContaining({ node: "bravo", path, kind: "content" }),
  ]);
  expect(await ask(bravo, "diff web")).toMatchObject({
    code: 2,
    groups: [{ reference: "alpha", differences }],
  });
  expect(JSON.stringify(await bravo.systole("diff web"))).not.toMatch(/nginx\.conf|gzip/);
  expect(JSON.stringify(await set(alpha, { sync }).systole("check"))).toMatch(/systole keys seal.*"code":0/);
  await alpha.must("apply");
  await expect(bravo.must("sync web")).rejects.toThrow(/ended with 1:.*systole keys seal/s);
  expect(bravo.read(path)).toBe("gzip bravo;");
});

it("does not copy a broken configuration, and restores the last good one", async () => {
  const { cluster, alpha, bravo, read } = await three();
  const good = alpha.read(CONF);
  alpha.write(CONF, "broken");
  await cluster.until(() => JSON.stringify(cluster.events("sync.failed")).includes("broken"));
  await expect(bravo.must("sync web")).rejects.toThrow(/ended with 1:.*unknown directive "broken"/s);
  expect(await ask(bravo, "diff web")).toMatchObject({ code: 2, groups: [{ problems: [saying("broken")] }] });
  expect(read(CONF)).toEqual(["broken", good, good]);
  await alpha.must(`sync web --restore ${(await ask(alpha, "sync web --versions")).versions.at(-1).number}`);
  expect(alpha.read(CONF)).toBe(good);
});

it("gives newer files to a node that returns and takes the group back", async () => {
  const { cluster, alpha, bravo, charlie, read, settled } = await three();
  alpha.cutPower();
  await when(bravo, () => cluster.servers().includes("bravo"));
  // A change just after a takeover is as new as any other.
  await cluster.pass(100);
  bravo.write(CONF, "newer");
  await cluster.until(() => charlie.read(CONF) === "newer");
  expect(await ask(bravo, "diff web")).toMatchObject({
    code: 1,
    groups: [{ unanswered: [{ node: "alpha" }] }],
  });
  await start(alpha);
  await settled("web alpha");
  await cluster.until(() => alpha.read("/run/nginx.loaded") === "newer");
  expect(read(CONF)).toEqual(["newer", "newer", "newer"]);
});

it("undoes a copy that a power cut has interrupted, and then repeats it", async () => {
  const { cluster, alpha, bravo } = await three();
  const site = (one: Machine) => filesBelow(one.files, WWW).map((path) => [path, one.read(path)]);
  for (let at = 0; at < 300; at += 1) alpha.write(`${WWW}/new/${at}`, `${at}`);
  await when(bravo, () => bravo.files.exists(`${WWW}/new`));
  bravo.cutPower();
  await start(bravo);
  await cluster.until(() => /bravo sync\.undone.*bravo sync\.received/.test(cluster.story().join()), 120_000);
  expect(site(bravo)).toEqual(site(alpha));
});
