// Between the upgrade of its package and `restart-daemon`, a daemon has today's program examine its configuration.
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB, YAML_FILE } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { programAt, releasedLauncher } from "./released-program.js";

const ADDED = "10.10.180.219";

describeInLab("a daemon whose package was upgraded", () => {
  it.each(["1.0.0", "ae89503", "1.1.0", "1.2.0"] as const)(
    "of %s takes a new group",
    { timeout: 1_000_000 },
    async (release) => {
      const launcher = await releasedLauncher(release);
      const lab = await Lab.withFiles({ nodes: TWO, hasGateway: false });
      onTestFinished(() => lab.close());
      const alpha = lab.node("alpha");
      const nodes = lab.nodes.map(({ name, address }) => `${name}: { address: ${address} }`);
      const text = `cluster: web
timings: { deadtime: 4s, initdead: 10s }
authentication: { method: sha1, key: { file: cluster.key } }
nodes: { ${nodes.join(", ")} }
media: [{ unicast: { interface: eth0 } }]
groups:
  web: { resources: [${WEB}/24/eth0], prefer: [alpha] }
`;
      alpha.write([{ path: YAML_FILE, text }]);
      await alpha.shell("umask 077; openssl rand -hex 16 > /etc/ha.d/cluster.key");
      alpha.become(programAt(launcher));
      await alpha.start();
      await lab.until("alpha to serve", () => lab.holdersOf(WEB).length > 0);

      alpha.write([{ path: "/var/log/main.js", text: `import("${LAUNCHER}");` }]);
      await alpha.shell(`mount --bind /var/log/main.js ${join(launcher, "../../daemon/dist/main.js")}`);
      expect(await lab.systole("alpha", "reload")).toContain("no group has changed");
      alpha.write([
        { path: YAML_FILE, text: `${text}  more: { resources: [${ADDED}/24/eth0], prefer: [alpha] }\n` },
      ]);
      expect(await lab.systole("alpha", "reload")).toContain("more added");
      await lab.until("the new address", () => lab.holdersOf(ADDED).length > 0);
    },
  );
});
