import { expect, it } from "vitest";
import { EnginePulse } from "./node-services.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { RecordedLog } from "../testing/test-fixtures.js";

it("the pulse rings for every listener, even if one throws, until they unsubscribe", () => {
  const logger = new RecordedLog();
  let observed = 0;
  const pulse = new EnginePulse(
    { clock: new VirtualClock(), logger, observer: { pulsed: () => (observed += 1) } },
    { keepaliveMs: 1000, deadMs: 30_000 },
  );
  const heard: string[] = [];
  pulse.onPulse(() => {
    throw new Error("out of order");
  });
  const end = pulse.onPulse(() => heard.push("first"));
  pulse.onPulse(() => heard.push("second"));
  pulse.ring();
  end();
  pulse.ring();
  expect(heard).toEqual(["first", "second", "second"]);
  expect(observed).toBe(2);
  expect(logger.entries.map(({ event }) => event)).toEqual([
    "pulse.listener-failed",
    "pulse.listener-failed",
  ]);
});

it("the pulse rings four times per keepalive, however many nodes are answered", () => {
  const clock = new VirtualClock();
  let rings = 0;
  const pulse = new EnginePulse(
    { clock, logger: new RecordedLog(), observer: { pulsed: () => (rings += 1) } },
    { keepaliveMs: 1000, deadMs: 30_000 },
  );
  for (let node = 0; node < 100; node += 1) {
    pulse.ring(`node${node}`);
    clock.advance(10);
  }
  expect(rings).toBe(4);
});
