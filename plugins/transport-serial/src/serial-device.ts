// Opens a serial port in raw mode and for exclusive use, with the package serialport.
import { stat } from "node:fs/promises";
import { promisify } from "node:util";
import { SerialPort } from "serialport";
import { SystoleError } from "@systole/sdk";
import type { SerialPortConfig } from "./serial-config.js";

export interface DeviceEvents {
  bytes(chunk: Uint8Array): void;
  /** The device has failed or was removed, and is closed. Called at most once, and not after `close`. */
  lost(error: Error): void;
}

export interface SerialDevice {
  /** Resolves when the kernel has the bytes. Only one write may be in progress. Rejects if the device is lost or closed meanwhile. */
  write(chunk: Uint8Array): Promise<void>;
  /** Closes the device. Bytes that the kernel has are still sent, unless the other end is not ready for them. Never rejects. */
  close(): Promise<void>;
}

/** Rejects with `INTERFACE_NOT_FOUND` if the device does not exist, otherwise with the system's error. */
export type OpenDevice = (config: SerialPortConfig, events: DeviceEvents) => Promise<SerialDevice>;

export const openSerialDevice: OpenDevice = async ({ device, baud }, events) => {
  await assertDevice(device);
  // The same settings as heartbeat's, including flow control by RTS and CTS. Closing the port does not change the modem lines.
  const line = { dataBits: 8, parity: "none", stopBits: 1, rtscts: true, hupcl: false } as const;
  const port = new SerialPort({ path: device, baudRate: baud, ...line, autoOpen: false });
  await promisify(port.open.bind(port))();
  // Discards bytes that arrived before.
  await ignoreFailure((callback) => port.flush(callback));
  return new OpenedDevice(port, events);
};

class OpenedDevice implements SerialDevice {
  readonly #port: SerialPort;
  readonly #events: DeviceEvents;
  #open = true;
  #failWrite: ((error: Error) => void) | undefined;

  constructor(port: SerialPort, events: DeviceEvents) {
    this.#port = port;
    this.#events = events;
    port.on("data", (chunk: Buffer) => {
      if (this.#open) events.bytes(chunk);
    });
    port.on("error", (error: Error) => this.#lose(error));
    port.on("close", (error: Error | null) => this.#lose(error ?? new Error("the device was closed")));
  }

  write(chunk: Uint8Array): Promise<void> {
    if (!this.#open) return Promise.reject(new Error("the device is closed"));
    return new Promise((resolve, reject) => {
      // The package may never call the callback of a write if the device disappears.
      this.#failWrite = reject;
      this.#port.write(Buffer.from(chunk), (error) => {
        if (error instanceof Error) reject(error);
        else resolve();
      });
    });
  }

  async close(): Promise<void> {
    if (!this.#open) return;
    this.#open = false;
    await this.#release(new Error("the device was closed"));
  }

  #lose(error: Error): void {
    if (!this.#open) return;
    this.#open = false;
    void this.#release(error);
    this.#events.lost(error);
  }

  async #release(error: Error): Promise<void> {
    this.#failWrite?.(error);
    if (!this.#port.isOpen) return;
    // Closing waits until the kernel has sent everything, which flow control may prevent.
    if (await this.#isHeldUp()) await ignoreFailure((callback) => this.#port.flush(callback));
    await ignoreFailure((callback) => this.#port.close(callback));
  }

  /** A device without modem lines does not answer, and has no flow control. */
  #isHeldUp(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#port.get((_, lines) => resolve(lines?.cts === false));
    });
  }
}

async function assertDevice(path: string): Promise<void> {
  let isDevice: boolean;
  try {
    isDevice = (await stat(path)).isCharacterDevice();
  } catch (cause) {
    throw new SystoleError(
      "INTERFACE_NOT_FOUND",
      `There is no device ${path}. Name a serial port of this host, such as /dev/ttyS0.`,
      { details: { device: path }, cause },
    );
  }
  if (!isDevice) throw new Error(`${path} is not a serial port`);
}

type CallWithCallback = (callback: (error: Error | null) => void) => void;

/** For calls that may fail without consequence. */
async function ignoreFailure(call: CallWithCallback): Promise<void> {
  await Promise.allSettled([promisify(call)()]);
}
