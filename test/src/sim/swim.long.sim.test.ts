// membership-swim with many nodes on a virtual clock: all nodes learn which ones are dead, and no living node is declared dead.
import type { MembershipTimings } from "@systole/core/ports";
import { swim } from "@systole/membership-swim";
import { describe, expect, it } from "vitest";
import { firstSeeds, seeds } from "../seeds.js";
import { SimulatedMembers } from "./simulated-members.js";

const TIMINGS: MembershipTimings = {
  keepaliveMs: 200,
  warnMs: 800,
  deadMs: 2000,
  initialDeadMs: 10_000,
  pingDeadMs: 2000,
  maxRetransmitDelayMs: 250,
};
/** How long the nodes need to find each other, and to settle after any other change. */
const JOIN_MS = 5000;
const SETTLE_MS = 20_000;

/** A cluster in which all nodes have found each other. */
function settled(nodes: number, seed: number): SimulatedMembers {
  const membership = swim({ helpers: 3, patience: 3 });
  const field = new SimulatedMembers({
    membership,
    nodes,
    timings: TIMINGS,
    seed,
    published: { report: "ready" },
  });
  field.weighs = false;
  field.run(JOIN_MS);
  expect(believed(field)).toEqual(Array.from({ length: nodes }, () => nodes));
  expect(field.changes.filter(({ to }) => to === "dead")).toEqual([]);
  field.changes.length = 0;
  return field;
}

/** How many nodes each living node sees as active. */
function believed(field: SimulatedMembers): readonly number[] {
  return field.living().map((name) => {
    const view = field.machine(name).view();
    return view.filter(({ state }) => state === "active").length;
  });
}

function deaths(field: SimulatedMembers): readonly string[] {
  return [...new Set(field.changes.filter(({ to }) => to === "dead").map(({ node }) => node))].toSorted();
}

it.each(seeds([1]))("slow nodes come to rest after a time of late frames (seed %i)", (seed) => {
  const field = settled(20, seed);
  field.workMs = TIMINGS.keepaliveMs / 40;
  field.travelMs = [500, 1000];
  field.run(3000);
  field.travelMs = [0.2, 1];
  field.run(10_000);
  field.traffic();
  field.run(10 * TIMINGS.keepaliveMs);
  // At rest a node sends a probe and an answer in each keepalive.
  expect(field.traffic().frames / 10 / 20).toBeLessThan(3);
  expect(deaths(field)).toEqual([]);
});

describe("with a healthy network", () => {
  it.each(seeds([1]))("no node is declared dead while a tenth of all frames is lost (seed %i)", (seed) => {
    const field = settled(16, seed);
    field.loss = 0.1;
    field.run(20_000);
    expect(field.changes).toEqual([]);
  });

  it.each(seeds([1]))("no node is declared dead while frames take up to a keepalive (seed %i)", (seed) => {
    const field = settled(16, seed);
    field.travelMs = [0, TIMINGS.keepaliveMs];
    field.run(20_000);
    expect(field.changes).toEqual([]);
  });

  it("the traffic of a node does not depend on the number of nodes", () => {
    const perNode = [10, 40].map((nodes) => {
      const field = settled(nodes, 4);
      field.traffic();
      field.run(20_000);
      return field.traffic().frames / nodes;
    });
    const [few = 0, many = 0] = perNode;
    expect(few).toBeGreaterThan(0);
    expect(many / few).toBeGreaterThan(0.9);
    expect(many / few).toBeLessThan(1.1);
  });
});

