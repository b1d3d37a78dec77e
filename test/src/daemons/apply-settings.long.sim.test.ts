// `systole apply` changes what daemons read only at their start: one edit and one command on one node, and no request is lost.
import { expect, it } from "vitest";
import { eachInSoak } from "../soak.js";
import { expectNoLoss } from "./client.js";
import { joined } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { fileOf, refit, replace, set, start, stop, textOf, when, isTrying } from "./operator.js";
import { ask, failed, saying } from "./results.js";

const HOOK = "/etc/ha.d/hook.url";
const deadtime = (value: string) => ({ timings: { deadtime: value } });
const deadtimes = (nodes: readonly Machine[]) => nodes.map((one) => fileOf(one).timings?.deadtime).join();
const secondOf = ({ card }: Machine) => card.address.replace("192.0.2", "198.51.100");

async function three() {
  const site = await joined(3, (one) =>
    refit(one, { second: { interface: one.name === "bravo" ? "ens4" : "eth1", address: secondOf(one) } }),
  );
  expectNoLoss(site.cluster);
  const atRest = async () => {
    await site.cluster.until(() => !site.all.some(isTrying));
    for (const one of site.all) {
      await site.cluster.until(async () => expect((await one.status()).alerts).toEqual([]));
      await one.must("plan");
    }
  };
  return { ...site, atRest };
}

it("gives every node another deadtime, and lets no edit take effect before it is applied", async () => {
  const { cluster, alpha, bravo, charlie, all, atRest } = await three();
  const replaced = () => cluster.events("daemon.continues").map(({ machine }) => machine);
  expect(await set(bravo, deadtime("8s")).systole("plan")).toMatchObject({
    code: 2,
    out: saying("timings.deadtime"),
  });
  expect(await bravo.must("apply --yes")).toContain("every node uses the new timings.deadtime");
  expect([deadtimes(all), replaced()]).toEqual(["8s,8s,8s", ["charlie", "bravo", "alpha"]]);
  await atRest();

  await set(charlie, deadtime("9s")).must("restart-daemon");
  await cluster.until(async () =>
    expect(await alpha.must("status --json")).toContain("configuration-not-applied"),
  );
  expect(await charlie.systole("plan")).toMatchObject({ code: 2, out: saying("from 8s to 9s") });
  await charlie.must("apply");
  expect(deadtimes(all)).toBe("9s,9s,9s");
  await atRest();

  const before = replaced().length;
  await set(alpha, { overrides: { bravo: { settings: { logging: { level: 0 } } } } }).must("apply");
  expect(replaced().slice(before)).toEqual(["bravo"]);
  await atRest();
});

it("lets a node that was off catch up, with a new secret file, and with its new content", async () => {
  const { cluster, alpha, bravo, charlie, all, allHave, atRest } = await three();
  set(alpha, { ...deadtime("9s"), alerts: [{ webhook: { file: HOOK }, on: ["drill.failed"] }] });
  for (const author of [alpha, bravo]) {
    const url = `http://192.0.2.99/${author.name}\n`;
    await stop(charlie);
    author.write(HOOK, url, 0o600);
    expect(await author.must("apply")).toContain("every node except charlie");
    expect(bravo.read(HOOK)).toBe(url);
    await start(charlie);
    await allHave(url, HOOK);
    await cluster.until(() => deadtimes(all) === "9s,9s,9s");
    await atRest();
  }
  expect(await alpha.must("config history")).toContain("hook.url changed");
});

it("keeps the edit of a secret file whose `apply` was refused, when another change comes", async () => {
  const { alpha, bravo, charlie } = await three();
  alpha.write(HOOK, "http://192.0.2.99/first\n", 0o600);
  await set(alpha, { alerts: [{ webhook: { file: HOOK }, on: ["drill.failed"] }] }).must("apply");
  for (const one of [bravo, charlie]) one.write(HOOK, `http://192.0.2.99/${one.name}\n`, 0o600);
  const text = textOf(bravo);
  set(bravo, { groups: { ...fileOf(bravo).groups, more: { resources: [charlie.card.address] } } });
  expect(await ask(bravo, "apply")).toMatchObject(failed("nothing was changed on any node"));
  bravo.write("/etc/ha.d/systole.yaml", text);
  await set(alpha, { defaults: { "failure-timeout": "7m" } }).must("apply");
  expect([bravo.read(HOOK), charlie.read(HOOK)]).toEqual([
    "http://192.0.2.99/bravo\n",
    "http://192.0.2.99/charlie\n",
  ]);
});

it("goes on when the node of the command is lost", async () => {
  const { cluster, alpha, bravo, charlie, atRest } = await three();
  void set(bravo, deadtime("7s")).systole("apply");
  await when(alpha, () => cluster.events("daemon.continues").length > 0);
  bravo.cutPower();
  await cluster.until(() => deadtimes([alpha, charlie]) === "7s,7s" && !isTrying(alpha), 120_000);
  await start(bravo);
  await atRest();
});

