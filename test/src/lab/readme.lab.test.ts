// Runs the README's configuration and its plugin on three nodes. test/src/systemd/readme.machine.test.ts types its commands.
import { afterAll, beforeAll, expect, it } from "vitest";
import { nginxConf } from "./cluster-files.js";
import { haproxyFile } from "./haproxy.js";
import { describeInLab } from "./in-lab.js";
import { documented } from "./page-steps.js";
import { PlacementLab } from "./placement-lab.js";

const NODES = { alpha: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" };
const NAMES = ["alpha", "bravo", "charlie"] as const;
const FILE = "/etc/ha.d/systole.yaml";
const block = (name: string) =>
  `${documented("README.md", name)}\n`.replaceAll(/192\.0\.2\.(\d+)/g, "10.10.180.1$1");

describeInLab("the README", () => {
  let lab: PlacementLab<keyof typeof NODES>;

  beforeAll(async () => {
    const files = [
      { path: FILE, text: block("file") },
      { path: "/etc/ha.d/cluster.key", text: "0123456789abcdef".repeat(2), mode: 0o600 },
      { path: "/etc/nginx/nginx.conf", text: nginxConf() },
      haproxyFile("any"),
    ];
    lab = await PlacementLab.open({ nodes: NODES, files, held: ["10.10.180.110", "10.10.180.120"] });
    await Promise.all(NAMES.map((name) => lab.node(name).start()));
    await lab.settled("web alpha, api bravo", NAMES);
  }, 120_000);
  afterAll(() => lab.close());

  it("shows the status of its configuration", async () => {
    const lines = (text: string) => text.split("\n").map((line) => line.replaceAll(/ +/g, " "));
    // The README leaves lines out, and a busy machine adds some.
    const shown = lines(block("status")).filter((line) => !/^(\$|…)/.test(line));
    await expect
      .poll(async () => lines(await lab.systole("alpha", "status")), { timeout: 20_000 })
      .toEqual(expect.arrayContaining(shown));
  });

  it("has a plugin that works", { timeout: 120_000 }, async () => {
    const node = lab.node("charlie");
    const text = block("file").replace("majority }]", "majority }, { use: ./wall }]");
    node.write([
      {
        path: "/etc/ha.d/wall/index.js",
        text: block("plugin").replace('command: "wall"', 'command: "/etc/ha.d/tell"'),
      },
      { path: "/etc/ha.d/tell", text: '#!/bin/sh\necho "$1" >> /run/wall\n', mode: 0o755 },
      {
        path: "/etc/ha.d/wall/package.json",
        text: '{ "type": "module", "peerDependencies": { "@systole/sdk": "^1.0.0" } }',
      },
      { path: FILE, text: `${text}notifiers: [wall]\n` },
    ]);
    expect(await lab.run("charlie", "restart-daemon")).toMatchObject({ code: 0, stderr: "" });
    await lab.run("charlie", "move", "web", "charlie");
    await expect.poll(() => node.read("/run/wall"), { timeout: 20_000 }).toContain("nginx runs here now");
  });
});
