// The speed of writing to a serial line, and the limits of its queue.
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { MAX_QUEUED_FRAMES } from "./serial-config.js";
import { PacedWriter } from "./serial-transport.js";

const frame = (byteLength: number, value = 0): Uint8Array => new Uint8Array(byteLength).fill(value);

/** A line that records the time, size and first byte of each chunk. */
function line() {
  const chunks: { readonly atMs: number; readonly byteLength: number; readonly first: number | undefined }[] =
    [];
  const startMs = performance.now();
  const write = async (chunk: Uint8Array): Promise<void> => {
    chunks.push({ atMs: performance.now() - startMs, byteLength: chunk.byteLength, first: chunk[0] });
  };
  return { chunks, write };
}

/** Returns an object whose `state` is `waiting`, `written` or the message of the error. */
function outcome(promise: Promise<void>): { state: string } {
  const result = { state: "waiting" };
  promise.then(
    () => (result.state = "written"),
    (error: Error) => (result.state = error.message),
  );
  return result;
}

describe("PacedWriter", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it("writes chunks of 512 bytes at the speed of the line", async () => {
    const writer = new PacedWriter(9600);
    const { chunks, write } = line();
    writer.connect(write);
    const sent = outcome(writer.send(frame(1100)));
    await vi.advanceTimersByTimeAsync(5000);
    expect(chunks.map(({ byteLength }) => byteLength)).toEqual([512, 512, 76]);
    const gaps = chunks.slice(1).map(({ atMs }, index) => atMs - (chunks[index]?.atMs ?? 0));
    for (const gap of gaps) expect(gap).toBeGreaterThanOrEqual(533);
    expect(sent.state).toBe("written");
  });

  it("writes several small frames at the speed of the line", async () => {
    const writer = new PacedWriter(9600);
    const { chunks, write } = line();
    writer.connect(write);
    for (let index = 0; index < 5; index += 1) void outcome(writer.send(frame(96)));
    await vi.advanceTimersByTimeAsync(350);
    expect(chunks.length).toBeGreaterThanOrEqual(3);
    expect(chunks.length).toBeLessThanOrEqual(4);
  });

  it("drops the oldest frames if the line needs more than three seconds for the queue", async () => {
    const writer = new PacedWriter(9600);
    const { chunks, write } = line();
    writer.connect(write);
    const sent = Array.from({ length: 10 }, (_, index) => outcome(writer.send(frame(470, index))));
    await vi.advanceTimersByTimeAsync(0);
    expect(sent.map(({ state }) => state.startsWith("the line is too slow"))).toEqual(
      Array.from({ length: 10 }, (_, index) => index >= 1 && index <= 3),
    );
    await vi.advanceTimersByTimeAsync(10_000);
    expect(chunks.map(({ first }) => first)).toEqual([0, 4, 5, 6, 7, 8, 9]);
    await expect(writer.idle()).resolves.toBeUndefined();
  });

  it("limits the number of queued frames", async () => {
    const writer = new PacedWriter(460_800);
    const held: (() => void)[] = [];
    writer.connect(() => new Promise((resolve) => held.push(resolve)));
    const sent = Array.from({ length: MAX_QUEUED_FRAMES + 5 }, () => outcome(writer.send(frame(10))));
    await vi.advanceTimersByTimeAsync(0);
    expect(sent.filter(({ state }) => state !== "waiting")).toHaveLength(4);
  });

  it("writes a large frame completely, even if that takes longer than three seconds", async () => {
    const writer = new PacedWriter(9600);
    const { chunks, write } = line();
    writer.connect(write);
    const sent = outcome(writer.send(frame(64 * 1024)));
    await vi.advanceTimersByTimeAsync(80_000);
    expect(sent.state).toBe("written");
    expect(chunks).toHaveLength(128);
  });

  it("rejects queued frames if the line is lost, and writes only whole frames to the next one", async () => {
    const writer = new PacedWriter(9600);
    const first = line();
    writer.connect(first.write);
    const sent = [outcome(writer.send(frame(1000))), outcome(writer.send(frame(10)))];
    await vi.advanceTimersByTimeAsync(0);
    writer.disconnect(new Error("gone"));
    await vi.advanceTimersByTimeAsync(0);
    expect(sent.map(({ state }) => state)).toEqual(["the line was closed", "gone"]);
    await expect(writer.send(frame(1))).rejects.toThrow("not open");
    const second = line();
    writer.connect(second.write);
    const again = outcome(writer.send(frame(7)));
    await vi.advanceTimersByTimeAsync(1000);
    expect([again.state, second.chunks.map(({ byteLength }) => byteLength)]).toEqual(["written", [7]]);
  });

  it("copies the sender's buffer", async () => {
    const writer = new PacedWriter(9600);
    const { chunks, write } = line();
    writer.connect(write);
    const buffer = Buffer.alloc(600, 1);
    void outcome(writer.send(buffer));
    buffer.fill(2);
    await vi.advanceTimersByTimeAsync(2000);
    expect(chunks.map(({ first }) => first)).toEqual([1, 1]);
  });

  it("rejects with the error of the line, and continues", async () => {
    const writer = new PacedWriter(19_200);
    let fails = true;
    writer.connect(async () => {
      if (fails) throw new Error("EIO");
    });
    await expect(writer.send(frame(5))).rejects.toThrow("EIO");
    fails = false;
    await expect(writer.send(frame(5))).resolves.toBeUndefined();
  });
});
