// One configuration and one list of members on real daemons: edits on several nodes, edits that were never applied, nodes that are away while
// another is deleted, and deleted nodes that come back.
import { afterAll, beforeAll, expect, it } from "vitest";
import { activeCount } from "../lab-kit/daemon-status.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { joinCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { YAML_FILE, WEB, FIVE, TWO, THREE } from "../lab-kit/machine-files.js";

const LONG = { timeout: 300_000 };
const SOON = { timeout: 60_000, interval: 300 };

let lab: Lab;

const group = (host: number): string => `  g${host}: { resources: [10.10.180.${host}/24/eth0] }\n`;
const fileOn = (name: string): string => lab.node(name).read(YAML_FILE);
const write = (name: string, text: string, path = YAML_FILE): void => lab.node(name).write([{ path, text }]);
const groupsOn = async (name: string) =>
  (await lab.status(name))?.groups
    .map(({ key }) => key)
    .toSorted()
    .join();
const nodesOn = async (name: string) => (await lab.status(name))?.nodes.map((node) => node.name).toSorted();
const cut = (name: string) => lab.inject({ kind: "isolate", node: name });

async function stop(name: string): Promise<void> {
  await lab.systole(name, "stop");
  await expect.poll(() => lab.node(name).daemonProcesses(), SOON).toEqual([]);
}

/** Waits until these nodes are at rest, and hear only each other. */
function together(...names: string[]): Promise<void> {
  return lab.settled(String(names.length), names, activeCount);
}

async function retired(name: string): Promise<void> {
  await expect.poll(() => lab.node(name).has("/var/lib/systole/newcomer"), SOON).toBe(true);
  await expect.poll(() => lab.status(name), SOON).toBeUndefined();
}

async function forcedOnAlpha(): Promise<void> {
  await cut("alpha");
  await together("bravo", "charlie");
  const refused = await lab.run("alpha", "node", "delete", "bravo", "charlie");
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("may still run") });
  await lab.systole("alpha", "node", "delete", "bravo", "charlie", "--force");
  await expect.poll(() => lab.holdersOf(WEB), SOON).toContain("alpha");
  await lab.inject({ kind: "mend" });
  await Promise.all([retired("bravo"), retired("charlie")]);
  await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["alpha"]);
}

