// A serial line as a medium with noise, incomplete frames, and a device that is missing or removed and returns.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { openSerialDevice } from "./serial-device.js";
import { SerialTransport } from "./serial-transport.js";
import { NullModem } from "./testing/null-modem.js";

const never = new AbortController().signal;
const FRAME = ">>>\nt=status\nauth=1 a\n<<<\n";
const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

let directory: string;
let modem: NullModem;
const started: SerialTransport[] = [];

interface TestPort {
  readonly transport: SerialTransport;
  readonly frames: string[];
  readonly failures: string[];
  readonly log: RecordingLogger;
}

function openPort(device: string): TestPort {
  const log = new RecordingLogger();
  const config = { name: `serial:${device}`, device, baud: 115_200 as const };
  const transport = new SerialTransport(config, openSerialDevice, log, { firstMs: 10, lastMs: 40 });
  const frames: string[] = [];
  const failures: string[] = [];
  transport.attach({
    frame: (frame) => void frames.push(Buffer.from(frame).toString("latin1")),
    failed: (error) => void failures.push(error.message),
  });
  started.push(transport);
  return { transport, frames, failures, log };
}

async function connectedPorts(): Promise<{ left: TestPort; right: TestPort }> {
  const left = openPort(modem.path("left"));
  const right = openPort(modem.path("right"));
  await left.transport.start(never);
  await right.transport.start(never);
  return { left, right };
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-serial-"));
  modem = new NullModem({ left: join(directory, "left"), right: join(directory, "right") });
});

afterEach(async () => {
  for (const transport of started.splice(0)) await transport.stop(AbortSignal.abort());
  await modem.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Waits for up to 10 s, because the machine may be busy. */
const eventually = (check: () => void): Promise<void> => vi.waitFor(check, { timeout: 10_000 });

describe("SerialTransport", () => {
  it("has the name of its device and requires frames in string form", () => {
    const { transport } = openPort("/dev/ttyS0");
    expect(transport.medium).toBe("/dev/ttyS0");
    expect(transport.supports.form).toBe("string");
  });

  it("drops pieces rather than let a status message wait behind them", async () => {
    const { left, right } = await connectedPorts();
    const piece = bytes(FRAME.replace("status", "x".repeat(1000)));
    await Promise.all([
      ...Array.from({ length: 30 }, () => left.transport.send(piece, "bulk")),
      left.transport.send(bytes(FRAME), "pulse"),
    ]);
    await eventually(() => expect(right.frames.at(-1)).toBe(FRAME));
    // One is on the line, and three fill a quarter of a second.
    expect(right.frames).toHaveLength(5);
  });

  it("receives frames between noise and incomplete frames", async () => {
    const { left, right } = await connectedPorts();
    modem.inject("right", bytes("\x00\xff\xfe noise \r\n<<<\n>>>\nt=hal"));
    modem.inject("right", bytes("f\n"));
    await left.transport.send(bytes(FRAME));
    await eventually(() => expect(right.frames).toEqual([FRAME]));
    modem.inject("right", bytes(FRAME.slice(0, 8)));
    await left.transport.send(bytes(FRAME));
    await left.transport.send(bytes(FRAME));
    // The first frame is damaged by the incomplete one before it. Such frames are refused later, because their signature is wrong.
    await eventually(() => expect(right.frames.at(-1)).toBe(FRAME));
    await eventually(() => expect(right.frames.length).toBeGreaterThanOrEqual(3));
  });

  it("starts without its device, reports that once, and keeps trying to open it", async () => {
    const { transport, failures, log } = openPort(join(directory, "nothing"));
    await transport.start(never);
    await eventually(() => expect(log.of("medium.still_waiting").length).toBeGreaterThan(1));
    expect(failures).toHaveLength(1);
    await expect(transport.send(bytes(FRAME))).rejects.toMatchObject({ retryable: true });
    await transport.stop();
  });

  it("does not start with a file that is not a serial port", async () => {
    const file = join(directory, "file");
    writeFileSync(file, "");
    await expect(openPort(file).transport.start(never)).rejects.toMatchObject({
      code: "TRANSPORT_START_FAILED",
      message: expect.stringContaining("not a serial port"),
    });
    await expect(openPort("/dev/null").transport.start(never)).rejects.toMatchObject({
      code: "TRANSPORT_START_FAILED",
    });
  });

  it("opens a device again that was removed and returned, and reports the failure once", async () => {
    const { left, right } = await connectedPorts();
    await modem.unplug("left");
    await eventually(() => expect(left.failures).toHaveLength(1));
    await expect(left.transport.send(bytes(FRAME))).rejects.toMatchObject({
      code: "TRANSPORT_SEND_FAILED",
      retryable: true,
    });
    await eventually(() => expect(left.log.of("medium.still_waiting").length).toBeGreaterThan(3));
    expect(left.failures).toHaveLength(1);
    modem.plug("left");
    await eventually(() => expect(left.log.of("medium.ready")).toHaveLength(1));
    await left.transport.send(bytes(FRAME));
    await right.transport.send(bytes(FRAME));
    await eventually(() => expect([left.frames, right.frames]).toEqual([[FRAME], [FRAME]]));
  });

  it("does not open a returned device after it was stopped", async () => {
    const { left } = await connectedPorts();
    await modem.unplug("left");
    await eventually(() => expect(left.failures).toHaveLength(1));
    await left.transport.stop();
    modem.plug("left");
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(left.log.of("medium.ready")).toEqual([]);
  });

  it("stops even if the other end does not read, and can be started again", async () => {
    const left = openPort(modem.path("left"));
    await left.transport.start(never);
    // No program has opened the right port, so the buffers fill up, as with flow control.
    const sends = Array.from({ length: 200 }, () => left.transport.send(bytes(FRAME)).catch(() => undefined));
    await left.transport.stop();
    await Promise.all(sends);
    await left.transport.start(never);
    const right = openPort(modem.path("right"));
    await right.transport.start(never);
    await left.transport.send(bytes(FRAME));
    await eventually(() => expect(right.frames).toContain(FRAME));
  });

  it("sends the queued frames before it stops", async () => {
    const { left, right } = await connectedPorts();
    const sends = Array.from({ length: 20 }, () => left.transport.send(bytes(FRAME)));
    await left.transport.stop();
    await Promise.all(sends);
    await eventually(() => expect(right.frames).toHaveLength(20));
  });
});
