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
function verdict(looks: readonly Partial<SocketActivity>[], isChoosy = true): boolean {
  let history: History | undefined;
  for (const [index, look] of looks.entries()) history = observe(history, { ...QUIET, ...look }, 2 * index);
  return history !== undefined && isBetweenRequests(history, isChoosy);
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
])("%s is not", (_, looks) => expect(verdict(looks, false)).toBe(false));

it("waits for the next answer while there is time, if the next request may be near", () => {
  const looks = [{}, ...Array.from({ length: 10 }, () => ANSWERED)];
  expect([verdict(looks), verdict(looks, false)]).toEqual([false, true]);
});
