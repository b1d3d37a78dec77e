// The spare really serves: with the newest files that have passed their test, and on the ports that its services have.
import { expect, it } from "vitest";
import { CONF, joined } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { untilProblems } from "./operating.js";
import { ADDRESS } from "./simulated-daemons.js";
import { fileOf, set, start } from "./operator.js";
import { daemons } from "./in-test.js";

const [SITE, CRL] = ["/etc/nginx/site.conf", "/etc/nginx/crl.pem"];
const loaded = (one: Machine) => one.read("/run/nginx.loaded");
const problems = async (one: Machine) => JSON.stringify((await one.status()).alerts ?? []);

async function serving(count = 2) {
  const site = await joined(count);
  site.alpha.write(SITE, "has served");
  await site.alpha.must("restart nginx");
  await site.cluster.pass(15_000);
  return site;
}

it("takes over with a change that the service has never loaded, and keeps it after a crash", async () => {
  const { cluster, alpha, bravo, allHave } = await serving();
  alpha.write(SITE, "newest");
  await allHave("newest", SITE);
  alpha.cutPower();
  await cluster.pass(20_000);
  bravo.write(CRL, "revoked");
  bravo.process("nginx")?.signal("SIGKILL");
  await cluster.pass(20_000);
  expect(loaded(bravo)).toMatch(/revoked.*newest/s);
});

it.each(["fault=refuses", "fault=ends", "fault=silent", "port=8080"])(
  "puts no older file back after %s, until a person restores one",
  async (fault) => {
    const { cluster, alpha, bravo, allHave } = await serving();
    const { versions } = JSON.parse(await alpha.must("sync web --versions --json"));
    alpha.write(SITE, fault);
    await allHave(fault, SITE);
    alpha.cutPower();
    await cluster.pass(120_000);
    expect(bravo.read(SITE)).toBe(fault);
    await start(alpha);
    await cluster.pass(20_000);
    await alpha.must(`sync web --restore ${versions.at(-1).number}`);
    await allHave("has served", SITE);
    await alpha.must("cleanup");
    await cluster.until(() => [alpha, bravo].some((one) => loaded(one)?.includes("has served")), 60_000);
  },
);

it.each([
  ["broken", "unknown directive"],
  ["fault=nowhere", "nginx would listen nowhere"],
  ["loopback", "nginx would listen only on 127.0.0.1:80"],
])("does not copy the change %s, and says at once what a failover would serve", async (text, why) => {
  const { cluster, alpha, bravo } = await serving();
  await alpha.must("restart-daemon");
  await cluster.pass(5000);
  alpha.write(SITE, text);
  await cluster.pass(4000);
  for (const one of [alpha, bravo]) {
    const { code, out } = await one.systole("status --check");
    expect([code, out.replaceAll(/\s+/g, " ")]).toEqual([
      190,
      expect.stringContaining(
        `a failover would serve the earlier files, without the changes of ${SITE}: ${why}`,
      ),
    ]);
  }
  alpha.cutPower();
  await cluster.pass(15_000);
  expect(loaded(bravo)).toContain("has served");
});

it("copies files with which nginx listens only on the loopback address when a person chooses them", async () => {
  const { cluster, alpha, bravo, allHave } = await serving();
  alpha.write(SITE, "loopback");
  await alpha.must("sync web --from alpha");
  alpha.write(CRL, "revoked");
  await allHave("revoked", CRL);
  expect(bravo.read(SITE)).toBe("loopback");
  await untilProblems(cluster, []);
});

it.each(["move web bravo", "node standby alpha", "stop"])(
  "`%s` first copies what is pending",
  async (line) => {
    const { cluster, alpha, bravo } = await serving();
    alpha.write(SITE, "newest");
    const moved = alpha.must(line);
    await cluster.until(() => bravo.card.answers(ADDRESS));
    expect(loaded(bravo)).toContain("newest");
    await moved;
  },
);

it.each(["move web bravo", "node standby alpha"])(
  "`%s` warns of a change that the next node will lack",
  async (line) => {
    const { alpha, bravo } = await serving();
    alpha.write(SITE, "broken");
    expect(await bravo.systole(line)).toMatchObject({
      code: 0,
      err: expect.stringMatching(/warning: files of web are not copied.*site\.conf/s),
    });
  },
);

