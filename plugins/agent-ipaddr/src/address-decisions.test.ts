import { describe, expect, it } from "vitest";
import { judgeLoss } from "./host-changes.js";
import { ADDRESS_LIMITS, AddressOptions, withTimes } from "./address-timing.js";
import { judgeClaim, type ClaimDecision, type Contest } from "./contested-address.js";

describe("an address that another program removes", () => {
  it("is restored a limited number of times, and then given up", () => {
    const { putBacks, putBackWindowMs } = ADDRESS_LIMITS;
    let lossesMs: readonly number[] = [];
    for (let loss = 0; loss < putBacks; loss += 1) {
      const verdict = judgeLoss(lossesMs, loss);
      if (verdict.kind !== "put-back") throw new Error(`given up at loss ${loss}`);
      lossesMs = verdict.lossesMs;
    }
    expect(judgeLoss(lossesMs, putBacks)).toEqual({ kind: "give-up" });
    expect(judgeLoss(lossesMs, putBackWindowMs)).toMatchObject({ kind: "put-back" });
  });
});

describe("a contest for an address between two hosts", () => {
  const { answerClaimAfterMs, answerClaimEveryMs, claimSeries, contestOverMs } = ADDRESS_LIMITS;

  /** One claim every `everyMs`, from 0 on. */
  const claims = (everyMs: number, untilMs: number): readonly (ClaimDecision & { atMs: number })[] => {
    let contest: Contest | undefined;
    return Array.from({ length: Math.floor(untilMs / everyMs) }, (_, index) => {
      const atMs = index * everyMs;
      const verdict = judgeClaim(contest, atMs, (contest?.answerMs ?? -1) > atMs);
      contest = verdict.contest;
      return { ...verdict, atMs };
    });
  };

  it("is answered and logged after a pause and at a limited rate, the first times by a series of announcements", () => {
    const verdicts = claims(100, 50_000);
    const answers = verdicts.flatMap(({ answerAtMs }) => (answerAtMs === undefined ? [] : [answerAtMs]));
    expect(answers).toEqual([1, 11, 21, 31, 41, 51].map((second) => second * 1000));
    expect(verdicts.filter(({ once }) => once === false)).toHaveLength(claimSeries);
    expect(answers[0]).toBe(answerClaimAfterMs);
    for (const [index, atMs] of answers.slice(1).entries())
      expect(atMs - (answers[index] ?? 0)).toBeGreaterThanOrEqual(answerClaimEveryMs);
    expect(verdicts.filter(({ report }) => report)).toHaveLength(50_000 / answerClaimEveryMs);
    expect(verdicts.at(-1)?.contest.claims).toBe(verdicts.length);
  });

  it("ends after a long silence, and the next claim begins a new one", () => {
    const last = claims(100, 50_000).at(-1);
    const later = judgeClaim(last?.contest, (last?.atMs ?? 0) + contestOverMs, false);
    expect(later).toMatchObject({ report: true, contest: { claims: 1, answers: 1 } });
  });
});

describe("the configuration of agent-ipaddr", () => {
  const validate = (value: unknown) => AddressOptions["~standard"].validate(value);

  it.each([
    [undefined, {}],
    [{ deadMs: 3000 }, { deadMs: 3000 }],
    [
      { deadMs: 3000, drainMs: 0 },
      { deadMs: 3000, drainMs: 0 },
    ],
    [
      { leaseMs: 1000, deadMs: 3000 },
      { leaseMs: 1000, deadMs: 3000 },
    ],
  ])("accepts %j", (given, value) => {
    expect(validate(given)).toEqual({ value, typed: true });
  });

  it("has a lease and a guard that act before the cluster's deadtime, unless they are turned off", () => {
    const timings = { keepaliveMs: 1000, deadMs: 8000 };
    expect(withTimes({}, timings)).toEqual({ deadMs: 8000, leaseMs: 5000, guardMs: 6800 });
    expect(withTimes({ leaseMs: "off", guardMs: "off" }, timings)).toEqual({ deadMs: 8000 });
  });

  it.each([
    [null],
    [[]],
    ["1s"],
    [{ lease: 1 }],
    [{ leaseMs: 1500 }],
    [{ leaseMs: 0 }],
    [{ deadMs: "3s" }],
    [{ drainMs: 60_000 }],
  ])("refuses %j", (given) => {
    expect(validate(given)).toHaveProperty("issues");
  });
});
