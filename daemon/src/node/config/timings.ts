// The times of the cluster: their format, their defaults from heartbeat or a preset, and checks for contradictions.
import type { MembershipTimings } from "@systole/core/ports";
import type { ClusterSettings } from "./cluster-settings.js";
import type { MachineFacts } from "./machine-facts.js";
import { WHOLE_FILE, type Problems } from "./problem.js";

export interface TimeDefaults {
  readonly keepaliveMs: number;
  readonly deadMs: number;
  /** Depends on the deadtime in use. */
  readonly warnMs: (deadMs: number) => number;
  readonly initialDeadMs: (deadMs: number) => number;
}

const SHORT_INITIAL_DEAD_MS = 10_000;

/** heartbeat's default for `initdead`. */
function defaultInitialDeadMs(deadMs: number): number {
  if (deadMs > 10_000) return deadMs;
  return deadMs < 6000 ? 12_000 : 2 * deadMs;
}

export const HEARTBEAT_TIMES: TimeDefaults = {
  keepaliveMs: 1000,
  deadMs: 30_000,
  warnMs: (deadMs) => Math.round(deadMs / 2),
  initialDeadMs: defaultInitialDeadMs,
};

/** With less, one answer that is late on a busy machine or router would make a ping node count as dead. */
const SHORTEST_DEFAULT_DEADPING_MS = 500;

/** deadtime, as in heartbeat, but long enough for a ping node to miss several answers. */
function defaultPingDeadMs(keepaliveMs: number, deadMs: number): number {
  return Math.max(deadMs, 4 * keepaliveMs, SHORTEST_DEFAULT_DEADPING_MS);
}

/** Adds defaults, and reports times that contradict each other. */
export function membershipTimings(
  cluster: ClusterSettings,
  problems: Problems,
  defaults: TimeDefaults = HEARTBEAT_TIMES,
): MembershipTimings {
  const { keepalive, deadtime, warntime, initdead, deadping } = cluster.times;
  const keepaliveMs = keepalive?.value ?? defaults.keepaliveMs;
  const deadMs = deadtime?.value ?? defaults.deadMs;
  const warnMs = warntime?.value ?? defaults.warnMs(deadMs);
  const initialDeadMs = initdead?.value ?? defaults.initialDeadMs(deadMs);
  const pingDeadMs = deadping?.value ?? defaultPingDeadMs(keepaliveMs, deadMs);

  const deadPlace = deadtime?.at ?? keepalive?.at;
  if (deadPlace !== undefined && deadMs <= 2 * keepaliveMs) {
    const message = `deadtime (${formatMs(deadMs)}) must be more than twice keepalive (${formatMs(keepaliveMs)}); increase deadtime, or decrease keepalive`;
    problems.error(deadPlace, "deadtime.too-short", message);
  }
  if (deadping !== undefined && pingDeadMs <= 2 * keepaliveMs) {
    const message = `deadping (${formatMs(pingDeadMs)}) must be more than twice keepalive (${formatMs(keepaliveMs)}); increase deadping`;
    problems.error(deadping.at, "deadping.too-short", message);
  }
  if (warntime !== undefined && warnMs >= deadMs) {
    const message = `warntime (${formatMs(warnMs)}) is not shorter than deadtime (${formatMs(deadMs)}), so late nodes are never reported; write about half of deadtime`;
    problems.warning(warntime.at, "warntime.too-long", message);
  }
  if (initdead !== undefined && initialDeadMs < deadMs) {
    const message = `initdead (${formatMs(initialDeadMs)}) is shorter than deadtime (${formatMs(deadMs)}); write at least deadtime, or better twice deadtime`;
    problems.error(initdead.at, "initdead.too-short", message);
  } else if (initdead !== undefined && initialDeadMs < SHORT_INITIAL_DEAD_MS) {
    const message = `initdead (${formatMs(initialDeadMs)}) is less than 10 s, which is too short for networks that start slowly after a boot; keep it if yours does not`;
    problems.warning(initdead.at, "initdead.short", message);
  }
  return {
    keepaliveMs,
    warnMs,
    deadMs,
    initialDeadMs,
    pingDeadMs,
    maxRetransmitDelayMs: cluster.maxRetransmitDelayMs,
  };
}

