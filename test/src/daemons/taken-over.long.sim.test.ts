// `join` and `add` take nothing away without asking, and `--everywhere` leaves a service running.
import { expect, it, describe } from "vitest";
import { CONF, joined } from "./clusters.js";
import { daemons } from "./in-test.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { refusal, untilProblems } from "./operating.js";
import { ADDRESS, joinLine } from "./simulated-daemons.js";

async function runShop(one: Machine, settings = `server-id ${one.name}`): Promise<void> {
  one.installService("shop", 90);
  one.write("/etc/shop/id.conf", settings);
  one.write("/var/lib/shop/rows", "rows");
  await one.world.until(one.systemd.start("shop.service"));
}

it("`join` asks for written files but not for those of a package, and `leave` gives them back much later", async () => {
  const cluster = await daemons(0);
  const { alpha, bravo } = cluster;
  alpha.write(CONF, "of the cluster");

  bravo.write("/etc/nginx/blog.conf", "written");
  const line = `${joinLine(await alpha.must(`init --yes --address ${ADDRESS} --service nginx`))} --yes`;
  const refused = await bravo.systole(line);
  expect(refused).toMatchObject(refusal("blog.conf on bravo would be deleted"));
  expect([refused.out.includes(CONF), bravo.read("/etc/nginx/blog.conf")]).toEqual([false, "written"]);
  await bravo.must(`${line} --replace-files`);
  await untilProblems(cluster, []);
  for (let count = 0; count < 12; count += 1) {
    alpha.write(CONF, `${count}`);
    await cluster.until(() => bravo.read(CONF) === `${count}`);
  }
  await bravo.must("leave --yes");
  expect(bravo.read("/etc/nginx/blog.conf")).toBe("written");
});

it("`add` asks for the files and the running service of another node, and serves with the data of its own", async () => {
  const { alpha, bravo, cluster } = await joined(2);
  for (const one of [alpha, bravo]) await runShop(one);
  const line = "add --address 192.0.2.29 --service systemd:shop --leave-data --yes";
  expect(await alpha.systole(`${line} --replace-files`)).toMatchObject(
    refusal("runs on bravo with data in /var/lib/shop"),
  );
  expect(await alpha.systole(`${line} --stop-services`)).toMatchObject(
    refusal("id.conf on bravo would be replaced"),
  );
  await alpha.must(`${line} --stop-services --replace-files`);
  expect([
    cluster.lan.holders("192.0.2.29").map(({ name }) => name),
    bravo.read("/etc/shop/id.conf"),
  ]).toEqual([["alpha"], "server-id alpha"]);
});

it.each(["init", "add"])(
  "`%s --everywhere` stops nothing, and moves the address to a service that answers",
  async (command) => {
    const cluster = await daemons(command === "add" ? 2 : 0);
    const { alpha, bravo, lan } = cluster;
    for (const one of [alpha, bravo]) await runShop(one);
    const running = [alpha, bravo].map((one) => one.process("shop"));
    const said = await alpha.must(
      `${command} --yes --address 192.0.2.29 --service systemd:shop --everywhere`,
    );
    if (command === "init") await bravo.must(`${joinLine(said)} --yes`);
    const group = command === "init" ? "web" : "shop";
    for (const line of [`move ${group} bravo`, `move ${group} alpha`, `clear ${group}`])
      await alpha.must(line);
    await cluster.pass(30_000);
    await untilProblems(cluster, []);
    expect([running.map((one) => one?.isAlive), bravo.read("/etc/shop/id.conf")]).toEqual([
      [true, true],
      "server-id bravo",
    ]);
    alpha.write("/etc/shop/id.conf", "fault=silent\n");
    running[0]?.signal("SIGUSR1");
    await cluster.pass(20_000);
    expect(lan.holders("192.0.2.29").map(({ name }) => name)).toEqual(["bravo"]);
    await cluster.pass(20_000);
    expect(await bravo.systole(`move ${group} alpha`)).toMatchObject(refusal("does not answer on 90/tcp"));
    await bravo.must(`remove ${group} --yes`);
    expect(bravo.process("shop")).toBeUndefined();
  },
);

