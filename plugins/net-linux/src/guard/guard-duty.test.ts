import { describe, expect, it } from "vitest";
import {
  GUARD_LIMITS,
  GuardDuty,
  type GuardOrder,
  LineBuffer,
  orderLine,
  parseOrder,
} from "./guard-protocol.js";
import { judgeEnd } from "./process-guard.js";

const AFTER_MS = 700;
const VIP = { address: "10.0.0.100", prefixLength: 24, interface: "eth0" };
const VIP6 = { address: "fd00::100", prefixLength: 64, interface: "eth0" };
const beat = (atMs: number): GuardOrder => ({ kind: "beat", atMs });
const hold = (address = VIP): GuardOrder => ({ kind: "hold", address });
const RESTS = { kind: "rest", untilMs: Number.POSITIVE_INFINITY };

describe("when the guard removes addresses", () => {
  it("does nothing while no address is held", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(beat(1000), 1000);
    expect(duty.judge(90_000)).toEqual(RESTS);
    duty.hear(hold(), 90_000);
    duty.hear({ kind: "let-go", address: VIP }, 90_000);
    expect(duty.judge(99_000)).toEqual(RESTS);
    expect(duty.held).toEqual([]);
  });

  it("acts for units without any address", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear({ kind: "units", names: ["mailer.service"] }, 1000);
    expect(duty.judge(1000)).toEqual({ kind: "rest", untilMs: 1000 + AFTER_MS });
    expect(duty.judge(1000 + AFTER_MS).kind).toBe("remove");
  });

  it("removes addresses when the last sign of life was sent too long ago", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(hold(), 1000);
    duty.hear(beat(1100), 1100);
    expect(duty.judge(1799)).toEqual({ kind: "rest", untilMs: 1800 });
    // The sign of life was read late, because the guard itself was frozen.
    duty.hear(beat(1700), 9000);
    expect(duty.judge(2399)).toEqual({ kind: "rest", untilMs: 2400 });
    expect(duty.judge(2400)).toMatchObject({ kind: "remove", silentMs: 700 });
  });

  it("measures the silence from the first held address if there was no sign of life yet", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(hold(), 1000);
    expect(duty.judge(1000)).toEqual({ kind: "rest", untilMs: 1700 });
  });

  it("removes addresses once for each silence, so that an address added by hand later stays", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(hold(), 0);
    const found = duty.judge(800);
    if (found.kind === "remove") duty.settle(found.silence);
    expect(duty.judge(60_000)).toEqual(RESTS);
    duty.hear(beat(60_000), 60_000);
    expect(duty.judge(60_001)).toEqual({ kind: "rest", untilMs: 60_700 });
    expect(duty.judge(60_700)).toMatchObject({ kind: "remove" });
  });

  it("removes addresses that were added during a removal in the next silence", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(hold(), 0);
    const found = duty.judge(800);
    duty.hear(hold(VIP6), 801);
    if (found.kind === "remove") duty.settle(found.silence);
    expect(duty.judge(802)).toMatchObject({ kind: "remove" });
    duty.hear(beat(803), 803);
    expect(duty.judge(1503)).toMatchObject({ kind: "remove" });
    expect(duty.held).toEqual([VIP, VIP6]);
  });

  it("ignores a sign of life that is older than the last one", () => {
    const duty = new GuardDuty(AFTER_MS);
    duty.hear(hold(), 0);
    duty.hear(beat(2000), 2000);
    duty.hear(beat(1000), 2001);
    expect(duty.judge(2001)).toEqual({ kind: "rest", untilMs: 2700 });
  });
});

describe("messages between daemon and guard", () => {
  it("are assembled from pieces, and invalid lines are ignored", () => {
    const lines = new LineBuffer();
    const text = `${orderLine(hold())}nonsense\n${orderLine(beat(1.5))}`;
    const heard = [...text].flatMap((letter) => lines.take(letter)).map((line) => parseOrder(line));
    expect(heard).toEqual([hold(), undefined, beat(1.5)]);
  });

  it("have a limited length", () => {
    const lines = new LineBuffer();
    for (let count = 0; count < 10; count += 1) lines.take("x".repeat(GUARD_LIMITS.lineBytes));
    expect(lines.take("\n")[0]).toHaveLength(GUARD_LIMITS.lineBytes);
  });
});

describe("a guard that ends unexpectedly", () => {
  it("is restarted quickly a few times, then at long intervals without end", () => {
    let endsMs: readonly number[] = [];
    const pauses: number[] = [];
    for (let count = 0; count < 2 * GUARD_LIMITS.restarts; count += 1) {
      const verdict = judgeEnd(endsMs, count);
      endsMs = verdict.endsMs;
      pauses.push(verdict.pauseMs);
    }
    expect(pauses.slice(0, GUARD_LIMITS.restarts)).toEqual(
      Array(GUARD_LIMITS.restarts).fill(GUARD_LIMITS.restartMs),
    );
    expect(new Set(pauses.slice(GUARD_LIMITS.restarts))).toEqual(new Set([GUARD_LIMITS.slowRestartMs]));
    expect(endsMs.length).toBeLessThanOrEqual(GUARD_LIMITS.restarts + 1);
    expect(judgeEnd(endsMs, GUARD_LIMITS.restartWindowMs + 100)).toMatchObject({ isSlow: false });
  });
});
