// A cluster of two, on machines without Node.js, and then its upgrades and reboots in front of visitors.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { builtPackage } from "../lab/linux-package.js";
import { Site } from "./site.js";
import { healthy, RUNTIME, runtimesOf, startWebCluster, type WebCluster } from "./web-cluster.js";

/** Makes /root/VERSION.deb of the package in /root. As in any new build, a module that the daemon loads late has another name. */
const repack = (version: string): string => `dpkg-deb --raw-extract systole_*.deb tree
sed -i 's/^Version: .*/Version: ${version}/' tree/DEBIAN/control
sed -i 's/"version": ".*"/"version": "${version}"/' tree/usr/lib/systole/node_modules/@systole/daemon/package.json
grep -rlE '/calls-[^"/]+\\.cjs' tree/usr/lib/systole/node_modules/@systole | xargs sed -i -E 's,/calls-[^"/]+\\.cjs,/calls-${version}.cjs,g'
(cd tree/usr/lib/systole/node_modules/@systole/daemon/dist/bundle && mv calls-*.cjs calls-${version}.cjs)
dpkg-deb -Znone --build tree ${version}.deb && rm -r tree`;

let site: Site;
let cluster: WebCluster;

beforeAll(async () => {
  site = await Site.open();
  cluster = await startWebCluster(site, builtPackage("deb"));
});

afterAll(() => site.close());

it("runs on the runtime of the package", async () => {
  const { alpha } = cluster;
  expect((await alpha.run("command -v node nodejs")).stdout).toBe("");
  await alpha.must("systemctl enable --now systole-web && systole doctor");
  await expect.poll(() => runtimesOf(alpha)).toEqual([RUNTIME, RUNTIME, RUNTIME]);
});

it("loses nothing when nginx is upgraded", async () => {
  const { alpha, bravo, visitors } = cluster;
  const visit = await visitors.during(() => Promise.all([alpha.install("nginx"), bravo.install("nginx")]));
  expect(visit).toEqual({ lost: [], servers: ["alpha"] });
});

it("loses nothing when program and runtime are replaced twice under the daemon, and then the daemon", async () => {
  const { alpha, visitors } = cluster;
  await alpha.must(repack("99.0.0"));
  const visit = await visitors.during(async () => {
    expect(await alpha.must("apt-get -y install ./99.0.0.deb 2>&1")).toContain("systole restart-daemon");
    await alpha.must("apt-get -y --reinstall install ./99.0.0.deb");
    const left = await alpha.must("find /usr/lib/systole -name 'calls-*.cjs' -o -name '*.dpkg-*'");
    expect(left.trim().split("\n")).toHaveLength(2);
    await alpha.must("pkill -KILL -x systole-guard && systole reload");
    await expect.poll(() => runtimesOf(alpha)).toEqual([`${RUNTIME} (deleted)`, RUNTIME, RUNTIME]);
    await alpha.must("systole restart-daemon");
  });
  expect(visit).toEqual({ lost: [], servers: ["alpha"] });
  expect(await runtimesOf(alpha)).toEqual([RUNTIME, RUNTIME, RUNTIME]);
});

it("loses nothing when `systole update` upgrades Systole on both nodes", async () => {
  const { alpha, bravo, visitors } = cluster;
  for (const node of [alpha, bravo]) await node.must(`${repack("99.0.1")} && touch /etc/ha.d/allow-updates`);
  const visit = await visitors.during(() =>
    alpha.must("systole update -- apt-get -y install /root/99.0.1.deb"),
  );
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
  for (const node of [alpha, bravo]) {
    expect(new Set(await runtimesOf(node))).toEqual(new Set([RUNTIME]));
  }
});

it("loses nothing when each node reboots", async () => {
  const { alpha, bravo, visitors } = cluster;
  await visitors.servedBy("alpha");
  const visit = await visitors.during(async () => {
    for (const node of [alpha, bravo]) {
      await node.reboot();
      await Promise.all([healthy(alpha), healthy(bravo)]);
    }
  });
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
});

it("loses nothing when the package is removed from the node that serves", async () => {
  const { alpha, visitors } = cluster;
  await visitors.servedBy("alpha");
  const visit = await visitors.during(() => alpha.must("apt-get -y remove systole"));
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
});
