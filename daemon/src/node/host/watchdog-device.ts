// Opens a watchdog device of Linux, and finds out what it really does.
import { closeSync, constants, fstatSync, openSync, readFileSync, realpathSync, writeSync } from "node:fs";
import { basename } from "node:path";
import { errorText } from "@systole/core/ports";
import { loadKoffi } from "../../kit/koffi.js";
import { orUndefined } from "../../kit/or-undefined.js";

/** The direction bits of a request that only reads. */
const READ = /^(?:ppc|mips)/.test(process.arch) ? 0x40000000 : 0x80000000;
const WDIOC_GETSUPPORT = READ + 0x285700;
const WDIOC_SETTIMEOUT = 0xc0045706;
const WDIOC_GETTIMEOUT = READ + 0x045707;
const WDIOF_MAGICCLOSE = 0x100;

export interface OpenDevice {
  readonly descriptor: number;
  /** `stand-in`: a named pipe, whose reader plays the device in a test. `other`: it does not answer as a watchdog. */
  readonly kind: "watchdog" | "stand-in" | "other";
  /** What the device has answered. Undefined: nothing. */
  readonly timeoutSeconds: number | undefined;
  /** Why no peer can count on it. Undefined: they can. */
  readonly flaw: string | undefined;
}

/** Opening arms the device. Throws the file system's error. */
export function openDevice(path: string, wantedSeconds: number): OpenDevice {
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  const other = (flaw: string): OpenDevice => ({
    descriptor,
    kind: "other",
    timeoutSeconds: undefined,
    flaw,
  });
  if (fstatSync(descriptor).isFIFO())
    return { descriptor, kind: "stand-in", timeoutSeconds: wantedSeconds, flaw: undefined };
  try {
    const ioctl = loadKoffi().load(null).func("int ioctl(int fd, unsigned long request, void *argument)");
    const [support, seconds] = [new Uint32Array(10), Int32Array.of(wantedSeconds)];
    if (ioctl(descriptor, WDIOC_GETSUPPORT, support) !== 0) return other(`${path} is not a watchdog`);
    // A device may refuse the value, or round it.
    ioctl(descriptor, WDIOC_SETTIMEOUT, seconds);
    if (ioctl(descriptor, WDIOC_GETTIMEOUT, seconds) !== 0) return other(`${path} does not tell its timeout`);
    const staysArmed = ((support[0] ?? 0) & WDIOF_MAGICCLOSE) !== 0;
    const flaw = staysArmed
      ? undefined
      : `the driver of ${path} stops when the daemon dies; use another device`;
    return { descriptor, kind: "watchdog", timeoutSeconds: seconds[0], flaw };
  } catch (error) {
    return other(`the native library koffi is needed to ask ${path} for its timeout: ${errorText(error)}`);
  }
}

/** Whether the device can never be disarmed once it was opened. False where the kernel does not tell. */
export function hasNoWayOut(path: string): boolean {
  const name = basename(orUndefined(() => realpathSync(path)) ?? "");
  const file = `/sys/class/watchdog/${name === "watchdog" ? "watchdog0" : name}/nowayout`;
  return orUndefined(() => readFileSync(file, "utf8").trim()) === "1";
}

/** What happened at `openDevice`, and what to do. */
export function openFailure(path: string, error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === "ENOENT") return `${path} does not exist; load its driver, or \`modprobe softdog\``;
  if (code === "EBUSY")
    return `another program has ${path}; stop sbd or watchdog, and remove RuntimeWatchdogSec of systemd`;
  return errorText(error);
}

/** The "magic close": after this character, closing the device disarms it. */
export function disarm(descriptor: number): void {
  orUndefined(() => writeSync(descriptor, "V"));
  closeSync(descriptor);
}