describeInLab("the members of a cluster of init and join", () => {
  beforeAll(async () => {
    lab = await Lab.open({ nodes: FIVE, members: TWO, hasGateway: false });
  });
  afterAll(() => lab.close());

  it("merges what two nodes have applied on both sides of a cut, and stops neither group", LONG, async () => {
    await cut("bravo");
    await Promise.all([together("alpha"), together("bravo")]);
    write("alpha", fileOn("alpha") + group(31));
    write("bravo", fileOn("bravo") + group(32));
    await Promise.all([lab.systole("alpha", "apply"), lab.systole("bravo", "apply")]);
    await lab.inject({ kind: "mend" });
    for (const name of ["alpha", "bravo"] as const) {
      await expect.poll(() => groupsOn(name), SOON).toBe("g31,g32,web");
      await expect.poll(() => lab.run(name, "status", "--check"), SOON).toMatchObject({ code: 0 });
      expect(lab.node(name).read("/var/lib/systole/systole.log")).not.toMatch(/resource\.stopped.*180\.3/);
    }
    await joinCluster(lab, "charlie", "alpha");
  });

  it("merges an edit after two other changes and a restart, and undoes only that", LONG, async () => {
    write("bravo", fileOn("bravo") + group(33));
    await expect.poll(() => lab.systole("alpha", "status"), SOON).toContain("has edits");
    for (const host of [31, 32]) {
      write("alpha", fileOn("alpha").replace(new RegExp(` +g${host}:.*\n`), ""));
      await lab.systole("alpha", "apply");
    }
    await stop("bravo");
    await lab.node("bravo").start();
    await together(...THREE);
    await lab.systole("bravo", "apply");
    expect(await groupsOn("alpha")).toBe("g33,web");
    await lab.systole("bravo", "apply", `${YAML_FILE}.former`);
    expect(await groupsOn("alpha")).toBe("web");
  });

  it("merges an older copy, and refuses a conflict and an editor's old buffer", LONG, async () => {
    const before = fileOn("alpha");
    write("alpha", before + group(35), "/etc/ha.d/copy.yaml");
    write("bravo", before + group(34).replace(".34/", ".44/"));
    write("alpha", before + group(34));
    await lab.systole("alpha", "apply");
    await lab.systole("alpha", "apply", "/etc/ha.d/copy.yaml");
    expect(await lab.run("bravo", "apply")).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/cluster has .*\.34.*file has .*\.44/),
    });
    write("charlie", before + group(36));
    expect(await lab.run("charlie", "apply")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("older copy"),
    });
    await lab.systole("bravo", "apply", "--overwrite");
    expect(await groupsOn("alpha")).toBe("g34,g35,web");
  });

  it("gives a node with edited nodes and quorum, and no state, no majority of its own", LONG, async () => {
    await stop("charlie");
    write("charlie", fileOn("alpha").replaceAll(/^( +alpha:| +bravo:|quorum:).*\n/gm, ""));
    await lab.inject({ kind: "lose-disk", node: "charlie" });
    await cut("charlie");
    await lab.node("charlie").start();
    await expect.poll(async () => (await lab.run("charlie", "status")).stdout, SOON).toMatch(/quorum/);
    expect(await nodesOn("charlie")).toEqual(THREE);
    expect(lab.holdersOf(WEB)).not.toContain("charlie");
    write("charlie", fileOn("alpha"));
    await lab.inject({ kind: "mend" });
    await together(...THREE);
  });

  it("takes other quorum settings after a restart when every file has them", LONG, async () => {
    for (const name of THREE) {
      await stop(name);
      write(name, fileOn(name).replace("tieBreaker: lowest", "tieBreaker: [alpha]"));
      await lab.node(name).start();
      await together(...THREE);
    }
    for (const name of THREE)
      await expect.poll(() => lab.node(name).read("/etc/ha.d/quorum.agreed"), SOON).toContain("alpha");
    await together(...THREE);
  });

  it("deletes a node while another is away, and both learn of it when they start", LONG, async () => {
    for (const name of ["delta", "echo"] as const) await joinCluster(lab, name, "alpha");
    await lab.systole("echo", "keys", "rotate");
    for (const name of ["delta", "echo"] as const) await stop(name);
    await lab.systole("alpha", "node", "delete", "echo");
    await lab.node("delta").start();
    await expect.poll(() => nodesOn("delta"), SOON).toEqual([...THREE, "delta"]);
    await expect.poll(() => lab.node("delta").read("/etc/ha.d/keys/revoked"), SOON).toContain("echo");
    await lab.systole("echo", "run");
    await retired("echo");
    await lab.systole("alpha", "node", "delete", "delta");
  });

  it("deletes the majority only by force, which stops when the cut heals", LONG, forcedOnAlpha);

  it("takes both machines again, and deletes both while they run", LONG, async () => {
    for (const name of ["bravo", "charlie"] as const) await joinCluster(lab, name, "alpha");
    await lab.systole("charlie", "node", "delete", "alpha", "bravo");
    await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["charlie"]);
  });
});

describeInLab("the members of a cluster with copied files and a shared key", () => {
  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: FIVE });
    await lab.systole(
      "alpha",
      "init",
      "--address",
      WEB,
      "--preset",
      "vm",
      ...THREE.flatMap((name) => ["--node", name]),
    );
    const files = [YAML_FILE, "/etc/ha.d/cluster.key"].map((path) => ({
      path,
      text: lab.node("alpha").read(path),
      mode: 0o600,
    }));
    for (const name of THREE) lab.node(name).write(files);
    await lab.start(THREE);
    await together(...THREE);
  });
  afterAll(() => lab.close());

  it("deletes the majority only by force, which stops when the cut heals", LONG, forcedOnAlpha);
});
