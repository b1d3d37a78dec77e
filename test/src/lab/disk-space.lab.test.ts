// examples/disk-space as a packed plugin on real daemons: its key, its problem and its command are like those of Systole itself.
// @module-tag soak
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { WEB } from "../lab-kit/machine-files.js";

const EXAMPLE = fileURLToPath(new URL("../../../examples/disk-space", import.meta.url));

describeInLab("a plugin for the daemon", () => {
  it("adds a key, a problem and a command", async () => {
    const lab = await Lab.open({ members: ["alpha", "bravo"], init: ["--address", WEB] });
    onTestFinished(() => lab.close());
    const run = (line: string) => lab.systole("bravo", ...line.split(" "));
    const apply = (line: string) => (editConfiguration(lab.node("bravo"), line), run("apply"));
    await run(`plugin pack ${EXAMPLE} --output /run/disk-space.tgz`);
    await run("plugin add /run/disk-space.tgz --yes");
    await expect(apply("disk-space: { path: usr, least: 100 }")).rejects.toThrow(
      /`disk-space.path` is "usr"; write an absolute path/,
    );
    await apply("disk-space: { path: /usr, least: 100 }");
    expect(await lab.systole("alpha", "free")).toMatch(/^alpha: \d+ % of \/usr\nbravo: \d+ % of \/usr/);
    await expect
      .poll(async () => JSON.stringify((await lab.status("alpha"))?.alerts))
      .toContain("/usr has only");
    expect(await run("help")).toContain("show the free space");
    expect(await lab.systole("bravo", "completion", "bash", "--line", "systole fr")).toContain("free");
    for (const line of ["config explain disk-space.least", "config schema"])
      expect(await run(line)).toContain("Less free space");
    expect(await run("config show")).toMatch(/disk-space.path +\/usr/);
    await run("config rollback");
    expect(await run("free")).not.toContain("/usr");
    await apply("disk-space: { path: /usr, least: 1 }");
    await run("plugin remove disk-space --yes");
    expect(await run("config show")).not.toContain("disk-space");
    await run("config rollback");
    await expect(apply("disk-spcae: {}")).rejects.toThrow('did you mean "disk-space"');
  });
});