it("does not copy a change that closes the ports right after a move", async () => {
  const { cluster, alpha, bravo } = await serving();
  await alpha.must("move web bravo");
  bravo.write(SITE, "loopback");
  await cluster.pass(10_000);
  expect(alpha.read(SITE)).toBe("has served");
});

it("a node that returns gets the newest files before its group fails back", async () => {
  const { cluster, alpha, bravo } = await serving();
  await set(alpha, {
    groups: { web: { ...fileOf(alpha).groups.web, prefer: ["alpha"], failback: "auto" } },
  }).must("apply");
  alpha.cutPower();
  await cluster.pass(15_000);
  bravo.write(SITE, "newest");
  await cluster.pass(10_000);
  const started = start(alpha);
  await cluster.until(() => loaded(alpha) !== undefined, 60_000);
  expect(loaded(alpha)).toContain("newest");
  await started;
});

it("does not copy a reinstalled file, or an edit that has stopped the service", async () => {
  const { cluster, alpha, bravo } = await serving();
  const stamp = () => new Date(cluster.world.wallMs).toLocaleString("sv");
  const began = stamp();
  alpha.write(SITE, "of the package");
  alpha.write(
    "/var/log/dpkg.log",
    `${began} install nginx:all <none> 1\n${stamp()} status installed nginx:all 1\n`,
  );
  await cluster.pass(10_000);
  expect(await problems(alpha)).toContain(`a package has reinstalled ${SITE}`);
  alpha.write(SITE, "fault=refuses");
  alpha.process("nginx")?.signal("SIGKILL");
  await cluster.pass(20_000);
  expect([cluster.servers(), bravo.read(SITE)]).toEqual([["bravo"], "has served"]);
});

/** Adds the service `shop` on port 90 behind nginx. */
async function withShop() {
  const cluster = await daemons(2);
  for (const one of cluster.machines) one.installService("shop", 90);
  await cluster.alpha.must("add --service systemd:shop --yes");
  await cluster.pass(30_000);
  return { cluster, alpha: cluster.alpha, bravo: cluster.bravo };
}

it.each(["nginx", "shop"])("blames only %s when its port has closed", async (name) => {
  const { cluster, alpha } = await withShop();
  alpha.process(name)?.signal("SIGUSR1");
  await cluster.pass(30_000);
  expect(cluster.events("resource.failed").map(({ fields }) => fields.resource)).toEqual([
    expect.stringContaining(name),
  ]);
});

it("has a problem at once, and then a failure, if one of two services has no socket after a restart", async () => {
  const { cluster, alpha } = await withShop();
  alpha.write("/etc/shop/shop.conf", "fault=silent");
  await alpha.must("restart systemd:shop");
  await untilProblems(cluster, ["group-listens-otherwise"]);
  await cluster.pass(620_000);
  expect(cluster.events("resource.failed")).toMatchObject([{ fields: { resource: "systemd:shop" } }]);
});

it.each([
  ["nginx", SITE, "port=8080"],
  ["systemd:shop", "/etc/shop/shop.conf", "port=9090"],
  ["systemd:shop", "/etc/shop/shop.conf", "loopback"],
])(
  "takes the ports that %s has after a restart with %s: %s, also after a failover",
  async (name, path, text) => {
    const { cluster, alpha, bravo } = await withShop();
    alpha.write(path, text);
    await alpha.must(`restart ${name}`);
    await cluster.pass(20_000);
    expect(await problems(alpha)).toBe("[]");
    alpha.cutPower();
    await cluster.pass(200_000);
    expect([cluster.events("resource.failed"), bravo.read(path)]).toEqual([[], text]);
    expect(await problems(bravo)).not.toContain("group-");
  },
);

it.each([
  ["hangs", false],
  ["is overloaded", true],
])("a service that %s while clients wait stays: %s", async (_, stays) => {
  const { cluster, alpha } = await serving();
  const nginx = alpha.process("nginx");
  const group = alpha.read(`/proc/${nginx?.pid}/cgroup`)?.trim().slice(3);
  alpha.edit("/proc/net/tcp", (text) => text.replace("0A 0:0", "0A 0:5"));
  for (let second = 0; second < 50; second += 1) {
    alpha.write(`/sys/fs/cgroup${group}/cpu.stat`, `usage_usec ${stays ? second : 1}`);
    await cluster.pass(1000);
  }
  expect(nginx?.isAlive).toBe(stays);
});

