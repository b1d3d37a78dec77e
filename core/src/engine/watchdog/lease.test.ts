import { expect, it } from "vitest";
import type { NodeView } from "../../ports/index.js";
import { Lease } from "./lease.js";
import { Receipts } from "./receipts.js";

const nodes = [
  { name: "alpha", kind: "normal", state: "active" },
  { name: "bravo", kind: "normal", state: "dead" },
] as NodeView[];

/** A survivor with a lease of 5 s, which has read its mailbox at 0. */
function survivor(timeoutMs: number) {
  const rules = { byQuorum: false, byMailbox: true, timeoutMs };
  const lease = new Lease({ rules, leaseMs: 5000, deadMs: 4000, receipts: new Receipts(10_000, 60_000, {}) });
  const at = (nowMs: number, readAtMs?: number) => {
    if (readAtMs !== undefined) lease.mailboxRead(readAtMs);
    lease.renew(nodes, new Map(), undefined, nowMs);
    return {
      feeds: lease.isHeld(nowMs),
      serves: !lease.hasLapsed(nowMs),
      forgets: lease.takeGap() !== undefined,
    };
  };
  at(0, 0);
  return at;
}

it("serves without feeding through a stall of the disk that is shorter than the watchdog's timeout", () => {
  const at = survivor(20_000);
  expect(at(4999)).toEqual({ feeds: true, serves: true, forgets: false });
  expect(at(5000)).toEqual({ feeds: false, serves: true, forgets: false });
  expect(at(19_000, 1000)).toEqual({ feeds: false, serves: true, forgets: false });
  expect(at(19_500, 19_400)).toEqual({ feeds: true, serves: true, forgets: false });
});

it.each([
  [20_000, 20_000],
  [3000, 5000],
])("with a timeout of %i ms stops after %i ms, and then distrusts what it knew", (timeoutMs, endMs) => {
  const at = survivor(timeoutMs);
  expect(at(endMs - 1).serves).toBe(true);
  expect(at(endMs).serves).toBe(false);
  expect(at(endMs + 1, endMs)).toEqual({ feeds: true, serves: true, forgets: true });
});
