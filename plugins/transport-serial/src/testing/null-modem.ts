// Test fixture: two serial ports and the cable between them, made of a pair of pseudo terminals. The cable can be cut, and a port can be removed from
// its host and return with the same name.
import { closeSync, constants, openSync, rmSync, symlinkSync } from "node:fs";
import { ReadStream } from "node:tty";
import koffi from "koffi";

const libc = koffi.load(null);
const posixOpenpt = libc.func("int posix_openpt(int flags)");
const grantpt = libc.func("int grantpt(int fd)");
const unlockpt = libc.func("int unlockpt(int fd)");
const ptsname = libc.func("int ptsname_r(int fd, uint8_t *name, size_t length)");
const tcgetattr = libc.func("int tcgetattr(int fd, uint8_t *attributes)");
const cfmakeraw = libc.func("void cfmakeraw(uint8_t *attributes)");
const tcsetattr = libc.func("int tcsetattr(int fd, int when, const uint8_t *attributes)");

/** Greater than `struct termios` in any libc. */
const TERMIOS_BYTES = 256;
const OPEN_FLAGS = constants.O_RDWR | constants.O_NOCTTY | 0o2000000;
/** Bytes that wait for a port which no program reads. Further bytes are lost, as on a real line. */
const MAX_WAITING_BYTES = 64 * 1024;

function checked(result: number, what: string): number {
  if (result < 0) throw new Error(`${what} failed`);
  return result;
}

/** A port: the kernel's device, and the end that is connected to the cable. */
class PseudoTerminal {
  /** Path of the device, such as `/dev/pts/3`. */
  readonly path: string;
  readonly #wire: ReadStream;
  /** An open file, which keeps the terminal alive while no program uses it. */
  readonly #keeper: number;

  constructor(onBytes: (bytes: Buffer) => void) {
    const master = checked(posixOpenpt(OPEN_FLAGS) as number, "posix_openpt");
    checked(grantpt(master) as number, "grantpt");
    checked(unlockpt(master) as number, "unlockpt");
    const name = Buffer.alloc(64);
    checked(-(ptsname(master, name, name.length) as number), "ptsname_r");
    this.path = name.toString("latin1", 0, name.indexOf(0));
    this.#keeper = openSync(this.path, constants.O_RDWR | constants.O_NOCTTY);
    const attributes = Buffer.alloc(TERMIOS_BYTES);
    checked(tcgetattr(this.#keeper, attributes) as number, "tcgetattr");
    cfmakeraw(attributes);
    checked(tcsetattr(this.#keeper, 0, attributes) as number, "tcsetattr");
    this.#wire = new ReadStream(master, { readable: true, writable: true });
    this.#wire.on("data", onBytes);
    this.#wire.on("error", () => undefined);
  }

  write(bytes: Uint8Array): void {
    if (this.#wire.destroyed || this.#wire.writableLength > MAX_WAITING_BYTES) return;
    this.#wire.write(bytes);
  }

  setReading(isOn: boolean): void {
    if (isOn) this.#wire.resume();
    else this.#wire.pause();
  }

  close(): Promise<void> {
    closeSync(this.#keeper);
    return new Promise((resolve) => {
      this.#wire.once("close", resolve);
      this.#wire.destroy();
    });
  }
}

export type End = "left" | "right";

export class NullModem {
  /** Paths of symbolic links to the devices. They stay the same when a port returns. Absent: the devices' own paths. */
  readonly #links: Readonly<Partial<Record<End, string>>>;
  readonly #ports: Partial<Record<End, PseudoTerminal>> = {};
  readonly #passed: Record<End, number> = { left: 0, right: 0 };
  #cut = false;

  constructor(links: Readonly<Partial<Record<End, string>>> = {}) {
    this.#links = links;
    this.plug("left");
    this.plug("right");
  }

  /** Returns the path that a program opens. */
  path(end: End): string {
    const path = this.#links[end] ?? this.#ports[end]?.path;
    if (path === undefined) throw new Error(`the ${end} port is unplugged`);
    return path;
  }

  /** Returns the number of bytes that this port has sent. */
  sentBy(end: End): number {
    return this.#passed[end];
  }

  /** Loses all bytes from now on. Neither end gets an error. */
  cut(): void {
    this.#cut = true;
  }

  mend(): void {
    this.#cut = false;
  }

  /** Leaves what a port sends in the kernel's buffer, until `resume`. */
  stall(end: End): void {
    this.#ports[end]?.setReading(false);
  }

  resume(end: End): void {
    this.#ports[end]?.setReading(true);
  }

  /** Sends bytes to a port, such as noise. */
  inject(towards: End, bytes: Uint8Array): void {
    this.#ports[towards]?.write(bytes);
  }

  /** Removes the port like a USB adapter. Programs that have it open get an error. */
  async unplug(end: End): Promise<void> {
    const port = this.#ports[end];
    delete this.#ports[end];
    const link = this.#links[end];
    if (link !== undefined) rmSync(link, { force: true });
    await port?.close();
  }

  /** Connects the port again. It has the same path if a link was given. */
  plug(end: End): void {
    if (this.#ports[end] !== undefined) return;
    const other = end === "left" ? "right" : "left";
    const port = new PseudoTerminal((bytes) => {
      this.#passed[end] += bytes.byteLength;
      if (!this.#cut) this.#ports[other]?.write(bytes);
    });
    this.#ports[end] = port;
    const link = this.#links[end];
    if (link !== undefined) symlinkSync(port.path, link);
  }

  async close(): Promise<void> {
    await Promise.all([this.unplug("left"), this.unplug("right")]);
  }
}
