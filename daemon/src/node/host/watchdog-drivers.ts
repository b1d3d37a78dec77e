// Judges a watchdog by its driver. Pure. A driver says too little of itself: some that never reset look like any other.

/** What the device and the machine have answered. */
export interface DriverFacts {
  /** As in /sys/class/watchdog, such as `iTCO_wdt`, `IPMI` or `Software Watchdog`. */
  readonly identity: string;
  /** It stays armed when its user ends without the magic character. */
  readonly hasMagicClose: boolean;
  readonly isGuest: boolean;
  /** The parameter `action` of ipmi_watchdog. */
  readonly ipmiAction: string | undefined;
}

const INTEL_CHIPSET = "iTCO_wdt";
const BMC = "IPMI";
export const SOFTDOG = "Software Watchdog";

/** Why no peer can count on the device at `path`. Undefined: they can. */
export function flawOf(path: string, facts: DriverFacts): string | undefined {
  const { identity, hasMagicClose, isGuest, ipmiAction } = facts;
  const device = `${path} (${identity})`;
  if (identity === INTEL_CHIPSET && isGuest)
    return `${device} never resets many virtual machines of the type q35; give the machine an i6300esb, or \`modprobe softdog\``;
  if (identity === BMC)
    // Its driver stays armed, but does not say so.
    return ipmiAction === "none" ? `${device} does nothing; load ipmi_watchdog with action=reset` : undefined;
  return hasMagicClose ? undefined : `the driver of ${device} stops when the daemon dies; use another device`;
}

/** How many of its timeouts can pass before the device resets the machine. */
export function expiriesOf(identity: string): number {
  return identity === INTEL_CHIPSET ? 2 : 1;
}
