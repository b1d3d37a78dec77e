// The machine's own address, configured for the cluster by mistake, is never removed.
import { defineAgent, type HeldAddress, type Logger, type ResourceAgent } from "@systole/sdk";
import { beforeEach, expect, it } from "vitest";
import { AddressAgent } from "./address-agent.js";
import { RecordingNetwork, idleKeeper } from "./testing/recording-network.js";

const { signal } = new AbortController();
const VIP = { name: "vip", args: ["10.0.0.100/24/eth0"], parameters: {} };
const OWN: HeldAddress = { address: "10.0.0.100", family: 4, prefixLength: 24, interface: "eth0" };
const running = { ok: true, state: "running" };
const stopped = { ok: true, state: "stopped" };
const silent = (): void => undefined;
const log: Logger = { debug: silent, info: silent, warn: silent, error: silent, child: () => log };

let network: RecordingNetwork;
let agent: ResourceAgent;
beforeEach(() => {
  network = new RecordingNetwork();
  network.held = [OWN];
  agent = defineAgent(new AddressAgent(network, idleKeeper(network, log), log));
});

it("does not count as a running resource before it is started, and is not removed", async () => {
  expect(await agent.status(VIP, signal)).toEqual(stopped);
  expect(await agent.stop(VIP, signal)).toEqual(stopped);
  expect(network.held).toEqual([OWN]);
});

it("can be started, but stopping it fails", async () => {
  expect(await agent.start(VIP, signal)).toEqual(running);
  expect(await agent.status(VIP, signal)).toEqual(running);
  expect(await agent.stop(VIP, signal)).toMatchObject({
    ok: false,
    reason: expect.stringContaining("10.0.0.100 is the machine's own address on eth0"),
  });
  expect(network.held).toEqual([OWN]);
});

it("is distinguished from addresses that an earlier run or another program has added", async () => {
  const other = { ...OWN, address: "10.0.0.1" };
  network.held = [other, OWN];
  expect(await agent.status(VIP, signal)).toEqual(running);
  expect(await agent.stop(VIP, signal)).toEqual(stopped);
  expect(network.held).toEqual([other]);
});
