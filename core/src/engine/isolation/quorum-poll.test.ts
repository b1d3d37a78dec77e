import { beforeEach, describe, expect, it } from "vitest";
import type { NamedQuorumAnswer, PolicyOutput, QuorumAnswer } from "../../ports/index.js";
import { combineAnswers, QuorumPoll } from "./quorum-poll.js";

const named = (...answers: readonly QuorumAnswer[]): readonly NamedQuorumAnswer[] =>
  answers.map((answer, index) => ({ name: `q${index}`, answer }));
const GRANTED: QuorumAnswer = { kind: "granted" };
const GONE: QuorumAnswer = { kind: "unreachable", reason: "no route" };

describe("combining the answers of several quorums", () => {
  it.each<readonly [string, readonly QuorumAnswer[], QuorumAnswer["kind"]]>([
    ["all grant", [GRANTED, { kind: "granted", forMs: 500 }], "granted"],
    ["one denies", [GRANTED, { kind: "denied" }], "denied"],
    ["one does not answer", [GRANTED, GONE], "unreachable"],
    ["one denies and one does not answer", [GONE, { kind: "denied" }], "denied"],
    ["it is held by this node", [{ kind: "denied", holder: "master" }], "granted"],
    ["it is held by a node on this side", [{ kind: "denied", holder: "cluster2" }], "granted"],
    ["there are no answers", [], "unreachable"],
  ])("%s", (_name, answers, kind) => {
    expect(combineAnswers(named(...answers), ["master", "cluster2"]).kind).toBe(kind);
  });

  it("uses the end of the grant that ends first", () => {
    const answers = named({ kind: "granted", forMs: 900 }, { kind: "granted", forMs: 500 });
    expect(combineAnswers(answers, [])).toEqual({ kind: "granted", forMs: 500 });
  });
});

