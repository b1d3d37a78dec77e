// A command is one change of one configuration, which the record has and each node matches.
import { expect, it } from "vitest";
import { eachInSoak } from "../soak.js";
import { expectNoLoss } from "./client.js";
import { joined, STATE } from "./clusters.js";
import { installScript } from "./machine/scripts.js";
import { copy, fileOf, isolate, replace, set, start, stop, textOf, when, isTrying } from "./operator.js";
import { ask, DONE, failed, UNCHANGED } from "./results.js";
import { YAML } from "./simulated-daemons.js";

type Machine = Parameters<typeof textOf>[0];
const SECOND = "192.0.2.21";
const SLOWER = { timings: { deadtime: "8s" } };
const withGroup = (one: Machine, resource = `${SECOND}/24`, name = "api") =>
  set(one, { groups: { ...fileOf(one).groups, [name]: { resources: [resource] } } });
const historyOf = async (one: Machine) => (await ask(one, "config history")).changes.length;

eachInSoak([{}, SLOWER])(
  "takes the same file with %j from all nodes at once, in any order of its keys, as one step",
  async (settings) => {
    const { cluster, alpha, charlie, all, healthy } = await joined(3);
    const [first, entries] = [fileOf(alpha), await historyOf(alpha)];
    expectNoLoss(cluster, "alpha");
    await set(alpha, { nodes: Object.fromEntries(Object.entries(first.nodes).toReversed()) }).must("plan");
    const text = textOf(withGroup(set(alpha, settings)));
    for (const result of [{ code: 0 }, UNCHANGED]) {
      for (const one of all) copy(alpha, one, YAML);
      expect(await Promise.all(all.map((one) => ask(one, "apply")))).toMatchObject([result, result, result]);
      expect(all.map((one) => textOf(one))).toEqual([text, text, text]);
    }
    expect([cluster.lan.holders(SECOND).length, await historyOf(charlie)]).toEqual([1, entries + 1]);
    await charlie.must("config rollback");
    expect(all.map(fileOf)).toEqual([first, first, first]);
    await healthy();
  },
);

it("completes a change of settings and groups whose node is lost", async () => {
  const { cluster, alpha, bravo, charlie, all, healthy } = await joined(3);
  const wanted = fileOf(withGroup(set(bravo, SLOWER)));
  void bravo.systole("apply");
  await when(alpha, () => isTrying(charlie));
  expect(await ask(alpha, "config rollback")).toMatchObject({ ok: false });
  bravo.cutPower();
  await cluster.until(() => textOf(alpha).includes(SECOND), 120_000);
  await start(bravo);
  await healthy();
  expect(all.map(fileOf)).toEqual([wanted, wanted, wanted]);
});

