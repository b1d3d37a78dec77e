// Changes of a cluster whose files were written by hand: its groups, its settings and its nodes.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import {
  applyKeys,
  HEARTBEAT_FILES,
  refusal,
  startDaemon,
  startedWith,
  WEB_AT_HOME,
  writtenWith,
} from "./operating.js";
import { fileOf, set } from "./operator.js";
import { ask, saying } from "./results.js";
import { YAML, AGREED } from "./simulated-daemons.js";

const withGroup = (resource: string) => `groups: { ${WEB_AT_HOME}, other: { resources: [${resource}] } }`;

it("haresources is read again on SIGHUP and on `reload`, but not by `apply` or a new daemon", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const [{ alpha }, path, { haresources }] = [cluster, "/etc/ha.d/haresources", HEARTBEAT_FILES];
  alpha.write(path, `${haresources}bravo 192.0.2.11/24\n`);
  expect(await alpha.systole("restart-daemon")).toMatchObject(refusal("systole reload"));
  expect(await alpha.systole("apply")).toMatchObject(refusal("run `systole reload` on each"));
  alpha.daemon?.signal("SIGHUP");
  await cluster.until(async () => (await alpha.status()).groups.length === 2);
  alpha.write(path, haresources);
  expect(await alpha.must("reload")).toBe("192.0.2.11/24 removed\n");
  alpha.write(path, haresources.replace("alpha", "slave"));
  expect(await alpha.systole("reload")).toMatchObject(
    refusal(/^systole reload: \S+haresources:1: node "slave" is not in ha.cf/),
  );
  expect([cluster.events("daemon.reconfigured").length, cluster.servers()]).toEqual([2, ["alpha"]]);
});

it("systole.yaml and its key are read again on SIGHUP, which restarts nothing and ignores a faulty file", async () => {
  const cluster = await writtenWith(2, "policy: haresources");
  const { alpha, bravo } = cluster;
  const nginx = alpha.process("nginx");
  const reloadWith = (path: string, text: string, event: string) => {
    const sinceMs = cluster.world.nowMs;
    alpha.write(path, text);
    alpha.daemon?.signal("SIGHUP");
    return cluster.until(() => cluster.events(event, sinceMs).length > 0);
  };
  await bravo.must("stop");
  await reloadWith("/etc/ha.d/cluster.key", "another-key\n", "daemon.keys.renewed");
  const text = alpha.files
    .text(YAML)
    .replace("groups:", "$&\n  other: { resources: [192.0.2.11/24], failback: auto }");
  await reloadWith(YAML, text, "resource.started");
  await reloadWith(YAML, text.replace("nginx", "nginxx"), "daemon.configuration.kept");
  expect([alpha.card.has("192.0.2.11"), nginx?.isAlive]).toEqual([true, true]);
});

it("apply replaces the files of peers, unless they have edits, or their node cannot use the new one", async () => {
  const cluster = await writtenWith(3);
  const { alpha, bravo, charlie } = cluster;
  const first = bravo.read(YAML);
  await expect(applyKeys(alpha, withGroup("nginy"))).rejects.toThrow(/there is no agent for "nginy"/);
  expect((await bravo.status()).record?.agreedConfiguration).toBe(false);
  await applyKeys(alpha, withGroup("192.0.2.11/24"));
  await cluster.pass(1000);
  const second = alpha.read(YAML);
  expect([bravo.read(YAML), bravo.read(`${YAML}.former`)]).toEqual([second, first]);

  await charlie.must("stop");
  bravo.edit(YAML, (text) => text.replace(".11/", ".12/"));
  const edited = bravo.read(YAML);
  for (const machine of [alpha, bravo]) machine.installService("shop", 81);
  expect(await applyKeys(alpha, withGroup("systemd:shop"))).toContain(
    "every node except charlie (unreachable) uses the new configuration: other changed",
  );
  startDaemon(charlie);
  await cluster.until(() => cluster.events("daemon.configuration.unusable").length > 0);
  expect([bravo.read(YAML), bravo.read(AGREED), charlie.read(YAML)]).toEqual([
    edited,
    expect.stringContaining(alpha.files.text(YAML)),
    second,
  ]);
  expect(cluster.events("daemon.configuration.not-applied")).toMatchObject([
    { machine: "bravo", level: "warn" },
  ]);
  expect(await bravo.status()).toHaveProperty("groups.1.resources.0.name", saying("shop"));
});

it("the first apply writes what differs between the files under `overrides`, and replaces no daemon", async () => {
  const cluster = await writtenWith(3);
  const { alpha, bravo, charlie } = cluster;
  await set(bravo, { logging: { level: 0 } }).must("restart-daemon");
  const { daemon } = bravo;
  await charlie.must("stop");
  await expect(applyKeys(alpha, withGroup("192.0.2.11/24"))).rejects.toThrow(
    /charlie: .*must ask every node/,
  );
  await startDaemon(charlie);
  await cluster.pass(5000);
  await alpha.must("apply");
  for (const one of [alpha, bravo, charlie])
    expect(fileOf(one).overrides).toEqual({ bravo: { settings: { logging: { level: 0 } } } });
  expect(bravo.daemon).toBe(daemon);
});

it("a node is added with its address, and is stopped before it is deleted", async () => {
  const cluster = await writtenWith(3);
  const { alpha, bravo, charlie } = cluster;
  expect(await alpha.systole("node delete alpha --yes")).toMatchObject(refusal("this node"));
  expect(await alpha.systole("node add delta")).toMatchObject(refusal("`systole node add delta=ADDRESS`"));
  expect(await alpha.must("node add Delta=192.0.2.9")).toContain(`copy ${YAML} and the key to the new node`);
  await cluster.until(() => expect(bravo.read(YAML)).toMatch(/delta:[\s{]+address: 192.0.2.9/));
  expect(await alpha.systole("node delete charlie --yes")).toMatchObject(refusal("unreachable (delta)"));
  expect(cluster.events("daemon.stopped")).toEqual([]);
  for (const name of ["delta", "charlie"]) await alpha.must(`node delete ${name} --yes`);
  await cluster.until(() => !charlie.daemon && !/charlie|delta/.test(bravo.files.text(YAML)));
  expect(charlie.read(YAML), "it has stopped before the change").toContain("charlie");
});

it("nodes are deleted without a majority only by force, which no message advises", async () => {
  const cluster = await daemons(3);
  await cluster.pass(5000);
  for (const machine of [cluster.bravo, cluster.charlie]) machine.cutPower();
  await cluster.pass(10_000);
  const line = "node delete bravo charlie --yes";
  expect(await ask(cluster.alpha, line)).toMatchObject({
    code: 1,
    reason: expect.not.stringMatching(/force|delete/),
  });
  await cluster.alpha.must(`${line} --force`);
});

it("a node whose file has errors starts with the key that was reloaded last", async () => {
  const cluster = await writtenWith(2);
  const { alpha, bravo } = cluster;
  await applyKeys(alpha, withGroup("192.0.2.11/24"));
  for (const one of [alpha, bravo]) one.edit(YAML, (text) => text.replace(/method: \w+/, "method: md5"));
  await Promise.all([alpha.must("keys reload"), bravo.must("keys reload")]);
  await bravo.must("stop");
  bravo.write(YAML, "[");
  await startDaemon(bravo);
  await cluster.pass(20_000);
  expect((await bravo.status()).nodes.map(({ state }) => state)).toEqual(["active", "active"]);
});
