// Clusters with placement get a new shared key, sealed frames and a witness, by one command each, while a client sends requests.
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import type { Attempt } from "./answer-log.js";
import { interrupt, LabWitness, resultOf } from "./cluster-commands.js";
import { CLIENT, nginxConf } from "./cluster-files.js";
import { describeInLab } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";
import { waitFor } from "./wait.js";

const ADDRESSES = { alpha: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" };
type Name = keyof typeof ADDRESSES;
const WEB = "10.10.180.20";
const FILE = "/etc/ha.d/systole.yaml";
const KEY = "/etc/ha.d/cluster.key";
const DONE = { code: 0, ok: true, changed: true };
const UNCHANGED = { code: 0, ok: true, changed: false };
const REFUSED = { code: 1, ok: false, changed: false };

const fileOf = (names: readonly Name[], rest: string): string => `# The shop.
cluster: shop
preset: vm
policy: placement
nodes:
${names.map((name) => `  ${name}: { address: ${ADDRESSES[name]} }`).join("\n")}
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } } # shared
groups:
  web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha] }
${rest}`;

let lab: PlacementLab<Name>;
let witness: LabWitness;
let attempts: readonly Attempt[];

/** Each test of the cluster ends without a lost request. */
function useCluster(names: readonly Name[], text: string): void {
  beforeAll(async () => {
    const files = [
      { path: FILE, text },
      { path: KEY, text: "a-key-of-this-test\n", mode: 0o600 },
      { path: "/etc/nginx/nginx.conf", text: nginxConf('return 200 "this is $hostname!";') },
    ];
    const nodes = Object.fromEntries(names.map((name) => [name, ADDRESSES[name]])) as typeof ADDRESSES;
    lab = await PlacementLab.open({ nodes, files, held: [WEB] });
    witness = await LabWitness.start(lab.client, CLIENT, 3);
    await Promise.all(names.map((name) => lab.node(name).start()));
    await lab.settled("web alpha", names);
    attempts = lab.askAlways(WEB, 2000, 20);
    await waitFor("the client to send requests", () => attempts.length > 10, { timeoutMs: 30_000 });
  });
  afterEach(() => {
    expect(attempts.filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });
  afterAll(async () => {
    await lab.close();
    witness.remove();
  });
}

const on = (name: Name, ...args: readonly string[]) => resultOf(lab.node(name), args);
const addWitness = (name: Name) => resultOf(lab.node(name), ["witness", "add", witness.url], witness.key);
const has = (name: Name, words: string) => () => lab.node(name).read(FILE).includes(words);

/** Waits longer than `lab.systole`: these commands check the configuration in subprocesses, which is slow on a busy machine. */
async function succeed(name: Name, command: string): Promise<void> {
  expect(await lab.run(name, command)).toMatchObject({ code: 0 });
}

describeInLab("three nodes with a majority", () => {
  const ALL = ["alpha", "bravo", "charlie"] as const;
  const BEFORE = fileOf(ALL, "plugins: [{ use: quorum-majority }]\nquorum: [majority]\n");
  useCluster(ALL, BEFORE);

  /** Applies the file of bravo with another stickiness, and finds every node content with its own file afterwards. */
  async function applyStickiness(value: number): Promise<void> {
    const text = lab
      .node("bravo")
      .read(FILE)
      .replace(/\[alpha\].*/, `[alpha], stickiness: ${value} }`);
    lab.node("bravo").write([{ path: FILE, text }]);
    await succeed("bravo", "apply");
    await expectNothingToApply();
    for (const name of ALL) expect(lab.node(name).read(FILE)).toContain(`stickiness: ${value}`);
  }

  async function expectNothingToApply(): Promise<void> {
    for (const name of ALL) expect(await lab.run(name, "plan")).toMatchObject({ code: 0 });
  }

  it("change nothing while a node is down", async () => {
    await lab.node("charlie").stop();
    for (const result of [
      await on("alpha", "keys", "seal"),
      await on("alpha", "keys", "rotate"),
      await addWitness("alpha"),
    ]) {
      expect(result).toMatchObject(REFUSED);
      expect(result.reason).toBe("nothing was changed: no answer from charlie: its daemon is stopped");
    }
    expect([lab.node("alpha").read(FILE), lab.node("alpha").has("/etc/ha.d/keys")]).toEqual([BEFORE, false]);
    await lab.node("charlie").start();
    await lab.settled("web alpha", ALL);
  });

  it("get a new key in their key file, and keep their systole.yaml", async () => {
    expect(await on("bravo", "keys", "rotate")).toMatchObject(DONE);
    const key = lab.node("alpha").read(KEY);
    expect(key).toMatch(/^[0-9a-f]{64}\n$/);
    for (const name of ALL)
      expect([lab.node(name).read(KEY), lab.node(name).read(FILE)]).toEqual([key, BEFORE]);
  });

  it("finish a rotation that was interrupted", async () => {
    expect((await interrupt(lab.node("bravo"), ["keys", "rotate"], has("alpha", "sign: 2"))).ok).toBe(false);
    await succeed("charlie", "restart-daemon");
    expect(await on("alpha", "keys", "rotate")).toMatchObject(DONE);
    for (const name of ALL) {
      expect(lab.node(name).read(KEY)).toBe(lab.node("alpha").read(KEY));
      expect([has(name, "rotating")(), lab.node(name).has(`${KEY}.rotating-2`)]).toEqual([false, false]);
    }
    await applyStickiness(10);
  });

  it("are sealed after an interruption, and stay so with an older text in the cluster record", async () => {
    expect((await interrupt(lab.node("alpha"), ["keys", "seal"], has("bravo", "receive-only"))).ok).toBe(
      false,
    );
    expect(await on("charlie", "keys", "seal")).toMatchObject(DONE);
    await expectNothingToApply();
    await succeed("bravo", "reload");
    await succeed("alpha", "restart-daemon");
    await lab.node("charlie").stop();
    await lab.node("charlie").start();
    await lab.settled("web alpha", ALL);
    await applyStickiness(20);
    expect(await on("alpha", "keys", "seal")).toMatchObject(UNCHANGED);
    for (const name of ALL)
      expect(lab.node(name).read(FILE)).toMatch(/^# The shop[^]*# shared[^]*mode: enforce/);
  });

  it("rotate the keys of all nodes at once", async () => {
    const keys = () =>
      ALL.map((name) => lab.node("alpha").read(`/etc/ha.d/keys/${name}.pub`).split("\n").slice(1, -1));
    const before = keys().flat();
    expect(await on("bravo", "keys", "rotate", "--all")).toMatchObject(DONE);
    await expect.poll(() => keys().flat().length).toBe(3);
    expect(
      keys()
        .flat()
        .filter((key) => before.includes(key)),
    ).toEqual([]);
  });

  it("get a witness after an interruption, and keep it through `apply`", async () => {
    const args = ["witness", "add", witness.url];
    expect((await interrupt(lab.node("alpha"), args, has("bravo", "witness"), witness.key)).ok).toBe(false);
    await expect.poll(() => lab.node("bravo").read("/var/log/daemon.log")).toContain("witness.reached");
    await lab.settled("web alpha", ALL);
    expect(await addWitness("charlie")).toMatchObject(DONE);
    await expectNothingToApply();
    await applyStickiness(30);
    expect(await addWitness("alpha")).toMatchObject(UNCHANGED);
  });
});

describeInLab("two nodes without a quorum", () => {
  const BOTH = ["alpha", "bravo"] as const;
  const BEFORE = fileOf(BOTH, "");
  useCluster(BOTH, BEFORE);

  it("are as before if the second daemon cannot be replaced", async () => {
    const result = addWitness("bravo");
    await expect.poll(has("bravo", "witness"), { interval: 5 }).toBe(true);
    const edited = BEFORE.replace("[alpha]", "[bravo]");
    lab.node("alpha").write([{ path: FILE, text: edited }]);
    expect(await result).toMatchObject(REFUSED);
    expect((await result).reason).toMatch(
      /^the daemon of alpha cannot be replaced: .*; the edit was undone$/,
    );
    expect(BOTH.map((name) => lab.node(name).read(FILE))).toEqual([edited, BEFORE]);
    expect(BOTH.filter((name) => lab.node(name).has("/etc/ha.d/witness.key"))).toEqual([]);
    expect(await lab.run("bravo", "plan")).toMatchObject({ code: 0 });
  });

  it("refuse a witness while a file has changes that were not applied", async () => {
    expect((await addWitness("bravo")).reason).toContain(
      "nothing was changed: alpha: its files have changes",
    );
    lab.node("alpha").write([{ path: FILE, text: BEFORE }]);
  });

  it("get a witness, although that changes what they do without a quorum", async () => {
    expect(await addWitness("alpha")).toMatchObject(DONE);
    for (const name of BOTH) expect(lab.node(name).read(FILE).startsWith(BEFORE)).toBe(true);
    await lab.node("bravo").killHard();
    await expect
      .poll(() => lab.node("alpha").read("/var/log/daemon.log"))
      .toMatch(/witness\.granted[^]*to=dead/);
  });
});
