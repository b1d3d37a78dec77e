// Fencing on a node that stays in memory: carries out the engine's requests, keeps the history, and provides information for operators.
import type {
  Clock,
  Confirmations,
  EngineEvent,
  FenceResult,
  Logger,
  Processes,
  Store,
} from "../../ports/index.js";
import { StateWriter } from "../saved-state.js";
import { DeviceCalls, type NamedFenceDevice, type PowerState } from "./fence-devices.js";
import { FenceHistory, type FenceRecord } from "./fence-history.js";
import { FENCING_LIMITS, levelsOf, type FencingConfig } from "./fencing-config.js";
import { FenceHooks, Fencing, SelfFencing, type FenceTerms } from "./fencing.js";

interface NodeFencingInit {
  readonly self: string;
  readonly host: {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly store: Store;
    readonly processes: Processes;
  };
  readonly config: FencingConfig;
  readonly devices: readonly NamedFenceDevice[];
  readonly confirmations: ConfirmationDesk;
  /** The saved history. */
  readonly restored: unknown;
  /** Names of all other nodes. */
  readonly nodes: () => readonly string[];
  readonly isHeard: (node: string) => boolean;
  readonly event: (event: EngineEvent) => void;
  readonly report: (id: number, result: FenceResult, how: string) => void;
}

export class NodeFencing {
  readonly desk: FenceDesk;
  private readonly fencing: Fencing;
  private readonly history: FenceHistory;
  private readonly selfFencing: SelfFencing;
  private readonly writer: StateWriter;

  constructor(private readonly init: NodeFencingInit) {
    const { self, config, devices, event, report, nodes, isHeard, confirmations } = init;
    const { clock, logger, store, processes } = init.host;
    this.writer = new StateWriter(store, "fencing", logger, clock);
    this.history = new FenceHistory(init.restored, self, (state) => this.writer.save(state));
    const { history } = this;
    const hooks = new FenceHooks({ self, config, processes, event });
    const attempted = (record: FenceRecord): void => history.add(record);
    this.fencing = new Fencing({ self, clock, config, devices, hooks, attempted, event, report });
    const { action, timeoutMs } = config;
    this.selfFencing = new SelfFencing({ self, clock, devices, action, timeoutMs, event });
    this.desk = fenceDesk({ clock, nodes, isHeard, config, devices, history, confirmations });
  }

  request(id: number, node: string, why: string, terms?: FenceTerms): void {
    this.fencing.request(id, node, why, terms);
  }

  /** Passes the engine's events to the history, and to the part that fences this node itself. */
  hear(event: EngineEvent): void {
    this.selfFencing.hear(event);
    this.history.hear(event, this.init.host.clock.wallMs());
  }

  /** Resolves when the history is saved. */
  async close(): Promise<void> {
    this.fencing.close();
    this.selfFencing.close();
    await this.writer.settled();
  }
}

/** A device with the nodes that it lists. */
export interface DeviceReport {
  readonly name: string;
  readonly nodes: readonly string[];
  /** Why it could not answer. */
  readonly problem?: string;
}

/** How a node would be fenced. */
export interface FencingOfNode {
  readonly node: string;
  readonly levels: readonly (readonly string[])[];
  /** How long the peers wait before they fence it. */
  readonly delayMs: number;
}

/** The result of testing one device for one node. */
export interface DeviceTest {
  readonly device: string;
  /** Counted from 1. */
  readonly level: number;
  readonly lists: boolean;
  readonly status: PowerState;
  readonly problem?: string;
  /** The device works, and does not list the node. */
  readonly isForOthers?: true;
}

export interface NodeTest {
  readonly node: string;
  /** There is a level in which every device lists the node and answers. */
  readonly ok: boolean;
  readonly devices: readonly DeviceTest[];
}

/** Information about fencing for operators. Changes nothing and never rejects; each device has a time limit. */
export interface FenceDesk {
  /** What a fence does to a node. */
  readonly action: "off" | "reset";
  /** The watchdog fences a node that no device has fenced. Absent: false. */
  readonly byWatchdog?: boolean;
  devices(): Promise<readonly DeviceReport[]>;
  nodes(): readonly FencingOfNode[];
  test(node: string): Promise<NodeTest>;
  /** The latest record last. */
  history(): readonly FenceRecord[];
  /** Nodes that a person is asked to confirm as off. */
  questions(): readonly string[];
}

interface FenceDeskInit {
  readonly clock: Clock;
  /** Names of all other nodes. */
  readonly nodes: () => readonly string[];
  /** Absent: no node is. */
  readonly isHeard?: (node: string) => boolean;
  readonly config: FencingConfig;
  readonly devices: readonly NamedFenceDevice[];
  readonly history: FenceHistory;
  readonly confirmations: ConfirmationDesk;
}

