// Clusters with placement get a witness by one command, while a client sends requests.
// The files are written by hand, because a cluster of `init` has no shared key and is sealed from the start.
// @module-tag soak
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { interrupt, type LabWitness, resultOf, startWitness } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, WEB, yamlFiles, YAML_FILE, THREE, TWO } from "../lab-kit/machine-files.js";
import { waitFor } from "../lab-kit/wait.js";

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
    const reason = "nothing was changed: no answer from charlie: its daemon is stopped";
    expect(await addWitness("alpha")).toMatchObject({ ...REFUSED, reason });
    expect(lab.node("alpha").read(YAML_FILE)).toBe(BEFORE);
    await lab.node("charlie").start();
    await lab.settled("web alpha", THREE);
  });

  it("get no witness while an update has stopped", async () => {
    for (const verb of ["rotate", "seal"]) expect(await on("alpha", "keys", verb)).toMatchObject(DONE);
    const update = ["update", "--nodes", "charlie", "--reboot", "never", "--", "false"];
    expect(await on("bravo", ...update)).toMatchObject({ state: "stopped" });
    expect(await addWitness("alpha")).toMatchObject({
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
      reason: expect.stringContaining("alpha: it has unapplied changes"),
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
