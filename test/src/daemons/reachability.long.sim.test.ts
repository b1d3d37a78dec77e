// Peers ask the address as a client would. Two nodes are the harder case, because the former node cannot ask while it drains.
import type { Mark } from "@systole/history/port";
import { expect, it } from "vitest";
import type { SimulatedMachine } from "./machine/machine.js";
import {
  applyKeys,
  joinedWith,
  refusal,
  startDaemon,
  untilProblems,
  untilServedBy,
  WEB_AT_HOME,
} from "./operating.js";
import { ask, saying } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

/** From its next start on, nginx listens on these ports. A warm standby is ended for that. */
function listenOn(machine: SimulatedMachine, ports: readonly number[], host?: "127.0.0.1"): void {
  if (!machine.card.has(ADDRESS)) machine.process("nginx")?.signal("SIGKILL");
  machine.programs.set("nginx", async (process) => {
    const { calls, pid } = process;
    process.own(() => calls.write("/proc/net/tcp", "sl\n"));
    for (const port of ports) {
      await process.ports.sockets.listen({ port, ...(host && { host }) }, (socket) => socket.destroy());
      const line = `0: ${host ? "0100007F" : "00000000"}:${port.toString(16)} 00000000:0000 0A 0:0 0:0 0 0 0 ${port}\n`;
      calls.write("/proc/net/tcp", line, { how: "append" });
      calls.link("symbolic", `socket:[${port}]`, `/proc/${pid}/fd/${port}`);
    }
    machine.systemd.notify(process, "READY=1");
    return new Promise(() => undefined);
  });
}

it.each([2, 3])(
  "a group of %i nodes goes back from a node on which clients do not reach it",
  async (count) => {
    const cluster = await joinedWith(count);
    const { alpha, bravo, lan } = cluster;
    const expectBack = async (): Promise<void> => {
      await untilProblems(cluster, []);
      const { record } = await alpha.status();
      expect([cluster.servers(), record?.wishes, record?.modes]).toEqual([["alpha"], [], {}]);
    };
    for (const machine of cluster.machines) listenOn(machine, [80, 81]);
    await alpha.must("restart nginx");
    await cluster.pass(30_000);

    const open = lan.drop((_from, to, port) => to !== "alpha" && port.startsWith("tcp/8"));
    expect(await ask(alpha, "update --local -- echo upgraded")).toMatchObject({
      code: 1,
      problem: saying("firewall"),
    });
    expect(alpha.read("/var/lib/systole/update.log")).not.toContain("upgraded");
    await alpha.must("update --abandon");
    await expectBack();
    open();

    listenOn(bravo, []);
    expect(await alpha.systole("move web bravo")).toMatchObject(refusal("does not listen on 80/tcp, 81/tcp"));
    await expectBack();

    // It stays on a node on which it has other ports.
    listenOn(bravo, [82]);
    await alpha.must("move web bravo");
    await alpha.must("add --group other --address 192.0.2.29");
    await cluster.pass(70_000);
    expect(bravo.card.has(ADDRESS)).toBe(true);
    await untilProblems(cluster, ["warm-unreachable"]);
    for (const line of ["move web alpha", "clear web"]) await alpha.must(line);
    await expectBack();

    // The move of another group does not disturb the way back.
    listenOn(bravo, [80], "127.0.0.1");
    const moved = alpha.systole("move web bravo");
    await cluster.until(() => bravo.card.has(ADDRESS));
    await alpha.must("move other bravo");
    expect(await moved).toMatchObject(refusal("listens only on 127.0.0.1:80"));
    await alpha.must("clear other");
    await expectBack();

    // Without a move it is not stopped, and it can be left unprobed.
    lan.drop((_from, to, port) => to === "alpha" && port.startsWith("tcp/8"));
    await untilProblems(cluster, ["group-unreachable"]);
    expect(cluster.servers()).toEqual(["alpha"]);
    await applyKeys(bravo, "reachability: { except: [web] }");
    await expectBack();
  },
);

