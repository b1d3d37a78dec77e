// The saved state of a node in a function: everything that a daemon has in memory and on its disk.
import { through } from "../byte-streams.js";
import type { Learned } from "./function-arbiter.js";

/** Limits of a node in a function. */
export const FUNCTION_LIMITS = {
  /** Frames that wait for the other nodes. The oldest is dropped, and requested again by nodes that miss it. */
  frames: 64,
  /** Number of keepalives for which a frame waits. Each node asks for frames once per keepalive. */
  frameKeepalives: 3,
  /** Total size of all waiting frames. */
  frameBytes: 262_144,
  /** Messages that are kept for peers that miss them. Every turn reads and writes them all. */
  history: 32,
  /** How often a call starts again because another one has saved first. After that it fails, and the caller repeats it. */
  conflicts: 10,
  /** An operation without a report counts as unknown this long after its time limit. */
  operationMarginMs: 5000,
  /** The same for a fence with all its levels, counted from its beginning. */
  fenceMs: 600_000,
  /** Length of the state before compression. */
  stateCharacters: 8_388_608,
} as const;

/** An operation or a fence that has begun and was not reported yet. */
export interface Pending {
  readonly id: number;
  readonly kind: "agent" | "fence";
  /** Description for people. */
  readonly what: string;
  /** Node time after which no report is expected any more. */
  readonly dueMs: number;
}

export interface WaitingFrame {
  readonly number: number;
  /** Node time at which the frame was sent. */
  readonly saidMs: number;
  readonly bytes: readonly number[];
}

/** The state of a node between its start, which gets a new generation, and its end. */
export interface NodeState {
  readonly version: 1;
  /** The configuration with which the node started. Another configuration leads to a restart. */
  readonly configuration: string;
  readonly generation: number;
  /** 16 bytes. */
  readonly uuid: readonly number[];
  readonly time: NodeTime;
  /** The snapshot of the engine. Absent: the node must start again. */
  readonly engine?: unknown;
  /** What the policy and membership have saved for the next start. */
  readonly policy?: unknown;
  readonly nodes?: unknown;
  /** Of an arbiter: what it has learned, and the snapshot of its sealer. Both outlast a restart. */
  readonly learned?: Learned | undefined;
  readonly sealer?: unknown;
  readonly pending: readonly Pending[];
  readonly frames: readonly WaitingFrame[];
  /** Number of the last frame that was sent. */
  readonly lastFrame: number;
  /** The node has left the cluster and does not come back by itself. The reason, as a sentence. */
  readonly left?: string;
}

/** Returns compressed JSON. Throws RangeError when the state is larger than `stateCharacters`. */
export async function packState(state: NodeState): Promise<Uint8Array> {
  const text = JSON.stringify(state);
  if (text.length > FUNCTION_LIMITS.stateCharacters)
    throw new RangeError(`the state of this node has ${text.length} characters`);
  return through(new TextEncoder().encode(text), new CompressionStream("gzip"));
}

/** Undefined when the state is damaged, too large, or of another version. */
export async function unpackState(bytes: Uint8Array): Promise<NodeState | undefined> {
  try {
    const unpacked = await through(bytes, new DecompressionStream("gzip"), MAX_BYTES);
    const state = JSON.parse(new TextDecoder().decode(unpacked)) as NodeState;
    return isWhole(state) ? state : undefined;
  } catch {
    return undefined;
  }
}

/** The maximum number of UTF-8 bytes for this many JavaScript characters. */
const MAX_BYTES = 3 * FUNCTION_LIMITS.stateCharacters;
const UUID_BYTES = 16;

/** Checks everything except the engine's snapshot, which the engine checks itself. May throw for other data. */
function isWhole({ version, configuration, generation, uuid, time, pending, frames, lastFrame }: NodeState) {
  return (
    version === 1 &&
    typeof configuration === "string" &&
    [generation, lastFrame].every(Number.isSafeInteger) &&
    [time.nowMs, time.wallMs].every(Number.isFinite) &&
    isBytes(uuid) &&
    uuid.length === UUID_BYTES &&
    pending.every(({ id, dueMs }) => Number.isSafeInteger(id) && Number.isFinite(dueMs)) &&
    frames.every(
      (frame) => Number.isSafeInteger(frame.number) && Number.isFinite(frame.saidMs) && isBytes(frame.bytes),
    )
  );
}

function isBytes(value: readonly number[]): boolean {
  return value.every((byte) => Number.isInteger(byte) && byte >= 0 && byte <= 255);
}

interface NodeTime {
  /** The node's own time. */
  readonly nowMs: number;
  /** The wall clock at that time. */
  readonly wallMs: number;
}

/**
 * The monotonic time of a node whose instances have no common clock. It follows the wall clock of the running instance and never goes back. If that
 * clock jumps ahead, the node behaves as if it had been suspended, because it cannot distinguish the two. The time starts at 0.
 */
export function timeAt(before: NodeTime | undefined, wallMs: number): NodeTime {
  if (before === undefined) return { nowMs: 0, wallMs };
  // If the clock was set back, the time does not advance in this turn.
  return { nowMs: before.nowMs + Math.max(0, wallMs - before.wallMs), wallMs };
}

/** A saved state as the cell returns it. */
export interface HeldState {
  readonly bytes: Uint8Array;
  /** Changes with every save. */
  readonly version: string;
}

/**
 * Stores the state of a node in a function: one value with compare-and-swap. Every instance must see the last save. Both methods throw when the cell
 * cannot be reached.
 */
export interface StateCell {
  /** Undefined: nothing was saved yet. */
  load(): Promise<HeldState | undefined>;
  /**
   * Replaces the value if its version is still `over`. Undefined: there must be no value yet. Returns false, and changes nothing, when another
   * version was saved.
   */
  save(bytes: Uint8Array, over: string | undefined): Promise<boolean>;
}

/** For tests, and for hosts that run as a single process. */
export class MemoryCell implements StateCell {
  private held: HeldState | undefined;
  private count = 0;

  async load(): Promise<HeldState | undefined> {
    return this.held;
  }

  async save(bytes: Uint8Array, over: string | undefined): Promise<boolean> {
    if (this.held?.version !== over) return false;
    this.held = { bytes: bytes.slice(), version: String((this.count += 1)) };
    return true;
  }
}
