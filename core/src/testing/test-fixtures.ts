// Shared by tests: a new engine, a clock that skips waiting times, and a logger that records.
import type { VirtualClock } from "../host/virtual-clock.js";
import { haresourcesPolicy, createEngine, heartbeatMembership, type Engine } from "../engine/index.js";
import type { LogFields, Logger } from "../ports/index.js";

export const KEEPALIVE_MS = 100;
const DEAD_MS = 1000;

/** The engine of the node `master` before its first step, with one peer and one group. */
export function newEngine(restored: { readonly policy?: unknown; readonly nodes?: unknown } = {}): Engine {
  const self = "master";
  const nodes = [self, "cluster1"];
  const timings = {
    keepaliveMs: KEEPALIVE_MS,
    warnMs: 500,
    deadMs: DEAD_MS,
    initialDeadMs: 2000,
    pingDeadMs: DEAD_MS,
    maxRetransmitDelayMs: 250,
  };
  const membership = heartbeatMembership.create({
    self,
    nodes,
    pingNodes: [],
    media: ["eth0"],
    timings,
    hopFudge: 1,
    generation: 10,
    uuid: new Uint8Array(16).fill(1),
    seed: 1,
    published: {},
    autoJoin: "any",
    restored: restored.nodes,
  });
  const policy = haresourcesPolicy.create({
    self,
    nodes,
    groups: [{ key: "10.0.0.1", home: self, resources: [{ name: "10.0.0.1", agent: "ipaddr" }] }],
    failback: "on",
    ipfail: false,
    keepaliveMs: KEEPALIVE_MS,
    deadMs: DEAD_MS,
    operationTimeoutMs: {
      start: 9000,
      stop: 9000,
      status: 9000,
      announce: 9000,
      warm: 9000,
      elsewhere: 5000,
      promote: 9000,
      demote: 9000,
    },
    requestTimeoutMs: 120_000,
    fencing: false,
    quorum: false,
    restored: restored.policy,
  });
  return createEngine({ self, membership, policy, timings });
}

/** Jumps to the next timer whenever all other work has ended, so that hours pass at once. */
export async function untilSettled<T>(
  clock: VirtualClock,
  promise: Promise<T>,
): Promise<PromiseSettledResult<T>> {
  const progress: { result?: PromiseSettledResult<T> } = {};
  void Promise.allSettled([promise]).then(([settled]) => (progress.result = settled));
  for (;;) {
    await new Promise((resolve) => setImmediate(resolve));
    if (progress.result !== undefined) return progress.result;
    clock.fireNext();
  }
}

/** A logger that records all entries in order. */
export class RecordedLog implements Logger {
  readonly entries: { readonly event: string; readonly fields: LogFields }[] = [];
  debug = (event: string, fields: LogFields = {}): void => void this.entries.push({ event, fields });
  info = this.debug;
  warn = this.debug;
  error = this.debug;
  child(): Logger {
    return this;
  }
  /** The fields of all entries with this event. */
  of(event: string): readonly LogFields[] {
    return this.entries.filter((entry) => entry.event === event).map(({ fields }) => fields);
  }
}
