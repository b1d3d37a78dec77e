// `systole init`, `invite`, `join`, `node replace` and `node delete`, in front of a client.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { CONF, INIT, KEY, machines, STATE } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { installScript } from "./machine/scripts.js";
import { filesBelow } from "./machine/service.js";
import { copy, refit, isolate, join, nodesOn, replace, start, textOf, when } from "./operator.js";
import { ask, DONE, failed, refused, saying, UNCHANGED } from "./results.js";
import { ADDRESS, joinLine, YAML } from "./simulated-daemons.js";

const JOIN = "join 192.0.2.9";
const stateOf = async (one: Machine) => ({
  files: filesBelow(one.files, "/etc/ha.d").filter((path) => !/\.(former|agreed)$/.test(path)),
  folders: one.files.list("/etc/ha.d").filter((name) => !name.includes(".")),
  text: textOf(one).replaceAll(/\s+/g, ""),
  nodes: one.daemon && (await nodesOn(one)),
});

/** The founder, mike, has not the lowest name, and bravo has another interface. */
async function founded(...guests: readonly string[]) {
  const site = await machines(0);
  const mike = site.cluster.install("mike", "192.0.2.9");
  refit(site.bravo, { device: "ens18" });
  mike.write(CONF, "the site;\n");
  const { token } = await ask(mike, INIT);
  const endRequests = expectNoLoss(site.cluster);
  site.all.push(mike, ...guests.map((name) => site.cluster.machine(name)));
  for (const one of site.all.slice(1)) await join(one, mike);
  const invited = async (by = "invite") => `${JOIN} ${(await ask(mike, by)).token}`;
  return { ...site, mike, token, line: `${JOIN} ${token}`, invited, endRequests };
}

it("writes nothing for a service that the machine lacks, undoes one that does not start, and founds once", async () => {
  const { alpha } = await machines(1);
  installScript(alpha, "shop", ["start"]);
  const before = await stateOf(alpha);
  expect(await ask(alpha, INIT.replace("nginx", "ngnix"))).toMatchObject({ code: 6 });
  expect(await ask(alpha, INIT.replace("nginx", "shop"))).toMatchObject(refused("no licence"));
  expect(await stateOf(alpha)).toEqual(before);
  for (const result of [DONE, UNCHANGED]) expect(await ask(alpha, INIT)).toMatchObject(result);
});

it("stays as it was after joins that fail, and then takes the machine with the same token, once", async () => {
  const { cluster, mike, bravo, charlie, token, line, healthy } = await founded();
  const before = [await stateOf(mike), await stateOf(bravo)];
  expect(await ask(bravo, `${JOIN} ${"0123456789abcdef".repeat(2)}`)).toMatchObject(
    refused("does not know this token"),
  );
  bravo.write(CONF, "broken;\n");
  expect(await ask(bravo, line)).toMatchObject(failed("broken", 6));
  bravo.write(CONF, "listen 80;\n");
  const open = cluster.lan.drop((_from, to, port) => to === "bravo" && port === "udp/694");
  expect(await ask(bravo, line)).toMatchObject(failed("UDP port 694"));
  open();
  expect([await stateOf(mike), await stateOf(bravo)]).toEqual(before);
  expect(cluster.events("resource.started").map(({ machine }) => machine)).not.toContain("bravo");

  void bravo.systole(line);
  await when(mike, () => textOf(mike).includes("bravo"));
  bravo.process("join")?.signal("SIGKILL");
  await cluster.until(async () => expect(await stateOf(mike)).toEqual(before[0]));

  expect(await ask(bravo, line)).toMatchObject({ ...DONE, reason: saying("both may serve") });
  expect(bravo.read(CONF)).toBe("the site;\n");
  expect(await ask(bravo, line)).toMatchObject(UNCHANGED);
  expect((await ask(bravo, `${line} --node mike`)).reason).toContain("has the files of bravo");
  expect(await ask(charlie, line)).toMatchObject(failed("used"));
  for (const one of [mike, bravo]) {
    expect(textOf(one)).toMatch(/interface: eth0.*eth0: ens18/s);
    expect(filesBelow(one.files, STATE).filter((path) => textOf(one, path).includes(token))).toEqual([]);
  }
  expect(JSON.stringify(cluster.log.filter(({ name }) => !name.startsWith("command")))).not.toContain(token);
  await healthy([mike, bravo]);
});

