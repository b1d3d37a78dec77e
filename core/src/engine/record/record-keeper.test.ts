import { describe, expect, it } from "vitest";
import { EMPTY_RECORD, textMessage, type PolicyOutput, type RecordStamp } from "../../ports/index.js";
import { writeState, readState } from "../whole-state.js";
import { RecordKeeper } from "./record-keeper.js";
import { Keepers, stepAmong } from "./testkit/keepers.js";

const NODES = ["alpha", "bravo", "charlie"];
const standby = (node: string) => ({ kind: "mode", node, mode: "standby" }) as const;
const online = (node: string) => ({ kind: "mode", node, mode: "online" }) as const;

function running(seed?: number): Keepers {
  const nodes = new Keepers(NODES, seed);
  nodes.run(500);
  return nodes;
}

/** A single keeper without a network. */
function alone(
  self = "alpha",
  restored?: unknown,
): { readonly keeper: RecordKeeper; readonly outputs: readonly PolicyOutput[] } {
  const outputs: PolicyOutput[] = [];
  const emit = (output: PolicyOutput): void =>
    void (output.kind === "event" && output.event.level === "info" ? undefined : outputs.push(output));
  const keeper = new RecordKeeper({ self, restored, timeoutMs: 2000, emit, judge: (change) => change });
  return { keeper, outputs };
}

function versions(nodes: Keepers): readonly number[] {
  return NODES.filter((name) => nodes.isUp(name)).map((name) => nodes.keeper(name).stamp().version);
}