describe("a node that dies", () => {
  it.each(seeds([1]))("is declared dead by all others, and no other node is (seed %i)", (seed) => {
    const field = settled(30, seed);
    const sinceMs = field.nowMs;
    field.kill("node0007");
    field.run(5 * TIMINGS.deadMs);
    expect(deaths(field)).toEqual(["node0007"]);
    expect(new Set(field.changes.map(({ by }) => by)).size).toBe(29);
    // Not before it has had its time to answer.
    expect(Math.min(...field.changes.map(({ atMs }) => atMs)) - sinceMs).toBeGreaterThan(
      TIMINGS.deadMs - TIMINGS.keepaliveMs,
    );
  });

  it("is active again after its next start", () => {
    const field = settled(12, 5);
    field.kill("node0007");
    field.run(5 * TIMINGS.deadMs);
    field.start("node0007");
    field.run(SETTLE_MS);
    expect(believed(field)).toEqual(Array.from({ length: 12 }, () => 12));
    const back = field.changes.filter(
      ({ node, to, by }) => node === "node0007" && to !== "dead" && by !== node,
    );
    expect(new Set(back.map(({ reason }) => reason))).toEqual(new Set(["restarted"]));
  });

  it("is reported as stopped when it has announced its stop", () => {
    const field = settled(12, 6);
    const message = { fields: [{ name: "t", type: "string", value: "shutdone" } as const] };
    field.step("node0007", { kind: "message.send", message });
    field.step("node0007", { kind: "leave" });
    field.run(TIMINGS.deadMs / 2);
    const told = field.changes.filter(({ by }) => by !== "node0007");
    expect(told).toHaveLength(11);
    expect(new Set(told.map(({ node, reason }) => `${node} ${reason}`))).toEqual(
      new Set(["node0007 stopped"]),
    );
  });
});

describe("a suspected node", () => {
  it("contradicts, and is not declared dead", () => {
    const field = settled(20, 7);
    field.freeze("node0003", TIMINGS.deadMs / 2);
    field.run(10 * TIMINGS.deadMs);
    expect(field.changes).toEqual([]);
    const incarnations = field.living().map((name) => {
      const { nodes } = field.machine(name).snapshot() as { nodes: { name: string; incarnation: number }[] };
      return nodes.find((node) => node.name === "node0003")?.incarnation ?? 0;
    });
    // It joined with incarnation 1, and has contradicted since.
    expect(Math.max(...incarnations)).toBeGreaterThan(1);
  });

  it("is dead when it stands still for too long, and active when it continues", () => {
    const field = settled(20, 8);
    field.freeze("node0003", 4 * TIMINGS.deadMs);
    field.run(4 * TIMINGS.deadMs - 1);
    expect(deaths(field)).toEqual(["node0003"]);
    field.run(SETTLE_MS);
    expect(deaths(field)).toEqual(["node0003"]);
    expect(believed(field)).toEqual(Array.from({ length: 20 }, () => 20));
  });
});

