// Runs the README's set-up for two machines on two lab hosts, exactly as it is printed.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { settled } from "./acts.js";
import { NODE_NAMES } from "./cluster-files.js";
import { closeLab, describeInLab, joined, PATIENCE_MS } from "./in-lab.js";
import { Lab } from "./lab.js";

const README = readFileSync(fileURLToPath(new URL("../../../README.md", import.meta.url)), "utf8");
/** The README sets `initdead` to 30 s, for real machines. */
const START_PATIENCE_MS = 60_000;

/** The shell block after the marker `<!-- executed: NAME -->`. */
function block(name: string): string {
  const found = new RegExp(`<!-- executed: ${name} -->\\n\`\`\`sh\\n(.*?)\`\`\``, "s").exec(README)?.[1];
  if (found === undefined) throw new Error(`the README has no block ${name}`);
  return found;
}

describeInLab("the README's set-up for two machines", () => {
  let lab: Lab;
  let enter: string;

  beforeAll(async () => {
    lab = await Lab.open({ implementation: "systole" });
    for (const name of NODE_NAMES) {
      for (const file of ["ha.cf", "authkeys", "haresources"]) lab.node(name).remove(`/etc/ha.d/${file}`);
    }
    // The directory of the `systole` program on a host; on a real machine step 1 installs it.
    enter = lab.writeEnterProgram().replace(/enter$/, "bin");
  });

  const shell = (name: (typeof NODE_NAMES)[number], script: string): Promise<string> =>
    lab.node(name).host.must(["bash", "-e", "-c", `PATH=${enter}:$PATH\n${script}`]);

  it("writes files that `systole check` accepts on both nodes", async () => {
    for (const name of NODE_NAMES) {
      await shell(name, block("files"));
      expect(await shell(name, block("check"))).toContain("is good");
    }
  });

  it("names a systemd unit of the package, whose commands work", async () => {
    const [, name = ""] = /enable --now (\S+)\n/.exec(block("unit")) ?? [];
    const unit = readFileSync(
      fileURLToPath(new URL(`../../../packaging/systemd/${name}.service`, import.meta.url)),
      "utf8",
    );
    expect(unit).toContain("ExecStart=systole run\n");
    const [, afterwards = ""] = /^ExecStopPost=(.*)$/m.exec(unit) ?? [];
    expect(afterwards).toBe("systole reap");
    expect(await shell("master", afterwards)).toBe("");
  });

  it("starts the cluster, and its commands move the group", { timeout: 3 * START_PATIENCE_MS }, async () => {
    await Promise.all(NODE_NAMES.map((name) => lab.node(name).start()));
    await settled(lab, "master", 800, START_PATIENCE_MS);
    await joined(lab, "master");
    const [status = "", standby = "", takeover = ""] = block("use").split("\n");
    expect(await shell("master", status)).toContain("master");
    await shell("master", standby);
    await settled(lab, "cluster1", 800, PATIENCE_MS);
    await shell("master", takeover);
    await settled(lab, "master", 800, PATIENCE_MS);
    expect(lab.reachableHolders()).toEqual(["master"]);
  });

  afterAll(async () => {
    await closeLab(lab);
  });
});
