// The sockets that are planned for given media and a given state of the interface.
import { describe, expect, test } from "vitest";
import type { Medium } from "./media-config.js";
import {
  broadcastAddress,
  carrierOf,
  destination,
  whyUnusable,
  readerPlans,
  writerPlan,
  type InterfaceFacts,
} from "./socket-plans.js";
import { held, link } from "./testing/loopback.js";

const eth0 = { interface: "eth0", prefixLength: 24 };
const facts: InterfaceFacts = {
  name: "eth0",
  link: link("eth0", { index: 7 }),
  addresses: [
    held("10.0.0.200", { ...eth0, label: "eth0:0" }),
    held("10.0.0.1", { ...eth0, broadcast: "10.0.0.255" }),
    held("192.168.5.1", eth0),
    held("fd00::1", { ...eth0, family: 6, prefixLength: 64 }),
    held("fe80::1", { ...eth0, family: 6, prefixLength: 64 }),
  ],
  flaps: 3,
};
const bare: InterfaceFacts = { ...facts, addresses: [] };

const ucast = (address: string): Medium => ({
  name: address,
  kind: "ucast",
  interface: "eth0",
  address,
  port: 694,
});
const bcast: Medium = { name: "b", kind: "bcast", interface: "eth0", port: 694 };
const mcast = (group: string): Medium => ({
  name: group,
  kind: "mcast",
  interface: "eth0",
  group,
  port: 694,
  ttl: 2,
  loop: false,
});

describe("sockets bound to the interface", () => {
  test("one reader, bound to all addresses, receives for all media and joins each multicast group once", () => {
    const media = [ucast("10.0.0.2"), ucast("10.0.0.3"), bcast, mcast("239.0.0.1"), mcast("239.0.0.1")];
    const plans = readerPlans(media, facts, "device");
    expect(plans).toHaveLength(1);
    expect(plans[0]).toMatchObject({ port: 694, index: 7, flaps: 3 });
    expect(plans[0]?.address).toBeUndefined();
    expect(plans[0]?.memberships).toEqual([{ group: "239.0.0.1", on: "10.0.0.1" }]);
  });

  test("a lost carrier changes the plan only of sockets that have joined multicast groups", () => {
    const later = { ...facts, flaps: 4 };
    expect(readerPlans([bcast], later, "device")).toEqual(readerPlans([bcast], facts, "device"));
    expect(readerPlans([mcast("239.0.0.1")], later, "device")).not.toEqual(
      readerPlans([mcast("239.0.0.1")], facts, "device"),
    );
  });

  test("adding or removing an alias address changes no plan", () => {
    const without = { ...facts, addresses: facts.addresses.slice(1) };
    const media = [ucast("10.0.0.2"), bcast, mcast("239.0.0.1")];
    expect(readerPlans(media, without, "device")).toEqual(readerPlans(media, facts, "device"));
    expect(destination(bcast, without)).toBe(destination(bcast, facts));
  });

  test("on an interface without an address, unicast and IPv6 multicast work; broadcast and IPv4 multicast do not", () => {
    expect(whyUnusable(ucast("10.0.0.2"), bare, "device")).toBeUndefined();
    expect(whyUnusable(mcast("ff02::1"), bare, "device")).toBeUndefined();
    expect(whyUnusable(bcast, bare, "device")).toMatch(/broadcast/);
    expect(whyUnusable(mcast("239.0.0.1"), bare, "device")).toMatch(/IPv4 address/);
    expect(readerPlans([mcast("239.0.0.1")], bare, "device")[0]?.memberships).toEqual([]);
  });

  test("the sending socket gets the configured ttl and loop, and for IPv6 the interface", () => {
    expect(writerPlan(mcast("239.0.0.1"), facts, "device")?.multicast).toEqual({ ttl: 2, loop: false });
    expect(writerPlan(mcast("ff02::1"), facts, "device")?.multicast?.via).toBe("::%eth0");
    expect(writerPlan(bcast, facts, "device")?.broadcast).toBe(true);
  });
});

