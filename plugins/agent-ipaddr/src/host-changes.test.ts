// What changes of interfaces and of other addresses mean for the addresses that this node holds.
import type { HeldAddress } from "@systole/sdk";
import { expect, it } from "vitest";
import { whyUnreachable } from "./address-placement.js";
import { aheadOfOwnAddresses, judgeLink } from "./host-changes.js";
import { fakeInterface, RecordingNetwork } from "./testing/recording-network.js";

it.each([
  [{ up: false }, {}, "returned"],
  [{}, { index: 9 }, "returned"],
  [{ running: false }, { mac: "02:00:00:00:00:02" }, "reconnected"],
  [{}, { mac: "02:00:00:00:00:02" }, "readdressed"],
  [{}, { up: false }, undefined],
  [{}, { running: false, mac: "02:00:00:00:00:02" }, undefined],
  [{}, { mtu: 9000 }, undefined],
])("an interface that was %j and is %j: %s", (before, now, verdict) => {
  expect(judgeLink(fakeInterface("eth0", before), fakeInterface("eth0", now))).toBe(verdict);
});

it("finds the cluster's addresses before the machine's own in the same subnet of the same interface", () => {
  const held = (address: string, name = "eth0"): HeldAddress => {
    return { address, family: 4, prefixLength: 24, interface: name };
  };
  const all = [
    held("10.0.0.100"),
    held("10.0.1.100"),
    held("10.0.2.100"),
    held("10.0.0.1"),
    held("10.0.0.101"),
  ];
  const ahead = aheadOfOwnAddresses([...all, held("10.0.0.2"), held("10.0.1.1", "eth1")], ({ address }) =>
    /\.10\d$/.test(address),
  );
  expect(ahead).toEqual([held("10.0.0.100")]);
});

it("an interface without IPv6 is an obstacle for addresses of IPv6 only", () => {
  const network = new RecordingNetwork();
  const small = fakeInterface("eth0", { mtu: 1279 });
  expect(whyUnreachable(small, 6, network)).toContain("MTU of 1279");
  expect(whyUnreachable(fakeInterface("eth0"), 6, network)).toBeUndefined();
  Object.assign(network.links, { isIpv6Disabled: () => true });
  expect(whyUnreachable(fakeInterface("eth0"), 6, network)).toContain("disable_ipv6");
  expect(whyUnreachable(small, 4, network)).toBeUndefined();
});
