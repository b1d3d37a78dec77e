// What the settings of a cluster make of a node that is lost or cut off. test/src/sim has the engine's rules.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { HEARTBEAT_PAIR, joined, sharedKey, withFiles } from "./clusters.js";
import { daemons } from "./in-test.js";
import { applyKeys, FENCED_BY_HAND } from "./operating.js";
import { isolate, start, stop, when } from "./operator.js";
import { ask } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

const HA_CF = "/etc/ha.d/ha.cf";
const SEVERAL_DEADTIMES_MS = 20_000;

it("with auto_failback off a group stays while its home node returns, is killed and returns again", async () => {
  const haCf = HEARTBEAT_PAIR[HA_CF].replace("auto_failback on", "auto_failback off");
  const { cluster, alpha, bravo, settled, servedBy } = await withFiles(2, {
    ...HEARTBEAT_PAIR,
    [HA_CF]: haCf,
  });
  await stop(alpha);
  await settled(/ bravo$/, [bravo]);
  const endClient = expectNoLoss(cluster, "bravo");
  for (const act of [() => start(alpha), () => alpha.daemon?.signal("SIGKILL"), () => start(alpha)]) {
    await act();
    await cluster.pass(3000); // Three deadtimes.
    expect(cluster.servers()).toEqual(["bravo"]);
  }
  endClient();
  await stop(bravo);
  await servedBy("alpha");
  await start(bravo);
  await alpha.must("standby");
  bravo.card.plug(false);
  await servedBy("alpha");
});

it("with lastManStanding a lost node no longer counts, and one of the other two may serve alone", async () => {
  const majority =
    "{ use: quorum-majority, with: { lastManStanding: true, windowMs: 1000, tieBreaker: lowest } }";
  const files = sharedKey(3, `plugins: [${majority}]\nquorum: [majority]\nisolation: release`);
  const { cluster, alpha, bravo, charlie, settled, servedBy } = await withFiles(3, files);
  const rules = () => Promise.all([alpha, bravo].map(async (one) => (await one.status()).isolation?.rule));
  await cluster.pass(SEVERAL_DEADTIMES_MS);
  const mend = isolate(alpha);
  await when(bravo, () =>
    cluster.events("group.claimed").some(({ fields }) => fields["cause"] === "node-lost"),
  );
  expect([alpha.card.answers(ADDRESS), await rules()]).toEqual([false, ["denied", "in-part"]]);
  mend();
  await settled("web alpha");
  expectNoLoss(cluster, "alpha");
  charlie.daemon?.signal("SIGKILL");
  await cluster.pass(SEVERAL_DEADTIMES_MS);
  isolate(bravo);
  await cluster.pass(SEVERAL_DEADTIMES_MS);
  expect(await rules()).toEqual(["granted", "denied"]);
  await servedBy("alpha");
});

it("with fence-meatware the takeover waits until a person has confirmed that the node is off", async () => {
  const { cluster, alpha, bravo, servedBy } = await withFiles(2, sharedKey(2, FENCED_BY_HAND));
  alpha.cutPower();
  await cluster.until(() => cluster.events("fence.person-asked").length > 0);
  expect(await ask(bravo, "fence status")).toMatchObject({ code: 0, questions: ["alpha"] });
  await cluster.pass(SEVERAL_DEADTIMES_MS);
  expect(bravo.card.has(ADDRESS)).toBe(false);
  await bravo.must("fence confirm alpha --yes");
  await servedBy("bravo");
  expect((await ask(bravo, "fence history")).records).toContainEqual(
    expect.objectContaining({ node: "alpha", ok: true, by: "operator" }),
  );
});

it("after a cut the node that serves is the first to fence, also if it is not the home node", async () => {
  const { cluster, alpha, settled } = await withFiles(2, sharedKey(2, FENCED_BY_HAND));
  await alpha.must("standby");
  await settled("web bravo");
  expectNoLoss(cluster, "bravo");
  isolate(alpha);
  await cluster.until(() => cluster.events("fence.person-asked").length > 0);
  await cluster.pass(1000);
  expect(cluster.events("fence.person-asked")).toMatchObject([{ machine: "bravo" }]);
});

it("a node with another key starts nothing, says why, and takes over when the frames have ended", async () => {
  const { cluster, alpha, bravo, servedBy } = await joined(2);
  await stop(bravo);
  await bravo.must("keys new --replace");
  await start(bravo);
  const why = async () => JSON.stringify((await bravo.status()).groups);
  await cluster.until(async () => (await why()).includes("alpha sends packets that this node cannot open"));
  expect(cluster.events("node.unreadable").map(({ machine }) => machine)).toContain("bravo");
  expect(bravo.card.has(ADDRESS)).toBe(false);
  alpha.cutPower();
  await servedBy("bravo");
});

it("a setting that both sides of a cut have changed is a conflict, until an operator chooses", async () => {
  const { cluster, alpha, bravo, all, healthy } = await joined(2);
  const mend = isolate(alpha);
  await cluster.pass(SEVERAL_DEADTIMES_MS);
  for (const one of all) await one.must(`attributes set fact of-${one.name}`);
  mend();
  await cluster.until(async () => (await bravo.must("status --json")).includes("record-conflict"));
  const loser = (await ask(bravo, "attributes")).cluster.fact === "of-alpha" ? "bravo" : "alpha";
  expect(await bravo.must("record")).toContain(`other, by ${loser}: "of-${loser}"`);
  await bravo.must(["record", "choose", "cluster-attribute fact", loser]);
  expect((await ask(alpha, "attributes")).cluster).toEqual({ fact: `of-${loser}` });
  await healthy();
});

it.each([
  ["on", ["bravo"]],
  ["off", []],
])("with `early-takeover: %s`, %j serves 2 s after the loss of the serving machine", async (key, servers) => {
  const cluster = await daemons(3);
  await applyKeys(cluster.alpha, `addresses: { early-takeover: ${key} }`);
  await cluster.pass(30_000);
  cluster.alpha.cutPower();
  await cluster.pass(2000);
  expect(cluster.servers()).toEqual(servers);
});

it.each([
  ["on", true],
  ["off", false],
])("with `early-takeover: %s`, a node without quorum keeps a silent address: %s", async (key, keeps) => {
  const cluster = await daemons(3);
  await applyKeys(cluster.alpha, `addresses: { early-takeover: ${key} }`);
  await cluster.pass(30_000);
  isolate(cluster.alpha);
  await cluster.until(() => cluster.servers().includes("bravo"));
  await cluster.pass(5000);
  expect(cluster.alpha.card.silent.has(ADDRESS)).toBe(keeps);
});