describe("asking the quorum", () => {
  let asked: Extract<PolicyOutput, { kind: "quorum.ask" }>[];
  let poll: QuorumPoll;

  function begin(deadMs: number): void {
    asked = [];
    let id = 0;
    poll = new QuorumPoll({
      self: "master",
      nodes: () => ["master", "cluster1", "cluster2"],
      deadMs,
      answerWithinMs: 0.4 * deadMs,
      nextId: () => (id += 1),
      emit: (output) => void (output.kind === "quorum.ask" && asked.push(output)),
    });
  }
  beforeEach(() => begin(1000));

  const answer = (...answers: readonly QuorumAnswer[]): void =>
    poll.report(asked.at(-1)?.id ?? -1, named(...answers));

  it.each([40, 100, 250, 500, 1000, 60_000])(
    "keeps a grant with a deadtime of %i ms, also if every second question fails",
    (deadMs) => {
      begin(deadMs);
      const verdicts = [];
      for (let nowMs = 0; nowMs < 10 * deadMs; nowMs = poll.deadline(nowMs)) {
        verdicts.push(poll.verdict(nowMs));
        poll.tick(true, ["cluster2"], false, nowMs);
        answer(asked.length % 2 === 1 ? GRANTED : GONE);
      }
      expect([...new Set(verdicts)]).toEqual(["asked", "granted"]);
    },
  );

  it.each([40, 100, 250, 1000, 60_000])(
    "sleeps between questions that get no answer, with a deadtime of %i ms",
    (deadMs) => {
      begin(deadMs);
      let nowMs = 0;
      for (let ticks = 0; ticks < 10; ticks += 1) {
        poll.tick(true, [], false, nowMs);
        expect(poll.deadline(nowMs)).toBeGreaterThan(nowMs);
        nowMs = poll.deadline(nowMs);
      }
      expect(asked).toHaveLength(9);
    },
  );

  it("does not ask while all nodes are heard", () => {
    poll.tick(false, ["cluster1", "cluster2"], false, 0);
    expect(asked).toEqual([]);
    expect(poll.deadline(0)).toBe(Number.POSITIVE_INFINITY);
  });

  it("asks on behalf of the nodes that are certain, one question at a time with pauses between", () => {
    poll.tick(true, ["cluster2"], false, 0);
    poll.tick(true, ["cluster2"], false, 100);
    expect(asked.map(({ question }) => question.alive)).toEqual([["master", "cluster2"]]);
    answer(GRANTED);
    poll.tick(true, ["cluster2"], false, 200);
    expect(asked).toHaveLength(1);
    expect(poll.deadline(200)).toBe(250);
    poll.tick(true, ["cluster2"], false, 250);
    expect(asked).toHaveLength(2);
  });

  it("uses a grant without an end for deadtime, and renews it before", () => {
    poll.tick(true, [], false, 0);
    answer(GRANTED);
    expect(poll.verdict(999)).toBe("granted");
    poll.tick(true, [], false, 500);
    answer(GONE);
    expect(poll.verdict(999)).toBe("granted");
    expect(poll.deadline(600)).toBe(750);
    expect(poll.verdict(1000)).toBe("unreachable");
  });

  it("counts the time of a grant from the question, and asks again after half of it", () => {
    poll.tick(true, [], false, 100);
    answer({ kind: "granted", forMs: 300 });
    expect(poll.deadline(120)).toBe(250);
    expect(poll.verdict(399)).toBe("granted");
    expect(poll.verdict(400)).toBe("unreachable");
  });

  it("does not ask again before half of a long grant is over", () => {
    poll.tick(true, [], false, 0);
    answer({ kind: "granted", forMs: 9000 });
    poll.tick(true, [], false, 4499);
    expect(asked).toHaveLength(1);
    expect(poll.deadline(4499)).toBe(4500);
    poll.tick(true, [], false, 4500);
    answer(GONE);
    expect(poll.verdict(4500)).toBe("granted");
    poll.tick(true, [], false, 4750);
    expect(asked).toHaveLength(3);
    expect(poll.verdict(9000)).toBe("unreachable");
  });

  it.each<readonly [string, QuorumAnswer, readonly string[], number]>([
    [
      "returns a grant after every node has been heard for deadtime",
      { kind: "granted", forMs: 9000 },
      ["cluster1", "cluster2"],
      1,
    ],
    ["keeps a grant while not every node is heard", { kind: "granted", forMs: 9000 }, ["cluster1"], 0],
    ["has nothing to return for a grant without an end", GRANTED, ["cluster1", "cluster2"], 0],
    ["has nothing to return for a denial", { kind: "denied" }, ["cluster1", "cluster2"], 0],
  ])("%s", (_name, said, heard, questions) => {
    poll.tick(true, [], false, 0);
    answer(said);
    poll.tick(false, heard, false, 100);
    expect(poll.verdict(100)).toBe("asked");
    poll.tick(false, heard, false, 1099);
    expect(asked).toHaveLength(1);
    for (const nowMs of [1100, 1200]) poll.tick(false, heard, false, nowMs);
    expect(asked.slice(1).map(({ question }) => question.alive)).toEqual(
      Array.from({ length: questions }, () => ["master", ...heard]),
    );
  });

  it("keeps a grant when a node falls silent again before it was returned", () => {
    poll.tick(true, [], false, 0);
    answer({ kind: "granted", forMs: 9000 });
    poll.tick(false, ["cluster1", "cluster2"], false, 100);
    expect(poll.deadline(100)).toBe(1100);
    poll.tick(true, [], false, 500);
    poll.tick(false, ["cluster1", "cluster2"], false, 1200);
    expect(asked.map(({ question }) => question.alive)).toEqual([["master"], ["master"]]);
  });

  it("keeps a denial when the quorum no longer answers, until there is a grant", () => {
    poll.tick(true, [], false, 0);
    answer({ kind: "denied", holder: "cluster1" });
    poll.tick(true, [], false, 300);
    answer(GONE);
    expect(poll.verdict(5000)).toBe("denied");
    poll.tick(true, [], false, 600);
    answer(GRANTED);
    expect(poll.verdict(700)).toBe("granted");
  });

  it("does not use a grant for two nodes when only one of them is left", () => {
    poll.tick(true, ["cluster2"], false, 0);
    answer(GRANTED);
    poll.tick(true, [], false, 10);
    expect(poll.verdict(10)).toBe("asked");
    expect(asked.map(({ question }) => question.alive)).toEqual([["master", "cluster2"], ["master"]]);
  });

  it("waits longer for the answer when this node owns no groups", () => {
    poll.tick(true, [], true, 0);
    expect(poll.verdict(999)).toBe("asked");
    expect(poll.deadline(0)).toBe(1000);
    expect(poll.verdict(1000)).toBe("unreachable");
  });

  it("ignores answers that arrive too late or belong to an older question", () => {
    poll.tick(true, [], false, 0);
    expect(poll.verdict(399)).toBe("asked");
    expect(poll.verdict(400)).toBe("unreachable");
    poll.tick(true, [], false, 1000);
    poll.report(asked[0]?.id ?? -1, named(GRANTED));
    expect(poll.verdict(1001)).toBe("unreachable");
    answer(GRANTED);
    expect(poll.verdict(1001)).toBe("granted");
  });
});
