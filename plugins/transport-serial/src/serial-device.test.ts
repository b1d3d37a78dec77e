import { SerialPort } from "serialport";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { openSerialDevice } from "./serial-device.js";
import { NullModem } from "./testing/null-modem.js";

let modem: NullModem;

const open = () =>
  openSerialDevice({ name: "serial", device: modem.path("left"), baud: 115_200 }, { bytes() {}, lost() {} });

beforeEach(() => {
  modem = new NullModem();
});

afterEach(async () => {
  vi.restoreAllMocks();
  await modem.close();
});

describe("closing a serial device", () => {
  it("loses no bytes that the kernel has", async () => {
    const device = await open();
    modem.stall("left");
    for (let count = 0; count < 50; count += 1) await device.write(Buffer.alloc(200));
    await device.close();
    modem.resume("left");
    await vi.waitFor(() => expect(modem.sentBy("left")).toBe(10_000), { timeout: 4000 });
  });

  it("discards them if the other end is not ready, so that it does not wait", async () => {
    const device = await open();
    // A pseudo terminal has no modem lines.
    vi.spyOn(SerialPort.prototype, "get").mockImplementation((done) =>
      done(null, { cts: false, dsr: false, dcd: false }),
    );
    const flush = vi.spyOn(SerialPort.prototype, "flush");
    await device.close();
    expect(flush).toHaveBeenCalledOnce();
  });
});
