import { describe, expect, it } from "vitest";
import { LIMITS } from "../limits.js";
import { Coordinator, view } from "./testkit/coordinator.js";

describe("a node that fell silent", () => {
  it("blocks the start of its groups until a fence is confirmed", () => {
    const one = new Coordinator();
    one.died();
    expect(one.requests).toBe(1);
    expect(one.unsettled).toEqual(["master"]);
    one.report(true);
    expect(one.unsettled).toEqual([]);
    expect(one.cases.takeOutcomes()).toEqual([{ node: "master", ok: true, reason: "off by rack" }]);
    expect(one.events).toEqual(["fence.needed", "fence.done"]);
  });

  it("is reported with a warning, and blocks nothing, when there are no fence devices", () => {
    const one = new Coordinator({}, false);
    one.died();
    expect(one.unsettled).toEqual([]);
    expect(one.events).toEqual(["fence.not-configured"]);
  });

  it("is fenced after the delay for its priority", () => {
    const one = new Coordinator({ priorityDelayMs: 5000 });
    one.died(0, 2);
    expect(one.cases.views(one.nowMs)).toMatchObject([{ phase: "delayed", nextInMs: 5000 }]);
    expect(one.cases.deadline(one.nowMs)).toBe(one.nowMs + 5000);
    one.wait(4999);
    expect(one.requests).toBe(0);
    one.wait(1);
    expect(one.requests).toBe(1);
  });

  it("is not fenced when it is reachable again during that delay", () => {
    const one = new Coordinator({ priorityDelayMs: 5000 });
    one.died(0, 2);
    one.cases.returned("master");
    one.wait(10_000);
    expect(one.requests).toBe(0);
    expect(one.unsettled).toEqual([]);
    expect(one.events).toContain("fence.abandoned");
  });

  it("is not fenced again when it comes back while a device works and the device succeeds", () => {
    const one = new Coordinator();
    one.died();
    one.cases.returned("master");
    expect(one.unsettled).toEqual([]);
    one.report(true);
    one.died();
    expect(one.requests).toBe(1);
    expect(one.unsettled).toEqual([]);
  });

  it("waits for the running device when it falls silent again", () => {
    const one = new Coordinator();
    one.died();
    one.cases.returned("master");
    one.died();
    expect(one.unsettled).toEqual(["master"]);
    expect(one.requests).toBe(1);
    one.report(false);
    one.wait(LIMITS.fenceRetryMs);
    expect(one.requests).toBe(2);
  });
});

it("an unreachable node is not fenced while this node may not judge its silence, but later", () => {
  const one = new Coordinator();
  one.mayFence = false;
  one.died();
  one.wait(60_000);
  expect(one.requests).toBe(0);
  expect(one.cases.deadline(one.nowMs)).toBe(Infinity);
  expect(one.unsettled).toEqual(["master"]);
  one.mayFence = true;
  one.tick();
  expect(one.requests).toBe(1);
});

describe("failed attempts", () => {
  it("are repeated with pauses that double up to the maximum", () => {
    const one = new Coordinator();
    one.died();
    const pauses: number[] = [];
    for (let attempt = 0; attempt < 7; attempt += 1) {
      one.report(false);
      const pauseMs = one.cases.deadline(one.nowMs) - one.nowMs;
      pauses.push(pauseMs / 1000);
      one.wait(pauseMs - 1);
      expect(one.requests).toBe(attempt + 1);
      one.wait(1);
      expect(one.requests).toBe(attempt + 2);
    }
    expect(pauses).toEqual([5, 10, 20, 40, 60, 60, 60]);
    expect(one.unsettled).toEqual(["master"]);
  });

  it("end after the configured number, until an operator requests another attempt", () => {
    const one = new Coordinator({ attempts: 2, retryMs: 1000 });
    one.died();
    one.report(false);
    one.wait(1000);
    one.report(false);
    one.wait(3_600_000);
    expect(one.requests).toBe(2);
    expect(one.unsettled).toEqual(["master"]);
    expect(one.cases.views(one.nowMs)).toMatchObject([{ phase: "given-up", failures: 2 }]);
    expect(one.cases.deadline(one.nowMs)).toBe(Infinity);
    expect(one.events).toContain("fence.given-up");
    one.cases.wanted(9, "master", one.nowMs);
    one.tick();
    expect(one.requests).toBe(3);
    one.report(true);
    expect(one.answers).toEqual(["9 ok: master is fenced: off by rack"]);
    expect(one.unsettled).toEqual([]);
  });
});

describe("with several living nodes", () => {
  it("a node waits for its turn, and accepts the success of another node", () => {
    const one = new Coordinator();
    one.living = ["cluster0", "cluster1"];
    one.died();
    expect(one.requests).toBe(0);
    expect(one.cases.views(one.nowMs)).toMatchObject([{ phase: "elsewhere" }]);
    one.cases.peerReported("cluster0", { node: "master", ok: true }, one.nodes, one.nowMs);
    expect(one.unsettled).toEqual([]);
    expect(one.cases.takeOutcomes()).toEqual([]);
  });

  it("a node does not fence if another has done so before it noticed the silence", () => {
    const one = new Coordinator();
    one.cases.peerReported("cluster0", { node: "master", ok: true }, one.nodes, one.nowMs);
    one.died();
    expect(one.requests).toBe(0);
    expect(one.unsettled).toEqual([]);
  });

  it.each([
    [
      "the first node has failed",
      (one: Coordinator) => one.cases.peerReported("cluster0", { node: "master", ok: false }, one.nodes, 0),
    ],
    ["the first node has died", (one: Coordinator) => void (one.living = ["cluster1"])],
    ["the first node does not report a result in time", (one: Coordinator) => one.wait(LIMITS.fenceTurnMs)],
  ])("does it itself when that node %s", (_what, happens) => {
    const one = new Coordinator();
    one.living = ["cluster0", "cluster1"];
    one.died();
    happens(one);
    one.tick();
    expect(one.requests).toBe(1);
  });
});

