// Opens a watchdog device of Linux, and finds out what it really does.
import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  writeSync,
} from "node:fs";
import { basename } from "node:path";
import { errorText } from "@systole/core/ports";
import { loadKoffi } from "./koffi.js";
import { orUndefined } from "../kit/or-undefined.js";
import { DEFAULT_WATCHDOG } from "../node/config/watchdog-config.js";
import { expiriesOf, flawOf, SOFTDOG } from "../node/host/watchdog-drivers.js";

/** The direction bits of a request that only reads. */
const READ = /^(?:ppc|mips)/.test(process.arch) ? 0x40000000 : 0x80000000;
const WDIOC_GETSUPPORT = READ + 0x285700;
const WDIOC_SETTIMEOUT = 0xc0045706;
const WDIOC_GETTIMEOUT = READ + 0x045707;
const WDIOF_MAGICCLOSE = 0x100;
/** Where the identity begins in a struct watchdog_info. */
const IDENTITY_AT = 8;
/** Peers accept a device that takes this long, whatever it was asked for. */
const LONGEST_SECONDS = 30;
const DEVICES = "/sys/class/watchdog";
const IPMI_PARAMETERS = "/sys/module/ipmi_watchdog/parameters";

const textOf = (path: string): string | undefined => orUndefined(() => readFileSync(path, "utf8").trim());

export interface OpenDevice {
  readonly descriptor: number;
  /** `stand-in`: a named pipe, whose reader plays the device in a test. `other`: it does not answer as a watchdog. */
  readonly kind: "watchdog" | "stand-in" | "other";
  /** The identity of its driver. */
  readonly driver?: string;
  /** The longest time from the last feeding to the reset. Undefined: the device has not answered. */
  readonly timeoutSeconds: number | undefined;
  /** Why no peer can count on it. Undefined: they can. */
  readonly flaw: string | undefined;
}

/** The devices of this machine, the kernel's own last, because it ends with the kernel. */
export function devicesToTry(): readonly string[] {
  const names = (orUndefined(() => readdirSync(DEVICES)) ?? []).toSorted();
  const isSoft = (name: string): boolean => textOf(`${DEVICES}/${name}/identity`) === SOFTDOG;
  // The default device is the first one, or that of a BMC, which has no other name.
  const hasBmc = textOf(`${IPMI_PARAMETERS}/action`) !== undefined;
  const pathOf = (name: string): string =>
    name === "watchdog0" && !hasBmc ? DEFAULT_WATCHDOG : `/dev/${name}`;
  const sorted = [...names.filter((name) => !isSoft(name)), ...names.filter(isSoft)].map(pathOf);
  return sorted.includes(DEFAULT_WATCHDOG) ? sorted : [DEFAULT_WATCHDOG, ...sorted];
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
  const ioctl = loadKoffi().load(null).func("int ioctl(int fd, unsigned long request, void *argument)");
  const [support, seconds] = [new Uint32Array(10), Int32Array.of(wantedSeconds)];
  if (ioctl(descriptor, WDIOC_GETSUPPORT, support) !== 0) return other(`${path} is not a watchdog`);
  const [identity = ""] = Buffer.from(support.buffer, IDENTITY_AT).toString("latin1").split("\0");
  const expiries = expiriesOf(identity);
  seconds[0] = Math.min(wantedSeconds, Math.floor(Math.max(wantedSeconds, LONGEST_SECONDS) / expiries));
  // A device may refuse the value, or round it.
  ioctl(descriptor, WDIOC_SETTIMEOUT, seconds);
  if (ioctl(descriptor, WDIOC_GETTIMEOUT, seconds) !== 0) return other(`${path} does not tell its timeout`);
  const flaw = flawOf(path, {
    identity,
    hasMagicClose: ((support[0] ?? 0) & WDIOF_MAGICCLOSE) !== 0,
    isGuest: /^flags\b.* hypervisor\b/m.test(textOf("/proc/cpuinfo") ?? ""),
    ipmiAction: textOf(`${IPMI_PARAMETERS}/action`),
  });
  return { descriptor, kind: "watchdog", driver: identity, timeoutSeconds: seconds[0] * expiries, flaw };
}

/** Whether the device can never be disarmed once it was opened. False where the kernel does not tell. */
export function hasNoWayOut(path: string): boolean {
  const name = basename(orUndefined(() => realpathSync(path)) ?? "");
  if (name !== "watchdog") return textOf(`${DEVICES}/${name}/nowayout`) === "1";
  return textOf(`${DEVICES}/watchdog0/nowayout`) === "1" || textOf(`${IPMI_PARAMETERS}/nowayout`) === "Y";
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
