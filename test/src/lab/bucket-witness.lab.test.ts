// A bucket of a real S3 server as the witness of two nodes that `init` and `join` have made, and of `lead`.
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { findingsOf, resultOf } from "../lab-kit/cluster-commands.js";
import { GATEWAY } from "../lab-kit/cluster-files.js";
import { cutsBetween } from "../lab-kit/faults.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { joinCluster } from "../lab-kit/init-and-join.js";
import { ENDPOINT, KEYS, type LabBucket, startBucket, TLS_ENDPOINT } from "../lab-kit/lab-bucket.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB, YAML_FILE } from "../lab-kit/machine-files.js";
import { confirmedFact, PATIENTLY, untilConsensus, writeFact } from "../lab-kit/record-commands.js";
import { pause } from "../lab-kit/wait.js";
import { SEED } from "../seeds.js";

const LONG = { timeout: 300_000 };
const VOTERS = [...TWO, `witness s3://votes/prod at ${GATEWAY}:8443`];
const SECRET = KEYS.write.split(":")[1] ?? "";
const CA = "/etc/ha.d/given-ca.pem";

/** Four candidates, whose requests and answers are delayed or lost. Prints the epochs of their runs, and the most that ran at once. */
const CANDIDATES = `
import { setTimeout as pause } from "node:timers/promises";
import { HttpClient } from "${new URL("../../../sdk/dist/functions/node.js", import.meta.url).href}";
import { lead } from "${new URL("../../../witness/dist/index.js", import.meta.url).href}";
let state = ${SEED};
const random = () => (state = (state * 48271) % 2147483647) / 2147483647;
const direct = HttpClient.prototype.fetch;
const delay = () => pause(random() < 0.05 ? random() * 3000 : 0);
HttpClient.prototype.fetch = async function (url, init) {
  await delay();
  const answer = await direct.call(this, url, { ...init, signal: null });
  await delay();
  if (random() < 0.05) throw new Error("lost");
  return answer;
};
const witness = { url: "s3://votes/jobs?endpoint=${ENDPOINT}", key: "${KEYS.write}" };
const [epochs, ended] = [[], new AbortController()];
let [running, most] = [0, 0];
async function work(signal, epoch) {
  if (epochs.push(epoch) === 40) ended.abort();
  most = Math.max(most, ++running);
  await pause(random() * 1000, undefined, { signal }).finally(() => running--);
}
await Promise.all([1, 2, 3, 4].map(async () => {
  while (!ended.signal.aborted) await lead("mailer", { witness, leaseMs: 2000, signal: ended.signal, warn() {} }, work);
}));
console.log(JSON.stringify({ epochs, most }));`;