it("passes through timings that go with both, if the new keepalive is too long for the old deadtime", async () => {
  const { bravo, all, atRest } = await three();
  const timings = { keepalive: "4s", deadtime: "14s" };
  expect(await set(bravo, { timings }).systole("apply")).toEqual({
    code: 0,
    err: "",
    out: saying("between the old and the new"),
  });
  for (const one of all) expect(fileOf(one).timings).toEqual(timings);
  await atRest();
});

eachInSoak([
  [
    { keepalive: "200ms", deadtime: "3s" },
    { keepalive: "4s", deadtime: "14s" },
  ],
  [
    { keepalive: "4000ms", deadtime: "14000ms" },
    { keepalive: "200ms", deadtime: "3s" },
  ],
  [{ keepalive: "4000ms", deadtime: "14000ms" }, undefined],
])("goes from %j to %j, although the timings between keep a value as it is written", async (...both) => {
  const { bravo, all, atRest } = await three();
  for (const timings of both) {
    await set(bravo, { timings }).must("apply");
    for (const one of all) expect(fileOf(one).timings).toEqual(timings);
    await atRest();
  }
});

it("adds a network, gives one up only if all stay heard, and rolls back", async () => {
  const { alpha, bravo, charlie, all, atRest } = await three();
  const nodesWith = (entry: (one: Machine) => object) =>
    Object.fromEntries(all.map((one) => [one.name, entry(one)]));
  await set(bravo, deadtime("8s")).must("apply");
  const first = fileOf(alpha);
  set(alpha, { media: [{ unicast: { interface: "eth0", port: 695 } }] });
  expect(await alpha.systole("apply")).toMatchObject({
    code: 1,
    out: saying("none of the current links remains"),
  });
  set(alpha, first);
  await atRest();

  const media = [...first.media, { unicast: { interface: "eth1" } }];
  set(alpha, { media, nodes: nodesWith((one) => ({ addresses: [one.card.address, secondOf(one)] })) });
  expect(await ask(alpha, "apply")).toMatchObject(failed("bravo: it has no interface eth1"));
  await set(alpha, { overrides: { bravo: { interfaces: { eth1: "ens4" } } } }).must("apply");
  await atRest();
  const network = (await ask(charlie, "config history")).changes.find((one: object) =>
    JSON.stringify(one).includes('"path":["media"'),
  );
  expect(network).toMatchObject({ node: "alpha", user: "root" });

  const before = all.map(fileOf);
  const applied = ask(
    set(alpha, { media: first.media, groups: { ...first.groups, api: { resources: ["192.0.2.21/24"] } } }),
    "apply",
  );
  await when(alpha, () => isTrying(alpha));
  for (const { card } of [bravo, charlie]) card.plug(false);
  expect(await applied).toMatchObject(failed("undone"));
  for (const { card } of all) card.plug(true);
  expect(all.map(fileOf)).toEqual(before);
  await atRest();

  const onlySecond = { media: media.slice(1), nodes: nodesWith((one) => ({ address: secondOf(one) })) };
  await set(alpha, onlySecond).must("apply");
  for (const one of all) expect(fileOf(one)).toMatchObject(onlySecond);
  await atRest();
  await bravo.must("config rollback");
  expect(fileOf(charlie).media).toEqual(media);
  await atRest();

  await set(bravo, {
    ...deadtime("9s"),
    alerts: [{ webhook: "http://192.0.2.99/", on: ["drill.failed"] }],
  }).must("apply");
  expect(await bravo.must(`config diff ${network.id}`)).toMatch(
    /\+ nodes.charlie.addresses.*\+ media.*eth1/s,
  );
  await charlie.must(`config rollback ${network.id}`);
  expect({ ...fileOf(alpha), overrides: undefined }).toEqual(first);
  await atRest();
});

function readdress({ card }: Machine, address: string): void {
  card.remove(card.address);
  Object.assign(card, { address }).add({ address, family: 4, prefixLength: 24, interface: "eth0" });
}

eachInSoak([2, 3])("gives one of %i nodes another address, after or before its machine", async (count) => {
  const { cluster, alpha, bravo, healthy } = await joined(count);
  const [first, second] = [alpha.card.address, "192.0.2.52"];
  const alert = expect.objectContaining({ name: "address-differs", text: saying(second) });
  const reported = () =>
    cluster.until(async () => expect((await bravo.status()).alerts).toContainEqual(alert));
  await healthy();
  readdress(alpha, second);
  await reported();

  expect(await bravo.must("status")).not.toMatch(/firewall|too old/);
  await replace(bravo, `${first} `, `${second} `).must("apply");
  await healthy();
  expect(textOf(alpha)).toContain(second);
  expect(await ask(replace(bravo, second, first), "apply")).toMatchObject(failed("--force"));
  await bravo.must("apply --force");
  await reported();
  readdress(alpha, first);
  await healthy();
});
