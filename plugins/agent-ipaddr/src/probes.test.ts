// The probes of an address, and the early takeover that follows them. Network, rules and clock are simulated.
import { defineAgent, type EchoReply, type ResourceSpec } from "@systole/sdk";
import { RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import { AddressAgent } from "./address-agent.js";
import { PlannedMoves } from "./planned-move.js";
import { FakeHandover, idleKeeper, RecordingNetwork } from "./testing/recording-network.js";
import { Probes } from "./probes.js";

const signal = new AbortController().signal;
const ADDRESS = "10.0.0.100";
const VIP: ResourceSpec = { name: "vip", args: [`${ADDRESS}/24/eth0`], parameters: {} };
const PEER = "02:00:00:00:00:02";

function node({ echoes = true } = {}) {
  const [network, clock, log] = [new RecordingNetwork(), new VirtualClock(), new RecordingLogger()];
  const handover = new FakeHandover(network);
  handover.ownerMac = PEER;
  network.handover = handover;
  let reply: (echo: EchoReply) => void = () => undefined;
  network.sockets.openEcho = async () => ({
    send: async (from, sequence, data) => void (echoes && reply({ from, sequence, data })),
    onReply: (listener) => void (reply = listener),
    close: async () => undefined,
  });
  const keeper = idleKeeper(network, log);
  const moves = new PlannedMoves({ handover, keeper, clock, log, drainMs: 10_000 });
  const agent = defineAgent(
    new AddressAgent(network, keeper, log, { probes: new Probes({ network, clock }), moves }),
  ) as AddressAgent;
  async function probe(needsProof = false) {
    const ticking = setInterval(() => clock.advance(50), 1);
    return await agent
      .elsewhere?.(VIP, signal, { probeMs: 100, needsProof })
      .finally(() => clearInterval(ticking));
  }
  return { network, handover, agent, probe };
}

it("forwards to the host that answered last, from before the address is added until that host is dead", async () => {
  const { network, handover, agent, probe } = node();
  expect(await probe()).toMatchObject({ state: "running", canForward: true });
  handover.ownerMac = undefined;
  expect(await probe()).toEqual({ ok: true, state: "stopped" });
  await agent.start(VIP, signal, { early: true });
  expect(network.calls.splice(0)).toEqual([
    `answer ${ADDRESS} ${PEER}`,
    `add ${ADDRESS} eth0`,
    `announce ${ADDRESS} eth0`,
  ]);
  await agent.announce(VIP, signal, { endsForwarding: true });
  expect(network.calls).toEqual([`forget ${ADDRESS}`, `announce ${ADDRESS} eth0`]);
});

it("forwards nothing after a takeover at deadtime", async () => {
  const { network, agent, probe } = node();
  await probe();
  await agent.start(VIP, signal);
  expect(network.calls).toEqual([`add ${ADDRESS} eth0`, `announce ${ADDRESS} eth0`]);
});

it("offers no early takeover on a node that could not forward", async () => {
  const { handover, probe } = node();
  handover.reason = "cannot use nftables";
  expect(await probe()).not.toMatchObject({ canForward: true });
});

it.each([true, false])("takes only an echo for proof that the host lives: %s", async (echoes) => {
  expect(await node({ echoes }).probe(true)).toMatchObject({ state: "running", isProven: echoes });
});

it("does not take its own echo for proof", async () => {
  const { agent, probe } = node();
  await agent.start(VIP, signal);
  expect(await probe(true)).not.toHaveProperty("isProven");
});