describeInLab("a bucket as the witness", () => {
  let lab: Lab;
  let bucket: LabBucket;

  const add = (key: string, url: string, ...options: readonly string[]) =>
    resultOf(lab.node("alpha"), ["witness", "add", url, "--cluster", "shop", ...options], key);
  const addProd = (key: string) => add(key, "s3://votes/prod", "--endpoint", TLS_ENDPOINT, "--ca", CA);
  const lease = async () => JSON.parse(await bucket.request("GET", "/prod/shop.lease")) as object;
  const alertsOf = async (name: string) =>
    (JSON.parse((await lab.run(name, "status", "--json")).stdout || "{}") as { alerts?: unknown }).alerts;

  async function untilQuiet(): Promise<readonly [owner: string, other: string]> {
    await expect.poll(() => alertsOf("alpha"), PATIENTLY).toEqual([]);
    await expect.poll(lease, PATIENTLY).toMatchObject({ state: "free" });
    return lab.holdersOf(WEB)[0] === "alpha" ? ["alpha", "bravo"] : ["bravo", "alpha"];
  }

  beforeAll(async () => {
    lab = await Lab.open({ members: TWO });
    bucket = await startBucket(lab);
    lab.node("alpha").write([{ path: CA, text: readFileSync(bucket.caFile, "utf8") }]);
  }, LONG.timeout);
  afterAll(() => lab.close());

  it.each([
    ["NOBODY:secret", "s3://votes/prod", ENDPOINT, "does not know the access key ID"],
    ["NODE:wrong", "s3://votes/prod", ENDPOINT, "the secret does not belong"],
    [KEYS.read, "s3://votes/prod", ENDPOINT, "may not write votes/prod/*"],
    [KEYS.admin, "s3://none/prod", ENDPOINT, "has no bucket none"],
    [KEYS.write, "s3://votes/prod", TLS_ENDPOINT, "authority"],
    [KEYS.write, "s3://votes/prod", `http://${GATEWAY}:8999`, "ECONNREFUSED"],
  ])("is refused with %s for %s at %s", LONG, async (key, url, endpoint, cause) => {
    const before = lab.node("bravo").read(YAML_FILE);
    expect(await add(key, url, "--endpoint", endpoint)).toMatchObject({
      ok: false,
      changed: false,
      reason: expect.stringContaining(cause),
    });
    expect([lab.node("bravo").read(YAML_FILE), lab.node("bravo").has("/etc/ha.d/witness.key")]).toEqual([
      before,
      false,
    ]);
  });

  it("is refused where another cluster of this name has its record", LONG, async () => {
    await bucket.request("PUT", "/taken/shop.register", `${crypto.randomUUID()}\n{}`);
    expect((await add(KEYS.write, "s3://votes/taken", "--endpoint", ENDPOINT)).reason).toContain(
      "uses this path",
    );
  });

  it("becomes the third voter, and is not written to while all is quiet", LONG, async () => {
    expect(await addProd(`${KEYS.write.replace(":", "\r\n")}\r\n`)).toMatchObject({ code: 0, changed: true });
    await untilConsensus(lab, "bravo", VOTERS);
    await untilQuiet();
    // The witness learns of a commit after the nodes.
    await expect
      .poll(() => bucket.request("GET", "/prod/shop.register"), PATIENTLY)
      .not.toContain('"accepted"');
    const objects = () => Promise.all([lease(), bucket.request("GET", "/prod/shop.register")]);
    const before = await objects();
    expect(await addProd(KEYS.write)).toMatchObject({ code: 0, changed: false });
    expect(JSON.stringify(await findingsOf(lab.node("bravo")))).not.toMatch(/witness|bucket/);
    await pause(20_000);
    expect(await objects()).toEqual(before);
  });

  it("keeps its secret out of reports, logs and the configuration", LONG, async () => {
    await lab.node("alpha").shell("mkdir /var/log/report");
    await lab.systole("alpha", "report", "/var/log/report/all.tar.gz");
    const report = await lab.node("alpha").shell("tar -xzOf /var/log/report/all.tar.gz");
    expect(report).toContain("s3://votes/prod");
    expect([report, lab.logs(10_000), lab.node("bravo").read(YAML_FILE)].join()).not.toContain(SECRET);
  });

  it("lets one side of a cut serve, also when the lease is deleted", LONG, async () => {
    const holders = lab.watch(WEB, 100);
    await lab.inject(...cutsBetween(TWO));
    await expect.poll(lease, PATIENTLY).toMatchObject({ state: "held" });
    const { holder } = (await lease()) as { holder: string };
    await expect.poll(() => holders.now(), PATIENTLY).toEqual([holder]);
    await bucket.request("DELETE", "/prod/shop.lease");
    for (let look = 0; look < 250; look += 1, await pause(100)) expect(holders.now()).toEqual([holder]);
    expect(await lease()).toMatchObject({ state: "held", holder });
    await lab.inject({ kind: "mend" });
    await expect.poll(() => lab.holdersOf(WEB), PATIENTLY).toEqual([holder]);
  });

  it("fails over, and gives a returning node the write that its lost peer has confirmed", LONG, async () => {
    const [owner, other] = await untilQuiet();
    await lab.inject({ kind: "power-off", node: owner });
    await expect.poll(() => lab.holdersOf(WEB), PATIENTLY).toEqual([other]);
    await writeFact(lab, other, "alone");
    await lab.inject({ kind: "power-off", node: other }, { kind: "start", node: owner });
    expect(await confirmedFact(lab, owner)).toBe("alone");
    await expect.poll(() => lab.holdersOf(WEB), PATIENTLY).toEqual([owner]);
    await lab.inject({ kind: "start", node: other });
    await untilQuiet();
  });

  it("gets another key with `apply`, which refuses a wrong one", { ...LONG, tags: "soak" }, async () => {
    const apply = (key: string) =>
      lab
        .node("alpha")
        .shell(`echo '${key}' > /etc/ha.d/witness.key`)
        .then(() => lab.systole("alpha", "apply"));
    await expect(apply("NODE:wrong")).rejects.toThrow("the secret does not belong");
    expect(lab.node("bravo").read("/etc/ha.d/witness.key")).not.toContain("wrong");
    await expect
      .poll(async () => JSON.stringify(await alertsOf("alpha")), PATIENTLY)
      .toContain("the secret does not belong");
    await apply(KEYS.write);
    await untilQuiet();
  });

  it("is passed on to a node that joins", { ...LONG, tags: "soak" }, async () => {
    await joinCluster(lab, "charlie", "bravo");
    expect(lab.node("charlie").read("/etc/ha.d/witness.key")).toBe(`${KEYS.write}\n`);
    await expect.poll(() => alertsOf("charlie"), PATIENTLY).toEqual([]);
  });

  it("lets one process at a time lead, each in a higher epoch", { ...LONG, tags: "soak" }, async () => {
    const printed = await lab.client.must(
      [process.execPath, "--input-type=module"],
      CANDIDATES,
      LONG.timeout,
    );
    const { epochs, most } = JSON.parse(printed) as { epochs: number[]; most: number };
    expect(most).toBe(1);
    expect(epochs).toEqual([...new Set(epochs)].toSorted((one, other) => one - other));
  });
});
