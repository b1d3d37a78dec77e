// Clusters with placement get a new shared key, sealed frames and a witness, by one command each, while a client sends requests.
// The files are written by hand, because a cluster of `init` has no shared key and is sealed from the start.
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { interrupt, type LabWitness, resultOf, startWitness } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, WEB, yamlFiles, YAML_FILE, THREE, TWO } from "../lab-kit/machine-files.js";
import { waitFor } from "../lab-kit/wait.js";

const KEY = "/etc/ha.d/cluster.key";
const WITNESS_KEY = "/etc/ha.d/witness.key";
const DONE = { code: 0, ok: true, changed: true };
const UNCHANGED = { code: 0, ok: true, changed: false };
const REFUSED = { code: 1, ok: false, changed: false };

const fileOf = (names: readonly string[], rest: string): string => `# The shop.
cluster: shop
preset: vm
policy: placement
${memberLines(names)} # shared
groups:
  web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha] }
${rest}`;

let lab: Lab;
let witness: LabWitness;
let attempts: readonly Attempt[];

/** Each test of the cluster ends without a lost request. */
function useCluster(names: readonly string[], text: string): void {
  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: names, files: yamlFiles(text) });
    witness = await startWitness(lab, 3);
    await lab.start();
    await lab.settled("web alpha", names);
    attempts = lab.askAlways(WEB, 2000, 20);
    await waitFor("the client to send requests", () => attempts.length > 10, { timeoutMs: 30_000 });
  });
  afterEach(() => {
    expect(
      attempts.filter(({ answeredBy }) => answeredBy !== "alpha"),
      `${lab.logs(40)}`,
    ).toEqual([]);
  });
  afterAll(() => lab.close());
}

const on = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), args);
const addWitness = (name: string) => resultOf(lab.node(name), ["witness", "add", witness.url], witness.key);
const has = (name: string, words: string) => () => lab.node(name).read(YAML_FILE).includes(words);

