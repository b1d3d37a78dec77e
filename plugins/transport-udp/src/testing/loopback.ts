// Interfaces, addresses and ports for tests on the loopback interface.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import { MemoryNetwork } from "@systole/sdk/testkit";

/** A host whose loopback interface holds `address`. */
export function loopback(address: string): MemoryNetwork {
  const network = new MemoryNetwork("lo");
  network.held = [held(address)];
  return network;
}

export function link(name: string, state: Partial<NetworkInterface> = {}): NetworkInterface {
  return { name, index: 1, up: true, running: true, loopback: name === "lo", ...state };
}

export function held(address: string, more: Partial<HeldAddress> = {}): HeldAddress {
  return { address, family: 4, prefixLength: 8, interface: "lo", ...more };
}

/** A UDP port that is free at this moment. */
export async function freePort(): Promise<number> {
  const socket = createSocket("udp4").bind(0);
  await once(socket, "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}