it("the advice of a refused `join` leaves both servers running with their own files", async () => {
  const cluster = await daemons(0);
  const { alpha, bravo } = cluster;
  for (const one of [alpha, bravo]) await runShop(one);
  const line = joinLine(
    await alpha.must(`init --yes --address ${ADDRESS} --service systemd:shop --service nginx --leave-data`),
  );
  const running = [alpha, bravo].map((one) => one.process("shop"));
  const advice = /`systole (add [^`]*)/.exec((await bravo.systole(line)).err)?.[1];
  expect(await alpha.systole(`${advice}`)).toMatchObject(refusal("nginx of web would run on every node too"));
  await alpha.must(`${advice} --service nginx`);
  await bravo.must(line);
  await cluster.pass(30_000);
  expect([alpha, bravo].map((one) => one.read("/run/shop.loaded")?.split("listen")[0])).toEqual([
    "server-id alpha",
    "server-id bravo",
  ]);
  expect(running.map((one) => one?.isAlive)).toEqual([true, true]);
  await untilProblems(cluster, []);
});

describe.each(["init", "add"])("`%s`", (command) => {
  const line = `${command} --yes --address 192.0.2.29 --service systemd:shop --leave-data`;

  it("refuses a service with data, also with --yes, and changes nothing", async () => {
    const { alpha } = await daemons(command === "add" ? 2 : 0);
    await runShop(alpha);
    const state = () => [alpha.read("/etc/ha.d/systole.yaml"), alpha.process("shop")?.pid];
    const before = state();
    expect(await alpha.systole(line.replace(" --leave-data", ""))).toMatchObject(
      refusal("keeps data in /var/lib/shop"),
    );
    expect(state()).toEqual(before);
  });

  it.each(["", " --everywhere"])(
    "fails for a service that ends a second after its start%s",
    async (option) => {
      const { alpha } = await daemons(command === "add" ? 1 : 0);
      alpha.installService("shop", 90);
      alpha.write("/etc/shop/id.conf", "fault=ends\n");
      expect(await alpha.systole(line + option)).toMatchObject(
        refusal(option ? "ip_nonlocal_bind" : "does not stay up"),
      );
    },
  );

  it.each([
    ["loopback", "all", false],
    ["loopback", "loopback", true],
    ["all", "edited", true],
  ])(
    "takes a service that has loaded %j over, whose files say %j; it stays: %s",
    async (loaded, written, stays) => {
      const { alpha } = await daemons(command === "add" ? 1 : 0);
      await runShop(alpha, loaded);
      const running = alpha.process("shop");
      alpha.write("/etc/shop/id.conf", written);
      const { err } = await alpha.systole(line);
      expect([running?.isAlive, err.includes("listens only on")]).toEqual([stays, written === "loopback"]);
    },
  );
});

it("a spare gets a change later, if it had to leave the file out at first", async () => {
  const { alpha, bravo, cluster } = await joined(2);
  bravo.write(CONF, "SQLite format 3\0");
  alpha.write(CONF, "new");
  await cluster.pass(10_000);
  expect(bravo.read(CONF)).not.toBe("new");
  bravo.write(CONF, "old");
  await cluster.until(() => bravo.read(CONF) === "new");
});

it("`join` restarts a service with `everywhere` that cannot reload the files of the cluster", async () => {
  const cluster = await daemons(0);
  const { alpha, bravo } = cluster;
  await runShop(alpha, "reload=no");
  await runShop(bravo, "as installed");
  const before = bravo.process("shop");
  const said = await alpha.must("init --yes --address 192.0.2.29 --service systemd:shop --everywhere");
  await bravo.must(`${joinLine(said)} --yes --replace-files`);
  await cluster.pass(2000);
  expect([before?.isAlive, bravo.process("shop")?.isAlive]).toEqual([false, true]);
  await untilProblems(cluster, []);
});

it("an `--everywhere` unit keeps running behind its address while the whole network stands still", async () => {
  const cluster = await daemons(3);
  for (const one of cluster.machines) one.installService("shop", 90);
  await cluster.alpha.must("add --yes --address 192.0.2.29 --service systemd:shop --everywhere");
  await cluster.pass(10_000);
  const owner = cluster.machines.find(({ card }) => card.has("192.0.2.29"));
  const shop = owner?.process("shop");
  const mend = cluster.lan.drop(() => true);
  await cluster.pass(4000);
  mend();
  await cluster.pass(20_000);
  expect([shop?.isAlive, owner?.card.answers("192.0.2.29")]).toEqual([true, true]);
});
