// Tests the in-memory network between transports.
import { describe, expect, it } from "vitest";
import { MemoryHub, type MemoryTransport } from "./memory-providers.js";

const live = () => new AbortController().signal;
const bytes = (...values: number[]) => Uint8Array.from(values);
const settled = () => new Promise((resolve) => setTimeout(resolve, 0));

/** Returns the frames and errors that the transport will deliver, such as `a:1,2`. */
async function startReceiver(transport: MemoryTransport): Promise<string[]> {
  const received: string[] = [];
  transport.attach({
    frame: (frame, from) => void received.push(`${from}:${[...frame].join()}`),
    failed: (error) => void received.push(error.message),
  });
  await transport.start(live());
  return received;
}

async function threeNodes() {
  const hub = new MemoryHub();
  const [a, b, c] = [hub.transport("a", "eth0"), hub.transport("b", "eth0"), hub.transport("c", "eth1")];
  return {
    hub,
    a,
    b,
    c,
    received: { a: await startReceiver(a), b: await startReceiver(b), c: await startReceiver(c) },
  };
}

describe("MemoryHub", () => {
  it("delivers a copy of each frame to the other transports on the medium", async () => {
    const { a, received } = await threeNodes();
    const frame = bytes(1, 2);
    await a.send(frame);
    frame.fill(9);
    await settled();
    expect(received).toEqual({ a: [], b: ["a:1,2"], c: [] });
  });

  it("drops, holds, repeats and reorders frames as the test requests", async () => {
    const { hub, a, received } = await threeNodes();
    const fates = ["drop", "repeat", "hold", "hold", "deliver"] as const;
    hub.fate = ({ frame }) => fates[frame[0] ?? 0] ?? "drop";
    for (const value of [0, 1, 2, 3, 4]) await a.send(bytes(value));
    await settled();
    expect(received.b).toEqual(["a:1", "a:1", "a:4"]);
    hub.release(({ frame }) => frame[0] === 3);
    hub.release();
    await settled();
    expect(received.b.slice(3)).toEqual(["a:3", "a:2"]);
    expect(hub.held).toEqual([]);
  });

  it("cuts one direction until the cuts are ended", async () => {
    const { hub, a, b, received } = await threeNodes();
    hub.cut("a", "b");
    await a.send(bytes(1));
    await b.send(bytes(2));
    hub.heal();
    await a.send(bytes(3));
    await settled();
    expect([received.a, received.b]).toEqual([["b:2"], ["a:3"]]);
  });

  it("refuses a packet that is too large, and delivers nothing before start or after stop", async () => {
    const hub = new MemoryHub();
    const [a, b] = [hub.transport("a", "m", { maxFrameBytes: 1 }), hub.transport("b", "m")];
    await expect(a.send(bytes(1))).rejects.toMatchObject({ code: "TRANSPORT_SEND_FAILED" });
    await a.start(live());
    await a.send(bytes(1));
    const received = await startReceiver(b);
    await expect(a.send(bytes(1, 2))).rejects.toMatchObject({ code: "FRAME_TOO_LARGE" });
    await b.stop();
    await a.send(bytes(3));
    await settled();
    expect(received).toEqual([]);
  });
});