it("can drill two nodes, and lets either serve alone, but not one without a link", async () => {
  const { cluster, mike, bravo, settled, healthy, endRequests } = await founded("bravo");
  await healthy();
  endRequests();
  await bravo.must("drill");
  expect((await ask(bravo, "simulate --power-off mike")).acts[0].groups).toMatchObject([
    { servedBy: ["bravo"] },
  ]);
  mike.card.plug(false);
  await cluster.until(() => bravo.card.has(ADDRESS) && !mike.card.answers(ADDRESS));
  mike.card.plug(true);
  await settled("web bravo");
  await healthy();
});

it("withdraws a join that is interrupted, or whose inviting daemon is killed", async () => {
  const { cluster, mike, bravo, charlie, invited } = await founded("bravo");
  await mike.must("move web bravo");
  const states = () => Promise.all([bravo, mike, charlie].map(stateOf));
  const before = await states();
  const interrupted = ask(charlie, await invited());
  await when(mike, () => mike.read("/etc/ha.d/keys/charlie.pub"));
  charlie.process("join")?.signal("SIGINT");
  expect(await interrupted).toMatchObject({ code: 1, reason: "interrupted" });
  await cluster.until(async () => expect(await states()).toEqual(before));
  const orphaned = ask(charlie, await invited());
  await when(mike, () => textOf(mike).includes("charlie"));
  mike.daemon?.signal("SIGKILL");
  expect(await orphaned).toMatchObject({ code: 124, mayStillHappen: true });
  await start(mike);
  await cluster.until(async () => expect(await stateOf(bravo)).toEqual(before[0]), 90_000);
  await charlie.must(await invited());
});

it.each([
  [[], 8000, DONE],
  [["bravo"], 8000, DONE],
  [[], 200_000, { code: 124 }],
  [["bravo"], 200_000, { code: 124 }],
])(
  "keeps a join if the inviting node beside %j loses its power as it completes it, for %i ms",
  async (guests, forMs, outcome) => {
    const { cluster, mike, charlie, invited, healthy, endRequests } = await founded(...guests);
    endRequests();
    let hasBegun = false;
    mike.disk.onFlush = () => {
      const isPending = mike.files.exists(`${STATE}/joining`);
      hasBegun ||= isPending;
      if (!hasBegun || isPending) return;
      mike.disk.onFlush = undefined;
      // The disk has the end of the join, and the machine never hears of it.
      mike.card.plug(false);
      cluster.world.after(200, () => mike.cutPower());
    };
    const joining = ask(charlie, await invited());
    await when(mike, () => !mike.card.hasPower);
    await cluster.pass(forMs);
    mike.card.plug(true);
    await start(mike);
    expect(await joining).toMatchObject(outcome);
    await healthy([mike, ...guests.map((name) => cluster.machine(name)), charlie]);
    expect(await ask(charlie, JOIN)).toMatchObject(UNCHANGED);
  },
);

it("takes two machines at once with the operator's tokens, and then closes its port", async () => {
  const { mike, bravo, charlie, delta, healthy } = await founded("bravo");
  const tokens = ["4e9c01d7b2a86f35".repeat(2), "9b27f04c6ad1e583".repeat(2)];
  await mike.must("invite --revoke");
  const joins = [charlie, delta].map((one, at) => one.must(`${JOIN} --wait 1m`, `\uFEFF${tokens[at]}\r\n`));
  expect(await mike.must("invite --token-file -", tokens.join("\n"))).not.toContain(tokens[0]);
  await Promise.all(joins);
  expect(mike.card.eventNames().join()).not.toContain("tcp/694");
  await healthy([mike, bravo, charlie, delta]);
});