describe("a partition", () => {
  it("is seen by both sides, and heals without a further death", () => {
    const field = settled(24, 9);
    const isSmall = (name: string) => name <= "node0008";
    field.reaches = (from, to) => isSmall(from) === isSmall(to);
    field.run(8 * TIMINGS.deadMs);
    expect(believed(field)).toEqual(field.living().map((name) => (isSmall(name) ? 8 : 16)));
    field.changes.length = 0;
    field.reaches = () => true;
    field.run(SETTLE_MS);
    expect(deaths(field)).toEqual([]);
    expect(believed(field)).toEqual(Array.from({ length: 24 }, () => 24));
  });

  describe.each(seeds(firstSeeds(1)))("into almost equal sides, with seed %i", (seed) => {
    it.each([5, 11, 21].flatMap((nodes) => [1, 150, 400].map((travelMs) => ({ nodes, travelMs }))))(
      "is noticed before the first death ($nodes nodes, frames take up to $travelMs ms)",
      ({ nodes, travelMs }) => {
        const field = settled(nodes, seed);
        field.travelMs = [travelMs / 2, travelMs];
        field.run(TIMINGS.deadMs);
        const small = field.names().slice(0, Math.floor(nodes / 2));
        field.reaches = (from, to) => small.includes(from) === small.includes(to);
        // From then on a node does not count for a quorum.
        const silentMs = (TIMINGS.deadMs + TIMINGS.keepaliveMs) / 2;
        const hearsMajority = (name: string) =>
          field
            .machine(name)
            .view()
            .slice(1)
            .filter(({ state, heardAtMs = 0 }) => state !== "dead" && heardAtMs > field.nowMs - silentMs)
            .length >= small.length;
        const givenUp = () =>
          small.filter((name) =>
            field.changes.some(({ node, to, by }) => node === name && to === "dead" && !small.includes(by)),
          );
        for (let step = 0; step < 200; step += 1) {
          field.run(TIMINGS.deadMs / 40);
          expect(givenUp().filter(hearsMajority)).toEqual([]);
        }
        expect(givenUp()).toEqual(small);
      },
    );
  });

  it.each([10, 11, 12, 13])(
    "is noticed by the smaller side before the larger one takes over (seed %i)",
    (seed) => {
      const field = settled(24, seed);
      const small = field.names().slice(0, 5);
      field.reaches = (from, to) => small.includes(from) === small.includes(to);
      field.run(TIMINGS.deadMs * 0.6);
      expect(deaths(field)).toEqual([]);
      // From now on only the nodes of this side may count for a quorum.
      for (let time = 0; time < 10; time += 1) {
        field.run(TIMINGS.deadMs * 0.15);
        for (const name of small) {
          const others = field.machine(name).view().slice(1);
          const heard = others.filter(
            ({ state, heardAtMs = 0 }) => state !== "dead" && heardAtMs > field.nowMs - TIMINGS.deadMs / 4,
          );
          expect(heard.map((node) => node.name)).toEqual(small.filter((other) => other !== name));
        }
      }
    },
  );
});

describe.each(seeds(firstSeeds(1)))("a partial cut, with seed %i", (seed) => {
  it.each([3, 11])("is noticed in time by a node that hears %i nodes and is unreachable", (nodes) => {
    const field = settled(nodes, seed);
    field.reaches = (from) => from !== "node0001";
    const cutAtMs = field.nowMs;
    field.run(TIMINGS.deadMs / 2);
    const heard = field
      .machine("node0001")
      .view()
      .map(({ heardAtMs = 0 }) => heardAtMs);
    expect(Math.max(...heard)).toBeLessThanOrEqual(cutAtMs + TIMINGS.keepaliveMs);
  });

  it("between two nodes is a dead link, and no death", () => {
    const field = settled(5, seed);
    const cut = () =>
      field
        .machine("node0001")
        .view()
        .flatMap(({ name, links }) => (links[0]?.state === "dead" ? name : []));
    field.reaches = (from, to) => [from, to].toSorted().join() !== "node0001,node0002";
    field.run(5 * TIMINGS.deadMs);
    expect([cut(), deaths(field)]).toEqual([["node0002"], []]);
    field.reaches = () => true;
    field.run(TIMINGS.deadMs);
    expect(cut()).toEqual([]);
  });
});

describe("data of a resource policy", () => {
  it("reaches all other nodes: published fields, and each message once", () => {
    const field = settled(30, 11);
    field.outputs.length = 0;
    field.loss = 0.1;
    const note = (text: string) => ({ fields: [{ name: "t", type: "string", value: text } as const] });
    field.step("node0001", { kind: "publish", fields: { report: "x".repeat(50_000) } });
    for (const text of ["first", "second", "third"])
      field.step("node0001", { kind: "message.send", message: note(text) });
    field.run(10 * TIMINGS.keepaliveMs);
    const published = field.outputs.filter(
      ({ output }) =>
        output.kind === "status.heard" &&
        output.message.fields.some(({ value }) => value === "x".repeat(50_000)),
    );
    expect(new Set(published.map(({ by }) => by)).size).toBe(29);
    const delivered = field.outputs.filter(({ output }) => output.kind === "message.delivered");
    expect(delivered).toHaveLength(3 * 29);
  });
});
