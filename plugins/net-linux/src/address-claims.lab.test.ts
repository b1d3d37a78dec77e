// Claims of other hosts are received on a real interface. Needs root.
import type { AddressClaim } from "@systole/sdk";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { LinuxNetwork } from "./linux-network.js";
import { canMakeHosts, eventually, hostsOfSuite, silent, VIP, VIP6 } from "./testing/two-hosts.js";

describe.skipIf(!canMakeHosts)("claims of other hosts", () => {
  const hosts = hostsOfSuite();
  let network: LinuxNetwork;
  let remote: LinuxNetwork;
  let foreignMac: string;
  let heard: AddressClaim[];

  beforeAll(() => {
    const [peer] = JSON.parse(hosts.ip(`-n ${hosts.right} -json link show peer0`)) as { address: string }[];
    foreignMac = peer?.address ?? "";
  });
  beforeEach(() => {
    network = new LinuxNetwork(silent);
    remote = new LinuxNetwork(silent);
    heard = [];
  });
  afterEach(async () => {
    await network.addresses.remove(VIP);
    await network.addresses.remove(VIP6);
    await network.stop();
    await remote.stop();
  });

  const listen = (vip: typeof VIP): (() => void) =>
    network.addresses.watchClaims(vip, (claim) => heard.push(claim));
  const claimOf = (vip: typeof VIP): AddressClaim => ({
    address: vip.address,
    interface: "eth0",
    mac: foreignMac,
  });
  /** `act` opens its sockets on `right`, so it must do that synchronously. */
  const announceOnRight = (address: string): Promise<void> =>
    hosts.onRight(() => remote.addresses.announce({ address, interface: "peer0" }, { repeat: 1 }));

  it.each([VIP, VIP6])(
    "reports a host that already has $address, because watching sends a probe",
    async (vip) => {
      hosts.ip(`-n ${hosts.right} address add ${vip.address}/${vip.prefixLength} dev peer0`);
      await eventually(
        "it can be used",
        () => !hosts.ip(`-n ${hosts.right} address show tentative`).includes(vip.address),
      );
      listen(vip);
      await eventually("the answer", () => heard.length > 0);
      expect(heard[0]).toEqual(claimOf(vip));
      hosts.ip(`-n ${hosts.right} address del ${vip.address}/${vip.prefixLength} dev peer0`);
    },
  );

  it("reports an announcement, but not those of other addresses or of this host", async () => {
    await network.addresses.add(VIP);
    const end = listen(VIP);
    await network.addresses.announce(VIP);
    await announceOnRight("10.77.0.55");
    await announceOnRight(VIP.address);
    await eventually("the claim", () => heard.length > 0);
    expect(heard).toEqual([claimOf(VIP)]);
    end();
    await announceOnRight(VIP.address);
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(heard).toHaveLength(1);
  });

  it.each([VIP, VIP6])("reports a probe for $address", async (vip) => {
    await network.addresses.add(vip);
    listen(vip);
    // This host's own probe must be over, or the other one would give up before it asks.
    await new Promise((resolve) => setTimeout(resolve, 50));
    // A host does duplicate address detection before it uses an IPv6 address. For IPv4 a program sends the probe.
    if (vip === VIP6) hosts.ip(`-n ${hosts.right} address add ${vip.address}/64 dev peer0`);
    else hosts.runOnRight(`arping -D -q -c 1 -w 1 -I peer0 ${vip.address}`, "whatever it finds");
    await eventually("the claim", () => heard.length > 0);
    expect(heard[0]).toEqual(claimOf(vip));
    if (vip === VIP6) hosts.ip(`-n ${hosts.right} address del ${vip.address}/64 dev peer0`);
  });

  it("reports nothing on a loopback interface, and refuses an interface that does not exist", () => {
    network.addresses.watchClaims({ address: "127.0.0.9", interface: "lo" }, () => undefined)();
    expect(() => listen({ ...VIP, interface: "eth9" })).toThrow(
      expect.objectContaining({ code: "INTERFACE_NOT_FOUND" }),
    );
  });
});
