// Drives the engine: passes inputs to it one at a time, hands its effects to the handlers, and wakes it when it has something to do. Makes no
// decisions.
import type { Engine, EngineEffect, EngineInput } from "../engine/index.js";
import type { Answer } from "../engine/operator-requests.js";
import type {
  AgentOrder,
  Clock,
  ClusterHappening,
  EngineEvent,
  NodeRequest,
  OperatorRequest,
  QuorumQuestion,
} from "../ports/index.js";
import type { FenceTerms } from "./fencing/fencing.js";

export type { Answer };

type FrameEffect = Extract<EngineEffect, { readonly kind: "frame.send" }>;
export type WatchdogEffect = Extract<EngineEffect, { readonly kind: `watchdog.${string}` | "mailbox.clear" }>;

/** Carries out the effects of the engine. */
export interface EffectHandlers {
  send(frame: FrameEffect): void;
  runAgent(id: number, order: AgentOrder): void;
  cancelAgent(id: number): void;
  fence(id: number, node: string, why: string, terms: FenceTerms): void;
  /** Absent: no fence ends in the watchdog. */
  watchdog?(effect: WatchdogEffect): void;
  askQuorum(id: number, question: QuorumQuestion): void;
  checkQuorum(id: number): void;
  /** Never rejects. */
  callWitness(witness: string, call: unknown): Promise<unknown>;
  persist(state: unknown, onSaved: (() => void) | undefined): void;
  persistNodes(state: unknown): void;
  event(event: EngineEvent): void;
  happened(happening: ClusterHappening): void;
  /** The deadline of the engine has come. */
  beforeTick?(): void;
  /** The engine has taken inputs. */
  stepped?(): void;
  /** `goodbye`: the frames of its last step. */
  left(clean: boolean, goodbye: readonly FrameEffect[]): void;
  halt(violations: readonly string[]): void;
}

/** If a timer is later than this, the machine was busy, and messages that have arrived meanwhile are processed first. */
const LATE_MS = 20;

/** A policy without a cluster state would not answer such a request. */
const NOTHING_LASTS = "the policy of this cluster has no cluster state, which would keep this setting";

const LEFT_MEANWHILE =
  "this node has left; `systole record` and `systole status` on another node show whether the request took effect";

export class Driver {
  private cancelTimer: (() => void) | undefined;
  /** The deadline for which the timer is set. Most inputs leave it as it is. */
  private armedForMs: number | undefined;
  private readonly queue: EngineInput[] = [];
  private stepping = false;
  private started = false;
  private stopped = false;
  private readonly answers = new Map<number, (answer: Answer) => void>();
  private lastRequest = 0;

  constructor(
    private readonly engine: Engine,
    private readonly clock: Clock,
    private readonly handlers: EffectHandlers,
  ) {}

  start(): void {
    this.started = true;
    this.input({ kind: "tick" });
  }

  /** Ignores further inputs, and answers pending requests. */
  stop(): void {
    this.stopped = true;
    this.cancelTimer?.();
    for (const resolve of this.answers.values())
      resolve({ ok: false, reason: LEFT_MEANWHILE, mayStillHappen: true });
    this.answers.clear();
  }

  /** May be called while an effect is carried out: the input is then queued. Before `start`, only requests are taken. */
  input(input: EngineInput): void {
    // A medium delivers frames while other plugins still start. The engine would answer with a status message that lacks the policy's fields, and
    // the peers would take this node for one that runs heartbeat.
    if (this.stopped || (!this.started && input.kind !== "operator.requested")) return;
    this.queue.push(input);
    if (this.stepping) return;
    this.stepping = true;
    try {
      for (let next = this.queue.shift(); next !== undefined && !this.stopped; next = this.queue.shift()) {
        const effects = this.engine.step(next, this.clock.nowMs(), this.clock.wallMs());
        for (const effect of effects) {
          this.perform(effect, effects);
          // A stop could write to a disk that another node uses.
          if (effect.kind === "watchdog.reset") break;
        }
      }
    } finally {
      this.stepping = false;
    }
    // The engine's deadline takes as long as a look at each resource, and the last result of the batch follows at once.
    if (input.kind === "agent.reported" && input.moreFollow === true) return;
    this.arm();
    this.handlers.stepped?.();
  }

