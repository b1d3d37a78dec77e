// How many answers of a ping node may be missing before a node that reaches no peer stops its groups.
import { describe, expect, it } from "vitest";
import type { NodeView } from "../../ports/index.js";
import { IsolationWatch, UNWATCHED } from "./isolation.js";

const FAST = { keepaliveMs: 20, deadMs: 100 };
const LAN = { keepaliveMs: 200, deadMs: 2000 };

/** When a node stops its groups whose peer and ping node were last heard at these times; undefined: not within ten seconds. */
function stopsAtMs(timings: typeof FAST, peerAtMs: number, pingAtMs: number): number | undefined {
  const watch = new IsolationWatch({
    self: "alpha",
    nodes: ["alpha", "bravo"],
    isolation: "release",
    ...timings,
    quorum: false,
    nextId: () => 1,
    emit: () => undefined,
  });
  for (let nowMs = 0; nowMs < 10_000; nowMs += 5) {
    const nodes = [
      view("alpha", "normal", nowMs),
      view("bravo", "normal", Math.min(nowMs, peerAtMs)),
      view("router", "ping", Math.min(nowMs, pingAtMs)),
    ];
    if (!watch.step(nodes, UNWATCHED, nowMs).serves) return nowMs;
  }
  return undefined;
}

function view(name: string, kind: NodeView["kind"], heardAtMs: number): NodeView {
  const state = kind === "ping" ? "ping" : "active";
  return { name, kind, state, reason: "", generation: 1, dialect: "systole", links: [], heardAtMs };
}

describe("a node that reaches no peer", () => {
  it.each([FAST, LAN])("stops before deadtime when the ping node fell silent together with the peer", (t) => {
    expect(stopsAtMs(t, 1000, 1000 + t.keepaliveMs)).toBeLessThan(1000 + t.deadMs);
  });

  it("keeps its groups while the ping node answers", () => {
    expect(stopsAtMs(FAST, 1000, 10_000)).toBeUndefined();
  });

  it("waits for several answers of a ping node that has answered since the peer fell silent", () => {
    expect(stopsAtMs(FAST, 1000, 1040)).toBe(1040 + 540);
    expect(stopsAtMs(LAN, 1000, 5000)).toBe(5000 + 1700);
  });

  it("stops before a peer that has its network back may serve", () => {
    const returnsAfterMs = 1000 + 2 * FAST.keepaliveMs;
    expect(stopsAtMs(FAST, 1000, 3000)).toBeLessThan(3000 + returnsAfterMs);
  });
});
