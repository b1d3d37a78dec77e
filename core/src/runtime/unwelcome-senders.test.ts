import { expect, it } from "vitest";
import type { EngineEvent } from "../ports/index.js";
import type { ClusterModel } from "./cluster-model.js";
import { UnwelcomeSenders } from "./unwelcome-senders.js";

const refused = (from: string, reason = "mismatch"): EngineEvent => ({
  name: "frame.refused",
  level: "warn",
  fields: { from, reason },
});

/** What is reported of the events of each second. */
function reported(seconds: number, eventsAt: (second: number) => readonly EngineEvent[]) {
  const senders = new UnwelcomeSenders();
  return Array.from({ length: seconds }, (_, second) =>
    eventsAt(second).flatMap((event) => {
      const sifted = senders.sift(event, second * 1000);
      return sifted === undefined ? [] : [{ second, ...sifted.fields }];
    }),
  ).flat();
}

it("reports each sender once with the likely cause, whatever its port, and then a count every hour", () => {
  const lines = reported(3700, (second) => [refused(`10.0.0.3:${second}`), refused(`[fe80::4]:${second}`)]);
  const advice = expect.stringMatching(/another key.*another port/);
  expect(lines).toEqual([
    { second: 0, from: "10.0.0.3:0", reason: "mismatch", advice },
    { second: 0, from: "[fe80::4]:0", reason: "mismatch", advice },
    { second: 3600, from: "10.0.0.3:3600", reason: "mismatch", times: 3600, advice },
    { second: 3600, from: "[fe80::4]:3600", reason: "mismatch", times: 3600, advice },
  ]);
});

it("does the same for a cluster with the same key", () => {
  const foreign = (source: string): EngineEvent => ({
    name: "message.foreign",
    level: "warn",
    fields: { source },
  });
  expect(reported(100, () => [foreign("carol"), foreign("dave")])).toMatchObject([
    { source: "carol" },
    { source: "dave" },
  ]);
});

it("reports another reason of the same sender, and a sender that was silent, at once", () => {
  const lines = reported(400, (second) =>
    second < 10 || second > 300 ? [refused("a", second === 5 ? "revoked-key" : "mismatch")] : [],
  );
  expect(lines.map(({ second }) => second)).toEqual([0, 5, 301]);
});

it("stays quiet when the senders' addresses are forged", () => {
  expect(
    reported(100, (second) => Array.from({ length: 100 }, (_, host) => refused(`10.${second}.0.${host}:1`))),
  ).toHaveLength(201);
});

it("lets other events pass", () => {
  expect(reported(3, () => [{ name: "node.late", level: "warn", fields: { node: "a" } }])).toHaveLength(3);
});

it("attributes a frame only to a peer that is configured with its address, and not for each packet", () => {
  const nodeAddresses = { alpha: ["192.0.2.1"], bravo: ["192.0.2.2", "2001:db8::2"] };
  const model = { self: "alpha", nodes: ["alpha", "bravo"], nodeAddresses, timings: { keepaliveMs: 1000 } };
  const senders = new UnwelcomeSenders();
  const nodeOf = (from: string, nowMs: number) =>
    senders.unreadable(from, "mismatch", model as unknown as ClusterModel, nowMs)?.node;
  expect(["192.0.2.1:694", "192.0.2.22:694"].map((from) => nodeOf(from, 0))).toEqual([undefined, undefined]);
  expect([0, 100, 600].map((nowMs) => nodeOf("192.0.2.2:694", nowMs))).toEqual(["bravo", undefined, "bravo"]);
  expect(nodeOf("[2001:db8::2]:694", 2000)).toBe("bravo");
});
