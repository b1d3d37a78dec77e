// A packed plugin is added, upgraded and removed on three real daemons, and throws, hangs, spins, leaks and exits, while a client asks all the time. The
// service stands behind the plugin's resource in its group, so a restart of that resource would lose requests.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration, joinCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, WEB, YAML_FILE } from "../lab-kit/machine-files.js";
import { pause } from "../lab-kit/wait.js";

const LONG = { timeout: 300_000 };
const SOON = { timeout: 70_000, interval: 500 };
const WEB_GROUP = `web: { resources: [${WEB}/24, lamp, nginx] }`;
const LAMP = "lamp: { agent: lamp, monitor: { every: 1s, grace: 5s }, timeouts: { monitor: 4s } }";
const SOURCE = "/etc/ha.d/source";

/** The file /run/fault makes the agent's check and the notifier misbehave. */
const lamp = (version: string, start = ""): string => `
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Check, ClusterAccess, definePlugin, Notifier, ResourceAgent, Store } from "@systole/sdk";
import colour from "colour";
if (existsSync("/run/no-import")) throw new Error("no socket");
const kept = [];
const FAULTS = {
  throws: () => { void fetch("http://127.0.0.1:9/"); },
  hangs: () => new Promise(() => {}),
  spins: () => { for (;;); },
  leaks: () => { for (let count = 0; count < 12; count += 1) kept.push(Buffer.alloc(50e6, 1)); },
  exits: () => process.exit(7),
};
const misbehave = () => existsSync("/run/fault") && FAULTS[readFileSync("/run/fault", "utf8")]();
const state = async (name) => ({ ok: true, state: existsSync("/run/" + name) ? "running" : "stopped" });
const agent = (cluster, store) => ({
  start: async ({ name }) => (appendFileSync("/run/" + name, "started\\n"), state(name)),
  stop: async ({ name }) => (rmSync("/run/" + name, { force: true }), state(name)),
  async status({ name }, _signal, { node }) {
    await misbehave();
    await store.write("lamp", Buffer.from(colour));
    writeFileSync("/run/checked", ["${version}", Buffer.from(await store.read("lamp")), node, cluster.view().node].join(" "));
    return state(name);
  },
});
const notifier = () => ({ async start() { ${start} }, async stop() {}, notify: async () => void (await misbehave()) });
export default definePlugin({
  name: "lamp",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "lamp", { inject: [ClusterAccess, Store], create: agent });
    host.provide(ResourceAgent, "lamp${version}", { inject: [ClusterAccess, Store], create: agent });
    host.provide(Check, "bulb", { inject: [], create: () => ({ examine: async () => (await misbehave(), []) }) });
    host.provide(Notifier, "lamp", { inject: [], create: notifier });
  },
});`;

const manifest = (fields: object): string =>
  JSON.stringify({ type: "module", peerDependencies: { "@systole/sdk": "^1.0.0" }, ...fields });

/** In the daemon: a notifier that never catches, and a medium that starts only when /run/broker exists. */
const FOLDER = `
import { existsSync } from "node:fs";
import { definePlugin, Notifier, Transport } from "@systole/sdk";
const notify = async () => { if (existsSync("/run/chat-is-down")) for (let count = 0; count < 20; count += 1) void fetch("http://127.0.0.1:9/"); };
const start = async () => { while (!existsSync("/run/broker")) await new Promise((go) => setTimeout(go, 100)); };
const transport = { medium: "broker", supports: { maxFrameBytes: 65000 }, attach() {}, async send() {}, start, async stop() {} };
export default definePlugin({
  name: "chat",
  runtimes: ["node"],
  register(host) {
    host.provide(Notifier, "chat", { inject: [], create: () => ({ notify }) });
    host.provide(Transport, "broker", { inject: [], create: () => transport });
  },
});`;

