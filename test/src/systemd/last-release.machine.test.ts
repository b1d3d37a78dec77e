// `systole update` takes a serving cluster of `init` and `join` from the package of the last release to this one.
import { afterAll, beforeAll, expect, it } from "vitest";
import { builtPackage } from "../lab/linux-package.js";
import { releasedDebianPackage } from "../released/released-program.js";
import { bootThree, explainFailures, type Three } from "./guide.js";
import { Site, type Machine } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS, healthy, RUNTIME, runtimesOf } from "./web-cluster.js";

let site: Site;
let all: Three;
let visitors: Visitors;

async function findingsOn(machine: Machine): Promise<readonly string[]> {
  const { findings } = JSON.parse((await machine.run("systole doctor --json")).stdout) as {
    findings: { name: string }[];
  };
  // The machines have the clock of their host.
  return findings.map(({ name }) => name).filter((name) => name !== "clock-unsynchronised");
}

beforeAll(async () => {
  const released = await releasedDebianPackage("1.2.0");
  const deb = builtPackage("deb");
  site = await Site.open(12);
  all = await bootThree(site);
  for (const machine of all) {
    await machine.must(`mv ${await machine.receive(deb)} new.deb`);
    await writePages(machine);
    await machine.install(released, "nginx");
  }
  const [alpha, ...others] = all;
  await alpha.must(`systole init --address ${ADDRESS} --service nginx`);
  for (const machine of others) {
    const { address, token } = JSON.parse(await alpha.must("systole invite --json"));
    await machine.must(`systole join ${address}`, token);
  }
  await Promise.all(all.map(healthy));
  visitors = new Visitors(site, ADDRESS);
  await visitors.servedBy("alpha");
});
afterAll(() => site.close());
explainFailures(() => all);

it("loses no request, and leaves the new daemon on every node", async () => {
  const [alpha] = all;
  expect(await alpha.must("systole --version")).toBe("1.2.0");
  const visit = await visitors.during(() => alpha.must("systole update -- apt-get -y install /root/new.deb"));
  expect(visit.lost).toEqual([]);
  await visitors.servedBy("alpha");
  await Promise.all(all.map(healthy));
  for (const machine of all) {
    const version = await machine.must("systole --version");
    expect(version).not.toBe("1.2.0");
    expect(await machine.must("journalctl -u systole -o cat | grep daemon.starting | tail -n 1")).toContain(
      version,
    );
    expect(new Set(await runtimesOf(machine))).toEqual(new Set([RUNTIME]));
    expect(await machine.must(`${RUNTIME} --version`)).toMatch(/^v26\./);
    // The former package may have the same line of Node.js.
    expect(await machine.must("dpkg-deb --field new.deb Static-Built-Using")).toBe(
      `nodejs (= ${await machine.must(`${RUNTIME} -p process.versions.node`)})`,
    );
  }
  expect(await findingsOn(alpha)).toEqual([]);
});

it(
  "notices and replaces a daemon whose program or runtime was replaced under the same version",
  { tags: "soak" },
  async () => {
    const [alpha, bravo, charlie] = all;
    const replace = (path: string): string => `cp -p ${path} ${path}.new && mv ${path}.new ${path}`;
    await bravo.must(replace(RUNTIME));
    await charlie.must(replace("/usr/lib/systole/node_modules/@systole/daemon/dist/bundle/run.cjs"));
    expect(await findingsOn(alpha)).toEqual(["daemon-outdated", "daemon-outdated"]);
    expect((await visitors.during(() => alpha.must("systole update -- true"))).lost).toEqual([]);
    expect(await findingsOn(alpha)).toEqual([]);
  },
);
