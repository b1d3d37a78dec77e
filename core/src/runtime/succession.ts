// What a daemon leaves for the next one on its machine, so that the new one goes on with the groups instead of stopping and starting them. It is
// written before each message, so it is never older than what the peers know.
import type { Continuation, Engine } from "../engine/index.js";
import type { AddressGuard, Clock, FormerDaemon } from "../ports/index.js";

/** Keeps what a daemon leaves. Must not throw or wait. */
export interface Succession {
  /** A daemon that starts later than this after the last status message begins anew, because another node may have taken over. */
  readonly withinMs: number;
  /** What the last daemon has left since the machine was booted, and how long ago. */
  take(): { readonly left: unknown; readonly agoMs: number } | undefined;
  /** Replaces what is left; undefined: nothing. Returns false when it could not be kept. An unchanged `policy` is the same object. */
  leave(left: Continuation | undefined): boolean;
}

/** Later versions must be able to read this one. */
const VERSION = 1;

interface Left extends Continuation {
  readonly version: typeof VERSION;
  readonly generation: number;
  /** How long ago the last status message was sent, by which the peers judge this node. */
  readonly silentMs: number;
}

/** The daemon that this one follows. */
export interface Predecessor {
  readonly generation: number;
  /** When it sent its last status message. */
  readonly statusAtMs: number;
  readonly membership: FormerDaemon;
  readonly policy: FormerDaemon;
}

export function predecessorOf(succession: Succession | undefined, clock: Clock): Predecessor | undefined {
  const taken = succession?.take();
  const left = taken?.left as Left | undefined;
  if (succession === undefined || taken === undefined || left?.version !== VERSION) return undefined;
  const { generation, silentMs, membership, policy } = left;
  if (taken.agoMs + silentMs >= succession.withinMs) return undefined;
  const atMs = clock.nowMs() - taken.agoMs;
  return {
    generation,
    statusAtMs: atMs - silentMs,
    membership: { state: membership, atMs },
    policy: { state: policy, atMs },
  };
}

export const CANNOT_DEPART =
  "another node could take over meanwhile, so the groups would have to stop: this node is not active, does not reach every living peer, waits for a fence, has a peer that runs heartbeat, or uses the membership swim; see `systole status`";

export interface Departure {
  /** A node without groups also departs if the next daemon must begin as after a crash. */
  readonly mayStartAnew?: boolean | undefined;
  /** Peers may have this keepalive, while the nodes change theirs. */
  readonly peersKeepaliveMs?: number | undefined;
}

/** Prepares everything for a daemon that follows this one. */
export class Successor {
  private saidAtMs = 0;

  constructor(
    private readonly succession: Succession | undefined,
    private readonly generation: number,
    private readonly parts: {
      readonly engine: Pick<Engine, "continuation">;
      readonly clock: Clock;
      readonly guard: () => AddressGuard | undefined;
    },
  ) {}

  /** Called before each numbered message. Returns whether another daemon could go on if this one ended now. */
  prepare(type: string | undefined, peersKeepaliveMs?: number): boolean {
    const { succession, generation } = this;
    if (succession === undefined) return false;
    const { engine, clock, guard } = this.parts;
    const nowMs = clock.nowMs();
    if (type === "status") this.saidAtMs = nowMs;
    const state = engine.continuation(peersKeepaliveMs);
    const silentMs = nowMs - this.saidAtMs;
    const left: Left | undefined = state && { version: VERSION, generation, silentMs, ...state };
    const mayCome = succession.leave(left) && left !== undefined;
    guard()?.expectSuccessor?.(mayCome);
    return mayCome;
  }

  /** This daemon ends for good, and stops its groups itself. */
  renounce(): void {
    this.succession?.leave(undefined);
    this.parts.guard()?.expectSuccessor?.(false);
  }
}
