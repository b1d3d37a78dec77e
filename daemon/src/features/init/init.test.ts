import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { loadConfig } from "../../testkit/load-config.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { seedMachine } from "../../testkit/seed-files.js";
import type { Ask } from "../../kit/questions.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { clusterNameFor } from "./answers.js";
import { init, type InitOptions } from "./init.js";

let haDir = "";
beforeEach(() => {
  haDir = temporaryDirectory();
});

const FLAGS: Partial<InitOptions> = {
  cluster: "shop",
  node: ["master=192.0.2.11", "cluster1=192.0.2.12"],
  interface: "eth0",
  address: ["192.0.2.10/24"],
  service: ["nginx"],
  yes: true,
};

const NETWORKS = [
  { interface: "eth1", address: "203.0.113.5", prefix: 24 },
  { interface: "eth0", address: "192.0.2.11", prefix: 25 },
];

async function run(
  options: Partial<InitOptions>,
  answers?: readonly (string | undefined)[],
  networks: typeof NETWORKS = [],
  devices: readonly string[] = [],
) {
  const terminal = recordingTerminal();
  const questions: string[] = [];
  const left = [...(answers ?? [])];
  const ask: Ask = async ({ message, judge }) => {
    questions.push(message);
    const answer = left.shift();
    expect(answer === undefined ? undefined : judge(answer)).toBeUndefined();
    return answer;
  };
  const facts = {
    ...seedMachine(),
    isDevice: (path: string) => devices.includes(path),
    addressOf: (host: string) => ({ cluster1: "192.0.2.12" })[host],
  };
  const parts = { facts, ask, isTerminal: answers !== undefined, gateway: "192.0.2.1", networks };
  const code = await init(
    machine,
    { haDir, stateDir: join(haDir, "state"), runDir: join(haDir, "run"), start: false, ...options },
    terminal,
    parts,
  );
  return { code, questions, ...terminal.written };
}

describe("systole init", () => {
  it.each([
    ["web", []],
    ["web", ["nginx", "systemd:php8.2-fpm"]],
    ["redis", ["systemd:redis-server.service"]],
    ["postgresql", ["systemd:srv.mount", "systemd:postgresql@15-main"]],
    ["pgsql", ["ocf:heartbeat:pgsql::pgdata=/srv"]],
  ])("names the cluster %s for the services %j", (name, services) => {
    expect(clusterNameFor(services)).toBe(name);
  });

  it("writes a configuration without errors and warnings, and a key that only its owner can read", async () => {
    const { code, out, err } = await run(FLAGS);
    expect(err).toBe("");
    expect(code).toBe(0);
    expect(out).toContain("is good: 0 errors, 0 warnings");
    expect(statSync(join(haDir, "cluster.key")).mode & 0o777).toBe(0o600);
    const { model } = loadConfig(machine, { haDirectory: haDir, facts: seedMachine() });
    expect(model).toMatchObject({
      nodes: ["master", "cluster1"],
      groups: [{ key: "shop", home: "master" }],
      pingNodes: [{ name: "192.0.2.1" }],
      isolation: "release",
    });
    expect(out).not.toContain(readFileSync(join(haDir, "cluster.key"), "utf8").trim());
  });

  it.each([
    ["three nodes", 3, undefined],
    ["four nodes, with a tie-breaker", 4, { tieBreaker: "lowest" }],
  ])("configures placement rules and a majority for %s", async (_what, count, votes) => {
    const node = ["master", "bravo", "charlie", "delta"].slice(0, count);
    const { code, out } = await run({
      ...FLAGS,
      node: node.map((name, index) => `${name}=192.0.2.${index + 11}`),
    });
    expect(code).toBe(0);
    expect(out).toContain("is good: 0 errors, 0 warnings");
    for (const other of node.slice(1)) expect(out).toContain(`root@${other}:`);
    const { model } = loadConfig(machine, { haDirectory: haDir, facts: seedMachine() });
    expect(model).toMatchObject({
      providers: { policy: "placement", quorums: ["majority"] },
      placement: { groups: [{ name: "shop", prefer: node }], noQuorum: "stop" },
      pingNodes: [],
    });
    expect(model?.plugins.find(({ use }) => use === "quorum-majority")?.with).toEqual(votes);
  });

  it("hands over only services that are known to be safe", async () => {
    const service = ["haproxy", "systemd:varnish", "systemd:shop"];
    const facts = seedMachine({ namesIn: () => ["varnish.service", "shop.service"] });
    await run({ ...FLAGS, service });
    const { model } = loadConfig(machine, { haDirectory: haDir, facts });
    expect(model?.groups[0]?.resources.slice(1)).toEqual([
      { name: "haproxy", agent: "haproxy" },
      { name: "systemd:varnish", agent: "systemd", canHandOver: true },
      { name: "systemd:shop", agent: "systemd", canHandOver: false },
    ]);
  });

  it("accepts several addresses", async () => {
    await run({ ...FLAGS, address: ["192.0.2.10/24", "192.0.2.20/24"] });
    const { model } = loadConfig(machine, { haDirectory: haDir, facts: seedMachine() });
    expect(model?.groups[0]?.resources.map(({ name }) => name)).toEqual([
      "192.0.2.10/24/eth0",
      "192.0.2.20/24/eth0",
      "nginx",
    ]);
  });

  it("finds out its own name and address, the interface, the prefix, and the address of a known name", async () => {
    const { code, err } = await run({ node: ["cluster1"], address: ["192.0.2.10"] }, undefined, NETWORKS);
    expect([code, err]).toEqual([0, ""]);
    const text = readFileSync(join(haDir, "systole.yaml"), "utf8");
    expect(text).toContain("  master: { address: 192.0.2.11 }\n  cluster1: { address: 192.0.2.12 }\n");
    expect(text).toContain("192.0.2.10/25/eth0");
  });

  it("asks on a terminal only for what it cannot find out, and nothing that was given", async () => {
    const node = ["master=192.0.2.11", "cluster1"];
    const { code, questions } = await run({ node }, ["192.0.2.10", "nginx"], NETWORKS);
    expect(code).toBe(0);
    expect(questions).toHaveLength(2);
    const unknown = await run({ node, force: true }, ["192.0.2.10/24", "eth0", "nginx"]);
    expect([unknown.code, unknown.questions.length]).toEqual([0, 3]);
    const again = await run({ ...FLAGS, yes: false, force: true }, []);
    expect(again.questions).toEqual([]);
    expect(again.code).toBe(0);
  });

  it("never replaces an existing key, and replaces an existing file only with --force", async () => {
    await run(FLAGS);
    const key = readFileSync(join(haDir, "cluster.key"), "utf8");
    expect((await run(FLAGS)).err).toContain("exists already; replace it with --force");
    expect((await run({ ...FLAGS, force: true })).code).toBe(0);
    expect(readFileSync(join(haDir, "cluster.key"), "utf8")).toBe(key);
  });

  it.each<readonly [string, Partial<InitOptions>, string]>([
    ["a node without an address", { node: ["master", "b=192.0.2.2"] }, "write NAME=ADDRESS"],
    ["two nodes with the same address", { node: ["a=192.0.2.11", "b=192.0.2.11"] }, "the same address"],
    [
      "the address of a node as an address of the cluster",
      { address: ["192.0.2.11/24"] },
      "already the address of a node",
    ],
    ["an invalid address", { address: ["192.0.2.10/24", "nginx"] }, "is not an IP address"],
    ["an unknown preset", { preset: "quick" }, "write one of: fast, lan, vm"],
  ])("refuses %s and writes nothing", async (_what, options, words) => {
    const { code, err } = await run({ ...FLAGS, ...options });
    expect(code).toBe(1);
    expect(err).toContain(words);
    expect(existsSync(join(haDir, "systole.yaml"))).toBe(false);
  });

  it("writes nothing if the user cancels, or if the directory has heartbeat's files", async () => {
    expect((await run({}, [undefined])).err).toContain("nothing was written");
    writeFileSync(join(haDir, "ha.cf"), "");
    expect((await run(FLAGS)).err).toContain("systole convert");
    expect(existsSync(join(haDir, "systole.yaml"))).toBe(false);
  });

  it("names the missing options if there is no terminal on which to ask for them", async () => {
    expect((await run({})).err).toContain("--node NAME=ADDRESS, once for each, --interface, --address");
  });
});

