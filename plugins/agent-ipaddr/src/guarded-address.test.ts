// What happens to an address that the guard process removes because this process is late. Network, guard, clock and pulse are simulated.
import { defineAgent, type ResourceAgent, type ResourceSpec, SystoleError } from "@systole/sdk";
import { MemoryPulse, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { AddressAgent } from "./address-agent.js";
import { AddressKeeper } from "./address-keeper.js";
import { PlannedMoves } from "./planned-move.js";
import { FakeGuard, FakeHandover, RecordingNetwork } from "./testing/recording-network.js";

const signal = new AbortController().signal;
const VIP: ResourceSpec = { name: "vip", args: ["10.0.0.100/24/eth0"], parameters: {} };
const ADDRESS = "10.0.0.100";
const KEEPALIVE_MS = 100;
const GUARD_MS = 700;
const DEAD_MS = 1000;
const settled = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

describe("a guarded address", () => {
  let network: RecordingNetwork;
  let guard: FakeGuard;
  let pulse: MemoryPulse;
  let clock: VirtualClock;
  let log: RecordingLogger;
  let keeper: AddressKeeper;
  let agent: ResourceAgent;

  beforeEach(async () => {
    network = new RecordingNetwork();
    guard = new FakeGuard();
    network.guard = guard;
    pulse = new MemoryPulse();
    clock = new VirtualClock();
    log = new RecordingLogger();
    const config = { guardMs: GUARD_MS, deadMs: DEAD_MS };
    keeper = new AddressKeeper({ network, pulse, clock, log, config });
    agent = defineAgent(new AddressAgent(network, keeper, log));
    await keeper.start(signal);
    await beat();
    await agent.start(VIP, signal);
    network.calls.length = 0;
  });
  afterEach(() => keeper.stop());

  /** Sends signs of life, the first one after `afterMs`. */
  async function beat(afterMs = KEEPALIVE_MS, times = 1): Promise<void> {
    for (let count = 0; count < times; count += 1) {
      clock.advance(count === 0 ? afterMs : KEEPALIVE_MS);
      pulse.beat();
      await settled();
    }
  }
  const isHeld = (): boolean => network.held.some(({ address }) => address === ADDRESS);

  it("is registered with the guard before it is added and until it is removed", async () => {
    expect(guard).toMatchObject({ afterMs: GUARD_MS, fed: 1 });
    expect([...guard.held]).toEqual([ADDRESS]);
    await beat(KEEPALIVE_MS, 5);
    expect(guard.fed).toBe(6);
    // The kernel is not asked anything while all is well.
    expect(network.calls).toEqual([]);
    network.afterChange = () => expect([...guard.held]).toEqual([ADDRESS]);
    await agent.stop(VIP, signal);
    expect([...guard.held]).toEqual([]);
    await agent.start(VIP, signal);
    expect([...guard.held]).toEqual([ADDRESS]);
  });

  it.each([
    ["is added when the guard watches", "watching", 1, false],
    ["is added when the guard has failed", "down", 1, false],
    ["is added when the guard takes too long", "starting", 40, false],
    ["is not added after the start was cancelled", "starting", 1, true],
  ] as const)("waits for a guard that is starting, and %s", async (_, state, beats, isCancelled) => {
    await agent.stop(VIP, signal);
    guard.state = "starting";
    const cancel = new AbortController();
    const started = agent.start(VIP, cancel.signal);
    await beat(KEEPALIVE_MS, 20);
    expect(isHeld()).toBe(false);
    guard.state = state;
    if (isCancelled) cancel.abort();
    await beat(KEEPALIVE_MS, beats);
    expect([(await started).ok, isHeld()]).toEqual([!isCancelled, !isCancelled]);
  });

  it("waits for a guard that is starting before a switchover adds it", async () => {
    await agent.stop(VIP, signal);
    const handover = new FakeHandover(network);
    handover.ownerMac = "02:00:00:00:00:02";
    const moves = new PlannedMoves({ handover, keeper, clock, log, drainMs: 1000 });
    guard.state = "starting";
    void new AddressAgent(network, keeper, log, { moves }).warm?.(VIP, signal, { handover: true });
    await beat(KEEPALIVE_MS, 20);
    expect(isHeld()).toBe(false);
    guard.state = "watching";
    await beat();
    expect(isHeld()).toBe(true);
  });

  it("waits for each start of the guard", async () => {
    for (let count = 0; count < 2; count += 1) {
      await agent.stop(VIP, signal);
      guard.state = "starting";
      void agent.start(VIP, signal);
      await beat(KEEPALIVE_MS, 20);
      expect(isHeld()).toBe(false);
      guard.state = "watching";
      await beat(KEEPALIVE_MS, 60);
      expect(isHeld()).toBe(true);
    }
  });

  it("waits only once for a guard that does not get ready, and logs that", async () => {
    await agent.stop(VIP, signal);
    guard.state = "starting";
    const started = agent.start(VIP, signal);
    await beat(KEEPALIVE_MS, 60);
    await started;
    await agent.stop(VIP, signal);
    void agent.start(VIP, signal);
    await beat();
    expect(isHeld()).toBe(true);
    expect(log.of("address.guard-late")).toHaveLength(1);
  });

  it("stays registered with the guard if it could not be removed", async () => {
    network.failing = {
      operation: "remove",
      error: new SystoleError("ADDRESS_FAILED", "the kernel refused"),
    };
    expect(await agent.stop(VIP, signal)).toMatchObject({ ok: false });
    expect([...guard.held]).toEqual([ADDRESS]);
  });

  it("is not registered with the guard if it could not be added", async () => {
    await agent.stop(VIP, signal);
    network.failing = {
      operation: "add",
      error: new SystoleError("ADDRESS_FAILED", "the kernel refused"),
    };
    expect(await agent.start(VIP, signal)).toMatchObject({ ok: false });
    expect([...guard.held]).toEqual([]);
  });

  it("is restored at the next sign of life, and announced a second later, if this node was silent for less than deadtime", async () => {
    clock.advance(GUARD_MS);
    network.held = [];
    await beat(100);
    expect(isHeld()).toBe(true);
    expect(network.calls).toEqual([`add ${ADDRESS} eth0`]);
    await beat(KEEPALIVE_MS, 1000 / KEEPALIVE_MS);
    expect(network.calls).toEqual([`add ${ADDRESS} eth0`, `announce ${ADDRESS} eth0`]);
    expect(log.of("address.lapsed")[0]?.fields).toMatchObject({ renewedAfterMs: 800 });
    expect(log.of("address.put-back")).toEqual([]);
  });

  it("is checked if this node was almost late, and nothing changes if it is still there", async () => {
    await beat(GUARD_MS - 1);
    expect(network.calls).toEqual([`add ${ADDRESS} eth0`]);
    expect(log.of("address.lapsed")).toEqual([]);
  });

  it("is given up after a silence in which another node may have taken it over", async () => {
    network.held = [];
    await beat(DEAD_MS);
    await beat(KEEPALIVE_MS, 5);
    expect(isHeld()).toBe(false);
    expect(log.of("address.forfeited")).toHaveLength(1);
    expect(await agent.status(VIP, signal)).toMatchObject({
      state: "failed",
      reason: expect.stringMatching(/frozen for 1 s and another node may have taken it over/u),
    });
    expect(await agent.start(VIP, signal)).toEqual({ ok: true, state: "running" });
    expect([...guard.held]).toEqual([ADDRESS]);
  });

  it("is removed by this process if the whole machine, including the guard, was frozen", async () => {
    await beat(DEAD_MS);
    expect(isHeld()).toBe(false);
    expect(network.calls).toEqual([`remove ${ADDRESS} eth0`]);
    expect([...guard.held]).toEqual([]);
  });

  it("is left to the guard if the keeper stops while the address is held", async () => {
    await keeper.stop();
    expect([...guard.held]).toEqual([ADDRESS]);
  });
});

describe("an address on a platform without a guard", () => {
  it("is held too, and the log warns that there is no guard", async () => {
    const [network, log] = [new RecordingNetwork(), new RecordingLogger()];
    const config = { guardMs: GUARD_MS, deadMs: DEAD_MS };
    const pulse = new MemoryPulse();
    const keeper = new AddressKeeper({ network, pulse, clock: new VirtualClock(), log, config });
    await keeper.start(signal);
    expect(log.of("address.unguarded")).toHaveLength(1);
    expect(await keeper.hold({ address: ADDRESS, prefixLength: 24, interface: "eth0" })).toBe("added");
    await keeper.stop();
  });
});