it("the history has the time in which a firewall keeps clients from a group", async () => {
  const cluster = await joinedWith(2);
  const { alpha, bravo, lan } = cluster;
  const marks = async (): Promise<readonly Mark[]> => (await ask(bravo, "history")).marks;
  for (const machine of cluster.machines) listenOn(machine, [80]);
  await alpha.must("restart nginx");
  await cluster.pass(30_000);
  const { length } = await marks();
  const open = lan.drop((_from, to, port) => to === "alpha" && port === "tcp/80");
  await untilProblems(cluster, ["group-unreachable"]);
  // The outage comes first, although a peer reports it.
  await bravo.must("node standby");
  expect((await ask(bravo, "status")).alerts).toMatchObject([{ level: "outage" }, { name: "node-standby" }]);
  await bravo.must("node online");
  const said = `clients could not reach web, because bravo gets no connection to ${ADDRESS} on port 80: web kept running on alpha`;
  expect((await marks()).slice(length)).toMatchObject([
    { kind: "outage", text: `${said}; the outage is not over` },
  ]);

  await cluster.pass(30_000);
  open();
  await untilProblems(cluster, []);
  await cluster.pass(60_000);
  const ended = (await marks()).slice(length);
  expect(ended).toMatchObject([{ kind: "outage", text: saying(`${said}; not served for`) }]);
  expect(ended[0]?.changes[0]?.unservedMs).toBeGreaterThanOrEqual(36_000);
  expect(ended[0]?.changes[0]?.unservedMs).toBeLessThan(50_000);

  // An outage ends with its daemon, because the next one reports no end.
  const openAgain = lan.drop((_from, to, port) => to === "alpha" && port === "tcp/80");
  await untilProblems(cluster, ["group-unreachable"]);
  await cluster.pass(1000);
  openAgain();
  await alpha.must("restart-daemon");
  await cluster.pass(30_000);
  expect((await marks()).at(-1)?.text).toContain(`${said}; not served for`);
});

it("a group moves on, once to each node, when its node has stopped and peers do not reach it on the next", async () => {
  const cluster = await joinedWith(3);
  const { alpha, bravo, charlie, lan } = cluster;
  for (const machine of cluster.machines) listenOn(machine, [80]);
  await alpha.must("restart nginx");
  await cluster.pass(30_000);
  const open = lan.drop((_from, to, port) => to !== "alpha" && port === "tcp/80");
  await alpha.must("stop --yes");
  await untilServedBy(cluster, "bravo");
  await untilServedBy(cluster, "charlie");
  await cluster.pass(120_000);
  expect(cluster.servers()).toEqual(["charlie"]);
  // Only bravo can tell, whose obstacle is that the group has moved on.
  expect(JSON.parse((await charlie.systole("status --json")).out).summary.down).toEqual(["web"]);
  startDaemon(alpha);
  await untilServedBy(cluster, "alpha");
  open();
  await cluster.pass(120_000);
  expect(await charlie.systole("move web bravo")).toMatchObject(refusal("systole cleanup web"));
  await bravo.must("cleanup web");
  await untilProblems(cluster, []);
  await charlie.must("move web bravo");
});

it.each([1, 60])(
  "a blocked port is an outage within 11 s, and no longer than it lasts: %i groups",
  async (count) => {
    const cluster = await joinedWith(3);
    const { alpha, bravo, lan } = cluster;
    for (const machine of cluster.machines) listenOn(machine, [80]);
    await alpha.must("restart nginx");
    const others = Array.from(
      { length: count - 1 },
      (_, n) => `g${n}: { resources: [192.0.2.${100 + n}/24], prefer: [alpha] }`,
    );
    await applyKeys(alpha, `groups: { ${[WEB_AT_HOME, ...others].join()} }`);
    const down = async (): Promise<unknown> =>
      JSON.parse((await bravo.systole("status --json")).out).summary.down;
    // Each pause meets the probes in another phase.
    for (const pauseMs of [40_000, 11_000, 12_000]) {
      await cluster.pass(pauseMs);
      const open = lan.drop((_from, to, port) => to === "alpha" && port === "tcp/80");
      await cluster.pass(11_000);
      expect(await down()).toEqual(["web"]);
      open();
      await cluster.pass(5000);
      expect(await down()).toEqual([]);
    }
    // The other peer still has an answer.
    lan.drop((from, _to, port) => from === "bravo" && port === "tcp/80");
    await cluster.pass(20_000);
    expect(await down()).toEqual([]);
  },
);

it("doctor finds a standby node whose firewall blocks the port, unless the active node's does too", async () => {
  const cluster = await joinedWith(3);
  const { alpha, bravo, lan } = cluster;
  for (const machine of cluster.machines) listenOn(machine, [80]);
  await alpha.must("restart nginx");
  await cluster.pass(30_000);
  const findings = async (): Promise<unknown> =>
    JSON.parse((await bravo.systole("doctor --json")).out).findings;
  expect(await findings()).toEqual([]);

  const open = lan.drop((_from, to, port) => to === "charlie" && port === "tcp/80");
  expect(await findings()).toMatchObject([{ name: "port-blocked", node: "charlie", about: ["web"] }]);
  expect(await alpha.systole("doctor")).toMatchObject({ code: 190, out: saying("ufw allow 80/tcp") });
  await alpha.must("update --nodes bravo -- true");
  open();

  // The warm standby is reported once, whether or not the status has noticed it.
  const reopen = lan.drop((_from, to, port) => to === "bravo" && port === "tcp/80");
  await untilProblems(cluster, ["warm-unreachable"]);
  expect(await findings()).toMatchObject([{ name: "warm-unreachable" }]);
  reopen();

  lan.drop((_from, _to, port) => port === "tcp/80");
  expect(await findings()).not.toContainEqual(expect.objectContaining({ name: "port-blocked" }));
});
