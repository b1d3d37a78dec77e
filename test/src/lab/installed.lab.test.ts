// Systole as it is published: packed, installed outside the checkout, and run on two nodes.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { InstalledNodes, PackedSite } from "./installed-systole.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";

/** Imports every entry point of our packages, and prints those that fail. */
const IMPORT_ALL = `
import { globSync, readdirSync, readFileSync } from "node:fs";
const [directory] = process.argv.slice(1);
for (const name of readdirSync(directory)) {
  const { exports } = JSON.parse(readFileSync(directory + "/" + name + "/package.json", "utf8"));
  for (const [entry, target] of Object.entries(exports)) {
    if (typeof target === "string" || entry === "./main") continue;
    const files = entry.endsWith("*") ? globSync(target.default, { cwd: directory + "/" + name }) : [target.default];
    for (const file of files)
      await import(directory + "/" + name + "/" + file).catch(({ message }) => console.log(name + "/" + file + ": " + message));
  }
}
process.exit();
`;

describeInLab("Systole installed from its package", () => {
  let site: PackedSite;
  let lab: Lab | undefined;

  beforeAll(async () => {
    site = await PackedSite.open();
    // npm installs the package, which takes minutes on a busy machine.
  }, 600_000);

  it("has everything that its modules import, except the client of DynamoDB, which users add", async () => {
    const args = ["--input-type=module", "--eval", IMPORT_ALL, site.ownFile("")];
    const failed = await site.run(".", process.execPath, ...args);
    const others = failed
      .split("\n")
      .filter((line) => line !== "" && !line.includes("'@aws-sdk/client-dynamodb'"));
    expect(others).toEqual([]);
  });

  it("checks the configuration, serves, and moves the group on request", async () => {
    lab = await openPair({ clientIntervalMs: 100 });
    const { host } = lab.node("master");
    // As users run it: by its name in node_modules/.bin.
    expect(await host.must([site.path("node_modules/.bin/systole"), "check"])).toContain("is good");
    const nodes = new InstalledNodes(lab, site);
    nodes.startAll();
    expect(await nodes.holdersWhenServedBy("master")).toEqual(["master"]);
    await host.must([process.execPath, site.systole, "standby"]);
    expect(await nodes.holdersWhenServedBy("cluster1")).toEqual(["cluster1"]);
  });

  afterAll(async () => {
    await lab?.close();
    site.close();
  });
});