it("deletes a node with its key and its requests, and lets its machine replace a dead one", async () => {
  const { cluster, mike, bravo, charlie, delta, invited, healthy, settled, servedBy, endRequests } =
    await founded("bravo", "charlie", "delta");
  await mike.must("ban web delta");
  replace(charlie, /$/, "defaults: { failure-timeout: 7m }\n");
  expect(await ask(bravo, "node delete delta")).toMatchObject(DONE);
  // A file with an edit that was not applied keeps the edit, and does not bring the node back.
  expect(await ask(charlie, "apply")).toMatchObject(failed("has changed nodes.delta"));
  charlie.write(YAML, `${textOf(mike)}defaults: { failure-timeout: 7m }\n`);
  expect(await charlie.must("apply")).not.toContain("delta");
  await cluster.until(() => textOf(mike).includes("failure-timeout: 7m"));
  expect(await ask(delta, INIT)).toMatchObject(failed("deleted"));
  expect(await ask(bravo, "node delete delta")).toMatchObject(UNCHANGED);
  for (const line of ["node delete detla", "node replace charlie"])
    expect((await ask(mike, line)).code).toBe(1);
  for (const one of [mike, bravo, charlie]) expect(one.read("/etc/ha.d/keys/delta.pub")).toBeUndefined();
  expect(await charlie.must("status")).not.toContain("delta");
  expect(delta.files.exists(`${STATE}/newcomer`)).toBe(true);

  charlie.cutPower();
  await cluster.until(() => mike.must("node replace charlie"));
  expect(await mike.must("invite")).toContain("while charlie is offline");
  expect(await ask(delta, `${await invited("node replace charlie")} --node charlie`)).toMatchObject(DONE);
  await healthy([mike, bravo, delta]);
  expect(textOf(bravo)).toContain("charlie: { address: 192.0.2.4 }");
  await mike.must("move web charlie");
  await servedBy("delta");
  endRequests();
  const mend = isolate(delta);
  await cluster.until(() => /^(mike|bravo)$/.test(cluster.servers().join()) && !delta.card.answers(ADDRESS));
  mend();
  await settled(/web (mike|bravo)/, [mike, bravo, delta]);
});

it("takes a machine with its old files again that was replaced, or deleted while it was cut off", async () => {
  const { cluster, mike, bravo, invited, healthy } = await founded("bravo", "charlie");
  await bravo.must("stop");
  const { token } = await ask(mike, "node replace bravo");
  expect(await ask(bravo, JOIN, token)).toMatchObject(DONE);
  await healthy();
  bravo.card.plug(false);
  await mike.must("node delete bravo");
  bravo.card.plug(true);
  await cluster.until(() => bravo.daemon === undefined);
  await mike.must("invite --revoke");
  expect(await ask(bravo, `${JOIN} ${token}`)).toMatchObject(failed("no open invitation"));
  expect(await ask(bravo, await invited())).toMatchObject(DONE);
  await healthy();
});

it("shrinks to one node, and a removed machine that starts again never serves", async () => {
  const { cluster, mike, bravo, invited } = await founded("bravo", "charlie");
  for (const line of ["move web charlie", "node delete charlie", "node delete bravo"]) await mike.must(line);
  await start(bravo);
  await cluster.pass(60_000);
  expect([(await bravo.status()).nodes[0]?.state, bravo.card.has(ADDRESS)]).toEqual(["up", false]);
  expect(await ask(bravo, await invited())).toMatchObject(DONE);
});

it("seals two nodes with copied files and the home rule, takes a third, and then has a majority", async () => {
  const { cluster, bravo, charlie, delta, settled, servedBy } = await machines(0);
  await delta.must(`${INIT} --node bravo`);
  copy(delta, bravo, YAML, KEY);
  await start(delta, bravo);
  await settled("web delta", [delta, bravo]);
  const endRequests = expectNoLoss(cluster, "delta");
  expect(await ask(bravo, "invite")).toMatchObject(failed("systole keys seal"));
  await bravo.must("keys seal");
  const line = joinLine(await bravo.must("invite"));
  // Before the third node, whose join may end at any moment.
  expect(textOf(delta)).toContain("quorum: [ majority ]");
  expect(await ask(charlie, line)).toMatchObject({
    ...DONE,
    reason: saying("With 3 nodes any one can fail"),
  });
  await settled("web delta", [delta, bravo, charlie]);
  endRequests();
  isolate(delta);
  await servedBy("bravo");
});
