import { beforeEach, describe, expect, it } from "vitest";
import type { ClusterEvent, EngineEvent, Notifier } from "../ports/index.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { RecordedLog, untilSettled } from "../testing/test-fixtures.js";
import { DELIVERY_LIMITS } from "./delivery-queue.js";
import { NOTIFICATION_LIMITS, QueueInMemory, recipientOf } from "./notifications.js";

const { deadlineMs, releaseMs } = NOTIFICATION_LIMITS;
const { waiting: queue, flushMs } = DELIVERY_LIMITS;
const event = (name: string, level: EngineEvent["level"] = "info"): EngineEvent => {
  return { name, level, fields: { group: "web" } };
};

let clock: VirtualClock;
let log: RecordedLog;

beforeEach(() => {
  clock = new VirtualClock({ epochMs: 0 });
  log = new RecordedLog();
});

function telling(notifiers: Readonly<Record<string, Notifier["notify"]>>): QueueInMemory {
  const all = new QueueInMemory("one", clock, log);
  all.open(Object.entries(notifiers).map(([name, notify]) => recipientOf(name, { notify }, clock)));
  return all;
}

/** A well-behaved call without an answer: it ends when its signal aborts. */
const untilAborted = (signal: AbortSignal) =>
  new Promise<void>((_, reject) => {
    signal.addEventListener("abort", () => reject(new Error("gave up")), { once: true });
  });

describe("notifications", () => {
  it("pass all events except debug events to each notifier, in order and one at a time", async () => {
    const heard: ClusterEvent[] = [];
    let atOnce = 0;
    const notifications = telling({
      slow: async (told) => {
        atOnce += 1;
        expect(atOnce).toBe(1);
        await new Promise((resolve) => void clock.wakeAt(clock.nowMs() + 50, () => resolve(undefined)));
        heard.push(told);
        atOnce -= 1;
      },
    });
    notifications.add(event("node.changed"));
    notifications.add(event("message.stale", "debug"));
    notifications.add(event("group.start-failed", "warn"));
    notifications.add(event("resource.stop-failed", "error"));
    await untilSettled(clock, notifications.close());
    expect(heard.map(({ name, severity }) => `${severity} ${name}`)).toEqual([
      "info node.changed",
      "warning group.start-failed",
      "critical resource.stop-failed",
    ]);
    expect(heard[0]).toMatchObject({ node: "one", atWallMs: 0, fields: { group: "web" } });
  });

  it("give an event up after its rejections, exceptions or timeouts, and continue", async () => {
    const heard: string[] = [];
    const notifications = telling({
      odd: async ({ name }, signal) => {
        if (name === "late") return untilAborted(signal);
        if (name === "refused") throw new Error("502");
        heard.push(name);
      },
      throws: () => {
        throw new Error("no such host");
      },
    });
    for (const name of ["refused", "good", "late"]) notifications.add(event(name));
    await untilSettled(clock, notifications.emptied());
    expect(heard).toEqual(["good"]);
    expect(log.of("notifier.dropped")).toHaveLength(5);
    expect(log.of("notifier.failed")).toContainEqual({
      receiver: "throws",
      event: "refused",
      attempts: 1,
      reason: "no such host",
    });
  });

  it("repeat a rejected event before the next one, and report the cause", async () => {
    const heard: string[] = [];
    const notifications = telling({
      hook: async ({ name }) => {
        heard.push(name);
        if (heard.length < 3)
          throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED 192.0.2.9:80") });
      },
    });
    notifications.add(event("one"));
    notifications.add(event("two"));
    await untilSettled(clock, notifications.emptied());
    expect(heard).toEqual(["one", "one", "one", "two"]);
    expect(log.of("notifier.failed")[0]).toMatchObject({
      reason: "fetch failed; connect ECONNREFUSED 192.0.2.9:80",
    });
  });

  it("drop the oldest event when a notifier hangs, and never call it twice at the same time", async () => {
    const heard: string[] = [];
    let release = (): void => undefined;
    const notifications = telling({
      hangs: ({ name }) => {
        heard.push(name);
        return heard.length > 1 ? Promise.resolve() : new Promise((resolve) => (release = resolve));
      },
    });
    notifications.add(event("event.0"));
    await Promise.resolve();
    for (let count = 1; count < queue + 3; count += 1) notifications.add(event(`event.${count}`));
    const later = deadlineMs + releaseMs + 1;
    await untilSettled(clock, new Promise((resolve) => void clock.wakeAt(later, () => resolve(0))));
    expect(heard).toEqual(["event.0"]);
    release();
    await untilSettled(clock, notifications.close());
    expect(heard.slice(0, 2)).toEqual(["event.0", "event.3"]);
    expect(heard.at(-1)).toBe(`event.${queue + 2}`);
    expect(log.of("notifier.dropped")).toHaveLength(3);
  });

  it("keep a rare event when a flood of others fills the queue", async () => {
    const heard: string[] = [];
    const notifications = telling({ slow: async ({ name }) => void heard.push(name) });
    for (const name of ["first", "node.changed"]) notifications.add(event(name));
    for (let count = 0; count < 1000; count += 1) notifications.add(event("group.claimed"));
    await untilSettled(clock, notifications.close());
    expect(heard.slice(0, 3)).toEqual(["first", "node.changed", "group.claimed"]);
  });

  it("delay the end of the node for a limited time only, and accept nothing afterwards", async () => {
    const notifications = telling({ hangs: () => new Promise(() => undefined) });
    notifications.add(event("one"));
    notifications.add(event("two"));
    await untilSettled(clock, notifications.close());
    expect(clock.nowMs()).toBeLessThanOrEqual(flushMs + releaseMs);
    notifications.add(event("three"));
    await untilSettled(clock, notifications.emptied());
  });
});
