// `systole leave` on real daemons, in front of a client, until no node is left. test/src/systemd/readme.machine.test.ts has the units.
import { readdirSync } from "node:fs";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { activeCount } from "../lab-kit/daemon-status.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration, formCluster, joinCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, WEB, YAML_FILE } from "../lab-kit/machine-files.js";

const LONG = { timeout: 240_000 };
const SOON = { timeout: 60_000, interval: 300 };
const FOUND = { path: "/etc/nginx/nginx.conf", text: "pid /run/nginx.pid;\nevents {}\n" };
const SERVED = {
  path: FOUND.path,
  text: `${FOUND.text}http { access_log off; server { listen 80; return 200 "this is $hostname!\\n"; } }\n`,
};

describeInLab("machines that leave their cluster", () => {
  let lab: Lab;

  const leave = async (name: string, ...words: string[]): Promise<object> => {
    const { code, stdout } = await lab.run(name, "leave", "--json", ...words);
    return { code, ...JSON.parse(stdout) };
  };
  const refusal = (words: string) => ({ code: 1, changed: false, reason: expect.stringContaining(words) });
  const nodesOn = async (name: string) => (await lab.status(name))?.nodes.map((node) => node.name).toSorted();
  const together = (...names: string[]) => lab.settled(String(names.length), names, activeCount);

  async function expectGivenBack(name: string): Promise<void> {
    const node = lab.node(name);
    expect(readdirSync(node.outside("/etc/ha.d"))).toEqual([]);
    const state = readdirSync(node.outside("/var/lib/systole"));
    expect(state.filter((one) => !/^(journal|generation|systole\.log)/.test(one))).toEqual([]);
    await expect.poll(() => node.daemonProcesses(), SOON).toEqual([]);
  }

  beforeAll(async () => {
    lab = await Lab.withFiles({ files: [FOUND], hasGateway: false });
    lab.node("alpha").write([SERVED]);
    await formCluster(lab, { init: ["--address", WEB, "--service", "nginx"] });
  }, LONG.timeout);
  afterAll(() => lab.close());

  it("stay if the others would lose the quorum, or nobody can take over", LONG, async () => {
    await lab.systole("charlie", "stop");
    await together("alpha", "bravo");
    expect(await leave("bravo")).toMatchObject(refusal("not heard (charlie)"));
    await lab.systole("alpha", "node", "standby", "bravo");
    expect(await leave("alpha")).toMatchObject(refusal("no other node can serve web"));
    await lab.systole("alpha", "node", "online", "bravo");
    await lab.systole("alpha", "maintenance", "on");
    expect(await leave("alpha")).toMatchObject(refusal("maintenance"));
    await lab.systole("alpha", "maintenance", "off");
    await lab.node("charlie").start();
    await together(...THREE);
  });

  it("hand over without a lost request, get their files back, and can join again", LONG, async () => {
    await lab.systole("alpha", "move", "web", "charlie");
    const attempts = lab.askAlways(WEB, 3000, 20);
    expect(await leave("charlie")).toMatchObject({ code: 0, changed: true });
    await expectGivenBack("charlie");
    expect(lab.node("charlie").read(FOUND.path)).toBe(FOUND.text);
    await expect.poll(() => nodesOn("bravo"), SOON).toEqual(["alpha", "bravo"]);
    await expect.poll(() => lab.node("bravo").read("/etc/ha.d/keys/revoked"), SOON).toContain("charlie");
    lab.stopAsking();
    expect(attempts.filter(({ failure }) => failure !== undefined)).toEqual([]);
    await joinCluster(lab, "charlie", "alpha");
    await together(...THREE);
  });

  it("need --force if they are cut off", LONG, async () => {
    await lab.inject({ kind: "isolate", node: "charlie" });
    await together("alpha", "bravo");
    await expect.poll(() => lab.systole("charlie", "status"), SOON).toMatch(/alpha +dead.*bravo +dead/s);
    expect(await leave("charlie")).toMatchObject(refusal("hears no other node"));
    expect(await leave("charlie", "--force", "--keep-files")).toMatchObject({ code: 0, changed: true });
    await expectGivenBack("charlie");
    expect(lab.node("charlie").read(FOUND.path)).toBe(SERVED.text);
    await lab.inject({ kind: "mend" });
    await lab.systole("alpha", "node", "delete", "charlie");
  });

  it("finish a run that was killed, and leave one of two serving", LONG, async () => {
    const killed = lab.run("alpha", "leave");
    await expect
      .poll(() => lab.node("alpha").has("/var/lib/systole/newcomer"), { ...SOON, interval: 2 })
      .toBe(true);
    lab.node("alpha").signal("leave");
    await killed;
    expect(await leave("alpha")).toMatchObject({ code: 0, changed: true });
    await expectGivenBack("alpha");
    await expect.poll(() => lab.node("bravo").read(YAML_FILE), SOON).not.toContain("alpha");
    await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["bravo"]);
  });

  it("end the cluster only with --force, and the last one keeps the service's files", LONG, async () => {
    expect(await leave("bravo")).toMatchObject(refusal("last node"));
    expect(await leave("bravo", "--force")).toMatchObject({ code: 0, changed: true });
    await expectGivenBack("bravo");
    expect(lab.holdersOf(WEB)).toEqual([]);
    expect(lab.node("bravo").read(FOUND.path)).toBe(SERVED.text);
  });
});

describeInLab("machines that leave a cluster with fencing", () => {
  it("are not fenced, whichever peer deletes them first", LONG, async () => {
    const nodes = [...THREE, "delta"];
    const lab = await Lab.open({ nodes });
    onTestFinished(() => lab.close());
    editConfiguration(lab.node("alpha"), "{ plugins: [{ use: fence-meatware }], fence: [meatware] }");
    await lab.systole("alpha", "apply");
    for (const name of ["delta", "charlie"]) {
      await lab.systole(name, "leave");
      for (const peer of ["alpha", "bravo"])
        await expect.poll(() => lab.node(peer).read(YAML_FILE), SOON).not.toContain(name);
    }
    expect(await lab.systole("alpha", "events")).not.toContain("fence.needed");
  });
});
