// Runs the README's cluster and its plugin on three nodes. test/src/systemd/readme.machine.test.ts types its commands.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { parse } from "yaml";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { YAML_FILE } from "../lab-kit/machine-files.js";
import { readmeBlock } from "../lab-kit/page-steps.js";

describeInLab("the README", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await Lab.open({ init: ["--address", "10.10.180.110", "--service", "nginx"], hasGateway: false });
  }, 180_000);
  afterAll(() => lab.close());

  it("shows the file that init and join write", () => {
    // Only a machine with the package has the group of readers.
    const [written, shown] = [lab.node("alpha").read(YAML_FILE), readmeBlock("file")].map((text): unknown =>
      parse(text.replace(", readers: systole-readers", "")),
    );
    expect(written).toEqual(shown);
  });

  it("shows the status of its configuration", async () => {
    const lines = (text: string) => text.split("\n").map((line) => line.replaceAll(/ +/g, " "));
    // The README leaves lines out, and a busy machine adds some.
    const shown = lines(readmeBlock("status")).filter((line) => !/^(\$|…)/.test(line));
    await expect
      .poll(async () => lines(await lab.systole("alpha", "status")), { timeout: 20_000 })
      .toEqual(expect.arrayContaining(shown));
  });

  it("has a plugin that works", { timeout: 120_000 }, async () => {
    const node = lab.node("charlie");
    editConfiguration(node, "{ plugins: [{ use: ./wall }], notifiers: [wall] }");
    for (const one of lab.nodes)
      one.write([
        {
          path: "/etc/ha.d/wall/index.js",
          text: readmeBlock("plugin").replace('command: "wall"', 'command: "/etc/ha.d/tell"'),
        },
        { path: "/etc/ha.d/tell", text: '#!/bin/sh\necho "$1" >> /run/wall\n', mode: 0o755 },
        {
          path: "/etc/ha.d/wall/package.json",
          text: '{ "type": "module", "peerDependencies": { "@systole/sdk": "^1.0.0" } }',
        },
      ]);
    expect(await lab.run("charlie", "apply")).toMatchObject({ code: 0, stderr: "" });
    expect(await lab.systole("alpha", "plugin", "list")).toMatch(/notifier:wall.*packed-plugins/);
    await lab.run("charlie", "move", "web", "charlie");
    await expect.poll(() => node.read("/run/wall"), { timeout: 20_000 }).toContain("nginx runs here now");
  });
});
