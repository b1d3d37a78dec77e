// Two nodes that could not reach each other, or only in one direction, meet again: this node asks what the peer holds before it acts.
import { expect, test } from "vitest";
import { alone, ask, both, HeartbeatPeer } from "./testkit/heartbeat-peer.js";

/** The peer alpha has not reported whether it is stable, so the time limit of ten seconds runs. */
function starting(): HeartbeatPeer {
  const peer = new HeartbeatPeer();
  peer.input({ kind: "self.active" });
  peer.says({ t: "starting" });
  peer.reports("none", "0");
  peer.heard();
  return peer;
}

test("a heartbeat that started without hearing this node is asked what it holds, and then to hand that over", () => {
  const peer = alone();
  peer.becomes("active", "started");
  peer.run(11_500);
  const asked = ["resource all stable=0", "resource all stable=1"];
  expect(peer.heard()).toEqual([...asked, ...asked]);
  peer.reports("all", "1");
  peer.run(6000);
  expect(peer.heard()).toEqual(["resource all stable=1", "hb_takeover all"]);
});

test("with auto_failback legacy each node keeps the groups whose home it is, and requests them until it has an answer", () => {
  const peer = alone({ failback: "legacy" });
  peer.becomes("active", "started");
  peer.run(5000);
  expect([...peer.running]).toEqual(["db"]);
  expect(peer.heard()).toEqual(["ip-request db"]);
  peer.run(10_000);
  expect(peer.heard()).toEqual(["ip-request db"]);
  peer.says({ t: "ip-request-resp", ipaddr: "db", weown: "yes", ok: "OK" });
  peer.run(20_000);
  expect(peer.heard()).toEqual([]);
  expect(peer.machine.view()).toMatchObject({ stable: true });
});

test("a heartbeat that declares this node dead is asked what it has taken", () => {
  const peer = both();
  peer.says({ t: "stonith", node: "bravo", result: "n_stnth" });
  peer.run(6500);
  expect(peer.heard()).toEqual(["resource local stable=0", "resource local stable=1"]);
});

test("a late agreement to a standby is accepted, because heartbeat would wait for an hour", () => {
  const peer = both();
  peer.input({ kind: "operator.requested", id: 1, request: { kind: "standby", set: "local" } });
  peer.run(11_000);
  peer.heard();
  peer.says(ask("other", "local"));
  expect(peer.heard()).toEqual(["resource none stable=0 standby", "ask_resources local done"]);
  expect([...peer.running]).toEqual([]);
});

test("an offer expires after ten seconds, but after an hour once the peer has begun to stop its groups", () => {
  const peer = both();
  peer.says(ask("me", "local"));
  peer.run(9000);
  expect(peer.machine.view().why).toContain("A standby");
  peer.run(2000);
  expect(peer.machine.view().stable).toBe(true);
  peer.says(ask("me", "local"));
  peer.reports("none", "0", "standby");
  peer.run(1_000_000);
  expect(peer.machine.view().why).toContain("A standby");
  peer.says(ask("done", "local"));
  expect([...peer.running].toSorted()).toEqual(["db", "web"]);
});

test("a node that was suspended while it was starting asks again before it takes its own groups", () => {
  const peer = starting();
  peer.nowMs += 12_000;
  peer.input({ kind: "self.away" });
  peer.input({ kind: "tick" });
  expect(peer.heard()).toEqual([]);
  peer.run(1500);
  expect(peer.heard()).toEqual(["starting"]);
  peer.reports("all", "1");
  expect([...peer.running]).toEqual([]);
  expect(peer.machine.view()).toMatchObject({ phase: "stable", holds: "none" });
});

test("a node that was suspended refuses requests until it has listened, and then asks for the present state", () => {
  const peer = both();
  peer.input({ kind: "self.away" });
  peer.input({ kind: "operator.requested", id: 1, request: { kind: "standby", set: "all" } });
  expect(peer.outputs.find(({ kind }) => kind === "operator.answered")).toMatchObject({ ok: false });
  peer.run(2500);
  expect(peer.heard()).toEqual(["resource local stable=0", "resource local stable=1"]);
});

test("a node that is starting does not take its groups while heartbeat is silent", () => {
  const peer = starting();
  peer.peerHeardAtMs = 0;
  peer.run(20_000);
  expect([...peer.running]).toEqual([]);
  peer.peerHeardAtMs = 20_000;
  peer.input({ kind: "tick" });
  expect([...peer.running]).toEqual(["db"]);
});

test("the report that this node is stable again is repeated, because heartbeat keeps the one that arrives last", () => {
  const peer = both();
  peer.says(ask("me", "local"));
  // The first report said "not stable". It is not repeated during an exchange.
  peer.run(5000);
  expect(peer.saidAgain.size).toBe(0);
  peer.says(ask("done", "local"));
  peer.reports("none", "1");
  peer.run(20_000);
  expect(peer.saidAgain.size).toBe(1);
});

test("groups that heartbeat does not claim although it is their home are taken when both nodes have been quiet", () => {
  const peer = both();
  peer.reports("none", "1");
  peer.run(9500);
  expect([...peer.running]).toEqual(["db"]);
  peer.run(1000);
  expect([...peer.running].toSorted()).toEqual(["db", "web"]);
  expect(peer.machine.view()).toMatchObject({ holds: "all" });
});

test("a heartbeat that dies right after it was given groups is fenced, even if it has not reported them", () => {
  const peer = new HeartbeatPeer({ fencing: true });
  peer.input({ kind: "self.active" });
  peer.says({ t: "starting" });
  peer.reports("none", "1");
  peer.input({ kind: "operator.requested", id: 1, request: { kind: "standby", set: "local" } });
  peer.says(ask("other", "local"));
  peer.says(ask("done", "local"));
  expect(peer.machine.view()).toMatchObject({ holds: "none", otherHolds: "foreign" });
  peer.becomes("dead", "silent");
  expect(peer.outputs.filter(({ kind }) => kind === "fence.request")).toHaveLength(1);
  expect([...peer.running]).toEqual([]);
});

test("with auto_failback legacy a node that is declared dead while it starts still requests its groups", () => {
  const peer = new HeartbeatPeer({ failback: "legacy" });
  peer.becomes("up", "started");
  peer.says({ t: "stonith", node: "bravo", result: "n_stnth" });
  peer.run(5000);
  expect(peer.heard()).toEqual([]);
  peer.input({ kind: "self.active" });
  expect([...peer.running]).toEqual(["db"]);
  peer.becomes("active", "started");
  peer.run(5000);
  expect(peer.heard()).toEqual(["ip-request db"]);
});
