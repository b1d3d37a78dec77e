// One simulated machine: the real engine and framing of its node, its clocks, its disk, and the resources that run on it.
import { type Carrier, type Framing, isFragment, type Opened } from "@systole/core";
import type { Continuation } from "@systole/core/engine";
import type { AgentAction } from "@systole/core/ports";
import type { Frame } from "./network.js";
import { type NodeEngine, type NodeLife, type NodePlan, SIM_LIMITS } from "./cluster-plan.js";

/** An operation of an agent that has not ended. */
export interface Operation {
  readonly id: number;
  readonly resource: string;
  readonly action: AgentAction;
  readonly sinceMs: number;
  /** See `OperationOptions.handover`. */
  readonly handover: boolean;
  ended: boolean;
}

export class SimNode {
  readonly name: string;
  readonly clock = new NodeClock();
  readonly disk = new Disk();
  /** Resources that run on the machine, also those that an earlier daemon has started. */
  readonly running = new Set<string>();
  /** Resources that run without serving their group, before or after a switchover. */
  readonly idle = new Set<string>();
  /** Resources that are promoted. */
  readonly promoted = new Set<string>();
  /** Addresses that the address guard has removed. The daemon restores them if it was silent only for a short time. */
  readonly removedAddresses = new Set<string>();
  /** Addresses that the daemon has given up because it was silent for too long. */
  readonly forfeitedAddresses = new Set<string>();
  readonly operations = new Map<number, Operation>();
  /** How many frames the node has refused, by reason. */
  readonly refused = new Map<string, number>();
  engine: NodeEngine;
  framing: Framing;
  /** The daemon lives. */
  alive = false;
  /** The machine has power. */
  powered = false;
  /** The daemon stands still. */
  frozen = false;
  /** The whole machine stands still. */
  paused = false;
  generation = 0;
  /** How many daemons have run on the node. */
  daemons = 0;
  /** What the killed daemon has left for the next one. */
  private left: Continuation | undefined;
  /** The longest time for which the daemon does not get the processor. 0: it always runs. */
  slowMs = 0;
  /** How long the disk takes for a state whose engine waits for it. Infinity: the disk is full. */
  flushMs = 5;
  /** When a slow daemon gets the processor again. */
  busyUntilMs = 0;
  /** When the engine must be woken next, in simulated time. */
  dueMs = Number.POSITIVE_INFINITY;
  /** When the daemon last sent a status message, which is its sign of life for the address guard. */
  statusAtMs = 0;
  /** What the host reports about itself, added up since the beginning. `isObserved`: false until a fault `observe` makes it report anything. */
  readonly host = {
    isObserved: false,
    suspendedMs: 0,
    stolenMs: 0,
    cpuPressure: undefined as number | undefined,
  };
  private inbox: (() => void)[] = [];
  /** Frames in the inbox. */
  waiting = 0;
  private life: NodeLife | undefined;

  constructor(readonly plan: NodePlan) {
    this.name = plan.name;
    this.framing = plan.framing();
    this.engine = this.newEngine(0, 0);
  }

  /** Ends the daemon. Returns whether another one can go on with its resources. */
  kill(): boolean {
    this.left = this.engine.continuation?.();
    this.alive = false;
    return this.left !== undefined;
  }

  /**
   * Starts a new daemon. The machine is switched on if it was off. Returns whether the daemon goes on where the last one was killed, which it does
   * within `guardAfterMs` after its last sign of life.
   */
  begin(seed: number, nowMs: number, guardAfterMs = 0): boolean {
    const isInTime = this.isAwake && nowMs - this.statusAtMs < guardAfterMs;
    const left = isInTime ? this.left : undefined;
    this.left = undefined;
    this.daemons += 1;
    if (left === undefined) this.generation = this.disk.nextGeneration(this.clock.wallMs(nowMs));
    const atMs = this.clock.atMs(this.statusAtMs);
    this.engine = this.newEngine(this.generation, seed, left && { left, atMs });
    this.framing = this.plan.framing();
    this.alive = true;
    this.powered = true;
    this.frozen = false;
    this.paused = false;
    this.operations.clear();
    this.forfeitedAddresses.clear();
    this.removedAddresses.clear();
    this.inbox = [];
    this.waiting = 0;
    this.busyUntilMs = nowMs;
    this.statusAtMs = nowMs;
    this.dueMs = Number.POSITIVE_INFINITY;
    return left !== undefined;
  }

  /** Whether the machine answers its users: it has power and does not stand still. Its daemon may be dead. */
  get isAwake(): boolean {
    return this.powered && !this.paused;
  }

  get isSlow(): boolean {
    return this.slowMs > 0;
  }

