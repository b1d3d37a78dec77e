// From the Debian package of 1.0.0, which runs on the machine's Node.js, to this one and back, while the node serves.
import { afterAll, beforeAll, expect, it } from "vitest";
import { builtPackage } from "../lab/linux-package.js";
import { releasedDebianPackage } from "../released/released-program.js";
import { Site } from "./site.js";
import { RUNTIME, runtimesOf, startWebCluster, type WebCluster } from "./web-cluster.js";

const OWN_NODE = "/usr/local/bin/node";

let site: Site;
let cluster: WebCluster;
let deb: string;

beforeAll(async () => {
  deb = builtPackage("deb");
  site = await Site.open(12);
  cluster = await startWebCluster(site, await releasedDebianPackage("1.0.0"), async (machine) => {
    await machine.install("libatomic1");
    await machine.must(`cp ${await machine.receive(process.execPath)} ${OWN_NODE}`);
  });
});

afterAll(() => site.close());

it("is upgraded in place, and then needs the machine's Node.js no more", async () => {
  const { alpha, visitors } = cluster;
  await alpha.must("systemctl start systole-web");
  await expect.poll(() => runtimesOf(alpha)).toEqual([OWN_NODE, OWN_NODE, OWN_NODE]);
  const visit = await visitors.during(async () => {
    await alpha.install(deb);
    // The former daemon loads modules for this only now.
    await alpha.must("systole reload");
    await alpha.must("systole restart-daemon");
    expect(await runtimesOf(alpha)).toEqual([RUNTIME, RUNTIME, RUNTIME]);
    await alpha.must(
      `rm ${OWN_NODE} && systole restart-daemon && /usr/lib/systole/bin/compat/cl_status hbstatus`,
    );
  });
  expect(visit).toEqual({ lost: [], servers: ["alpha"] });
});

it("refuses to set the page up while the other node runs 1.0.0", async () => {
  const { code, stderr } = await cluster.alpha.run("systole web enable");
  expect(code).toBe(1);
  expect(stderr).toMatch(/nothing was changed: .*bravo: .*upgrade it/);
  await cluster.alpha.must("test ! -e /etc/ha.d/web");
});

it("goes back in the same way", async () => {
  const { alpha, visitors } = cluster;
  await alpha.must(`cp node ${OWN_NODE}`);
  const visit = await visitors.during(() =>
    alpha.must("dpkg --install systole_1.0.0.deb && systole restart-daemon"),
  );
  expect(visit).toEqual({ lost: [], servers: ["alpha"] });
});
