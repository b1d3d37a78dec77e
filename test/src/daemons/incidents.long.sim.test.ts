// Which messages each kind of fault causes, and which node sends them.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import {
  applyKeys,
  failStarts,
  FENCED_BY_HAND,
  untilProblems,
  untilServedBy,
  WEB_AT_HOME,
  writtenWith,
} from "./operating.js";
import { saying } from "./results.js";
import { type SimulatedDaemons } from "./simulated-daemons.js";

/** The nodes report to a program, which takes messages without a network, as a mail server does. */
async function reporting(made: Promise<SimulatedDaemons>, groups = "") {
  const cluster = await made;
  const told: { name: string; incident: string; text: string }[] = [];
  const titles: string[] = [];
  for (const machine of cluster.machines)
    machine.installProgram("/etc/ha.d/tell", ({ launch }) => {
      const { node, name, fields } = JSON.parse(launch.env["SYSTOLE_EVENT"] ?? "");
      told.push({ ...fields, name });
      return (titles.push(`${node}: ${fields.title}`), 0);
    });
  await applyKeys(
    cluster.alpha,
    `alerts: [{ program: /etc/ha.d/tell, on: [incident] }]\ngroups: { ${WEB_AT_HOME}, ${groups} }`,
  );
  await untilProblems(cluster, []);
  const untilTold = (title: RegExp) =>
    cluster.until(() => expect(titles).toContainEqual(saying(title)), 240_000);
  return { cluster, alpha: cluster.alpha, bravo: cluster.bravo, told, titles, untilTold };
}

it("a pause with an early takeover is reported, although no node was declared dead", async () => {
  const { cluster, alpha, told, untilTold } = await reporting(daemons(3));
  alpha.card.plug(false);
  await cluster.pass(2000);
  alpha.card.plug(true);
  await untilTold(/alpha did not answer for a moment/);
  expect(told[0]?.text).toContain("so bravo has taken over");
});

it.each([
  ["two nodes with the home rule", () => writtenWith(2, "isolation: hold\npolicy: haresources")],
  ["three nodes", () => daemons(3)],
])("a pulled cable is one message, and one when it is over: %s", async (_, make) => {
  const { alpha, told, titles, untilTold } = await reporting(make());
  alpha.card.plug(false);
  await untilTold(/alpha is offline/);
  alpha.card.plug(true);
  await untilTold(/Resolved/);
  expect(titles).toEqual([
    "bravo: alpha is offline; web moved to bravo",
    "bravo: Resolved: alpha is offline",
  ]);
  expect(told[0]?.text).toMatch(/web: moved from alpha to bravo; users waited \d/);
});

it("60 groups move in one message, and another node closes it when the reporter is gone too", async () => {
  const groups = Array.from(
    { length: 59 },
    (_, n) => `g${n}: { resources: [192.0.2.${100 + n}/24], prefer: [alpha, bravo] }`,
  );
  const { alpha, bravo, told, untilTold } = await reporting(daemons(3), groups.join());
  alpha.cutPower();
  await untilTold(/^bravo: alpha is offline; 60 groups moved to bravo/);
  bravo.cutPower();
  await untilTold(/^charlie: Outage: bravo is offline.*; 60 groups are down/);
  for (const machine of [alpha, bravo]) machine.powerOn();
  await untilTold(/Resolved: alpha/);
  await untilTold(/Resolved: bravo/);
  // The outage is no update of the failover.
  const names = ["incident.opened", "incident.opened", "incident.closed", "incident.closed"];
  expect(told.map(({ name }) => name)).toEqual(names);
  expect(new Set(told.map(({ incident }) => incident)).size).toBe(2);
  for (const { text } of told) expect(text.length).toBeLessThan(2000);
});

it("planned changes are none; a crash on a node that does not report is one, also across a new daemon", async () => {
  const { cluster, alpha, bravo, titles, untilTold } = await reporting(daemons(3));
  await bravo.must("restart-daemon");
  for (const verb of ["stop", "start"]) await alpha.run(`systemctl ${verb} systole`);
  await untilServedBy(cluster, "alpha");
  await untilProblems(cluster, []);
  for (const line of ["drill --stop-service", "update --nodes alpha -- true", "move web charlie"])
    await bravo.must(line);
  cluster.charlie.process("nginx")?.signal("SIGKILL");
  await untilTold(/nginx has failed/);
  await alpha.must("restart-daemon");
  await untilTold(/Resolved/);
  expect(titles).toEqual([
    "alpha: nginx has failed on charlie; web restarted on charlie",
    "alpha: Resolved: nginx has failed on charlie",
  ]);
});

it("a service that cannot start again is moved, and the incident lasts until the cleanup", async () => {
  const { alpha, told, untilTold } = await reporting(daemons(2));
  const repair = failStarts(alpha);
  alpha.process("nginx")?.signal("SIGKILL");
  await untilTold(/web moved to bravo/);
  repair();
  await alpha.must("cleanup web");
  await untilTold(/Resolved/);
  expect(told).toMatchObject([{ text: saying(/did not start[^]*systole cleanup web/) }, {}]);
});

it("a cable that is pulled five times is one incident, with few messages", async () => {
  const { cluster, alpha, told, untilTold } = await reporting(daemons(3));
  for (let change = 0; change < 10; change += 1) {
    alpha.card.plug(!alpha.card.isUp);
    await untilServedBy(cluster, alpha.card.isUp ? "alpha" : "bravo");
  }
  await untilTold(/Resolved/);
  expect(told.at(-1)?.text).toMatch(/alpha \w+ offline\. \(\d times/);
  expect(told.length).toBeLessThanOrEqual(5);
});

it("an update that stops is one, until it is abandoned", async () => {
  const { alpha, told, untilTold } = await reporting(daemons(2));
  await alpha.systole("update -- false");
  await untilTold(/update/);
  await alpha.must("update --abandon");
  await untilTold(/Resolved/);
  expect(told).toMatchObject([{ text: saying("`systole update --continue`") }, {}]);
});

it("a fenced node is one incident", async () => {
  const { cluster, alpha, bravo, told, untilTold } = await reporting(writtenWith(2, FENCED_BY_HAND));
  alpha.cutPower();
  await cluster.until(() => bravo.must("fence confirm alpha --yes"));
  await untilTold(/web moved to bravo/);
  alpha.powerOn();
  await untilTold(/Resolved/);
  expect(told).toMatchObject([{ text: saying("counts alpha as fenced") }, {}]);
});

it("in a total partition each side speaks, and one message ends it", async () => {
  const { cluster, titles, untilTold } = await reporting(daemons(3));
  const mend = cluster.lan.drop(() => true);
  for (const { name } of cluster.machines) await untilTold(new RegExp(`^${name}: Outage`));
  mend();
  await untilTold(/Resolved/);
  expect(titles).toHaveLength(4);
});
