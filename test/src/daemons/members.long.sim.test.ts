// One configuration and one list of members: edits on several nodes, edits that were never applied, and deleted nodes that come back.
import { expect, it } from "vitest";
import { INIT, joined, KEY, machines, STATE } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { copy, isolate, join, nodesOn, replace, start, stop, textOf, set } from "./operator.js";
import { ask, failed, saying, UNCHANGED } from "./results.js";
import { ADDRESS, YAML, AGREED } from "./simulated-daemons.js";

const withGroup = (text: string, host: number) =>
  text.replace(/^(?=sync:)/m, `  g${host}: { resources: [192.0.2.${host}/24/eth0] }\n`);
const addGroup = (one: Machine, host: number) => (one.edit(YAML, (text) => withGroup(text, host)), one);
const groupsOn = async (one: Machine) =>
  (await one.status()).groups
    .map(({ key }) => key)
    .toSorted()
    .join();
const isRetired = (one: Machine) => one.files.exists(`${STATE}/newcomer`) && one.daemon === undefined;

it("refuses a file that lacks the change of another operator, also after a restart, and says how to go on", async () => {
  const { cluster, alpha, bravo, charlie, settled } = await joined(3);
  const before = textOf(alpha);
  alpha.write("/etc/ha.d/copy.yaml", withGroup(before, 35));
  addGroup(bravo, 33);
  await cluster.until(async () => expect(await alpha.must("status")).toContain("has edits"));
  await addGroup(alpha, 34).must("apply");
  await stop(bravo);
  await start(bravo);
  await settled();
  charlie.write(YAML, withGroup(before, 36));
  const stale = { code: 1, out: saying(/root on alpha has changed groups.g34 .*\.34.*--overwrite/s) };
  for (const [one, file] of [
    [alpha, " /etc/ha.d/copy.yaml"],
    [bravo, ""],
    [charlie, ""],
  ] as const)
    expect(await one.systole(`apply${file}`)).toMatchObject(stale);
  await addGroup(bravo, 34).must("apply");
  expect(await groupsOn(alpha)).toBe("g33,g34,web");
  await charlie.must("apply --overwrite");
  expect(await groupsOn(alpha)).toBe("g36,web");
  await charlie.must(`apply ${YAML}.former`);
  expect(await groupsOn(alpha)).toBe("g33,g34,web");
});

it("gives a node with edited nodes and quorum, and no state, no majority, and loads a file while all daemons are stopped", async () => {
  const { cluster, alpha, charlie, all, read, settled, healthy } = await joined(3);
  await stop(charlie);
  replace(charlie, /^( +alpha:| +bravo:|quorum:).*\n/gm, "").files.remove(STATE, "tree");
  const mend = isolate(charlie);
  await start(charlie);
  await cluster.pass(60_000);
  expect(await charlie.must("status")).toContain("quorum");
  expect([await nodesOn(charlie), charlie.card.has(ADDRESS)]).toEqual(["alpha,bravo,charlie", false]);
  copy(alpha, charlie, YAML);
  mend();
  await settled();
  for (const one of all) await stop(one);
  for (const one of all)
    await replace(one, "tieBreaker: lowest", "tieBreaker: [alpha]").must("apply --local");
  await start(...all);
  await healthy();
  expect(await charlie.must("config history")).toContain("quorum-majority reconfigured");
  await cluster.until(() =>
    read(AGREED).every((text) => text?.includes("[alpha]") && !text.includes("isLocal")),
  );
});

it("loads a file on a node that is cut off, and gives it to the others afterwards", async () => {
  const { cluster, alpha, charlie, healthy, allHave } = await joined(3);
  const text = textOf(set(charlie, { timings: { deadtime: "8s" } }));
  expect(await ask(charlie, "apply --local")).toMatchObject(failed("reaches all its peers"));
  const mend = isolate(charlie);
  await cluster.pass(20_000);
  await charlie.must("apply --local");
  await cluster.pass(10_000);
  mend();
  await allHave(text);
  await healthy();
  expect(await ask(alpha, "apply")).toMatchObject(UNCHANGED);
});

it("deletes a node while another is away, and both learn of it when they start", async () => {
  const { cluster, alpha, delta } = await joined(5);
  const echo = cluster.machine("echo");
  await echo.must("keys rotate");
  for (const one of [delta, echo]) await one.must("stop");
  await alpha.must("node delete echo");
  await start(delta);
  await cluster.until(async () => expect(await nodesOn(delta)).toBe("alpha,bravo,charlie,delta"));
  await cluster.until(() => textOf(delta, "/etc/ha.d/keys/revoked").includes("echo"));
  await echo.must("run");
  expect(isRetired(echo)).toBe(true);
  await alpha.must("node delete delta");
});

it.each(["joined", "copied"])("deletes a majority of %s nodes only by force", async (kind) => {
  const { cluster, alpha, bravo, charlie, all, settled, servedBy } = await (
    kind === "joined" ? joined : machines
  )(3);
  if (kind === "copied") {
    await alpha.must(`${INIT} --node alpha --node bravo --node charlie`);
    for (const one of all) copy(alpha, one, YAML, KEY);
    await start(...all);
    await settled();
  }
  const mend = isolate(alpha);
  await settled(/^/, [bravo, charlie]);
  expect(await ask(alpha, "node delete bravo charlie")).toMatchObject(failed("may still run"));
  await alpha.must("node delete bravo charlie --force");
  await cluster.until(() => alpha.card.has(ADDRESS));
  mend();
  await cluster.until(() => [bravo, charlie].every(isRetired));
  await servedBy("alpha");
  if (kind === "copied") return;
  for (const one of [bravo, charlie]) await join(one, alpha);
  await charlie.must("node delete alpha bravo");
  await servedBy("charlie");
});