describeInLab("a packed plugin", () => {
  let lab: Lab;
  let attempts: readonly Attempt[];

  const run = (name: string, ...words: readonly string[]) => resultOf(lab.node(name), words);
  const faults = async (name: string): Promise<string> =>
    ((await lab.status(name))?.alerts ?? [])
      .flatMap((one) => (one.name === "plugin-fails" ? one.text : []))
      .join();
  const checked = (name: string): string =>
    lab.node(name).has("/run/checked") ? lab.node(name).read("/run/checked") : "";
  const digestIn = (text: string): string => /sha256:[\da-f]{64}/.exec(text)?.[0] ?? "none";
  const recorded = async (name: string): Promise<string> =>
    digestIn(await lab.systole(name, "record", "--json"));
  async function pack(name: string, version: string, start?: string): Promise<string> {
    lab.node(name).write([
      {
        path: `${SOURCE}/package.json`,
        text: manifest({ name: "systole-lamp", version, dependencies: { colour: "1" } }),
      },
      { path: `${SOURCE}/index.js`, text: lamp(version, start) },
      { path: `${SOURCE}/node_modules/colour/package.json`, text: "{}" },
      { path: `${SOURCE}/node_modules/colour/index.js`, text: 'module.exports = "green";' },
    ]);
    await lab.systole(name, "plugin", "pack", SOURCE, "--output", `/run/lamp-${version}.tgz`);
    lab.node(name).remove(SOURCE);
    return `/run/lamp-${version}.tgz`;
  }

  beforeAll(async () => {
    lab = await Lab.open({ members: ["alpha", "bravo"], init: ["--address", WEB, "--service", "nginx"] });
  }, 240_000);
  afterAll(() => lab.close());

  it(
    "runs on every node after one command, with its dependency and the daemon's services",
    LONG,
    async () => {
      const file = await pack("bravo", "1.0.0");
      expect(await run("bravo", "plugin", "add", file)).toMatchObject({ code: 0, changed: true });
      expect(lab.node("alpha").read(YAML_FILE)).toContain(`digest: ${await recorded("alpha")}`);
      expect(await run("bravo", "plugin", "add", file)).toMatchObject({ code: 0, changed: false });
      editConfiguration(lab.node("alpha"), `groups: { ${WEB_GROUP} }\nresources: { ${LAMP} }`);
      await lab.systole("alpha", "apply");
      await expect.poll(() => checked("alpha"), SOON).toBe("1.0.0 green alpha alpha");
      await lab.settled("web alpha", ["alpha", "bravo"]);
      attempts = lab.askAlways(WEB);
    },
  );

  it("goes no further than the first node on which it fails", LONG, async () => {
    const before = lab.node("alpha").read(YAML_FILE);
    const result = await run(
      "alpha",
      "plugin",
      "add",
      await pack("alpha", "1.0.1", 'throw new Error("no bulb");'),
    );
    expect(result).toMatchObject({
      code: 1,
      changed: false,
      reason: expect.stringMatching(/was undone, because bravo .*no bulb/),
    });
    expect(["alpha", "bravo"].map((name) => lab.node(name).read(YAML_FILE))).toEqual([before, before]);
    expect(await recorded("bravo")).toBe(digestIn(before));
    await expect.poll(() => checked("alpha"), SOON).toMatch(/^1.0.0/);
  });

  it("comes with `join`, as does a plugin in node_modules that one node had", LONG, async () => {
    for (const node of lab.nodes) node.write([{ path: "/run/broker", text: "" }]);
    lab.node("alpha").write([
      { path: "/etc/ha.d/node_modules/chat/package.json", text: manifest({}) },
      { path: "/etc/ha.d/node_modules/chat/index.js", text: FOLDER },
    ]);
    const settings = {
      plugins: [{ use: "chat" }],
      notifiers: ["lamp", "chat"],
      transports: ["broker"],
    };
    editConfiguration(lab.node("alpha"), JSON.stringify(settings));
    await lab.systole("alpha", "apply");
    await joinCluster(lab, "charlie", "bravo");
    expect(await lab.systole("charlie", "plugin", "list")).toMatch(/resource-agent:lamp.*notifier:chat/s);
  });

  it(
    "is upgraded, also on a node that was off while a group began to need the new version",
    LONG,
    async () => {
      await lab.node("charlie").stop();
      expect(await run("bravo", "plugin", "add", await pack("bravo", "2.0.0"))).toMatchObject({
        code: 0,
        reason: expect.stringMatching(/^every node .*charlie.* has systole-lamp 2.0.0$/),
      });
      expect(await recorded("alpha")).toBe(digestIn(lab.node("alpha").read(YAML_FILE)));
      await expect.poll(() => checked("alpha"), SOON).toMatch(/^2.0.0/);
      editConfiguration(
        lab.node("bravo"),
        `groups: { ${WEB_GROUP}, hall: { resources: [spot] } }
resources: { ${LAMP}, spot: { agent: lamp2.0.0 } }`,
      );
      await lab.systole("bravo", "apply");
      await lab.node("charlie").start();
      await expect.poll(() => lab.node("charlie").read(YAML_FILE), SOON).toContain("hall");
      expect(await lab.systole("charlie", "plugin", "list")).toMatch(/lamp +2.0.0/);
      await lab.systole("charlie", "remove", "hall");
    },
  );

  it("that cannot be loaded on a standby keeps groups away from there, until it can", LONG, async () => {
    const status = () =>
      lab.run("alpha", "status", "--json").then(({ stdout }) => JSON.stringify(JSON.parse(stdout).groups));
    lab.node("bravo").write([{ path: "/run/no-import", text: "" }]);
    await lab.systole("bravo", "restart-daemon");
    await expect.poll(status, SOON).toContain("no socket");
    expect((await run("alpha", "move", "web", "bravo")).code).toBe(1);
    lab.node("bravo").remove("/run/no-import");
    await expect.poll(status, SOON).not.toContain("no socket");
  });

  it("that cannot be loaded does not undo a change of another setting", LONG, async () => {
    const alpha = lab.node("alpha");
    alpha.write([{ path: "/run/no-import", text: "" }]);
    lab.node("bravo").write([{ path: "/run/no-import", text: "" }]);
    editConfiguration(alpha, "timings: { deadtime: 6s }");
    expect(await run("alpha", "apply")).toMatchObject({ code: 0, changed: true });
    for (const name of ["alpha", "bravo"]) await expect.poll(() => faults(name), SOON).toContain("no socket");
    for (const name of ["alpha", "bravo"]) lab.node(name).remove("/run/no-import");
    alpha.remove("/run/checked");
    await expect.poll(() => checked("alpha"), SOON).toMatch(/^2.0.0/);
  });

  it("that cannot be loaded where its group runs keeps the group there, until it can", LONG, async () => {
    const alpha = lab.node("alpha");
    alpha.write([{ path: "/run/no-import", text: "" }]);
    await lab.systole("alpha", "restart-daemon");
    editConfiguration(
      alpha,
      `groups: { web: { resources: [${WEB}/24, nginx] } }\nresources: {}`,
      "/run/next.yaml",
    );
    const commands = [
      ["bravo", "move", "web", "charlie"],
      ["charlie", "ban", "web"],
      ["alpha", "node", "standby"],
      ["alpha", "apply", "/run/next.yaml"],
      ["alpha", "stop"],
    ] as const;
    for (const [name, ...words] of commands)
      expect(await run(name, ...words)).toMatchObject({
        code: 1,
        reason: expect.stringMatching(/web cannot be stopped on alpha, because the plugin lamp .*no socket/),
      });
    for (const verb of ["ban", "unban"]) await lab.systole("bravo", verb, "web", "charlie");
    alpha.remove("/run/no-import");
    alpha.remove("/run/checked");
    await expect.poll(() => checked("alpha"), SOON).toMatch(/^2.0.0/);
  });

  it.each([
    ["throws", "bad port"],
    ["hangs", "did not end when it was aborted"],
    ["exits", "has ended with code 7"],
    ["spins", "was killed"],
    ["leaks", "more than 512 MiB"],
  ])("that %s is named in the status, and works again afterwards", LONG, async (fault, words) => {
    const alpha = lab.node("alpha");
    alpha.write([{ path: "/run/fault", text: fault }]);
    await expect.poll(() => faults("alpha"), SOON).toContain(words);
    // Longer than the grace of the resource.
    await pause(8000);
    alpha.remove("/run/fault");
    alpha.remove("/run/checked");
    await expect.poll(() => checked("alpha"), SOON).toMatch(/^2.0.0/);
    expect(alpha.read("/run/lamp")).toBe("started\n");
  });

  it("whose check hangs is named by `doctor` after a few seconds", LONG, async () => {
    lab.node("bravo").write([{ path: "/run/fault", text: "hangs" }]);
    const beganMs = performance.now();
    const { stdout } = await lab.run("alpha", "doctor", "--json");
    lab.node("bravo").remove("/run/fault");
    expect(stdout).toContain(
      "The check bulb of the plugin lamp could not be completed. Reason: it did not answer within 5 s",
    );
    expect(performance.now() - beganMs).toBeLessThan(20_000);
  });

  it(
    "in node_modules ends no daemon by its errors, and a medium that does not start delays none",
    LONG,
    async () => {
      const alpha = lab.node("alpha");
      alpha.remove("/run/broker");
      await lab.systole("alpha", "restart-daemon");
      await expect.poll(() => faults("alpha"), SOON).toContain("its medium broker has not started");
      alpha.write([{ path: "/run/broker", text: "" }]);
      await expect.poll(() => faults("alpha"), SOON).toBe("");
      alpha.write([{ path: "/run/chat-is-down", text: "" }]);
      await lab.node("charlie").stop();
      await expect
        .poll(() => faults("alpha"), SOON)
        .toContain("The plugin chat has failed. Reason: bad port");
      alpha.remove("/run/chat-is-down");
      await lab.node("charlie").start();
    },
  );

  it("is removed only when no resource needs it, and leaves no process", LONG, async () => {
    expect(await run("bravo", "plugin", "remove", "lamp")).toMatchObject({ code: 1, changed: false });
    expect(attempts.length).toBeGreaterThan(10);
    expect(attempts.filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
    await lab.systole("bravo", "remove", "lamp");
    expect(await run("bravo", "plugin", "remove", "lamp")).toMatchObject({
      code: 0,
      changed: true,
      reason: "every node runs without lamp",
    });
    expect(await lab.systole("alpha", "config", "history")).toMatch(
      /lamp added.*lamp upgraded.*lamp removed/s,
    );
    expect(await recorded("charlie")).toBe("none");
    for (const name of THREE) {
      expect(lab.node(name).read(YAML_FILE)).not.toContain("lamp");
      expect(await lab.node(name).shell("ps -e -o args")).not.toContain("host-plugin");
      // Each daemon was replaced many times, and has inherited address guards and workers.
      await expect.poll(() => lab.node(name).shell("ps -e -o ppid,args"), SOON).not.toContain("<defunct>");
    }
  });
});
