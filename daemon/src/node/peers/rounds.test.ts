import { setImmediate } from "node:timers/promises";
import { VirtualClock } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import { Rounds } from "./rounds.js";

it.each([
  { what: "after its time without heartbeats", endsMs: 2000 },
  { what: "with the last status message before its time", pulseMs: 1700, endsMs: 1700 },
  { what: "with no earlier one", pulseMs: 1200, endsMs: 2000 },
  { what: "with the slow check in a calm cluster", awaitsEvent: true, endsMs: 32_000 },
  { what: "within its time after an event", awaitsEvent: true, eventMs: 5000, endsMs: 7000 },
])("a pause ends $what", async ({ pulseMs, eventMs, awaitsEvent, endsMs }) => {
  const clock = new VirtualClock();
  const rounds = new Rounds(clock, 500);
  clock.advance(60_000);
  const beganMs = clock.nowMs();
  if (pulseMs) clock.wakeAt(beganMs + pulseMs, () => rounds.pulsed());
  if (eventMs) clock.wakeAt(beganMs + eventMs, () => rounds.happened());
  const ended = rounds.pause(2000, new AbortController().signal, awaitsEvent).then(() => clock.nowMs());
  for (let step = 0; step < 600; step += 1) await setImmediate(clock.advance(100));
  expect((await ended) - beganMs).toBe(endsMs);
});
