// Device types whose success does not mean that the node has stopped, or that fail without Pacemaker. The facts are those of cluster-glue 1.0.12 and
// sbd 1.5.2.

export interface Quirks {
  /** Why its success is worthless, and what to do. Its actions are refused unless the parameter `acceptedBy` is `yes`. */
  readonly unsafe?: { readonly reason: string; readonly acceptedBy: string };
  /** Parameters that replace the configured ones. */
  readonly forced?: Readonly<Record<string, string>>;
  /** What an operator must know. Logged when the device is opened. */
  readonly advice?: string;
  /** What to do if an action was ended at the time limit. */
  readonly timeoutAdvice?: string;
}

export const QUIRKS: Readonly<Record<string, Quirks>> = {
  "external/sbd": {
    // Otherwise the script compares msgwait with a time limit of Pacemaker, and fails.
    forced: { timeout_bypass: "yes" },
    advice:
      "external/sbd proves nothing unless an sbd daemon with a watchdog runs on the target; the plugin fence-sbd is recommended instead",
    timeoutAdvice:
      "external/sbd waits for the msgwait of the disk, which `sbd -d DISK dump` shows; set fencing.timeout at least 10 s above it",
  },
  "external/ssh": {
    unsafe: {
      reason:
        "it takes a node that answers no ping for one that was reset; use a power switch or the plugin fence-meatware, or in a test cluster set livedangerously to yes",
      acceptedBy: "livedangerously",
    },
  },
  // `reboot` only asks the guest, and succeeds even if the guest hangs.
  "external/libvirt": { forced: { reset_method: "power_cycle" } },
  "external/vmware": {
    advice:
      "external/vmware reports success even if vmware-cmd fails; use fence_vmware of the plugin fence-agents",
  },
  "external/xen0": {
    advice:
      "external/xen0 takes a node that answers no ping for one that was destroyed; use fence_virsh of the plugin fence-agents",
  },
  "external/nut": {
    advice:
      "external/nut reports a reset before the UPS has cut the power; set the shutdown delay of the UPS to 0, or fencing.action to off",
  },
};
