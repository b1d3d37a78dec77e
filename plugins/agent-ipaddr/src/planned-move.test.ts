// Each step of a switchover on one node. Network, rules and clock are simulated; `planned-move.lab.test.ts` has real ones.
import { defineAgent, type ResourceSpec, SystoleError } from "@systole/sdk";
import { MemoryPulse, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import { AddressAgent } from "./address-agent.js";
import { AddressKeeper } from "./address-keeper.js";
import { ADDRESS_LIMITS } from "./address-timing.js";
import { PlannedMoves } from "./planned-move.js";
import { FakeGuard, FakeHandover, RecordingNetwork } from "./testing/recording-network.js";

const signal = new AbortController().signal;
const ADDRESS = "10.0.0.100";
const VIP: ResourceSpec = { name: "vip", args: [`${ADDRESS}/24/eth0`], parameters: {} };
const PEER = "02:00:00:00:00:02";
const DRAIN_MS = 10_000;
const FORWARD_MS = DRAIN_MS + ADDRESS_LIMITS.drainBeginsWithinMs;
const stopped = { ok: true, state: "stopped" };
const idle = { ...stopped, idle: true };
const running = { ok: true, state: "running" };
const settled = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

describe("an address in a switchover", () => {
  let network: RecordingNetwork;
  let handover: FakeHandover;
  let guard: FakeGuard;
  let clock: VirtualClock;
  let log: RecordingLogger;
  let pulse: MemoryPulse;
  let agent: AddressAgent;

  beforeEach(async () => {
    network = new RecordingNetwork();
    handover = new FakeHandover(network);
    network.handover = handover;
    guard = new FakeGuard();
    network.guard = guard;
    clock = new VirtualClock();
    log = new RecordingLogger();
    pulse = new MemoryPulse();
    const config = { guardMs: 700, leaseMs: 2000, deadMs: 4000 };
    const keeper = new AddressKeeper({ network, pulse, clock, log, config });
    await keeper.start(signal);
    const moves = new PlannedMoves({ handover, keeper, clock, log, drainMs: DRAIN_MS });
    agent = defineAgent(new AddressAgent(network, keeper, log, { moves })) as AddressAgent;
  });

  const warm = async (options = { handover: true }): Promise<unknown> =>
    await agent.warm?.(VIP, signal, options);
  /** Lets time pass in the steps in which a drain looks at its connections. */
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= ADDRESS_LIMITS.lookAgainMs) {
      await settled();
      clock.advance(ADDRESS_LIMITS.lookAgainMs);
    }
  };
  const isHeld = (): boolean => network.held.some(({ address }) => address === ADDRESS);
  /** Returns the calls since it was called last. */
  const calls = (): readonly string[] => network.calls.splice(0);

  describe("on its next node", () => {
    beforeEach(() => {
      handover.ownerMac = PEER;
    });

    it("is silent before it is added, and answers before it is announced", async () => {
      expect(await warm()).toEqual(idle);
      expect(calls()).toEqual([`silence ${ADDRESS}`, `add ${ADDRESS} eth0`]);
      expect([...guard.held]).toEqual([ADDRESS]);
      expect(await agent.announce(VIP, signal)).toMatchObject({ ok: false });
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(calls()).toEqual([
        `add ${ADDRESS} eth0`,
        `answer ${ADDRESS} ${PEER}`,
        `announce ${ADDRESS} eth0`,
      ]);
      clock.advance(FORWARD_MS);
      await settled();
      expect(calls()).toEqual([`forget ${ADDRESS}`]);
      expect(await agent.status(VIP, signal)).toEqual(running);
    });

    it("is removed with its rules if the move does not happen", async () => {
      await warm();
      calls();
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(calls()).toEqual([`remove ${ADDRESS} eth0`, `forget ${ADDRESS}`]);
      expect([...guard.held]).toEqual([]);
    });

    it("is not added if it cannot be silent, or if no host answers for it", async () => {
      handover.reason = "nft is not installed";
      expect(await warm()).toEqual(stopped);
      expect(calls()).toEqual([`silence ${ADDRESS}`, `forget ${ADDRESS}`]);
      expect(log.entries.map(({ event }) => event)).toContain("address.not-handed-over");
      handover.ownerMac = undefined;
      expect(await warm()).toEqual(stopped);
      expect(calls()).toEqual([]);
      expect(log.entries.at(-1)?.fields).toMatchObject({ error: expect.stringContaining("no host on eth0") });
      expect([...guard.held]).toEqual([]);
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(calls()).toEqual([`add ${ADDRESS} eth0`, `announce ${ADDRESS} eth0`]);
    });

    it("leaves no rules if it cannot be added", async () => {
      network.failing = { operation: "add", error: new SystoleError("ADDRESS_FAILED", "EPERM") };
      expect(await warm()).toEqual(stopped);
      expect([...handover.silent]).toEqual([]);
      expect([...guard.held]).toEqual([]);
    });
  });

  describe("on its former node", () => {
    beforeEach(async () => {
      await agent.start(VIP, signal);
      calls();
    });

    it("falls silent, drains until its connections have ended, and is then removed", async () => {
      expect(await warm()).toEqual(idle);
      expect([...handover.silent]).toEqual([ADDRESS]);
      handover.open = 1;
      const drained = agent.drain(VIP, signal);
      await pass(1000);
      handover.open = 0;
      await pass(ADDRESS_LIMITS.lookAgainMs);
      expect(await drained).toEqual(idle);
      expect(log.entries.at(-1)).toMatchObject({ event: "address.drained" });
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(calls().slice(-2)).toEqual([`remove ${ADDRESS} eth0`, `forget ${ADDRESS}`]);
    });

    it("counts the time limit from the beginning of the drain, and logs what it cuts", async () => {
      handover.open = 3;
      await warm();
      clock.advance(180_000);
      const drained = agent.drain(VIP, signal);
      await pass(DRAIN_MS);
      await drained;
      expect(log.entries.at(-1)).toMatchObject({
        event: "address.drain-expired",
        fields: { cut: 3, tookMs: DRAIN_MS },
      });
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(isHeld()).toBe(false);
    });

    it("has its lease renewed while it is silent, and not after its removal", async () => {
      await warm();
      calls();
      clock.advance(DRAIN_MS);
      pulse.beat();
      expect(calls()).toEqual([`add ${ADDRESS} eth0`]);
      await agent.stop(VIP, signal);
      clock.advance(DRAIN_MS);
      pulse.beat();
      expect(isHeld()).toBe(false);
    });

    it("answers again if its next node fails, also while it waits for connections", async () => {
      handover.open = 1;
      await warm();
      const abort = new AbortController();
      const waiting = agent.drain(VIP, abort.signal);
      await settled();
      abort.abort();
      expect(await waiting).toMatchObject({ ok: false, kind: "timeout" });
      calls();
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(calls()).toEqual([`add ${ADDRESS} eth0`, `answer ${ADDRESS}`, `announce ${ADDRESS} eth0`]);
    });

    it("takes it back from its next node, and passes that node's connections on", async () => {
      await warm();
      handover.ownerMac = PEER;
      expect(await warm()).toEqual(idle);
      calls();
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(calls()).toContain(`answer ${ADDRESS} ${PEER}`);
    });

    it("stays silent when the drain of an earlier move ends", async () => {
      await agent.stop(VIP, signal);
      handover.ownerMac = PEER;
      await warm();
      await agent.start(VIP, signal);
      const released = warm();
      clock.advance(FORWARD_MS);
      await released;
      await settled();
      expect([...handover.silent]).toEqual([ADDRESS]);
      await agent.stop(VIP, signal);
      expect(calls().slice(-2)).toEqual([`remove ${ADDRESS} eth0`, `forget ${ADDRESS}`]);
    });

    it("removes the rules of an earlier move that have expired while it was silent", async () => {
      await agent.stop(VIP, signal);
      handover.ownerMac = PEER;
      await warm();
      await agent.start(VIP, signal);
      await warm();
      await pass(FORWARD_MS);
      await agent.start(VIP, signal);
      await pass(DRAIN_MS + ADDRESS_LIMITS.lookAgainMs);
      expect(calls().at(-1)).toBe(`forget ${ADDRESS}`);
    });

    it("serves as before if it cannot be silent", async () => {
      handover.reason = "nft is not installed";
      expect(await warm()).toEqual(running);
      expect([...guard.held]).toEqual([ADDRESS]);
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
    });
  });

  it("is still silent for a new daemon, which ends the move", async () => {
    network.held = [{ address: ADDRESS, family: 4, prefixLength: 24, interface: "eth0", owner: "systole" }];
    handover.silent.add(ADDRESS);
    expect(await agent.status(VIP, signal)).toEqual(idle);
    expect([...guard.held]).toEqual([ADDRESS]);
    expect(calls()).toEqual([`add ${ADDRESS} eth0`]);
    expect(await agent.stop(VIP, signal)).toEqual(stopped);
    expect(calls()).toEqual([`remove ${ADDRESS} eth0`, `forget ${ADDRESS}`]);
  });

  it("is adopted with lease and guard, without an announcement, and only if it is there", async () => {
    expect(await agent.adopt(VIP, signal)).toEqual(stopped);
    expect(calls()).toEqual([]);
    network.held = [{ address: ADDRESS, family: 4, prefixLength: 24, interface: "eth0", owner: "systole" }];
    expect(await agent.adopt(VIP, signal)).toEqual(running);
    expect(calls()).toEqual([`add ${ADDRESS} eth0`]);
    expect([...guard.held]).toEqual([ADDRESS]);
  });

  it("is not handed over on the loopback interface, and says so", async () => {
    const local = { ...VIP, args: [`${ADDRESS}/32/lo`] };
    expect(await agent.warm?.(local, signal, { handover: true })).toEqual(stopped);
    expect(log.entries.at(-1)).toMatchObject({ event: "address.not-handed-over" });
    expect(await agent.remarks?.(local, signal)).toEqual([expect.stringContaining("loopback")]);
  });

  it("needs no preparation before a move is planned", async () => {
    expect(await warm({ handover: false })).toEqual(stopped);
    expect(calls()).toEqual([]);
  });

  it("never is an address of the machine", async () => {
    network.held = [{ address: ADDRESS, family: 4, prefixLength: 24, interface: "eth0" }];
    expect(await warm()).toEqual(stopped);
    expect(calls()).toEqual([]);
  });

  it("has a remark if this node cannot hand it over", async () => {
    expect(await agent.remarks?.(VIP, signal)).toEqual([]);
    handover.reason = "nft is not installed";
    expect(await agent.remarks?.(VIP, signal)).toEqual([expect.stringContaining("nft is not installed")]);
  });
});
