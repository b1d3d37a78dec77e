// A cluster address leaves the routes of the machine, and its choice of source, alone.
import type { HeldAddress } from "@systole/sdk";
import { expect, it } from "vitest";
import { placeAddress } from "./address-placement.js";

const links = [{ name: "eth0", index: 2, up: true, running: true, loopback: false }];

function parsed(text: string): HeldAddress {
  const [address = "", length] = text.split("/");
  return { address, prefixLength: Number(length), family: address.includes(":") ? 6 : 4, interface: "eth0" };
}

it.each([
  ["10.0.0.9/24", "10.0.0.1/16", { prefixLength: 16, broadcast: "10.0.255.255" }],
  ["10.0.0.9/16", "10.0.0.1/24", { prefixLength: 24, broadcast: "10.0.0.255" }],
  ["10.0.0.9/32", "10.0.0.1/24", { prefixLength: 32 }],
  ["10.1.0.9/28", "10.0.0.1/24", { prefixLength: 28, broadcast: "10.1.0.15" }],
  ["fd00::9/64", "fd00::1/64", { prefixLength: 64, addsNoRoute: true }],
  ["fd01::9/64", "fd00::1/64", { prefixLength: 64 }],
])("places %s beside %s", (wanted, own, expected) => {
  const { address } = parsed(wanted);
  const placement = placeAddress(parsed(wanted), { interfaces: links, addresses: [parsed(own)] }, undefined);
  expect(placement.ok && placement.spec).toEqual({ address, interface: "eth0", ...expected });
});
