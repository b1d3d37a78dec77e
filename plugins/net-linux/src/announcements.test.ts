import { SystoleError, type Logger } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { Announcements } from "./announcements.js";

describe("announcements", () => {
  const warn = vi.fn<Logger["warn"]>();
  const log: Logger = { debug() {}, info() {}, warn, error() {}, child: () => log };
  let announcements: Announcements;
  let sent: string[];
  const send = (what: string) => async (): Promise<void> => {
    sent.push(what);
  };

  beforeEach(() => {
    vi.useFakeTimers();
    warn.mockReset();
    announcements = new Announcements(log);
    sent = [];
  });
  afterEach(() => {
    announcements.close();
    vi.useRealTimers();
  });

  it("resolves after the first one was sent, and sends the others at the given interval", async () => {
    await announcements.begin("a", { repeat: 3, intervalMs: 100 }, send("a"));
    expect(sent).toEqual(["a"]);
    await vi.advanceTimersByTimeAsync(99);
    expect(sent).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(1);
    expect(sent).toHaveLength(2);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(sent).toHaveLength(3);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("are by default sent five times every 200 ms, then ten times every second", async () => {
    await announcements.begin("a", undefined, send("a"));
    await vi.advanceTimersByTimeAsync(799);
    expect(sent).toHaveLength(4);
    await vi.advanceTimersByTimeAsync(1);
    expect(sent).toHaveLength(5);
    await vi.advanceTimersByTimeAsync(9999);
    expect(sent).toHaveLength(14);
    await vi.advanceTimersByTimeAsync(1);
    expect(sent).toHaveLength(15);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("can be cancelled for one address without affecting others", async () => {
    await announcements.begin("a", undefined, send("a"));
    await announcements.begin("b", { repeat: 2 }, send("b"));
    announcements.cancel("a");
    announcements.cancel("unknown");
    await vi.advanceTimersByTimeAsync(5000);
    expect(sent).toEqual(["a", "b", "b"]);
  });

  it("start again when requested again, at the same rate", async () => {
    await announcements.begin("a", { repeat: 3 }, send("old"));
    await announcements.begin("a", { repeat: 2 }, send("new"));
    await vi.advanceTimersByTimeAsync(5000);
    expect(sent).toEqual(["old", "new", "new"]);
  });

  it("end if they are cancelled while the first one is being sent", async () => {
    let release = (): void => {};
    const begun = announcements.begin("a", undefined, async () => {
      sent.push("a");
      await new Promise<void>((resolve) => (release = resolve));
    });
    announcements.cancel("a");
    release();
    await begun;
    await vi.advanceTimersByTimeAsync(5000);
    expect(sent).toEqual(["a"]);
  });

  it("end after a failure: the first one rejects, a later one is logged", async () => {
    const failure = new SystoleError("ADDRESS_FAILED", "the interface is down");
    await expect(
      announcements.begin("a", undefined, async () => {
        throw failure;
      }),
    ).rejects.toBe(failure);
    expect(vi.getTimerCount()).toBe(0);
    let calls = 0;
    await announcements.begin("a", undefined, async () => {
      calls += 1;
      if (calls === 2) throw failure;
    });
    await vi.advanceTimersByTimeAsync(5000);
    expect(calls).toBe(2);
    expect(warn).toHaveBeenCalledExactlyOnceWith(
      "network.announce-failed",
      expect.objectContaining({ key: "a" }),
    );
  });

  it("of a thousand addresses are paced, and each address has its first before any has its second", async () => {
    const keys = Array.from({ length: 1000 }, (_, index) => String(index));
    for (const key of keys) void announcements.begin(key, { repeat: 5, intervalMs: 10 }, send(key));
    expect(sent).toHaveLength(64);
    await vi.advanceTimersByTimeAsync(500);
    expect(sent.slice(0, 1000)).toEqual(keys);
    expect(sent.length).toBeLessThanOrEqual(1000 + 64 + 2 * 500);
    await vi.advanceTimersByTimeAsync(5000);
    expect(sent).toHaveLength(5000);
  });

  it("that are cancelled while they wait for their turn are not sent, and resolve", async () => {
    const begun = Array.from({ length: 100 }, (_, key) =>
      announcements.begin(String(key), { repeat: 1 }, send(String(key))),
    );
    announcements.cancel("99");
    await vi.advanceTimersByTimeAsync(100);
    await Promise.all(begun);
    expect(sent).toHaveLength(99);
  });

  it("are limited in number and rate", async () => {
    await announcements.begin("a", { repeat: 1e9, intervalMs: 0 }, send("a"));
    await vi.advanceTimersByTimeAsync(100_000);
    expect(sent).toHaveLength(100);
  });
});