  /** Keeps an input until a frozen daemon wakes up. Frames beyond the limit are lost, as in the buffer of a socket; other inputs never are. */
  postpone(run: () => void, isFrame: boolean): void {
    if (isFrame && this.waiting >= SIM_LIMITS.inbox) return;
    if (isFrame) this.waiting += 1;
    this.inbox.push(run);
  }

  takeInbox(): readonly (() => void)[] {
    const { inbox } = this;
    this.inbox = [];
    this.waiting = 0;
    return inbox;
  }

  /** Opens a frame, or reuses the result of another node with the same keys. */
  open(frame: Frame, carrier: Carrier): readonly Opened[] {
    const { opensAs } = this.plan;
    // Each node joins fragments itself.
    if (opensAs === undefined || isFragment(frame.bytes)) return this.framing.open(frame.bytes, carrier);
    const opened = frame.opened.get(opensAs) ?? this.framing.open(frame.bytes, carrier);
    frame.opened.set(opensAs, opened);
    return opened.map((one) => (one.ok ? { ...one, link: carrier.medium } : one));
  }

  /** Replaces the engine by a new one that continues from its snapshot. */
  resume(): void {
    const { life } = this;
    const snapshot: unknown = JSON.parse(JSON.stringify(this.engine.snapshot?.() ?? null));
    const next = life === undefined ? undefined : this.plan.engine(life);
    if (next?.resume === undefined)
      throw new Error(`the engine of ${this.name} cannot resume from a snapshot`);
    next.resume(snapshot);
    this.engine = next;
  }

  private newEngine(generation: number, seed: number, continues?: NodeLife["continues"]): NodeEngine {
    const { disk } = this;
    const kept = { policy: disk.read("policy"), nodes: disk.read("nodes") };
    this.life = { generation, seed, ...kept, ...(continues !== undefined && { continues }) };
    return this.plan.engine(this.life);
  }
}

type DiskPart = "policy" | "nodes";

/**
 * The state that a node keeps when its daemon restarts. A crash never leaves a half-written state, because real daemons replace the whole file. A
 * failing disk may lose everything, or return unreadable data.
 */
class Disk {
  generation = 0;
  /** What a daemon writes next, while one of its writes is under way. */
  writing:
    | { readonly daemon: number; next: { readonly state: unknown; readonly receipt?: unknown } }
    | undefined;
  private readonly parts = new Map<DiskPart, unknown>();

  write(part: DiskPart, state: unknown): void {
    this.parts.set(part, state);
  }

  read(part: DiskPart): unknown {
    return this.parts.get(part);
  }

  /** Returns a higher generation than all before: the last one plus one, or the time of day in seconds if that is higher, as in the daemon. */
  nextGeneration(wallMs: number): number {
    this.generation = Math.max(this.generation + 1, Math.floor(wallMs / 1000));
    return this.generation;
  }

  /** Loses everything. */
  lose(): void {
    this.generation = 0;
    this.parts.clear();
  }

  /** Damages everything that was written. */
  damage(): void {
    for (const part of this.parts.keys()) this.parts.set(part, { version: "torn" });
  }
}

/** Time of day at the start of a simulation. */
const FIRST_WALL_MS = 1_700_000_000_000;
const ROUNDING_MS = 1e-6;

/** The two clocks of a machine: a monotonic clock, which may run too fast or too slow, and the time of day, which may be set. */
class NodeClock {
  private readonly anchor = { worldMs: 0, ownMs: 0 };
  private rate = 1;
  private wallOffMs = 0;

  /** The monotonic clock of this machine at a simulated time. */
  atMs(worldMs: number): number {
    return this.anchor.ownMs + (worldMs - this.anchor.worldMs) * this.rate;
  }

  /**
   * The simulated time at which the monotonic clock reaches `ownMs`. It is rounded up: an engine that is woken too early has nothing to do, and would
   * be woken again immediately.
   */
  worldMs(ownMs: number): number {
    const exactMs = this.anchor.worldMs + (ownMs - this.anchor.ownMs) / this.rate;
    return this.anchor.worldMs === 0 && this.rate === 1 ? exactMs : exactMs + ROUNDING_MS;
  }

  /** The time of day, in milliseconds since 1970. */
  wallMs(worldMs: number): number {
    return FIRST_WALL_MS + worldMs + this.wallOffMs;
  }

  /** Sets the speed of the monotonic clock: 1.01 gains one percent. */
  run(rate: number, worldMs: number): void {
    this.anchor.ownMs = this.atMs(worldMs);
    this.anchor.worldMs = worldMs;
    this.rate = rate;
  }

  /** Sets the time of day forward or back. */
  step(byMs: number): void {
    this.wallOffMs += byMs;
  }

  /** Whether the time of day was set back. */
  get isBehind(): boolean {
    return this.wallOffMs < 0;
  }
}