it("restarts a unit whose container has died behind a rule of the firewall", async () => {
  const cluster = await daemons(1);
  const { alpha } = cluster;
  alpha.installService("container", 90);
  alpha.installService("shop", 0);
  alpha.write("/etc/shop/shop.conf", "fault=silent");
  alpha.installProgram(
    "/usr/sbin/iptables-save",
    async (process) => (
      await process.sleep(1),
      process.launch.out("-A DOCKER -p tcp --dport 90 -j DNAT --to-destination 172.17.0.2:80"),
      0
    ),
  );
  await alpha.world.until(alpha.systemd.start("container.service"));
  await alpha.must("add --address 192.0.2.29 --service systemd:shop --yes");
  await cluster.pass(60_000);
  alpha.process("container")?.signal("SIGKILL");
  await cluster.pass(25_000);
  expect(cluster.events("resource.failed")).toMatchObject([
    { fields: { reason: expect.stringContaining("does not answer on 90/tcp") } },
  ]);
});

it("restarts a service whose port has closed, also without a peer and with a new daemon", async () => {
  const { cluster, alpha, bravo } = await serving();
  alpha.cutPower();
  await cluster.pass(20_000);
  const deaf = bravo.process("nginx");
  deaf?.signal("SIGUSR1");
  await bravo.must("cleanup");
  await bravo.must("restart-daemon");
  await cluster.pass(30_000);
  expect([deaf?.isAlive, bravo.process("nginx")?.isAlive]).toEqual([false, true]);
});

it("leaves a service alone that starts slowly, is in maintenance, or has other ports", async () => {
  const { cluster, alpha, all } = await serving();
  for (const one of all) one.installService("shop", 90);
  await alpha.must("add --address 192.0.2.29 --service systemd:shop --yes");
  await alpha.must("move shop alpha");
  await cluster.pass(10_000);
  alpha.write("/etc/shop/shop.conf", "fault=slow");
  alpha.write(SITE, "port=8080");
  for (const line of ["restart shop", "restart nginx"]) await alpha.must(line);
  const running = [alpha.process("shop"), alpha.process("nginx")];
  await cluster.pass(220_000);
  await untilProblems(cluster, []);
  await alpha.must("maintenance on");
  alpha.process("nginx")?.signal("SIGUSR1");
  await cluster.pass(60_000);
  expect(running.map((one) => one?.isAlive)).toEqual([true, true]);
});

it("reports a replaced edit of the spare until it is made again, and keeps it meanwhile", async () => {
  const { cluster, alpha, bravo, allHave } = await serving();
  bravo.write(SITE, "on the spare");
  for (let count = 0; count < 12; count += 1) {
    alpha.write(CONF, `${count}`);
    await allHave(`${count}`, CONF);
  }
  await untilProblems(cluster, ["edits-replaced"]);
  expect(await problems(alpha)).toContain(`on bravo were replaced. The sync has overwritten ${SITE}`);
  await bravo.must(/sync web --restore \d+/.exec(await alpha.must("doctor --json").catch(String))?.[0] ?? "");
  await allHave("on the spare", SITE);
  await untilProblems(cluster, []);
});

it("holds back only a file with the node's own address, and one that keeps changing", async () => {
  const { cluster, alpha, bravo, allHave } = await serving();
  const listen = (one: Machine) => `listen ${fileOf(one).nodes[one.name].address}:81;`;
  alpha.write(SITE, `\n${listen(alpha)}`);
  alpha.write(CONF, "copied");
  for (let count = 0; count < 50; count += 1)
    await cluster.pass((alpha.write("/etc/nginx/counter", `${count}`), 500));
  expect([bravo.read(CONF), bravo.read(SITE)]).toEqual(["copied", "has served"]);
  await allHave("49", "/etc/nginx/counter");
  expect(await problems(alpha)).toMatch(/line 2 of .*site\.conf.*per-node/);
  await set(alpha, { sync: { web: { ...fileOf(alpha).sync.web, "per-node": [SITE] } } }).must("apply");
  await cluster.until(() => bravo.read(SITE) === `\n${listen(bravo)}`);
  await alpha.must("move web bravo");
  await cluster.pass(3000);
  bravo.write(SITE, `${listen(bravo)} more`);
  await cluster.until(() => alpha.read(SITE) === `${listen(alpha)} more`);
  await alpha.must("diff web");
  await untilProblems(cluster, []);
});