export function fenceDesk(init: FenceDeskInit): FenceDesk {
  const { config, devices } = init;
  const calls = new DeviceCalls(init.clock, config.timeoutMs, new AbortController().signal);
  return {
    action: config.action,
    byWatchdog: config.byWatchdog === true,
    devices: sharedFor(init.clock, () => Promise.all(devices.map((named) => reportOf(named, calls)))),
    nodes: () =>
      init.nodes().map((node) => {
        return { node, levels: levelsOf(node, config), delayMs: config.rules.delayMs[node] ?? 0 };
      }),
    test: (node) => testNode(node, config, devices, calls, () => init.isHeard?.(node) === true),
    history: () => init.history.all(),
    questions: () => init.confirmations.waiting(),
  };
}

/** Requests within `listSharedMs` share one answer, so that frequent status queries do not overload a power switch. */
function sharedFor<Answer>(clock: Clock, ask: () => Promise<Answer>): () => Promise<Answer> {
  let last: { readonly atMs: number; readonly answer: Promise<Answer> } | undefined;
  return () => {
    const nowMs = clock.nowMs();
    if (last === undefined || nowMs - last.atMs >= FENCING_LIMITS.listSharedMs)
      last = { atMs: nowMs, answer: ask() };
    return last.answer;
  };
}

async function reportOf({ name, device }: NamedFenceDevice, calls: DeviceCalls): Promise<DeviceReport> {
  const listed = await calls.list(device);
  return listed.ok ? { name, nodes: listed.value } : { name, nodes: [], problem: listed.reason };
}

async function testNode(
  node: string,
  config: FencingConfig,
  devices: readonly NamedFenceDevice[],
  calls: DeviceCalls,
  isHeard: () => boolean,
): Promise<NodeTest> {
  const levels = levelsOf(node, config).map((names, index) =>
    Promise.all(
      names.flatMap((name) => {
        const found = devices.find((device) => device.name === name);
        return found === undefined ? [] : [testDevice(found, index + 1, node, calls)];
      }),
    ),
  );
  // Such a device would confirm a fence without doing anything.
  const doubted = (test: DeviceTest): DeviceTest =>
    test.status === "off" && isHeard()
      ? { ...test, problem: `it reports ${node} as off, although ${node} is reachable; check the plug` }
      : test;
  const tested = (await Promise.all(levels)).map((level) => level.map(doubted));
  const ok = tested.some((level) => level.length > 0 && level.every(isUsable));
  return { node, ok, devices: tested.flat() };
}

async function testDevice(
  { name, device }: NamedFenceDevice,
  level: number,
  node: string,
  calls: DeviceCalls,
): Promise<DeviceTest> {
  const listed = await calls.list(device);
  const unlisted = { device: name, level, lists: false, status: "unknown" } as const;
  if (!listed.ok) return { ...unlisted, problem: listed.reason };
  if (!listed.value.includes(node)) {
    const problem = `it does not list ${node}; it lists ${listed.value.join(", ") || "nothing"}`;
    return { ...unlisted, problem, isForOthers: true };
  }
  const status = await calls.status(device, node);
  if (!status.ok) return { device: name, level, lists: true, status: "unknown", problem: status.reason };
  const problem = status.value === "unknown" ? await calls.problem(device, node) : undefined;
  return {
    device: name,
    level,
    lists: true,
    status: status.value,
    ...(problem !== undefined && { problem }),
  };
}

function isUsable({ lists, problem }: DeviceTest): boolean {
  return lists && problem === undefined;
}

type Answer = (confirmed: boolean) => void;

/** Holds questions until an operator answers them with `systole fence confirm`. */
export class ConfirmationDesk implements Confirmations {
  private readonly open = new Map<string, Set<Answer>>();

  ask(node: string, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const waiting = this.open.get(node) ?? new Set<Answer>();
      this.open.set(node, waiting);
      const answer: Answer = (confirmed) => {
        signal.removeEventListener("abort", refuse);
        waiting.delete(answer);
        if (waiting.size === 0) this.open.delete(node);
        resolve(confirmed);
      };
      const refuse = (): void => answer(false);
      waiting.add(answer);
      signal.addEventListener("abort", refuse, { once: true });
    });
  }

  /** An operator confirms that the node is off. Returns whether there was a question about it. */
  confirm(node: string): boolean {
    const waiting = [...(this.open.get(node) ?? [])];
    for (const answer of waiting) answer(true);
    return waiting.length > 0;
  }

  /** Nodes that a person is asked to confirm as off. */
  waiting(): readonly string[] {
    return [...this.open.keys()];
  }
}
