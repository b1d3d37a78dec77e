import { expect, it } from "vitest";
import { type History, isBetweenRequests, observe, type SocketActivity } from "./between-requests.js";

const QUIET: SocketActivity = {
  waitingBytes: 0,
  unacknowledgedSegments: 0,
  isRetransmitting: false,
  sentAgoMs: 40,
  receivedAgoMs: 40,
  segmentsIn: 1,
  segmentsOut: 1,
};
const ANSWERED = { segmentsIn: 2, segmentsOut: 2, sentAgoMs: 0, receivedAgoMs: 0, unacknowledgedSegments: 1 };
const IDLE = { sentAgoMs: 5000, receivedAgoMs: 5000 };

/** The verdict after looks that are 2 ms apart. */
function verdict(looks: readonly Partial<SocketActivity>[], share = 0): boolean {
  let history: History | undefined;
  for (const [index, look] of looks.entries()) history = observe(history, { ...QUIET, ...look }, 2 * index);
  return history !== undefined && isBetweenRequests(history, share);
}

it.each([
  ["an idle connection", [IDLE, IDLE]],
  ["one that was just answered, though the client delays its acknowledgement", [{}, ANSWERED, ANSWERED]],
])("%s is between two requests", (_, looks) => expect(verdict(looks)).toBe(true));

it.each([
  ["a request that waits for its answer", [{ ...IDLE, receivedAgoMs: 2000 }]],
  ["a request in the same tick as the last answer", [{}, { ...ANSWERED, segmentsOut: 1 }]],
  ["a download that the client does not read", [{ ...IDLE, waitingBytes: 1 }]],
  ["an answer that was lost", [{}, { ...ANSWERED, isRetransmitting: true }]],
  ["a pause in a stream", [{}, { segmentsOut: 2, sentAgoMs: 0, receivedAgoMs: 9000 }]],
])("%s is not", (_, looks) => expect(verdict(looks, 1)).toBe(false));

it("waits for the next answer while there is time, if the next request may be near", () => {
  const looks = [{}, ...Array.from({ length: 10 }, () => ANSWERED)];
  expect([verdict(looks), verdict(looks, 1)]).toEqual([false, true]);
});

it("ends a connection in the first half of its pause, also when looks are rare and irregular", () => {
  const [pauseMs, withinMs] = [100, 3000];
  const endedAfterMs = (phaseMs: number, gapMs: number): number => {
    let history: History | undefined;
    for (let nowMs = 0, look = 0; nowMs < withinMs; nowMs += gapMs + ((look += 1) % 3)) {
      const [segments, agoMs] = [Math.floor((nowMs + phaseMs) / pauseMs), (nowMs + phaseMs) % pauseMs];
      const now = { segmentsIn: segments, segmentsOut: segments, sentAgoMs: agoMs, receivedAgoMs: agoMs };
      const isUnchanged = history?.last.segmentsIn === segments;
      history = observe(history, { ...QUIET, ...now }, nowMs);
      if (isUnchanged && isBetweenRequests(history, nowMs / withinMs)) return agoMs;
    }
    return Infinity;
  };
  for (const gapMs of [1, 4, 10, 20])
    for (let phaseMs = 0; phaseMs < pauseMs; phaseMs += 7)
      expect(endedAfterMs(phaseMs, gapMs)).toBeLessThan(pauseMs / 2);
});
