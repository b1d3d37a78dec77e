// docs/recipes/haproxy.md, and on its cluster nodes.md and backup.md.
// @module-tag soak
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DOWNLOAD_BYTES } from "../lab-kit/lasting-connections.js";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { type Machine, Site } from "./site.js";
import { Visitors } from "./visitors.js";
import { ADDRESS, healthy } from "./web-cluster.js";

/** Its page names the machine whose HAProxy asks. */
const BACKEND = `http.createServer(({ url, socket }, answer) => answer.end(url === "/download"
  ? Buffer.alloc(${DOWNLOAD_BYTES})
  : "this is " + ["alpha", "bravo", "charlie"][socket.remoteAddress.at(-1) - 1] + "!")).listen(8080)`;
const CONFIGURATION = "/etc/haproxy/haproxy.cfg";
const PATIENCE = { timeout: 90_000, interval: 500 } as const;

let site: Site;
let all: Three;
let alpha: Machine;
let bravo: Machine;
let charlie: Machine;
let visitors: Visitors;

const allHealthy = (): Promise<unknown> => Promise.all(all.map(healthy));

async function expectOnAll(script: string, text: string): Promise<void> {
  for (const machine of all) await expect.poll(() => machine.must(script), PATIENCE).toContain(text);
}

async function renew(machine: Machine): Promise<void> {
  await machine.cutPower();
  await machine.bootNewDisk();
}

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo, charlie] = all = await bootThree(site);
  for (const address of ["192.0.2.21/24", "192.0.2.22/24"])
    await site.host.must(["ip", "address", "add", address, "dev", "br0"]);
  site.host.spawn([process.execPath, "-e", BACKEND], "ignore");
  visitors = new Visitors(site, ADDRESS);
});
afterAll(() => site.close());
explainFailures(() => all);

describe("HAProxy", () => {
  let guide: Guide;

  it("is set up, and passes a drill", async () => {
    guide = new Guide("recipes/haproxy.md", all);
    await guide.type("install");
    await alpha.must(`cat >> ${CONFIGURATION}`, `${guide.block("haproxy.cfg")}\n`);
    await guide.type("cluster");
    await guide.edit("monitor", alpha);
    expect(await guide.type("try")).toBe("this is bravo!");
  });

  it("loses no request in a change of its configuration and a reboot", async () => {
    await bravo.must(`echo '    retries 5' >> ${CONFIGURATION}`);
    const visit = await visitors.during(async () => {
      await guide.type("change");
      await bravo.reboot();
      await allHealthy();
    });
    expect(visit.lost).toEqual([]);
    await expectOnAll(`cat ${CONFIGURATION}`, "retries 5");
  });

  it("refuses a drill after a reload that has failed without a word", async () => {
    await alpha.must("systole move web bravo && systole clear web");
    await bravo.must(`cp -p ${CONFIGURATION} . && printf 'frontend lost\\n bind 192.0.2.78:81\\n' >> ${CONFIGURATION}
systemctl reload haproxy`);
    const { code, stdout, stderr } = await alpha.run("systole drill");
    await bravo.must(`cp -p haproxy.cfg ${CONFIGURATION} && systemctl reload haproxy`);
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining("files-not-loaded")]);
    await expect
      .poll(async () => (await bravo.run("systole doctor")).stdout, PATIENCE)
      .not.toContain("has not loaded");
  });

  it("breaks no promise in simulated lives", async () => {
    expect(await alpha.must("systole simulate --seed 1 --lives 20")).toContain("20 runs");
  });

  it("survives the loss of the machine", async () => {
    await visitors.servedBy("bravo");
    await bravo.cutPower();
    await expect(visitors.servedBy("alpha")).resolves.toBeUndefined();
  });
});

it("a dead machine is replaced without losing a request", async () => {
  await renew(bravo);
  const guide = new Guide("guides/nodes.md", all);
  const visit = await visitors.during(async () => {
    await guide.type("replace");
    await guide.type("try");
  });
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
});

describe("a backup", () => {
  const archives = new Map<Machine, string>();
  let guide: Guide;

  async function backUp(...machines: readonly Machine[]): Promise<void> {
    await guide.type("backup", machines);
    for (const machine of machines) archives.set(machine, await machine.must("base64 *.tar.gz"));
  }

  async function restore(...machines: readonly Machine[]): Promise<void> {
    await Promise.all(machines.map(renew));
    for (const machine of machines)
      await machine.must(`base64 -d > ${machine.name}.tar.gz`, archives.get(machine));
    await guide.type("restore", machines);
  }

  async function expectNewest(): Promise<void> {
    await allHealthy();
    await guide.type("try");
    await expectOnAll("cat /etc/ha.d/systole.yaml", "/healthz?new");
    await expectOnAll(`cat ${CONFIGURATION}`, "retries 6");
    await expectOnAll("systole status", "web is banned from alpha");
  }

  it("restores one node, which takes what has changed since", async () => {
    guide = new Guide("guides/backup.md", all);
    await backUp(...all);
    await bravo.must(`sed -i 's|/healthz|&?new|; s|retries 5|retries 6|' /etc/ha.d/systole.yaml ${CONFIGURATION}
systole sync web && systemctl reload haproxy && systole apply && systole ban web alpha`);
    await charlie.must("systole restart-daemon");
    await restore(charlie);
    await expect(expectNewest()).resolves.toBeUndefined();
  });

  it("restores the whole cluster, with the newest of its records", async () => {
    await backUp(bravo);
    await restore(...all);
    await expectNewest();
    expect(await site.host.must(["curl", "-s", ADDRESS])).toMatch(/^this is (bravo|charlie)!/);
  });

  it("with old keys is named as the cause, and the node joins anew", async () => {
    await charlie.must("systemctl stop systole");
    const { token } = JSON.parse(await alpha.must("systole invite --json"));
    expect(await charlie.must(`systole join ${alpha.address} ${token}`)).toContain("of this cluster already");
    await allHealthy();

    await alpha.must("systole keys rotate --all");
    await restore(charlie);
    await expect
      .poll(() => charlie.must("systole status --json"), PATIENCE)
      .toContain("Packets arrive with an unknown key");
    // A test can restore a machine within deadtime, and alpha cannot read that it stops.
    await expect.poll(() => alpha.must("systole status"), PATIENCE).toMatch(/charlie +offline/);
    expect(await guide.type("keys")).toContain("charlie has joined");
    await allHealthy();
  });

  it("of one node alone serves when the others are deleted", async () => {
    await alpha.must("systole clear web");
    await backUp(alpha);
    await Promise.all([bravo.cutPower(), charlie.cutPower()]);
    await restore(alpha);
    await expect
      .poll(() => alpha.must("systole status"), PATIENCE)
      .toMatch(/bravo +offline.*charlie +offline/s);
    await new Guide("guides/nodes.md", all).type("two");
    await expect(visitors.servedBy("alpha")).resolves.toBeUndefined();
  });
});