describe("an operator", () => {
  it("can confirm that an unreachable node is off, which ends the wait", () => {
    const one = new Coordinator();
    one.died();
    one.report(false);
    one.cases.confirmed(4, "master", one.nodes, one.nowMs);
    expect(one.unsettled).toEqual([]);
    expect(one.answers).toEqual(["4 ok: master counts as fenced"]);
    expect(one.cases.takeOutcomes().at(-1)).toMatchObject({ node: "master", ok: true });
    one.wait(3_600_000);
    expect(one.requests).toBe(1);
  });

  it("cannot confirm that a living node is off, unless it is to be fenced", () => {
    const one = new Coordinator();
    one.nodes = [view("cluster1", "active", 1), view("master", "active", 7)];
    one.cases.confirmed(4, "master", one.nodes, one.nowMs);
    expect(one.answers[0]).toMatch(/^4 no: master is alive/);
    one.cases.wanted(5, "master", one.nowMs);
    one.tick();
    one.cases.confirmed(6, "master", one.nodes, one.nowMs);
    expect(one.answers.slice(1)).toEqual([
      "5 ok: master is fenced: an operator confirmed that it is off",
      "6 ok: master counts as fenced",
    ]);
  });

  it("can have a living node fenced, once and without delay", () => {
    const one = new Coordinator({ priorityDelayMs: 5000 });
    one.cases.wanted(4, "master", one.nowMs);
    one.tick();
    expect(one.requests).toBe(1);
    one.report(false);
    expect(one.answers).toEqual(["4 no: master could not be fenced: no answer"]);
    one.wait(3_600_000);
    expect(one.requests).toBe(1);
  });

  it("cannot end the fencing of an unreachable node with a single failed attempt", () => {
    const one = new Coordinator();
    one.cases.wanted(4, "master", one.nowMs);
    one.tick();
    one.died();
    one.report(false);
    expect(one.unsettled).toEqual(["master"]);
    one.wait(LIMITS.fenceRetryMs);
    expect(one.requests).toBe(2);
  });
});

describe("a fenced node", () => {
  const fenced = (): Coordinator => {
    const one = new Coordinator();
    one.nodes = [view("cluster1", "active", 1), view("master", "active", 7)];
    one.cases.asked("master", one.nowMs);
    one.tick();
    one.report(true);
    return one;
  };

  it("is reported when it comes back after a restart", () => {
    const one = fenced();
    one.nodes = [view("cluster1", "active", 1), view("master", "up", 8)];
    one.cases.heard("master", one.nodes, one.nowMs);
    expect(one.events.at(-1)).toBe("fence.node-back");
  });

  it("that keeps sending is reported as a failure of the fence device, except for messages that were on their way", () => {
    const one = fenced();
    one.wait(LIMITS.fencedEchoMs - 1);
    one.cases.heard("master", one.nodes, one.nowMs);
    expect(one.events).not.toContain("fence.lied");
    one.wait(1);
    one.cases.heard("master", one.nodes, one.nowMs);
    expect(one.events.at(-1)).toBe("fence.lied");
  });

  it("that keeps sending is fenced again, with growing pauses", () => {
    const one = fenced();
    for (const pauseMs of [LIMITS.fenceRetryMs, 2 * LIMITS.fenceRetryMs]) {
      const { requests } = one;
      one.wait(LIMITS.fencedEchoMs);
      one.cases.heard("master", one.nodes, one.nowMs);
      one.cases.asked("master", one.nowMs);
      one.wait(pauseMs - 1);
      expect(one.requests).toBe(requests);
      one.wait(1);
      expect(one.requests).toBe(requests + 1);
      one.report(true);
    }
  });
});

it("a node that asked to be fenced is not fenced when it has recovered first; a silent one is, whatever it reported", () => {
  const one = new Coordinator();
  one.cases.asked("master", one.nowMs);
  one.tick();
  one.report(false);
  one.cases.recovered("master");
  one.wait(60_000);
  expect([one.requests, one.unsettled, one.events.at(-1)]).toEqual([1, [], "fence.abandoned"]);
  one.died();
  one.cases.recovered("master");
  expect(one.unsettled).toEqual(["master"]);
});

it("a node that an operator has deleted no longer blocks anything", () => {
  const one = new Coordinator();
  one.died();
  one.cases.watch(one.nodes, [], 0);
  expect(one.unsettled).toEqual(["master"]);
  one.cases.watch([view("cluster1", "active", 1)], [], 0);
  expect(one.unsettled).toEqual([]);
});

it("a request to fence a node is carried out even if the node came back while it was being fenced", () => {
  const one = new Coordinator();
  one.died();
  one.cases.returned("master");
  one.cases.wanted(4, "master", one.nowMs);
  one.tick();
  expect(one.requests).toBe(1);
  one.report(false);
  expect(one.answers).toEqual(["4 no: master could not be fenced: no answer"]);
});

it("a node that is leaving fences no other", () => {
  const one = new Coordinator({ priorityDelayMs: 5000 });
  one.died(0, 1);
  one.cases.leave();
  one.died(0, 1);
  one.cases.wanted(4, "master", one.nowMs);
  one.wait(10_000);
  expect(one.requests).toBe(0);
  expect(one.answers).toEqual(["4 no: this node is leaving"]);
});