describe("sockets bound to addresses", () => {
  test("there is one reader for each local address to which peers send", () => {
    const media = [ucast("10.0.0.2"), ucast("192.168.5.2"), bcast, mcast("239.0.0.1")];
    expect(readerPlans(media, facts, "address").map(({ address, shared }) => [address, shared])).toEqual([
      ["10.0.0.200", false],
      ["192.168.5.1", false],
      ["10.0.0.255", true],
      ["239.0.0.1", true],
    ]);
  });

  test("a peer with a link-local address is received on the interface's link-local address", () => {
    expect(readerPlans([ucast("fe80::2")], facts, "address")[0]?.address).toBe("fe80::1%eth0");
    expect(readerPlans([ucast("fd00::2")], facts, "address")[0]?.address).toBe("fd00::1");
  });

  test("no socket is planned on an interface without an address", () => {
    expect(whyUnusable(ucast("10.0.0.2"), bare, "address")).toMatch(/no IPv4 address/);
    expect(readerPlans([ucast("10.0.0.2")], bare, "address")).toEqual([]);
    expect(writerPlan(ucast("10.0.0.2"), bare, "address")).toBeUndefined();
  });
});

test("link-local destinations get the interface as zone; broadcasts go to the broadcast address of the first address", () => {
  expect(destination(ucast("fe80::2"), facts)).toBe("fe80::2%eth0");
  expect(destination(ucast("fd00::2"), facts)).toBe("fd00::2");
  expect(destination(mcast("ff02::77"), facts)).toBe("ff02::77%eth0");
  expect(destination(bcast, facts)).toBe("10.0.0.255");
});

test("without a configured broadcast address, the last address of the network is used", () => {
  const at = (address: string, prefixLength: number): InterfaceFacts => ({
    ...facts,
    addresses: [held(address, { interface: "eth0", prefixLength })],
  });
  expect(broadcastAddress(at("10.0.5.9", 20))).toBe("10.0.15.255");
  expect(broadcastAddress(at("223.255.255.9", 30))).toBe("223.255.255.11");
  expect(broadcastAddress(at("10.0.5.9", 32))).toBeUndefined();
});

test("an interface that is missing, down or without carrier is named as the reason", () => {
  expect(whyUnusable(bcast, { ...facts, link: undefined }, "device")).toMatch(/does not exist/);
  expect(whyUnusable(bcast, { ...facts, link: link("eth0", { up: false }) }, "device")).toMatch(/is down/);
  expect(whyUnusable(bcast, { ...facts, link: link("eth0", { running: false }) }, "device")).toMatch(
    /no carrier/,
  );
});

test.each([
  ["the interface itself", { eth0: "10.0.0.1", br0: "10.9.0.1" }, {}, "eth0"],
  ["its bridge", { br0: "10.0.0.1" }, { eth0: 3 }, "br0"],
  ["the bridge of its bond", { br0: "10.0.0.1" }, { eth0: 2, bond0: 3 }, "br0"],
  ["the VLAN that has its address", { vlan: "10.0.0.1" }, {}, "vlan"],
  ["the interface, if no other has its address", { br0: "10.9.0.1" }, {}, "eth0"],
])("heartbeats of eth0 use %s", (_, addresses, masters: Record<string, number>, expected) => {
  const links = ["eth0", "bond0", "br0", "vlan"].map((name, at) =>
    link(name, { index: at + 1, ...(name in masters && { master: masters[name] }) }),
  );
  const all = Object.entries(addresses).map(([name, address]) => held(address, { interface: name }));
  expect(carrierOf("eth0", ["10.0.0.1"], links, all)).toBe(expected);
});

test("a medium sends from the node's address, whichever comes first on the interface", () => {
  const medium = { ...ucast("10.0.0.2"), source: "192.168.5.1" } as Medium;
  expect(writerPlan(medium, facts, "device")).toMatchObject({ address: "192.168.5.1" });
});
