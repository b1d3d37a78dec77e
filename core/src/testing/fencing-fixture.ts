// Lets tests fence a node with simulated power switches, whose behaviour each test can change.
import type {
  EngineEvent,
  FenceAction,
  FenceDevice,
  FenceResult,
  Processes,
  ProcessRequest,
} from "../ports/index.js";
import { FenceHistory, type FenceRecord } from "../runtime/fencing/fence-history.js";
import { fencingBy, type FencingConfig } from "../runtime/fencing/fencing-config.js";
import { FenceHooks, Fencing } from "../runtime/fencing/fencing.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { untilSettled } from "./test-fixtures.js";

const RULES = { delayMs: {}, priorityDelayMs: 0, retryMs: 5000, longestRetryMs: 60_000, attempts: 0 };

/** A power switch for one node, `two`, which is on at first. `behaviour` replaces single methods. */
export class Switch implements FenceDevice {
  power: "on" | "off" = "on";
  constructor(private readonly behaviour: Partial<FenceDevice> = {}) {}

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    const { execute } = this.behaviour;
    if (execute !== undefined) return execute(action, node, signal);
    this.power = action === "off" ? "off" : "on";
    return { ok: true };
  }

  async status(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown"> {
    return this.behaviour.status?.(node, signal) ?? this.power;
  }

  async problem(node: string, signal: AbortSignal): Promise<string | undefined> {
    return this.behaviour.problem?.(node, signal);
  }

  async list(signal: AbortSignal): Promise<readonly string[]> {
    return this.behaviour.list?.(signal) ?? ["two"];
  }
}

interface FenceOutcome {
  readonly result: FenceResult;
  readonly how: string;
  readonly elapsedMs: number;
  /** The requests to devices in order, as in `rack off`. */
  readonly asked: readonly string[];
  readonly events: readonly EngineEvent[];
  /** The entry of the fencing history. */
  readonly record: FenceRecord | undefined;
  /** The programs that were run. */
  readonly programs: readonly ProcessRequest[];
  /** Timers that are still running. */
  readonly pending: number;
}

interface FenceOptions {
  readonly onlyIfOff?: boolean;
  readonly config?: Partial<FencingConfig>;
  /** The exit codes of programs by their paths. Default 0. */
  readonly exitCodes?: Readonly<Record<string, number>>;
  /** What each program writes to its standard error. */
  readonly stderr?: string;
}

/** Fences the node `two` and returns the result. `devices`: by name, the methods in which each device differs from a working `Switch`. */
export async function fence(
  devices: Readonly<Record<string, Partial<FenceDevice>>>,
  { config = {}, exitCodes = {}, stderr = "no\n", onlyIfOff = false }: FenceOptions = {},
): Promise<FenceOutcome> {
  const clock = new VirtualClock();
  const asked: string[] = [];
  const events: EngineEvent[] = [];
  const programs: ProcessRequest[] = [];
  const history = new FenceHistory(undefined, "one", () => undefined);
  const processes: Processes = {
    run: async (request) => {
      programs.push(request);
      const exitCode = exitCodes[request.command] ?? 0;
      return { exitCode, signal: null, stdout: "", stderr, timedOut: false, elapsedMs: 1 };
    },
  };
  let report: (outcome: { readonly result: FenceResult; readonly how: string }) => void;
  const reported = new Promise<{ result: FenceResult; how: string }>((resolve) => (report = resolve));
  const fencingConfig = { ...fencingBy(Object.keys(devices), RULES), ...config };
  const event = (emitted: EngineEvent): void => void events.push(emitted);
  const fencing = new Fencing({
    self: "one",
    clock,
    config: fencingConfig,
    hooks: new FenceHooks({ self: "one", config: fencingConfig, processes, event }),
    attempted: (record) => history.add(record),
    devices: Object.entries(devices).map(([name, behaviour]) => ({
      name,
      device: {
        ...recordRequests(name, new Switch(behaviour), asked),
        leavesRunning: behaviour.leavesRunning === true,
      },
    })),
    event,
    report: (_id, result, how) => {
      report({ result, how });
    },
  });
  fencing.request(7, "two", "it fell silent", { onlyIfOff });
  const settled = await untilSettled(clock, reported);
  if (settled.status === "rejected") throw settled.reason;
  const elapsedMs = clock.nowMs();
  await new Promise((resolve) => setImmediate(resolve));
  return {
    ...settled.value,
    elapsedMs,
    asked,
    events,
    record: history.all()[0],
    programs,
    pending: clock.pending,
  };
}

/** Wraps a device so that `asked` contains its requests. */
function recordRequests(name: string, device: FenceDevice, asked: string[]): FenceDevice {
  return {
    execute: (action, node, signal) => {
      if (node !== "two") throw new Error(`${name} was asked for ${node}`);
      asked.push(`${name} ${action}`);
      return device.execute(action, node, signal);
    },
    status: (node, signal) => device.status(node, signal),
    list: (signal) => device.list(signal),
  };
}
