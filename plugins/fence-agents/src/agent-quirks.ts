// What the metadata of an agent does not say: where its status, its `off` or its success means something else than that of a power switch. The facts
// are those of fence-agents 4.12.1.
import type { SecretSource } from "@systole/sdk";

export type Sources = Readonly<Record<string, SecretSource>>;

export interface Quirks {
  /** Why the agent can never fence a node, and what to do. The configuration is refused. */
  readonly unusable?: string;
  /** Why its success is worthless, and what to do. Only its actions are refused, so that a node with other devices still starts. */
  readonly unsafe?: string;
  /** The exit code of `status` is not the power state of the machine. */
  readonly isBlind?: true;
  /** As in the metadata. */
  readonly leavesRunning?: true;
  /** `off` leaves a message for the node, and the node has stopped only when the agent has waited its full time. */
  readonly isMailbox?: true;
  /** Parameters that replace the configured ones. */
  readonly forced?: Readonly<Record<string, string>>;
  /** What an operator must know. Logged when the device is opened. */
  readonly advice?: string;
  /** What to do if an action was ended at the time limit. */
  readonly timeoutAdvice?: string;
  /** The entry holds only if this boolean parameter is set. */
  readonly onlyWith?: string;
}

/** With `cycle` these agents report success even if the device has refused the reset. */
const NO_CYCLE: Quirks = { forced: { method: "onoff" } };
const NOVA: Quirks = {
  unusable: "it tells OpenStack about a host that is off already; use the agent of the host's power switch",
};

export const QUIRKS: Readonly<Record<string, Quirks>> = {
  fence_ack_manual: {
    unusable: "it waits for an operator at a terminal; use the plugin fence-meatware instead",
  },
  fence_heuristics_ping: { unusable: "its success means that a host answers a ping, not that a node is off" },
  fence_legacy: { unusable: "it is a helper of Pacemaker; use the plugin fence-stonith instead" },
  fence_watchdog: {
    unusable: "it does nothing outside of Pacemaker; use `fencing: { watchdog: true }` instead",
  },
  fence_compute: NOVA,
  fence_evacuate: NOVA,
  fence_crosslink: {
    unsafe:
      "it switches nothing, and takes a broken cable for a node that is off; use a power switch, or the plugin fence-meatware as the last level",
  },
  fence_sbd: {
    isBlind: true,
    isMailbox: true,
    // `onoff` would power the node down for good. The agent's own limit of 30 s would cut a longer msgwait short.
    forced: { method: "cycle", disable_timeout: "true" },
    advice:
      "fence_sbd proves nothing unless an sbd daemon with a watchdog runs on the target; the plugin fence-sbd is recommended instead",
    timeoutAdvice:
      "fence_sbd waits for the msgwait of the disk, which `sbd -d DISK dump` shows; set fencing.timeout at least 10 s above it",
  },
  // Its status exits with 0 for a machine that is off.
  fence_ecloud: { isBlind: true },
  // Its status is always "on".
  fence_gce: { onlyWith: "baremetalsolution", isBlind: true },
  // Its status is "off" as soon as the network is blocked, while the machine still runs.
  fence_azure_arm: { onlyWith: "network_fencing", leavesRunning: true },
  fence_docker: NO_CYCLE,
  fence_pve: NO_CYCLE,
  fence_ilo_ssh: NO_CYCLE,
  fence_ilo3_ssh: NO_CYCLE,
  fence_ilo4_ssh: NO_CYCLE,
  fence_ilo5_ssh: NO_CYCLE,
};

/** Boolean parameters that change what a fence means. Agents only look whether they are present, so that `false` would switch them on. */
const SWITCHES = ["missing_as_off", "network_fencing", "baremetalsolution", "graceful", "earlyexit"];

/** Agents accept `-` for `_` in a name. */
function canonical(name: string): string {
  return name.replaceAll("-", "_");
}

function isFalse(value: SecretSource): boolean {
  return typeof value === "string" && /^(0|no|off|false)$/i.test(value);
}

/** `given` are the parameters of the device and those of each of its nodes. */
export function quirksOf(agent: string, given: readonly Sources[]): Quirks {
  const quirks = QUIRKS[agent] ?? {};
  const isSet = given
    .flatMap((sources) => Object.entries(sources))
    .some(([name, value]) => canonical(name) === quirks.onlyWith && !isFalse(value));
  return quirks.onlyWith === undefined || isSet ? quirks : {};
}

/** Returns the parameters as the agent must get them. */
export function correctedParameters(
  { forced }: Quirks,
  values: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  const kept = Object.entries(values).filter(
    ([name, value]) => !(SWITCHES.includes(canonical(name)) && isFalse(value)),
  );
  return { ...Object.fromEntries(kept), ...forced };
}
