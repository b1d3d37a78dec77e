// The kernel removes addresses whose lease has ended, and keeps their owner's mark. Needs root.
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { release } from "node:os";
import type { AddressSpec } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { LinuxNetwork } from "./linux-network.js";
import { OWNER_TAG } from "./ip-address.js";
import { canMakeHosts, eventually, hostsOfSuite, silent, VIP, VIP6 } from "./testing/two-hosts.js";

const LEASE_MS = 1000;
/** The delay of the kernel, which plugins/agent-ipaddr/README.md gives, and that of a busy machine. */
const LATE_MS = 3000;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe.skipIf(!canMakeHosts)("leases", () => {
  const hosts = hostsOfSuite();
  let network: LinuxNetwork;

  beforeEach(async () => {
    network = new LinuxNetwork(silent);
    await network.start(AbortSignal.timeout(5000));
  });
  afterEach(async () => {
    await network.addresses.remove(VIP);
    await network.addresses.remove(VIP6);
    await network.stop();
  });

  const find = async ({ address }: AddressSpec) =>
    (await network.addresses.list()).find((one) => one.address === address);

  it.each([VIP, VIP6])(
    "$address is removed when its lease ends without renewal, and not before",
    async (vip) => {
      const addedMs = performance.now();
      expect(await network.addresses.add({ ...vip, lifetimeMs: LEASE_MS })).toBe("added");
      expect((await find(vip))?.lifetimeMs).toBeLessThanOrEqual(LEASE_MS);
      while ((await find(vip)) !== undefined && performance.now() - addedMs < LEASE_MS + LATE_MS)
        await pause(20);
      const goneAfterMs = performance.now() - addedMs;
      expect(goneAfterMs).toBeGreaterThan(LEASE_MS - 100);
      expect(goneAfterMs).toBeLessThan(LEASE_MS + LATE_MS);
    },
  );

  it("an address stays while it is renewed, and so does a connection over it", async () => {
    const leased = { ...VIP, lifetimeMs: 2000 };
    await network.addresses.add(leased);
    const server = createServer((socket) => socket.pipe(socket));
    hosts.onRight(() => server.listen(0));
    const { port } = server.address() as AddressInfo;
    const client: Socket = connect({ host: "10.77.0.2", port, localAddress: VIP.address });
    try {
      await once(client, "connect");
      for (let renewal = 0; renewal < 6; renewal += 1) {
        expect(await network.addresses.add(leased)).toBe("present");
        client.write(`${renewal}`);
        const [heard] = (await once(client, "data")) as [Buffer];
        expect(String(heard)).toBe(`${renewal}`);
        await pause(600);
      }
    } finally {
      client.destroy();
      server.close();
    }
  });

  it("adding an address again gives it a lease, but never removes one", async () => {
    await network.addresses.add(VIP);
    expect(await find(VIP)).not.toHaveProperty("lifetimeMs");
    expect(await network.addresses.add({ ...VIP, lifetimeMs: 60_000 })).toBe("present");
    expect((await find(VIP))?.lifetimeMs).toBeGreaterThan(50_000);
    expect(await network.addresses.add(VIP)).toBe("present");
    expect((await find(VIP))?.lifetimeMs).toBeGreaterThan(50_000);
  });

  it("the route of an IPv6 network stays when the address is removed", async () => {
    await network.addresses.add({ ...VIP6, lifetimeMs: LEASE_MS });
    await eventually("it is gone", () => !hosts.ip("-6 address show dev eth0").includes("fd77::100"));
    const route = hosts.ip("-6 route show fd77::/64 dev eth0");
    expect(route).toContain("proto kernel");
    expect(route).not.toContain("expires");
  });

  it("restored addresses of the same subnet keep their lease and owner", async () => {
    const first = { address: "10.88.0.1", prefixLength: 24, interface: "eth1" };
    const leased = { ...first, address: "10.88.0.2" };
    const foreign = { ...first, address: "10.88.0.3" };
    await network.addresses.add(first);
    await network.addresses.add({ ...leased, lifetimeMs: 60_000 });
    hosts.ip("address add 10.88.0.3/24 dev eth1");
    const before = [await find(leased), await find(foreign)].map((one) => one?.owner);
    await network.addresses.remove(first);
    expect((await find(leased))?.lifetimeMs).toBeGreaterThan(50_000);
    expect(await find(foreign)).not.toHaveProperty("lifetimeMs");
    expect([await find(leased), await find(foreign)].map((one) => one?.owner)).toEqual(before);
    await network.addresses.remove(leased);
    await network.addresses.remove(foreign);
  });

  it.each([500, 1500, 0, -1000, Number.NaN])("a lifetime of %d ms is refused", async (lifetimeMs) => {
    await expect(network.addresses.add({ ...VIP, lifetimeMs })).rejects.toMatchObject({
      code: "ADDRESS_FAILED",
      message: expect.stringMatching(/multiple of 1000 ms/u),
    });
    expect(await find(VIP)).toBeUndefined();
  });

  it.runIf(kernelHasTags())("added addresses are marked as Systole's", async () => {
    for (const vip of [VIP, VIP6]) {
      await network.addresses.add(vip);
      expect((await find(vip))?.owner).toBe("systole");
    }
    hosts.ip("address add 10.77.0.101/24 dev eth0");
    expect(await find({ ...VIP, address: "10.77.0.101" })).not.toHaveProperty("owner");
    hosts.ip("address del 10.77.0.101/24 dev eth0");
    expect(OWNER_TAG).toBeGreaterThan(3);
  });
});

function kernelHasTags(): boolean {
  const [major = 0, minor = 0] = release().split(".").map(Number);
  return major > 5 || (major === 5 && minor >= 18);
}
