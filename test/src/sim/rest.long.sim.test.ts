// A policy at rest skips its decisions. Random lives must send the same frames and run the same operations as with a policy that never rests.
import { live } from "@systole/sim";
import { lifeOfSeed } from "./lives/life-of-seed.js";
import { afterEach, describe, expect, it, vi } from "vitest";
import { Rest } from "../../../core/dist/engine/rest.js";
import { AUTHENTICATOR } from "./simulated-cluster.js";
import { seeds } from "../seeds.js";

afterEach(() => void vi.restoreAllMocks());

describe.each([
  [undefined, seeds([1])],
  // In these, isolation changes without an event, and failures expire, during a rest.
  ["placed", seeds([21, 44])],
] as const)("lives of kind %s", (kind, all) => {
  it.each(all)("seed %i: is the same without rest", (seed) => {
    const begin = vi.spyOn(Rest.prototype, "begin");
    const rested = live(lifeOfSeed(seed, AUTHENTICATOR, kind));
    const isBesideHeartbeat = lifeOfSeed(seed, AUTHENTICATOR, kind).scene.heartbeats !== undefined;
    expect(begin.mock.calls.length > 0 || isBesideHeartbeat).toBe(true);
    begin.mockImplementation(() => undefined);
    expect(live(lifeOfSeed(seed, AUTHENTICATOR, kind)).fingerprint).toBe(rested.fingerprint);
  });
});
