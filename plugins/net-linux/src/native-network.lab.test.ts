// Floods of events, renewals of leases, and UDP and ICMP sockets, on real interfaces. Needs root.
import { execFileSync } from "node:child_process";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import type { Logger } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { LinuxNetwork } from "./linux-network.js";
import { canMakeHosts, eventually, hostsOfSuite, silent, VIP } from "./testing/two-hosts.js";

describe.skipIf(!canMakeHosts)("the Network port in hard cases", () => {
  const hosts = hostsOfSuite();
  let network: LinuxNetwork;

  beforeEach(() => {
    network = new LinuxNetwork(silent);
  });
  afterEach(() => network.stop());

  it("reports all changes even if the kernel has dropped events", async () => {
    const warnings: string[] = [];
    const log: Logger = { ...silent, warn: (event) => warnings.push(event) };
    const flooded = new LinuxNetwork(log);
    const state = new Map<string, string>();
    const end = flooded.links.watch((event) => {
      if (event.kind === "address") state.set(event.held.address, event.change);
    });
    try {
      // All changes happen in one turn of the event loop, so that no event is read meanwhile.
      const change = (verb: string): string => `address ${verb} ${VIP.address}/24 dev eth0\n`;
      const input = (change("add") + change("del")).repeat(4000) + change("add");
      execFileSync("ip", ["-n", hosts.left, "-batch", "-"], { input });
      await eventually("the last state is known", () => state.get(VIP.address) === "added");
      expect(warnings).toContain("network.events-lost");
      await network.addresses.remove(VIP);
      await eventually("and it goes on", () => state.get(VIP.address) === "removed");
    } finally {
      end();
      await flooded.stop();
    }
  });

  it("renews the leases of addresses that are there, and adds none that is gone", async () => {
    const specs = ["10.77.0.101", "10.77.0.102", "fd77::101", "fd77::102"].map((address) => ({
      ...VIP,
      address,
      lifetimeMs: 5000,
    }));
    await Promise.all(specs.map((one) => network.addresses.add(one)));
    for (const address of ["10.77.0.102", "fd77::102"]) hosts.ip(`address del ${address}/24 dev eth0`);
    const longer = specs.map((one) => ({ ...one, lifetimeMs: 100_000 }));
    expect(await network.addresses.renew?.(longer)).toEqual([longer[1], longer[3]]);
    const leased = (await network.addresses.list()).filter(({ lifetimeMs = 0 }) => lifetimeMs > 5000);
    expect(leased.map(({ address }) => address)).toEqual(["10.77.0.101", "fd77::101"]);
    await Promise.all(specs.map((one) => network.addresses.remove(one)));
  });

  it("renews the same addresses again and again, but for one that has gone meanwhile", async () => {
    const specs = ["10.77.0.101", "10.77.0.102"].map((address) => ({ ...VIP, address, lifetimeMs: 100_000 }));
    const leased = async (): Promise<readonly string[]> =>
      (await network.addresses.list()).flatMap(({ address, lifetimeMs = 0 }) =>
        lifetimeMs > 5000 ? address : [],
      );
    for (let round = 0; round < 2; round += 1) {
      await Promise.all(specs.map((one) => network.addresses.add({ ...one, lifetimeMs: 5000 })));
      expect(await network.addresses.renew?.(specs)).toEqual([]);
      expect(await leased()).toEqual(["10.77.0.101", "10.77.0.102"]);
    }
    hosts.ip("address del 10.77.0.102/24 dev eth0");
    expect(await network.addresses.renew?.(specs)).toEqual([specs[1]]);
    expect(await leased()).toEqual(["10.77.0.101"]);
    await Promise.all(specs.map((one) => network.addresses.remove(one)));
  });

  it("renews hundreds of addresses without waiting for other work", async () => {
    const specs = Array.from({ length: 100 }, (_, at) => [`10.77.0.${at + 110}`, `fd77::1:${at}`])
      .flat()
      .map((address) => ({ ...VIP, address, lifetimeMs: 60_000 }));
    await Promise.all(specs.map((one) => network.addresses.add(one)));
    const otherWork = new Promise((resolve) => setImmediate(resolve, "other work"));
    expect(await Promise.race([otherWork, network.addresses.renew?.(specs)])).toEqual([]);
    await Promise.all(specs.map((one) => network.addresses.remove(one)));
  });

  it("has a snapshot that shows each change of another program at once", async () => {
    const has = async (): Promise<boolean | undefined> =>
      (await network.addresses.snapshot?.())?.some(({ address }) => address === "10.77.0.103");
    expect(await network.addresses.snapshot?.()).toBe(await network.addresses.snapshot?.());
    hosts.ip("address add 10.77.0.103/24 dev eth0");
    expect(await has()).toBe(true);
    hosts.ip("address del 10.77.0.103/24 dev eth0");
    expect(await has()).toBe(false);
  });

  it("separates two interfaces that use the same UDP port", async () => {
    const sockets: Socket[] = [];
    const wrap = async (fd: number | undefined): Promise<Socket> => {
      const socket = createSocket("udp4");
      sockets.push(socket);
      const listening = once(socket, "listening");
      socket.bind({ fd: fd ?? -1 });
      await listening;
      return socket;
    };
    const heard: string[] = [];
    const remote = new LinuxNetwork(silent);
    try {
      const zero = await wrap(network.sockets.boundUdp({ family: 4, interface: "eth0", port: 0 }));
      const { port } = zero.address();
      const one = await wrap(network.sockets.boundUdp({ family: 4, interface: "eth1", port }));
      zero.on("message", (bytes) => heard.push(`eth0 ${String(bytes)}`));
      one.on("message", (bytes) => heard.push(`eth1 ${String(bytes)}`));
      const fd = hosts.onRight(() => remote.sockets.boundUdp({ family: 4, interface: "peer0", port: 0 }));
      const sender = await wrap(fd);
      // The frame arrives on the same interface, whichever address of the host is its destination.
      sender.send("to zero", port, "10.77.0.1");
      sender.send("to one", port, "10.77.1.1");
      await eventually("both arrive", () => heard.length === 2);
      expect(heard.toSorted()).toEqual(["eth0 to one", "eth0 to zero"]);
    } finally {
      for (const socket of sockets) socket.close();
      await remote.stop();
    }
  });

  it("gives the reason if a UDP socket cannot be opened", () => {
    const open = (interfaceName: string, address: string, family: 4 | 6 = 4): unknown =>
      network.sockets.boundUdp({ family, interface: interfaceName, address, port: 0 });
    expect(() => open("eth9", "10.77.0.1")).toThrow(expect.objectContaining({ code: "INTERFACE_NOT_FOUND" }));
    const failed = expect.objectContaining({ code: "TRANSPORT_START_FAILED" });
    expect(() => open("eth0", "10.99.0.1")).toThrow(failed);
    expect(() => open("eth0", "fd77::1")).toThrow(failed);
  });

  it("delivers echo replies to a sender that is too busy to return to the event loop", async () => {
    const echo = await network.sockets.openEcho(4, AbortSignal.timeout(5000));
    const replies: number[] = [];
    echo.onReply(({ sequence }) => replies.push(sequence));
    for (let sequence = 1; sequence <= 200 && replies.length === 0; sequence += 1) {
      await echo.send("10.77.0.2", sequence, new Uint8Array(20));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
    await echo.close();
    expect(replies[0]).toBe(1);
  });

  it.each(["0\t0", "1\t0"])("receives echo replies with ping_group_range %j", async (range) => {
    hosts.ip(`netns exec ${hosts.left} sysctl -qw net.ipv4.ping_group_range=${range}`);
    const echo = await network.sockets.openEcho(4, AbortSignal.timeout(5000));
    const replied = new Promise<number>((resolve) => echo.onReply((reply) => resolve(reply.sequence)));
    await echo.send("10.77.0.2", 7, new Uint8Array(20));
    expect(await replied).toBe(7);
    await echo.close();
  });
});
