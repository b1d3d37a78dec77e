// Commands that answer for all nodes wherever they are typed, also while a node is frozen or dead.
import { expect, it } from "vitest";
import { expectInOrder, stepOf } from "../lab-kit/explained.js";
import { longJournal, OLD_ENTRIES } from "../lab-kit/long-journal.js";
import { CONF, joined, sharedKey, STATE, withFiles } from "./clusters.js";
import { installScript } from "./machine/scripts.js";
import { set, start, stop } from "./operator.js";
import { ask, failed, saying } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

it("restarts a resource where it runs, and a follower on a third node sees it once", async () => {
  const { cluster, alpha, bravo, charlie } = await joined(3);
  const [followed, before] = [
    bravo.systole("events --follow --since 10m --json"),
    alpha.process("nginx")?.pid,
  ];
  await cluster.pass(5000);
  expect(await ask(charlie, "restart nginx")).toMatchObject({
    code: 0,
    reason: "on alpha: nginx was restarted",
  });
  expect(alpha.process("nginx")?.pid).toBeGreaterThan(Number(before));
  await cluster.pass(10_000);
  bravo.process("events")?.signal("SIGKILL");
  const steps = (await followed).out
    .trim()
    .split("\n")
    .map((line) => stepOf(JSON.parse(line)));
  expect(
    steps.filter(({ event, resource }) => event === "resource.started" && resource === "nginx"),
  ).toHaveLength(2);
  expect(steps.filter(({ on, kind }) => on === "alpha" && kind === "restart")).toMatchObject(
    ["operator.requested", "operator.done"].map((event) => ({ event, name: "nginx", from: "charlie" })),
  );
});

it("refuses to restart a service with a fault in its configuration, until that is corrected", async () => {
  const { alpha, settled, healthy } = await withFiles(3, sharedKey(3));
  alpha.write(CONF, "broken");
  expect(await ask(alpha, "restart nginx")).toMatchObject(failed("broken"));
  await settled("web alpha");
  await healthy();
  alpha.write(CONF, "");
  await alpha.must("restart nginx");
  await settled("web alpha");
});

it("shows why a resource failed on another node, and clears failures node by node", async () => {
  const { cluster, alpha, charlie, settled } = await joined(3, (one) => installScript(one, "shop"));
  const web = { resources: [`${ADDRESS}/24`, "nginx", "shop"], prefer: ["alpha", "bravo"], failback: "auto" };
  await set(alpha, { groups: { web } }).must("apply");
  installScript(alpha, "shop", ["start"]);
  expect(await ask(charlie, "restart shop")).toMatchObject(failed("on alpha: shop was stopped"));
  await settled("web bravo");
  const reason = saying("no licence");
  expectInOrder(
    await ask(charlie, "explain web"),
    { on: "alpha", event: "resource.start-failed", resource: "shop", reason },
    { on: "bravo", event: "resource.started", resource: "shop" },
  );
  expect(await ask(charlie, "cleanup --node bravo")).toMatchObject({
    code: 0,
    reason: "on bravo: the failures of web are cleared",
  });
  await cluster.pass(2000);
  expect((await charlie.status()).groups).toMatchObject([{ failures: [{ node: "alpha", reason }] }]);
  installScript(alpha, "shop");
  await charlie.must("cleanup --node ALPHA");
  await settled("web alpha");
  expect(await ask(charlie, "status --check --node bravo")).toMatchObject({ node: "bravo", stable: true });
  for (const command of ["status", "events", "doctor", "cleanup"])
    expect(await charlie.systole(`${command} --node zulu`)).toMatchObject({
      code: 1,
      err: saying("the cluster has no such node"),
    });
});

it("names a node that is frozen, then dead, and then has a wrong clock", async () => {
  const { cluster, alpha, bravo, charlie, settled } = await joined(3);
  bravo.daemon?.signal("SIGSTOP");
  expect((await ask(charlie, "status")).unanswered).toMatchObject([{ node: "bravo" }]);
  bravo.cutPower();
  await cluster.pass(10_000);
  expect((await ask(charlie, "explain web")).unanswered).toMatchObject([{ node: "bravo", code: "dead" }]);
  expect(await charlie.must("cleanup")).toContain("except bravo (unreachable)");
  bravo.skewMs = 90_000;
  await start(bravo);
  await settled("web alpha");
  const finding = { name: "clocks-differ", about: ["bravo", saying("")], text: saying(" 90 s ") };
  expect((await ask(alpha, "doctor")).findings).toContainEqual(expect.objectContaining(finding));
});

it("fetches a long journal whole with the membership swim", async () => {
  const { cluster, bravo, charlie, settled } = await withFiles(
    3,
    sharedKey(3, "membership: swim\nplugins: [{ use: membership-swim }]"),
  );
  await stop(bravo);
  bravo.files.remove(`${STATE}/journal`, "tree");
  for (const { path, text } of longJournal("bravo", cluster.world.wallMs)) bravo.write(path, text);
  await start(bravo);
  await settled();
  expect((await charlie.must("events --node bravo --json")).match(/old\.entry/g)?.length).toBe(OLD_ENTRIES);
});

it("forecasts with the membership swim that two nodes lose each other with the third", async () => {
  const rules =
    "membership: swim\npolicy: placement\nplugins: [{ use: membership-swim }, { use: quorum-majority }]\nquorum: [majority]";
  const { cluster, charlie, all } = await withFiles(3, sharedKey(3, rules));
  const risksOn = async (one: typeof charlie) => (await one.status()).forecast?.flatMap(({ risks }) => risks);
  expect(await risksOn(charlie)).toEqual([]);
  cluster.lan.cut(["alpha"], ["bravo"]);
  await cluster.pass(30_000);
  for (const one of all) expect(await risksOn(one)).toMatchObject([{ without: "charlie", cause: "quorum" }]);
  charlie.cutPower();
  await cluster.pass(30_000);
  expect(cluster.servers()).toEqual([]);
});

it("records more than fits into a datagram, and answers calls, on a path that loses one packet in 20", async () => {
  const { cluster, charlie, all, deaths } = await joined(3);
  cluster.lan.drop((_from, _to, port) => port === "udp/694" && cluster.world.random.chance(0.05));
  for (let at = 0; at < 20; at += 1) await charlie.must(`node attribute bravo note${at} ${"x".repeat(250)}`);
  expect(await charlie.must("events")).toContain("alpha");
  for (const one of all)
    expect(["stale", "duplicate"]).toEqual(
      expect.arrayContaining(Object.keys((await one.status()).counters.framesRefused)),
    );
  expect(deaths()).toEqual([]);
});