describeInLab("three nodes with a majority", () => {
  const BEFORE = fileOf(THREE, "plugins: [{ use: quorum-majority }]\nquorum: [majority]\n");
  useCluster(THREE, BEFORE);

  /** Applies the file of bravo with another stickiness, and finds every node content with its own file afterwards. */
  async function applyStickiness(value: number): Promise<void> {
    const text = lab
      .node("bravo")
      .read(YAML_FILE)
      .replace(/\[alpha\].*/, `[alpha], stickiness: ${value} }`);
    lab.node("bravo").write([{ path: YAML_FILE, text }]);
    await lab.systole("bravo", "apply");
    await expectNothingToApply();
    for (const name of THREE) expect(lab.node(name).read(YAML_FILE)).toContain(`stickiness: ${value}`);
  }

  async function expectNothingToApply(): Promise<void> {
    for (const name of THREE) expect(await lab.run(name, "plan")).toMatchObject({ code: 0 });
  }

  it("change nothing while a node is down", async () => {
    await lab.node("charlie").stop();
    const results = [
      await on("alpha", "keys", "seal"),
      await on("alpha", "keys", "rotate"),
      await addWitness("alpha"),
    ];
    expect(results).toMatchObject([REFUSED, REFUSED, REFUSED]);
    expect([...new Set(results.map(({ reason }) => reason))].join("\n")).toMatchInlineSnapshot(
      `"nothing was changed: no answer from charlie: its daemon is stopped"`,
    );
    expect([lab.node("alpha").read(YAML_FILE), lab.node("alpha").has("/etc/ha.d/keys")]).toEqual([
      BEFORE,
      false,
    ]);
    await lab.node("charlie").start();
    await lab.settled("web alpha", THREE);
  });

  it("get a new key in their key file, and keep their systole.yaml", async () => {
    expect(await on("bravo", "keys", "rotate")).toMatchObject(DONE);
    const key = lab.node("alpha").read(KEY);
    expect(key).toMatch(/^[0-9a-f]{64}\n$/);
    for (const name of THREE)
      expect([lab.node(name).read(KEY), lab.node(name).read(YAML_FILE)]).toEqual([key, BEFORE]);
  });

  it("finish a rotation whose command is killed, and keep its key out of the job and the logs", async () => {
    const before = lab.node("alpha").read(KEY);
    expect((await interrupt(lab.node("bravo"), ["keys", "rotate"], has("alpha", "sign: 2"))).ok).toBe(false);
    expect(await lab.systole("charlie", "update", "--follow")).toMatch(
      /^rotation of the shared key, started on bravo\n[^]*sign with key 1\n[^]*share a new key/,
    );
    const key = lab.node("alpha").read(KEY);
    expect(key).not.toBe(before);
    for (const file of ["/var/lib/systole/last-job", "/var/lib/systole/update.log", "/var/log/daemon.log"])
      expect(lab.node("bravo").read(file)).not.toContain(key.trim());
  });

  it("refuse other changes during a rotation, and finish it when its node has been lost", async () => {
    const before = lab.node("alpha").read(KEY);
    const result = on("charlie", "keys", "rotate");
    await expect.poll(has("alpha", "sign: 2"), { interval: 5 }).toBe(true);
    await lab.node("charlie").killAll();
    await result;
    await expect
      .poll(() => lab.systole("bravo", "update", "--status"))
      .toContain("alpha goes on in place of charlie");
    for (const args of [["apply"], ["node", "delete", "charlie"], ["update", "--", "true"]])
      expect(await on("bravo", ...args)).toMatchObject({
        code: 1,
        reason: expect.stringContaining(
          "a rotation of the shared key, started on charlie, is under way; `systole update --follow` shows it",
        ),
      });
    await lab.node("charlie").start();
    expect(await lab.systole("bravo", "update", "--follow")).toContain("share a new key");
    await lab.settled("web alpha", THREE);
    expect(lab.node("alpha").read(KEY)).not.toBe(before);
  });

  it("free the lock if a node stays away, and finish with the next command", async () => {
    const result = on("bravo", "keys", "rotate", "--timeout", "8");
    await expect.poll(has("alpha", "sign: 2"), { interval: 5 }).toBe(true);
    await lab.node("charlie").killAll();
    expect(await result).toMatchObject({
      code: 124,
      mayStillHappen: true,
      reason: expect.stringMatching(/charlie.*run the command again/),
    });
    await lab.node("charlie").start();
    await lab.settled("web alpha", THREE);
    expect(await on("charlie", "keys", "rotate")).toMatchObject(DONE);
  });

  it("give the lock to one of two rotations", async () => {
    const results = await Promise.all([on("alpha", "keys", "rotate"), on("bravo", "keys", "rotate")]);
    expect(results.toSorted((one, other) => Number(one.code) - Number(other.code))).toMatchObject([
      DONE,
      { ...REFUSED, reason: expect.stringContaining("is under way") },
    ]);
    for (const name of THREE) {
      expect(lab.node(name).read(KEY)).toBe(lab.node("alpha").read(KEY));
      expect([has(name, "rotating")(), lab.node(name).has(`${KEY}.rotating-2`)]).toEqual([false, false]);
    }
    await applyStickiness(10);
  });

  it("are sealed after an interruption, and stay so with an older text in the cluster record", async () => {
    expect((await interrupt(lab.node("alpha"), ["keys", "seal"], has("bravo", "receive-only"))).ok).toBe(
      false,
    );
    expect(await lab.systole("charlie", "update", "--follow")).toContain("only sealed frames now");
    await expectNothingToApply();
    await lab.systole("bravo", "reload");
    await lab.systole("alpha", "restart-daemon");
    await lab.node("charlie").stop();
    await lab.node("charlie").start();
    await lab.settled("web alpha", THREE);
    await applyStickiness(20);
    expect(await on("alpha", "keys", "seal")).toMatchObject(UNCHANGED);
    for (const name of THREE)
      expect(lab.node(name).read(YAML_FILE)).toMatch(/^# The shop[^]*# shared[^]*mode: enforce/);
  });

  it("rotate the keys of all nodes at once", async () => {
    const keys = () =>
      THREE.map((name) => lab.node("alpha").read(`/etc/ha.d/keys/${name}.pub`).split("\n").slice(1, -1));
    const before = keys().flat();
    expect(await on("bravo", "keys", "rotate", "--all")).toMatchObject(DONE);
    await expect.poll(() => keys().flat().length).toBe(3);
    expect(
      keys()
        .flat()
        .filter((key) => before.includes(key)),
    ).toEqual([]);
  });

  it("change no key and no member while an update has stopped, but take a mended file", async () => {
    const update = ["update", "--nodes", "charlie", "--reboot", "never", "--", "false"];
    expect(await on("bravo", ...update)).toMatchObject({ state: "stopped" });
    const results = [
      await on("alpha", "keys", "seal"),
      await on("alpha", "keys", "rotate"),
      await on("alpha", "keys", "rotate", "--all"),
      await on("alpha", "node", "delete", "bravo"),
      await addWitness("alpha"),
    ];
    expect(new Set(results.map(({ code, reason }) => `${code} ${reason}`))).toEqual(
      new Set([
        "1 nothing was changed: an update, started on bravo, has stopped at charlie; `systole update --status` shows it",
      ]),
    );
    expect(await on("bravo", "leave", "--yes")).toMatchObject({
      code: 1,
      reason: expect.stringContaining("has stopped at charlie"),
    });
    expect(THREE.filter((name) => lab.node(name).has(WITNESS_KEY))).toEqual([]);
    await applyStickiness(25);
    await lab.systole("alpha", "update", "--abandon");
    await lab.run("alpha", "node", "online", "charlie");
  });

  it("get a witness after an interruption, and keep it through `apply`", async () => {
    const args = ["witness", "add", witness.url];
    expect((await interrupt(lab.node("alpha"), args, has("bravo", "witness"), witness.key)).ok).toBe(false);
    expect(await lab.systole("charlie", "update", "--follow")).toContain("alpha uses the new settings");
    await lab.settled("web alpha", THREE);
    await expectNothingToApply();
    await applyStickiness(30);
    expect(await addWitness("alpha")).toMatchObject(UNCHANGED);
  });

  it("revoke a key on all other nodes, also while an update holds the lock", async () => {
    const update = ["update", "--nodes", "charlie", "--reboot", "never", "--", "false"];
    expect(await on("bravo", ...update)).toMatchObject({ state: "stopped" });
    await lab.node("charlie").stop();
    expect(await lab.systole("alpha", "keys", "revoke", "--force", "charlie")).toContain(
      "bravo has revoked it too",
    );
    for (const name of TWO)
      expect(await on(name, "keys", "status")).toMatchObject({ revoked: [{ node: "charlie" }] });
  });
});

describeInLab("two nodes without a quorum", () => {
  const BEFORE = fileOf(TWO, "");
  useCluster(TWO, BEFORE);

  it("are as before if the second daemon cannot be replaced", async () => {
    const result = addWitness("bravo");
    await expect.poll(has("bravo", "witness"), { interval: 5 }).toBe(true);
    const edited = BEFORE.replace("[alpha]", "[bravo]");
    lab.node("alpha").write([{ path: YAML_FILE, text: edited }]);
    expect(await result).toMatchObject(REFUSED);
    expect((await result).reason).toMatch(
      /^the daemon of alpha cannot be replaced: .*; the edit was undone$/,
    );
    expect(TWO.map((name) => lab.node(name).read(YAML_FILE))).toEqual([edited, BEFORE]);
    expect(TWO.filter((name) => lab.node(name).has(WITNESS_KEY))).toEqual([]);
    expect(await lab.run("bravo", "plan")).toMatchObject({ code: 0 });
  });

  it("refuse a witness while a file has changes that were not applied", async () => {
    expect(await addWitness("bravo")).toMatchObject({
      ...REFUSED,
      reason: expect.stringContaining("alpha: its files have changes"),
    });
    lab.node("alpha").write([{ path: YAML_FILE, text: BEFORE }]);
  });

  it("get a witness, although that changes what they do without a quorum, and two commands ask at once", async () => {
    const results = await Promise.all(TWO.map(addWitness));
    expect(results.toSorted((one, other) => Number(one.code) - Number(other.code))).toMatchObject([
      DONE,
      { ...REFUSED, reason: expect.stringContaining("is under way") },
    ]);
    for (const name of TWO) expect(lab.node(name).read(WITNESS_KEY)).toBe(`${witness.key}\n`);
    for (const name of TWO) expect(lab.node(name).read(YAML_FILE).startsWith(BEFORE)).toBe(true);
    await lab.node("bravo").killHard();
    await expect
      .poll(() => lab.node("alpha").read("/var/log/daemon.log"))
      .toMatch(/witness\.granted[^]*to=dead/);
  });
});
