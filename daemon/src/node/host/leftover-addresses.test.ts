// The simulated card has no rules for addresses that answer. test/src/daemons/reap.long.sim.test.ts tests the rest of `systole reap`.
import type { HeldAddress, Network } from "@systole/core/ports";
import { expect, it } from "vitest";
import { removeLeftovers } from "./leftover-addresses.js";

it("removes what switchovers have left, also on kernels that do not mark addresses", async () => {
  const held = new Set(["10.0.0.1", "10.0.0.102", "10.0.0.103"]);
  const rules = new Set(["10.0.0.101", "10.0.0.102", "10.0.0.103"]);
  const network = {
    addresses: {
      list: async () => [...held].map((address) => ({ address, family: 4, interface: "eth0" })),
      remove: async ({ address }: HeldAddress) => held.delete(address),
    },
    handover: {
      known: async () => [...rules].map((address) => ({ address, silent: address === "10.0.0.102" })),
      forget: async (address: string) => rules.delete(address),
    },
  };
  expect(await removeLeftovers(network as unknown as Network)).toMatchObject({ left: [] });
  expect([...held]).toEqual(["10.0.0.1", "10.0.0.103"]);
  expect([...rules]).toEqual(["10.0.0.103"]);
});
