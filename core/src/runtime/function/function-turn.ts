// One turn of a node in a function, without I/O: from the loaded state and new inputs it computes the state to save, and the effects to carry out
// afterwards.
import { StateMismatch, type Engine, type EngineEffect, type EngineInput } from "../../engine/index.js";
import { learn, type Learned } from "./function-arbiter.js";
import { FUNCTION_LIMITS, timeAt, type NodeState, type Pending } from "./function-state.js";

export interface TurnInit {
  readonly before: NodeState | undefined;
  readonly inputs: readonly EngineInput[];
  /** The generation for which the inputs are meant. Results that an earlier one requested are ignored. Absent: any. */
  readonly ofLife?: number | undefined;
  readonly wallMs: number;
  readonly configuration: string;
  /** Of an arbiter: what it knows before this turn. */
  readonly learned?: Learned | undefined;
  /** Creates a uuid for a node that has none yet. */
  readonly newUuid: () => Uint8Array;
  /** Creates an engine for this state, which is then resumed or started. */
  readonly engineOf: (state: Omit<NodeState, "engine">) => Engine;
  /** Adds the messages among the effects to the frames that wait for the other nodes. */
  readonly post: (
    state: Pick<NodeState, "frames" | "lastFrame" | "time">,
    effects: readonly EngineEffect[],
  ) => Pick<NodeState, "frames" | "lastFrame" | "sealer">;
}

interface Turn {
  readonly state: NodeState;
  readonly effects: readonly EngineEffect[];
  /** Undefined: the node has left. */
  readonly engine: Engine | undefined;
  /** Time until the next turn is due; Infinity when none is. */
  readonly nextInMs: number;
}

export function takeTurn(init: TurnInit): Turn {
  const { before, wallMs, configuration } = init;
  if (before?.left !== undefined && before.configuration === configuration)
    return { state: before, effects: [], engine: undefined, nextInMs: Number.POSITIVE_INFINITY };
  const { state, engine, goesOn } = lifeOf(init);
  const { nowMs } = state.time;
  const mine = init.ofLife === undefined || init.ofLife === state.generation ? init.inputs : [];
  const inputs = goesOn ? [...unanswered(state, mine), ...mine] : onlyWords(mine);
  const effects: EngineEffect[] = [];
  // As on a daemon, the first message tells the peers which protocol this node speaks, before it answers any of them.
  if (!goesOn) effects.push(...engine.step({ kind: "tick" }, nowMs, wallMs));
  for (const input of inputs) effects.push(...engine.step(input, nowMs, wallMs));
  // Waiting messages are processed before an unreachable node can be declared dead.
  if (inputs.length === 0 || engine.deadline() <= nowMs)
    effects.push(...engine.step({ kind: "tick" }, nowMs, wallMs));
  const { learned, edits = [] } = init.learned === undefined ? {} : learn(init.learned, engine, inputs);
  for (const edit of edits) effects.push(...engine.step(edit, nowMs, wallMs));
  const answered = idsOf(inputs);
  const waiting = state.pending.filter(({ id }) => !answered.has(id));
  const pending = [...waiting, ...asked(effects, nowMs)];
  const next = { ...state, ...kept(effects), ...init.post(state, effects), pending, learned };
  const dueMs = Math.min(engine.deadline(), ...pending.map((one) => one.dueMs));
  const nextInMs = Math.max(0, dueMs - nowMs);
  // After a violated invariant the node starts again, without the engine's snapshot.
  if (effects.some(({ kind }) => kind === "halt")) return { state: next, effects, engine, nextInMs };
  return { state: { ...next, engine: engine.snapshot() }, effects, engine, nextInMs };
}

interface Life {
  readonly state: Omit<NodeState, "engine">;
  readonly engine: Engine;
  /** The engine continues from the loaded state. */
  readonly goesOn: boolean;
}

/** Continues from the loaded state, or starts the node again if there is none that fits this code and configuration. */
function lifeOf(init: TurnInit): Life {
  const { before, wallMs, configuration } = init;
  if (before?.engine !== undefined && before.configuration === configuration) {
    const { engine: written, ...rest } = before;
    const state = { ...rest, time: timeAt(before.time, wallMs) };
    const engine = init.engineOf(state);
    if (isResumed(engine, written)) return { state, engine, goesOn: true };
  }
  const state = {
    version: 1,
    configuration,
    // Higher than every earlier generation, even if the saved state was lost.
    generation: Math.max((before?.generation ?? 0) + 1, Math.floor(wallMs / 1000)),
    uuid: before?.uuid ?? [...init.newUuid()],
    time: timeAt(undefined, wallMs),
    policy: before?.policy,
    nodes: before?.nodes,
    pending: [],
    frames: [],
    lastFrame: 0,
  } as const;
  return { state, engine: init.engineOf(state), goesOn: false };
}

/** Returns false when the state was written by other code. The node then starts again, like a daemon after an update. */
function isResumed(engine: Engine, written: unknown): boolean {
  try {
    engine.resume(written);
    return true;
  } catch (error) {
    if (error instanceof StateMismatch) return false;
    throw error;
  }
}

/** A node that has just started has requested nothing, so results are ignored. */
function onlyWords(inputs: readonly EngineInput[]): readonly EngineInput[] {
  return inputs.filter(
    ({ kind }) => kind === "frame.received" || kind === "peer.unreadable" || kind === "tick",
  );
}

function idsOf(inputs: readonly EngineInput[]): ReadonlySet<number> {
  return new Set(
    inputs.flatMap((input) => ("id" in input && input.kind !== "witness.answered" ? [input.id] : [])),
  );
}

/** Reports a timeout for operations whose result will never arrive, because the invocation that ran them has ended. */
function unanswered(
  { pending, time }: Life["state"],
  inputs: readonly EngineInput[],
): readonly EngineInput[] {
  const answered = idsOf(inputs);
  return pending
    .filter(({ id, dueMs }) => dueMs <= time.nowMs && !answered.has(id))
    .map(({ id, kind, what }) => {
      const reason = `${what} has not been answered in time: the invocation that did it has ended`;
      return kind === "agent"
        ? { kind: "agent.reported", id, result: { ok: false, kind: "timeout", reason } }
        : { kind: "fence.reported", id, result: { ok: false, kind: "timeout", reason } };
    });
}

function asked(effects: readonly EngineEffect[], nowMs: number): readonly Pending[] {
  return effects.flatMap((effect): readonly Pending[] => {
    if (effect.kind === "agent.run") {
      const { id, action, resource, timeoutMs } = effect;
      const dueMs = nowMs + timeoutMs + FUNCTION_LIMITS.operationMarginMs;
      return [{ id, kind: "agent", what: `${action} of ${resource}`, dueMs }];
    }
    if (effect.kind !== "fence.request") return [];
    return [
      {
        id: effect.id,
        kind: "fence",
        what: `fencing of ${effect.node}`,
        dueMs: nowMs + FUNCTION_LIMITS.fenceMs,
      },
    ];
  });
}

/** What a daemon would save on its disk, and whether the node has left. */
function kept(effects: readonly EngineEffect[]): Partial<NodeState> {
  const state: { policy?: unknown; nodes?: unknown; left?: string } = {};
  for (const effect of effects) {
    if (effect.kind === "state.persist") state.policy = effect.state;
    if (effect.kind === "nodes.persist") state.nodes = effect.state;
    if (effect.kind === "left")
      state.left = effect.clean ? "every group was stopped or handed over" : "something could not be stopped";
  }
  return state;
}
