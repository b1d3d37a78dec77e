// The operations, the leases and the log of a host with many addresses. Network, clock and pulse are simulated.
import type { AddressSpec } from "@systole/sdk";
import { MemoryPulse, RecordingLogger, VirtualClock } from "@systole/sdk/testkit";
import { describe, expect, it, vi } from "vitest";
import { AddressAgent } from "./address-agent.js";
import { AddressKeeper } from "./address-keeper.js";
import type { AddressConfig } from "./address-timing.js";
import { leaseFor } from "./lease.js";
import { SummaryLog } from "./summary-log.js";
import { FakeGuard, RecordingNetwork, idleKeeper } from "./testing/recording-network.js";

const KEEPALIVE_MS = 500;
const CONFIG = { leaseMs: 1000, guardMs: 2300, deadMs: 3000 };
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Holds addresses, and notes when the kernel would remove each. */
async function holding(count: number, config: AddressConfig) {
  const [network, pulse, clock] = [new RecordingNetwork(), new MemoryPulse(), new VirtualClock()];
  const endsMs = new Map<string, number>();
  const calls = { renewals: 0 };
  const lease = ({ address, lifetimeMs = 0 }: AddressSpec): void =>
    void endsMs.set(address, clock.nowMs() + lifetimeMs);
  network.guard = new FakeGuard();
  Object.assign(network.addresses, {
    add: async (spec: AddressSpec) => (lease(spec), "added"),
    renew: async (specs: readonly AddressSpec[]) => (
      (calls.renewals += specs.length),
      specs.forEach(lease),
      []
    ),
  });
  const keeper = new AddressKeeper({ network, pulse, clock, log: new RecordingLogger(), config });
  await keeper.start(new AbortController().signal);
  for (let at = 0; at < count; at += 1)
    await keeper.hold({ address: `fd00::${at.toString(16)}`, prefixLength: 64, interface: "eth0" });
  const leftMs = (): number[] => [...endsMs.values()].map((endMs) => endMs - clock.nowMs());
  /** Resolves to the least and the most time that a lease had left. */
  async function beat(times: number): Promise<readonly [number, number]> {
    let [least, most] = [Infinity, 0];
    for (let done = 0; done < times; done += 1) {
      clock.advance(KEEPALIVE_MS);
      least = Math.min(least, ...leftMs());
      pulse.beat();
      await settled();
      most = Math.max(most, ...leftMs());
    }
    return [least, most];
  }
  return { beat, calls };
}

it.each(["start", "status", "stop"] as const)(
  "looks at the host no more often for the %s of many addresses than for that of one",
  async (action) => {
    async function looksFor(count: number): Promise<number> {
      const [network, log, { signal }] = [
        new RecordingNetwork(),
        new RecordingLogger(),
        new AbortController(),
      ];
      const agent = new AddressAgent(network, idleKeeper(network, log), log);
      const resources = Array.from({ length: count }, (_, at) => `10.0.0.${at + 1}/24/eth0`).map((name) => {
        return { name, args: [name], parameters: {} };
      });
      if (action !== "start") await Promise.all(resources.map((one) => agent.start(one, signal)));
      const list = vi.spyOn(network.addresses, "list");
      await Promise.all(resources.map((one) => agent[action](one, signal)));
      return list.mock.calls.length;
    }
    expect(await looksFor(200)).toBe(await looksFor(1));
  },
);

describe("the leases of many IPv6 addresses", () => {
  it("are longer, never lapse, and are renewed less often", async () => {
    const { beat, calls } = await holding(1000, CONFIG);
    expect(await beat(400)).toEqual([500, 164_000]);
    expect(calls.renewals).toBeLessThanOrEqual(3 * 1000);
  });

  it.each([
    { why: "the operator has written their length", config: { ...CONFIG, exactLease: true } },
    { why: "there is no guard", config: { leaseMs: 1000, deadMs: 3000 } },
    { why: "the guard acts too late", config: { ...CONFIG, guardMs: 6000 } },
  ])("stay short if $why", async ({ config }) => {
    expect(await (await holding(1000, config)).beat(4)).toEqual([500, 1000]);
  });

  it("have three quarters of the ordinary lease left when their renewal is due", () => {
    for (const leaseMs of [1000, 2000, 8000, 28_000]) {
      for (let count = 0; count <= 4000; count += 37) {
        const { lifetimeMs, renewAfterMs } = leaseFor(leaseMs, { 4: count, 6: count >> 2 }, true);
        expect(lifetimeMs % 1000).toBe(0);
        expect(lifetimeMs - renewAfterMs).toBeGreaterThanOrEqual(0.75 * leaseMs);
      }
    }
  });

  it("are the ordinary ones up to the documented numbers", () => {
    const lengths = (leaseMs: number, ...counts: readonly (readonly [number, number])[]): number[] =>
      counts.map(([ipv4, ipv6]) => leaseFor(leaseMs, { 4: ipv4, 6: ipv6 }, true).lifetimeMs / 1000);
    expect(lengths(1000, [2236, 0], [2237, 0], [0, 349], [0, 1000])).toEqual([1, 20, 1, 164]);
    expect(lengths(8000, [6324, 0], [0, 987], [0, 1000])).toEqual([8, 8, 170]);
  });
});

describe("the log of many addresses", () => {
  it("has the first events as they are, and one line for the others with the sums", () => {
    const [lines, clock] = [new RecordingLogger(), new VirtualClock()];
    const log = new SummaryLog(lines, clock);
    for (let at = 1; at <= 1000; at += 1) log.warn("address.drain-expired", { address: at, cut: 2 });
    log.info("address.added", { address: 0 });
    clock.advance(1000);
    log.warn("address.drain-expired", { address: 7, cut: 1 });
    expect(lines.entries.map(({ fields }) => fields)).toEqual([
      ...[1, 2, 3, 4, 5].map((address) => ({ address, cut: 2 })),
      { address: 0 },
      { address: 1000, cut: 1990, more: 994 },
      { address: 7, cut: 1 },
    ]);
  });
});
