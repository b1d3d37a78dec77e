// Runs examples/own-daemon as its README says: installed outside the checkout, on two nodes of `init` and `join` with nginx.
// @module-tag soak
import { cpSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { programAt } from "../released/released-program.js";
import { textOf } from "../tidy/repository.js";
import { PackedSite } from "./installed-systole.js";
import { packageIn, run } from "./linux-package.js";

const ADDRESS = "10.10.180.110";

async function installed() {
  const site = PackedSite.empty();
  onTestFinished(() => site.close());
  cpSync(packageIn(run(process.execPath, "scripts/package-libraries.mjs")), site.directory, {
    recursive: true,
  });
  site.write("package.json", JSON.stringify({ type: "module" }));
  site.write("main.ts", textOf("examples/own-daemon/src/main.ts"));
  const [install = ""] = /^npm install .*/m.exec(textOf("examples/own-daemon/README.md")) ?? [];
  await site.run(
    ".",
    "bash",
    "-c",
    `${install} --prefer-offline --no-audit --@systole:registry=file:///nowhere/`,
  );
  return site.path("main.ts");
}

describeInLab("examples/own-daemon", () => {
  it(
    "has the commands, serves nginx, and fails over when its daemon is killed",
    { timeout: 400_000 },
    async () => {
      const launcher = await installed();
      const init = ["--address", ADDRESS, "--service", "nginx"];
      const lab = await Lab.open({
        nodes: ["alpha", "bravo"],
        init,
        launcher,
        programs: [programAt(launcher)],
      });
      onTestFinished(() => lab.close());
      expect(await lab.systole("bravo", "names")).toBe("alpha\nbravo\n");
      expect((await lab.run("alpha", "history")).stderr).toContain("unknown command");
      await lab.systole("alpha", "move", "web", "bravo");
      const holders = async () => {
        const shown = await Promise.all(lab.nodes.map(({ host }) => host.must(["ip", "-o", "address"])));
        return lab.nodes.filter((_, at) => shown[at]?.includes(`${ADDRESS}/`)).map(({ name }) => name);
      };
      await expect.poll(holders).toEqual(["bravo"]);
      lab.node("bravo").signal(`${launcher} run`);
      await expect.poll(holders).toEqual(["alpha"]);
      await expect
        .poll(() => lab.node("bravo").host.must(["curl", "-sm1", `http://${ADDRESS}/`]))
        .toContain("alpha");
    },
  );
});