/** Below this deadtime, delays that are normal elsewhere make a node count as dead. */
const FAST_DEADTIME_MS = 500;

/** Warns about a short deadtime where this machine or a medium is often late for longer. A node needs a millisecond for each resource. */
export function checkFastTimes(
  { times, serialPorts, brokers }: Pick<ClusterSettings, "times" | "serialPorts" | "brokers">,
  { deadMs }: Pick<MembershipTimings, "deadMs">,
  facts: Pick<MachineFacts, "isVirtual" | "processors">,
  { resources, plugins }: { readonly resources: number; readonly plugins: readonly string[] },
  problems: Problems,
): void {
  if (deadMs >= FAST_DEADTIME_MS) return;
  const reasons = [
    ...(facts.isVirtual() ? ["this is a virtual machine, which its host can pause for longer"] : []),
    ...(facts.processors() < 2 ? ["this machine has one processor, which any program can keep busy"] : []),
    ...(serialPorts.length > 0 ? ["a serial line is too slow for so many heartbeats"] : []),
    ...(brokers.length > 0 ? ["messages through an MQTT broker can take longer"] : []),
    ...(plugins.some((name) => /quorum-(witness|etcd)$/.test(name))
      ? ["a node stops its groups unless the witness or etcd answers within about a quarter of it"]
      : []),
    ...(resources > deadMs ? [`a step for ${resources} resources can take longer`] : []),
  ];
  if (reasons.length === 0) return;
  const message = `deadtime ${formatMs(deadMs)} is too short here (${reasons.join("; ")}), so groups will move although no node has failed. Write 500 ms or more, or use another preset`;
  problems.warning(times.deadtime?.at ?? WHOLE_FILE, "deadtime.unsuitable", message);
}

export const PRESET_NAMES = ["fast", "lan", "vm", "cloud", "wan", "heartbeat"] as const;
export type PresetName = (typeof PRESET_NAMES)[number];

/** Times that suit one kind of network. */
interface Preset {
  readonly times: Pick<MembershipTimings, "keepaliveMs" | "warnMs" | "deadMs" | "initialDeadMs"> & {
    readonly maxRetransmitDelayMs: number;
  };
  /** The reason for these times, as a sentence. */
  readonly reason: string;
}

/** Returns the times in the order of the table in the documentation: keepalive, warntime, deadtime, initdead, retransmit. */
export function timesInOrder({ times }: Preset): readonly number[] {
  return [times.keepaliveMs, times.warnMs, times.deadMs, times.initialDeadMs, times.maxRetransmitDelayMs];
}

export const DEFAULT_PRESET: PresetName = "lan";