  /** Resolves when the request was completed or refused. The engine limits how long that takes. */
  request(request: OperatorRequest): Promise<Answer> {
    const lasts = request.kind === "record" || (request.kind === "move" && request.forMs !== undefined);
    if (lasts && (this.engine.view().record ?? this.engine.view().suspended) === undefined)
      return Promise.resolve({ ok: false, reason: NOTHING_LASTS });
    return this.ask((id) => ({ kind: "operator.requested", id, request }));
  }

  /** Like `request`, for a change of the list of nodes. */
  editNodes(request: NodeRequest): Promise<Answer> {
    return this.ask((id) => ({ kind: "nodes.edit", id, request }));
  }

  private ask(inputOf: (id: number) => EngineInput): Promise<Answer> {
    if (this.stopped) return Promise.resolve({ ok: false, reason: "this node has left" });
    const id = (this.lastRequest += 1);
    return new Promise((resolve) => {
      this.answers.set(id, resolve);
      this.input(inputOf(id));
    });
  }

  private arm(): void {
    const atMs = this.engine.deadline();
    if (atMs === this.armedForMs && atMs > this.clock.nowMs()) return;
    this.cancelTimer?.();
    this.armedForMs = atMs;
    if (this.stopped || !Number.isFinite(atMs)) return;
    this.cancelTimer = this.clock.wakeAt(atMs, () => this.woken(atMs));
  }

  private woken(dueMs: number): void {
    const nowMs = this.clock.nowMs();
    this.armedForMs = undefined;
    if (nowMs - dueMs < LATE_MS) return this.tick();
    this.cancelTimer = this.clock.wakeAt(nowMs + 1, () => this.tick());
  }

  private tick(): void {
    // Its inputs are queued, so that the timer is set only once.
    this.stepping = true;
    try {
      this.handlers.beforeTick?.();
    } finally {
      this.stepping = false;
    }
    this.input({ kind: "tick" });
  }

  private persist(state: unknown, receipt: unknown): void {
    this.handlers.persist(
      state,
      receipt === undefined ? undefined : () => this.input({ kind: "state.saved", receipt }),
    );
  }

  private perform(effect: EngineEffect, ofStep: readonly EngineEffect[]): void {
    switch (effect.kind) {
      case "frame.send":
        return this.handlers.send(effect);
      case "agent.run":
        return this.handlers.runAgent(effect.id, effect);
      case "agent.cancel":
        return this.handlers.cancelAgent(effect.id);
      case "fence.request":
        return this.handlers.fence(effect.id, effect.node, effect.why ?? "the policy asked for it", effect);
      case "watchdog.feed":
      case "mailbox.clear":
        return this.handlers.watchdog?.(effect);
      case "watchdog.reset":
        this.handlers.watchdog?.(effect);
        return this.stop();
      case "quorum.ask":
        return this.handlers.askQuorum(effect.id, effect.question);
      case "quorum.check":
        return this.handlers.checkQuorum(effect.id);
      case "state.persist":
        return this.persist(effect.state, effect.receipt);
      case "witness.call":
        return void this.handlers
          .callWitness(effect.witness, effect.call)
          .then((answer) => this.input({ kind: "witness.answered", id: effect.id, answer }));
      case "nodes.persist":
        return this.handlers.persistNodes(effect.state);
      case "event":
        return this.handlers.event(effect.event);
      case "happened":
        return this.handlers.happened(effect.happening);
      case "operator.answered": {
        const { id, ok, reason, mayStillHappen = false, changed } = effect;
        const more = { ...(mayStillHappen && { mayStillHappen }), ...(changed !== undefined && { changed }) };
        this.answers.get(id)?.({ ok, reason, ...more });
        this.answers.delete(id);
        return;
      }
      case "left":
        this.handlers.left(
          effect.clean,
          ofStep.filter((one) => one.kind === "frame.send"),
        );
        return this.stop();
      case "halt":
        this.handlers.halt(effect.violations);
        return this.stop();
    }
  }
}
