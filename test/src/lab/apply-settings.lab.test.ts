// `systole apply` changes what daemons read only at their start: one edit and one command on one node, and no request is lost.
import { afterAll, beforeAll, expect, it } from "vitest";
import { parse } from "yaml";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, YAML_FILE } from "../lab-kit/machine-files.js";

const ADDRESS = "10.10.180.220";
const LONG = { timeout: 240_000 };
const SOON = { timeout: 60_000 };

describeInLab("start settings in a cluster made by init and join", () => {
  let lab: Lab;
  let attempts: ReturnType<typeof lab.askAlways>;

  const fileOf = (name: string) => parse(lab.node(name).read(YAML_FILE));
  const deadtimes = () => THREE.map((name) => fileOf(name).timings?.deadtime);
  const apply = (name: string, yaml: string, ...options: string[]) => {
    editConfiguration(lab.node(name), yaml);
    return lab.run(name, "apply", ...options);
  };
  const lost = () => attempts.filter(({ answeredBy }) => answeredBy === undefined);
  const problemsOn = async (name: string) =>
    (await lab.status(name, { peers: true }))?.alerts?.map(({ name: one }) => one);
  const hasJob = (name: string) => lab.node(name).has("/var/lib/systole/job");
  async function expectAtRest(): Promise<void> {
    // A node that catches up has the new file before its job ends, and a job is no problem in the status.
    await expect.poll(() => THREE.filter(hasJob), SOON).toEqual([]);
    for (const name of THREE) {
      await expect.poll(() => problemsOn(name), SOON).toEqual([]);
      expect(await lab.run(name, "plan")).toMatchObject({ code: 0 });
    }
    expect(lost()).toEqual([]);
  }

  beforeAll(async () => {
    lab = await Lab.open({ hasSecondNetwork: true, init: ["--address", ADDRESS, "--service", "nginx"] });
    attempts = lab.askAlways(ADDRESS, 3000, 50);
  }, LONG.timeout);
  afterAll(() => lab.close());

  it("gives every node another deadtime, and leaves alone what a file has of its own", LONG, async () => {
    editConfiguration(lab.node("charlie"), "logging: { level: 0 }");
    await lab.systole("charlie", "restart-daemon");
    editConfiguration(lab.node("bravo"), "timings: { deadtime: 8s }");
    expect(await lab.run("bravo", "plan")).toMatchObject({
      code: 2,
      stdout: expect.stringContaining("timings.deadtime"),
    });
    expect(await lab.run("bravo", "apply")).toMatchObject({ code: 0 });
    expect(deadtimes()).toEqual(["8s", "8s", "8s"]);
    expect(THREE.map((name) => fileOf(name).logging)).toEqual([undefined, undefined, { level: 0 }]);
    await expectAtRest();
  });

  it("adds a second network with the addresses of the nodes", LONG, async () => {
    const { nodes, media } = fileOf("alpha");
    for (const name of THREE)
      nodes[name] = { addresses: [nodes[name].address, nodes[name].address.replace(".180.", ".181.")] };
    const edit = JSON.stringify({ nodes, media: [...media, { unicast: { interface: "eth1" } }] });
    await lab.node("bravo").shell("ip link set eth1 down; ip link set eth1 name ens4; ip link set ens4 up");
    expect(await apply("alpha", edit)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("bravo: it has no interface eth1"),
    });
    expect(await apply("alpha", "overrides: { bravo: { interfaces: { eth1: ens4 } } }")).toMatchObject({
      code: 0,
    });
    for (const name of THREE) {
      const peers = (await lab.status(name))?.nodes.slice(1, 3) ?? [];
      expect(peers.map(({ links }) => links.filter(({ state }) => state === "up").length)).toEqual([2, 2]);
    }
    await expectAtRest();
  });

  it("refuses to replace all media at once, and changes nothing", LONG, async () => {
    const text = lab.node("alpha").read(YAML_FILE);
    const { code, stdout } = await apply("alpha", "media: [{ unicast: { interface: eth0, port: 695 } }]");
    expect([code, stdout]).toEqual([1, expect.stringContaining("none of the present media stays")]);
    lab.node("alpha").write([{ path: YAML_FILE, text }]);
    await expectAtRest();
  });

  it("lets a node that was off catch up, with the secret file that came meanwhile", LONG, async () => {
    await lab.node("charlie").stop();
    lab.node("alpha").write([{ path: "/etc/ha.d/hook.url", text: "http://127.0.0.1:9/\n", mode: 0o600 }]);
    const alerts = "alerts: [{ webhook: { file: /etc/ha.d/hook.url }, on: [drill.failed] }]";
    const { code, stdout } = await apply("alpha", `timings: { deadtime: 9s }\n${alerts}`);
    expect([code, stdout]).toEqual([0, expect.stringContaining("every node except charlie")]);
    expect(lab.node("bravo").read("/etc/ha.d/hook.url")).toContain("127.0.0.1");
    await lab.node("charlie").start();
    await expect.poll(deadtimes, SOON).toEqual(["9s", "9s", "9s"]);
    await expectAtRest();
    expect(lab.node("charlie").read("/etc/ha.d/hook.url")).toContain("127.0.0.1");
  });

  it("gives all nodes the new content of a secret file, also one that is off", LONG, async () => {
    const path = "/etc/ha.d/hook.url";
    const text = "http://127.0.0.1:9/other\n";
    await lab.node("charlie").stop();
    lab.node("bravo").write([{ path, text, mode: 0o600 }]);
    await lab.systole("bravo", "apply");
    expect(await lab.systole("alpha", "config", "history")).toContain("hook.url changed");
    await lab.node("charlie").start();
    await expect.poll(() => THREE.map((name) => lab.node(name).read(path)), SOON).toEqual([text, text, text]);
    await expectAtRest();
  });

  it("names a node that runs with another deadtime, until --overwrite ends that", LONG, async () => {
    editConfiguration(lab.node("charlie"), "timings: { deadtime: 30s }");
    await lab.systole("charlie", "restart-daemon");
    await expect.poll(() => problemsOn("alpha"), SOON).toContain("settings-differ");
    expect(await lab.run("charlie", "apply")).toMatchObject({
      stdout: expect.stringMatching(/alpha runs with other timings.deadtime/),
    });
    expect(await lab.run("alpha", "apply", "--overwrite")).toMatchObject({ code: 0 });
    expect(deadtimes()).toEqual(["9s", "9s", "9s"]);
    await expectAtRest();
  });

  it("goes on when the node of the command is lost", LONG, async () => {
    const { groups = [] } = (await lab.status("alpha")) ?? {};
    const idle = THREE.find((name) => name !== groups[0]?.owner) ?? "";
    const others = THREE.filter((name) => name !== idle);
    void apply(idle, "timings: { deadtime: 7s }");
    await expect.poll(() => others.map((name) => fileOf(name).timings.deadtime), SOON).toContain("7s");
    await lab.node(idle).killAll();
    await expect.poll(() => others.map((name) => fileOf(name).timings.deadtime), SOON).toEqual(["7s", "7s"]);
    await expect.poll(() => hasJob(others[0] ?? ""), SOON).toBe(false);
    await lab.node(idle).start();
    await expectAtRest();
  });

  it("goes back when a node is no longer heard with the change", LONG, async () => {
    const before = THREE.map(fileOf);
    const applied = apply("alpha", JSON.stringify({ media: fileOf("alpha").media.slice(0, 1) }));
    await expect
      .poll(() => lab.node("alpha").has("/var/lib/systole/job"), { ...SOON, interval: 10 })
      .toBe(true);
    for (const node of ["bravo", "charlie"]) await lab.inject({ kind: "pull-cable", node });
    const { code, stderr } = await applied;
    await lab.inject({ kind: "mend" });
    expect([code, stderr]).toEqual([1, expect.stringContaining("undone")]);
    expect(THREE.map(fileOf)).toEqual(before);
    await expectAtRest();
  });

  it("gives up the first of two networks", LONG, async () => {
    const { nodes, media } = fileOf("alpha");
    for (const name of THREE) nodes[name] = { address: nodes[name].addresses[1] };
    expect(await apply("alpha", JSON.stringify({ nodes, media: media.slice(1) }))).toMatchObject({ code: 0 });
    for (const name of THREE) expect(fileOf(name)).toMatchObject({ nodes, media: media.slice(1) });
    await expectAtRest();
    await lab.systole("bravo", "config", "rollback");
    expect(fileOf("charlie").media).toEqual(media);
    await expectAtRest();
  });

  it(
    "passes through timings that go with both, if the new keepalive is too long for the old deadtime",
    LONG,
    async () => {
      const { stderr, stdout } = await apply("bravo", "timings: { keepalive: 4s, deadtime: 14s }");
      expect([stderr, stdout]).toEqual(["", expect.stringContaining("between the old and the new")]);
      for (const name of THREE) expect(fileOf(name).timings).toEqual({ keepalive: "4s", deadtime: "14s" });
      await expectAtRest();
    },
  );

  it("lists the changes with their authors, and rolls back to an earlier one", LONG, async () => {
    const { changes } = JSON.parse(await lab.systole("charlie", "config", "history", "--json"));
    const network = changes.find(({ settings }: { settings: { path: string[] }[] }) =>
      settings.some(({ path }) => path[0] === "media"),
    );
    expect(network).toMatchObject({ node: "alpha", user: "root" });
    expect(await lab.systole("bravo", "config", "diff", network.id)).toMatch(
      /\+ nodes.charlie.addresses.*\+ media.*eth1/s,
    );
    expect(await lab.run("charlie", "config", "rollback", network.id)).toMatchObject({ code: 0 });
    const { nodes, media, alerts, timings } = fileOf("alpha");
    expect([nodes.bravo, media.length, alerts, timings]).toEqual([
      { address: "10.10.180.12" },
      1,
      undefined,
      { deadtime: "8s" },
    ]);
    await expectAtRest();
  });
});