describe("systole init and the watchdog", () => {
  const THREE = { ...FLAGS, node: [...(FLAGS.node ?? []), "charlie=192.0.2.13"], force: true };
  const withDevice = (options: Partial<InitOptions>, answers?: readonly (string | undefined)[]) =>
    run(options, answers, [], ["/dev/watchdog"]);
  const fences = (): boolean | undefined =>
    loadConfig(machine, { haDirectory: haDir, facts: seedMachine() }).model?.fencing?.byWatchdog;

  it("asks three nodes on a terminal, and follows the answer", async () => {
    const asking = { ...THREE, yes: false };
    expect((await withDevice(asking, [undefined])).err).toContain("nothing was written");
    expect((await withDevice(asking, ["no"])).out).not.toContain("watchdog");
    expect(fences()).toBeUndefined();
    expect((await withDevice(asking, ["Yes"])).out).toContain("is good: 0 errors, 0 warnings");
    expect(fences()).toBe(true);
  });

  it("does not ask without a device, without a third vote, or after --no-watchdog", async () => {
    expect((await run({ ...THREE, yes: false }, [])).out).not.toContain("watchdog");
    expect((await withDevice({ ...FLAGS, yes: false, force: true }, [])).out).toContain("add a witness");
    expect(await withDevice({ ...THREE, yes: false, watchdog: false }, [])).toMatchObject({
      code: 0,
      questions: [],
    });
  });

  it("only gives a hint without a terminal, and writes the same file as without a device", async () => {
    await run(THREE);
    const usual = readFileSync(join(haDir, "systole.yaml"), "utf8");
    expect((await withDevice(THREE)).out).toContain("as --watchdog does");
    expect(readFileSync(join(haDir, "systole.yaml"), "utf8")).toBe(usual);
  });

  it("refuses --watchdog for two nodes, and follows it for three, also on a machine without one", async () => {
    expect(await withDevice({ ...FLAGS, watchdog: true })).toMatchObject({
      code: 1,
      err: expect.stringContaining("needs a third vote"),
    });
    expect(existsSync(join(haDir, "systole.yaml"))).toBe(false);
    expect((await run({ ...THREE, watchdog: true })).out).toContain("modprobe softdog");
    expect(fences()).toBe(true);
  });
});