export const PRESETS: Readonly<Record<PresetName, Preset>> = {
  fast: {
    times: {
      keepaliveMs: 20,
      warnMs: 60,
      deadMs: 100,
      initialDeadMs: 10_000,
      maxRetransmitDelayMs: 50,
    },
    reason:
      "physical machines on one good switch or cable that must replace each other at once. A machine that stalls for a tenth of a second loses its groups",
  },
  lan: {
    times: {
      keepaliveMs: 200,
      warnMs: 800,
      deadMs: 2000,
      initialDeadMs: 10_000,
      maxRetransmitDelayMs: 250,
    },
    reason:
      "your own machines on one switch. A busy machine is late by a tenth of a second; a node is offline after ten missed heartbeats",
  },
  vm: {
    times: {
      keepaliveMs: 500,
      warnMs: 2000,
      deadMs: 5000,
      initialDeadMs: 20_000,
      maxRetransmitDelayMs: 250,
    },
    reason:
      "virtual machines. A live migration pauses a machine for up to 3 s. A node notices a longer pause, such as a snapshot, itself",
  },
  cloud: {
    times: {
      keepaliveMs: 1000,
      warnMs: 4000,
      deadMs: 10_000,
      initialDeadMs: 30_000,
      maxRetransmitDelayMs: 500,
    },
    reason:
      "machines of a cloud provider. They and their network can pause for seconds, and moving a virtual IP takes seconds too",
  },
  wan: {
    times: {
      keepaliveMs: 2000,
      warnMs: 8000,
      deadMs: 20_000,
      initialDeadMs: 60_000,
      maxRetransmitDelayMs: 1000,
    },
    reason: "sites far apart. After a failure, the network needs ten seconds or more to find a new route",
  },
  heartbeat: {
    times: {
      keepaliveMs: HEARTBEAT_TIMES.keepaliveMs,
      warnMs: HEARTBEAT_TIMES.deadMs / 2,
      deadMs: HEARTBEAT_TIMES.deadMs,
      initialDeadMs: HEARTBEAT_TIMES.deadMs,
      maxRetransmitDelayMs: 250,
    },
    reason:
      "the defaults of heartbeat, for converted configurations. They are slower than today's networks need",
  },
};

/** Returns the defaults for times that `timings` does not set. If deadtime is not the preset's, warntime is half of it. */
export function presetTimes(name: PresetName): TimeDefaults {
  const { keepaliveMs, deadMs, warnMs, initialDeadMs } = PRESETS[name].times;
  if (name === "heartbeat") return HEARTBEAT_TIMES;
  return {
    keepaliveMs,
    deadMs,
    warnMs: (dead) => (dead === deadMs ? warnMs : Math.round(dead / 2)),
    initialDeadMs: (dead) => Math.max(initialDeadMs, dead),
  };
}

type TimeValue = { readonly ok: true; readonly ms: number } | { readonly ok: false; readonly hint: string };

/** A week. Much longer times would overflow a timer. */
const MAX_MS = 7 * 24 * 3600 * 1000;

const TIME = /^(\d+(?:\.\d*)?|\.\d+)([a-z]*)$/i;
const MS_PER_UNIT: ReadonlyMap<string, number> = new Map([
  ["", 1000],
  ["ms", 1],
  ["msec", 1],
  ["us", 0.001],
  ["usec", 0.001],
]);

/**
 * Reads a time of ha.cf: seconds such as `2` and `0.5`, or a number with a unit, such as `250ms` and `1500us`. Rounds to milliseconds. `hint`
 * completes the sentence "… is not a time: …".
 */
export function parseTime(text: string): TimeValue {
  const parts = TIME.exec(text);
  const amount = Number(parts?.[1]);
  const unit = parts?.[2] ?? "";
  if (parts === null || !Number.isFinite(amount)) {
    return { ok: false, hint: "write seconds as `2`, or add a unit, as in `250ms`" };
  }
  const msPerUnit = MS_PER_UNIT.get(unit);
  if (msPerUnit === undefined) {
    if (/^s(ec(onds?)?)?$/i.test(unit)) {
      return {
        ok: false,
        hint: `seconds have no unit here; write \`${amount}\` or \`${Math.round(amount * 1000)}ms\``,
      };
    }
    return {
      ok: false,
      hint: `the unit \`${unit}\` is unknown; write seconds as \`2\`, or use \`ms\` or \`us\``,
    };
  }
  const ms = Math.round(amount * msPerUnit);
  if (ms > MAX_MS) return { ok: false, hint: "it is longer than a week" };
  return { ok: true, ms };
}

/** `2 s` or `250 ms`, for messages. */
export function formatMs(ms: number): string {
  return ms >= 1000 && ms % 100 === 0 ? `${ms / 1000} s` : `${ms} ms`;
}

/** `2s` or `250ms`, the format of systole.yaml. */
export function writtenDuration(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}