describe("the cluster state", () => {
  it("is empty at first", () => {
    const nodes = running();
    expect(nodes.keeper("bravo").record()).toEqual(EMPTY_RECORD);
    expect(nodes.sent).toEqual([]);
  });

  it("contains on every node a change that was requested on any of them", () => {
    const nodes = running();
    nodes.change("charlie", standby("bravo"));
    nodes.run(200);
    expect(nodes.answers).toMatchObject([{ node: "charlie", ok: true, stamp: { version: 1, by: "alpha" } }]);
    for (const name of NODES)
      expect(nodes.keeper(name).record()).toMatchObject({
        version: 1,
        by: "alpha",
        modes: { bravo: "standby" },
      });
  });

  it("gets no new version when a change has no effect", () => {
    const nodes = running();
    nodes.change("charlie", standby("bravo"));
    nodes.run(100);
    nodes.change("bravo", standby("bravo"));
    nodes.change("alpha", online("charlie"));
    nodes.run(100);
    expect(nodes.answers.map(({ ok }) => ok)).toEqual([true, true, true]);
    expect(versions(nodes)).toEqual([1, 1, 1]);
  });

  it("refuses a change with the reason of the coordinator", () => {
    const nodes = running();
    nodes.judge = () => ({ refused: "there is no node delta" });
    nodes.change("charlie", standby("delta"));
    nodes.change("alpha", standby("delta"));
    nodes.run(100);
    expect(nodes.answers).toMatchObject([
      { node: "alpha", ok: false, reason: "there is no node delta" },
      { node: "charlie", ok: false, reason: "there is no node delta" },
    ]);
    expect(versions(nodes)).toEqual([0, 0, 0]);
  });

  it("refuses an invalid change on the node where it is requested", () => {
    const nodes = running();
    nodes.change("charlie", { kind: "mode", node: "", mode: "standby" });
    expect(nodes.answers).toMatchObject([{ ok: false, reason: expect.stringMatching("node is not a text") }]);
    expect(nodes.sent).toEqual([]);
  });

  it("applies a change once, even if the request is repeated after the opposite change", () => {
    const nodes = running();
    nodes.change("charlie", standby("bravo"));
    const [request] = nodes.sent;
    nodes.run(100);
    nodes.change("bravo", online("bravo"));
    nodes.run(100);
    if (request === undefined) throw new Error("nothing was asked");
    nodes.keeper("alpha").delivered("charlie", request, nodes.nowMs);
    nodes.run(1000);
    expect(nodes.keeper("charlie").record()).toMatchObject({ version: 2, modes: {} });
  });

  it("keeps a confirmed change when the coordinator dies right after", () => {
    const nodes = running();
    nodes.change("alpha", standby("charlie"));
    while (nodes.answers.length === 0) nodes.run(1);
    nodes.kill("alpha");
    nodes.run(2000);
    nodes.change("bravo", standby("alpha"));
    nodes.run(1000);
    expect(nodes.keeper("charlie").record()).toMatchObject({
      by: "bravo",
      modes: { alpha: "standby", charlie: "standby" },
    });
  });

  it("makes a change only when the other nodes answer", () => {
    const nodes = running();
    nodes.lossShare = 1;
    nodes.change("alpha", standby("charlie"));
    nodes.run(150);
    expect(nodes.keeper("alpha").record().modes).toEqual({});
    expect(nodes.answers).toEqual([]);
    nodes.lossShare = 0;
    nodes.run(700);
    expect(nodes.answers).toMatchObject([{ ok: true }]);
    expect(versions(nodes)).toEqual([1, 1, 1]);
  });

  it("is requested by a node that comes back, from any node that has it", () => {
    const nodes = running();
    nodes.kill("charlie");
    nodes.run(500);
    nodes.change("bravo", standby("bravo"));
    nodes.run(500);
    nodes.start("charlie");
    nodes.run(1000);
    expect(versions(nodes)).toEqual([1, 1, 1]);
  });

  it("is not changed by a coordinator that knows of a later version", () => {
    const nodes = running();
    nodes.change("bravo", standby("charlie"));
    nodes.run(100);
    const record = nodes.sent.at(-1) ?? textMessage({});
    const { keeper, outputs } = alone();
    const hear = (stamp: RecordStamp): void =>
      keeper.heard("bravo", { stamp, status: { ...keeper.status(), saved: stamp } });
    hear({ version: 1, by: "alpha" });
    const ticket = keeper.change(standby("bravo"), 100);
    for (const atMs of [100, 150]) stepAmong(keeper, "alpha", ["bravo"], atMs);
    expect(outputs).toEqual([{ kind: "message.send", message: expect.anything(), to: "bravo" }]);
    expect(keeper.stamp().version).toBe(0);
    // The second one answers the roll call.
    for (const atMs of [160, 165]) {
      keeper.delivered("bravo", record, atMs);
      stepAmong(keeper, "alpha", ["bravo"], atMs);
    }
    expect(keeper.record()).toMatchObject({ version: 2, modes: { bravo: "standby", charlie: "standby" } });
    expect(keeper.outcome(ticket)).toBeUndefined();
    hear(keeper.stamp());
    stepAmong(keeper, "alpha", ["bravo"], 170);
    expect(keeper.outcome(ticket)).toMatchObject({ ok: true, stamp: { version: 2, by: "alpha" } });
  });

  it("is the same on all nodes again after a node without its disk wrote a second record of the same version", () => {
    const nodes = running();
    nodes.change("alpha", standby("charlie"));
    nodes.run(100);
    for (const name of NODES) nodes.kill(name);
    nodes.start("alpha", { disk: undefined });
    nodes.run(500);
    nodes.change("alpha", standby("bravo"));
    nodes.run(500);
    for (const name of ["bravo", "charlie"]) nodes.start(name);
    nodes.run(1000);
    expect(versions(nodes)).toEqual([2, 2, 2]);
    for (const name of NODES)
      expect(nodes.keeper(name).record().modes).toEqual({ bravo: "standby", charlie: "standby" });
  });

  it("answers a request in time when no node may change the record", () => {
    const { keeper, outputs } = alone();
    const ticket = keeper.change(standby("alpha"), 100);
    stepAmong(keeper, undefined, [], 100);
    expect(keeper.outcome(ticket)).toBeUndefined();
    expect(keeper.deadline()).toBe(2100);
    stepAmong(keeper, undefined, [], 2100);
    expect(keeper.outcome(ticket)).toMatchObject({
      ok: false,
      reason: expect.stringMatching("cannot be changed"),
    });
    expect(outputs).toEqual([]);
  });

  it("has the changes of both sides when a partition heals", () => {
    const nodes = running();
    nodes.cut("alpha", "bravo");
    nodes.cut("alpha", "charlie");
    nodes.run(1000);
    nodes.change("alpha", standby("charlie"));
    nodes.change("bravo", standby("alpha"));
    nodes.run(100);
    nodes.change("bravo", { kind: "maintenance", on: true, group: "web" });
    nodes.run(1000);
    nodes.heal();
    nodes.run(1000);
    for (const name of NODES)
      expect(nodes.keeper(name).record()).toMatchObject({
        version: 3,
        modes: { alpha: "standby", charlie: "standby" },
        maintenance: ["web"],
      });
  });

  it("ignores other messages, and messages of the node itself", () => {
    const nodes = running();
    nodes.change("alpha", standby("charlie"));
    const [message] = nodes.sent;
    const bravo = nodes.keeper("bravo");
    bravo.delivered("alpha", textMessage({ t: "status", is: "ask" }), nodes.nowMs);
    bravo.delivered("bravo", message ?? textMessage({}), nodes.nowMs);
    expect(bravo.stamp().version).toBe(0);
  });

  it("continues from a snapshot", () => {
    const nodes = running();
    nodes.change("charlie", {
      kind: "wish",
      wish: { kind: "move", group: "web", node: "bravo", forMs: 5000 },
    });
    nodes.run(100);
    const saved = JSON.parse(JSON.stringify(writeState(nodes.keeper("charlie"), [])));
    const { keeper: fresh } = alone("charlie");
    readState(fresh, saved, []);
    expect(fresh.record()).toEqual(nodes.keeper("charlie").record());
    expect(fresh.deadline()).toBe(nodes.keeper("charlie").deadline());
  });
});