it("undoes the settings with the groups, also on a node that is lost with them, and leaves no history", async () => {
  const { cluster, alpha, bravo, charlie, all, healthy } = await joined(3, (one) =>
    installScript(one, "mistaken", ["start"]),
  );
  const [first, entries] = [fileOf(alpha), await historyOf(alpha)];
  const mistaken = textOf(set(replace(bravo, /(?<=resources: \[.*nginx)/, ", mistaken"), SLOWER));
  const applied = ask(bravo, "apply");
  await when(alpha, () => isTrying(charlie));
  charlie.cutPower();
  expect([await applied, bravo.read(`${YAML}.former`)]).toMatchObject([{ ok: false }, mistaken]);
  await start(charlie);
  await cluster.until(() => expect(all.map(fileOf)).toEqual([first, first, first]));
  await healthy();
  expect(await historyOf(charlie)).toBe(entries);
});

it("gives a node all that it has missed from the record alone, also a resource that has changed its group", async () => {
  const { cluster, alpha, bravo, charlie, healthy } = await joined(3);
  const { groups } = fileOf(alpha);
  await withGroup(alpha).must("apply");
  await cluster.pass(5000);
  await stop(charlie);
  await set(alpha, { groups, ...SLOWER }).must("apply");
  await alpha.must(`add --group web --address ${SECOND}`);
  for (const { files } of [alpha, bravo]) files.remove(`${STATE}/configuration-changes`);
  await start(charlie);
  await cluster.until(() => expect(fileOf(charlie)).toEqual(fileOf(alpha)));
  await healthy();
});

eachInSoak(["rollback", "installation"])(
  "keeps a node that lacks an agent in service, until the %s",
  async (end) => {
    const { cluster, alpha, bravo, charlie, healthy, servedBy } = await joined(3);
    await stop(alpha);
    for (const one of [bravo, charlie]) installScript(one, "exporter");
    await withGroup(bravo, "exporter").must("apply");
    await start(alpha);
    await cluster.until(async () => expect(await bravo.must("status")).toContain("alpha cannot use all"));
    expect(
      cluster.events("resource.stopped").filter(({ fields }) => fields["resource"] === "exporter"),
    ).toEqual([]);
    await bravo.must("move web alpha");
    await servedBy("alpha");
    const ownerOfApi = async () =>
      (await alpha.status()).groups.find(({ key, state }) => key === "api" && state === "started")?.owner;
    const [lost, left] = (await ownerOfApi()) === "bravo" ? [bravo, charlie] : [charlie, bravo];
    lost.cutPower();
    await cluster.until(async () => (await ownerOfApi()) === left.name);
    await start(lost);
    await cluster.pass(10_000);
    expectNoLoss(cluster, "alpha");
    if (end === "rollback") await alpha.must("config rollback");
    else installScript(alpha, "exporter");
    await healthy();
    expect(fileOf(alpha)).toEqual(fileOf(bravo));
  },
);

eachInSoak([2, 3])(
  "refuses an address that one of %i nodes lacks, or at which it is not reached",
  async (count) => {
    const { cluster, alpha, bravo, deaths } = await joined(count);
    expectNoLoss(cluster, "alpha");
    expect(await replace(bravo, "192.0.2.1 ", "203.0.113.1 ").systole("plan")).toMatchObject({ code: 2 });
    expect(await ask(bravo, "apply")).toMatchObject(failed("alpha: this machine does not have"));
    alpha.card.add({ address: "203.0.113.1", family: 4, prefixLength: 24, interface: "lo" });
    const receiver = cluster.lan.receiver.bind(cluster.lan);
    cluster.lan.receiver = (...args) => (args.includes("203.0.113.1") ? undefined : receiver(...args));
    expect(await ask(bravo, "apply")).toMatchObject(failed("alpha does not answer at"));
    await cluster.pass(20_000);
    expect(deaths()).toEqual([]);
  },
);

it("lets no secret file take effect before it is applied, and restores one whose change is undone", async () => {
  const { alpha, bravo, allHave } = await joined(2);
  const file = "/etc/ha.d/hook.url";
  alpha.write(file, "http://192.0.2.99/old", 0o600);
  await set(alpha, { alerts: [{ webhook: { file }, on: ["drill.failed"] }] }).must("apply");
  alpha.write(file, "http://192.0.2.99/new", 0o600);
  await alpha.must("restart-daemon");
  expect(alpha.read(`/run/systole/applied${file}`)).toBe("http://192.0.2.99/old");
  installScript(alpha, "exporter");
  expect([await ask(withGroup(alpha, "exporter"), "apply"), bravo.read(file)]).toMatchObject([
    failed("bravo"),
    "http://192.0.2.99/old",
  ]);
  expect(await alpha.systole("plan")).toMatchObject({ code: 2, out: expect.stringContaining("hook.url") });
  installScript(bravo, "exporter");
  expect([await ask(alpha, "apply"), bravo.read(file)]).toMatchObject([DONE, alpha.read(file)]);
  expect(bravo.read(`/run/systole/applied${file}`)).toBe(alpha.read(file));
  expect(await bravo.must("config diff")).toContain("hook.url");
  const good = alpha.read(file) ?? "";
  alpha.write(file, "http://192.0.2.99/undone", 0o600);
  for (const one of [alpha, bravo]) installScript(one, "mistaken", ["start"]);
  expect(await ask(set(replace(alpha, /( *- )nginx\n/, "$&$1mistaken\n"), SLOWER), "apply")).toMatchObject(
    failed("undone"),
  );
  await allHave(good, file);
  expect(alpha.read(`${file}.former`)).toContain("undone");
});

it("keeps the changes of both sides of a cut", async () => {
  const { cluster, alpha, bravo, all, healthy } = await joined(2);
  const mend = isolate(alpha);
  await cluster.pass(20_000);
  await set(bravo, SLOWER).must("apply");
  await withGroup(alpha).must("apply");
  const wanted = { ...fileOf(alpha), ...SLOWER };
  mend();
  await cluster.until(() => expect(all.map(fileOf)).toEqual([wanted, wanted]));
  await healthy();
});

it("keeps two changes of one setting as a conflict, until an operator chooses", async () => {
  const { cluster, alpha, bravo, all, healthy } = await joined(2);
  const mend = isolate(alpha);
  await cluster.pass(20_000);
  await set(bravo, SLOWER).must("apply");
  const wanted = fileOf(bravo);
  await set(alpha, { timings: { deadtime: "11s" } }).must("apply");
  mend();
  await cluster.until(async () => expect(await alpha.must("record")).toContain("Conflict in configuration"));
  await alpha.must("record choose configuration bravo");
  await cluster.until(() => expect(all.map(fileOf)).toEqual([wanted, wanted]));
  await healthy();
});

it("refuses a secret file that differs on a node, unless that node has it under `overrides`", async () => {
  const { alpha, bravo, all, healthy } = await joined(2);
  const file = "/etc/ha.d/hook.url";
  for (const one of all) one.write(file, `http://192.0.2.99/${one.name}`, 0o600);
  set(alpha, { alerts: [{ webhook: { file }, on: ["drill.failed"] }] });
  expect(await ask(alpha, "apply")).toMatchObject(failed(`bravo: it has another ${file}`));
  await set(alpha, { overrides: { bravo: { files: [file] } } }).must("apply");
  expect(bravo.read(`/run/systole/applied${file}`)).toBe("http://192.0.2.99/bravo");
  await healthy();
});

it("opens no incident while a new group needs more than a minute to start", async () => {
  const { cluster, alpha, all } = await joined(2);
  cluster.lan.servers.set("http://192.0.2.99", () => new Response());
  await set(alpha, { alerts: [{ webhook: "http://192.0.2.99/", on: ["incident"] }] }).must("apply");
  const resources = ["one", "two", "three", "four", "five"];
  for (const one of all) {
    for (const [at, name] of resources.entries()) installScript(one, name, [], 8080 + at);
    const startUnit = one.systemd.start.bind(one.systemd);
    one.systemd.start = (...args) => cluster.pass(18_000).then(() => startUnit(...args));
  }
  await set(alpha, { groups: { ...fileOf(alpha).groups, api: { resources } } }).must("apply");
  await cluster.pass(20_000);
  expect(cluster.events("incident.opened")).toEqual([]);
});

it("undoes a change on which a node fails after its check, while that node serves", async () => {
  const { cluster, alpha, bravo, healthy } = await joined(2, (one) => installScript(one, "exporter"));
  const first = fileOf(alpha);
  expectNoLoss(cluster, "alpha");
  Object.assign(alpha.daemon?.ports.installation.onDemand ?? {}, {
    "agent-lsb": () => Promise.reject(new Error("its code is gone")),
  });
  expect(await ask(withGroup(bravo, "exporter"), "apply")).toMatchObject(
    failed("undone, because alpha cannot use it"),
  );
  await healthy();
  expect([fileOf(alpha), fileOf(bravo)]).toEqual([first, first]);
});

eachInSoak([
  ["an open bracket", (text: string) => `${text}watchdog: [\n`],
  ["a wrong value", (text: string) => text.replace("8s", "soon")],
  ["an unknown key", (text: string) => `${text}deadtime: 3s\n`],
  ["a missing plugin", (text: string) => text.replace("quorum-majority", "./lamp.mjs")],
  ["no text", () => ""],
])("serves with the last settings after a loss of power, if all files have %s", async (_, edit) => {
  const { cluster, alpha, all, healthy } = await joined(3);
  await set(alpha, SLOWER).must("apply");
  const applied = textOf(alpha);
  for (const one of all) one.edit(YAML, edit);
  for (const one of all) one.cutPower();
  await Promise.all(all.map((one) => start(one)));
  await cluster.until(() => cluster.servers().length === 1);
  await cluster.pass(20_000);
  expect((await alpha.systole("status")).out).toContain("has edits that were not applied");
  expect(textOf(alpha)).toBe(edit(applied));
  for (const one of all) one.write(YAML, applied);
  await healthy();
  expect(await ask(alpha, "apply")).toMatchObject(UNCHANGED);
});
