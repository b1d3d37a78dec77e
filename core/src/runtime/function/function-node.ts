// A node that runs in a function. Its state is stored in a cell, and in memory only during a call. Each call loads the state, steps the engine, saves
// the state, and only then carries out the effects. If another instance has saved first, the call starts again with that state.
import { PlainTable } from "../../di/container.js";
import { arbiterPolicy, type ClusterView, type EngineInput } from "../../engine/index.js";
import {
  type EngineEvent,
  SystoleError,
  Transport,
  type FrameReceiver,
  type Plugin,
  Mutex,
  ResourcePolicy,
  type Sealer,
} from "../../ports/index.js";
import type { ClusterModel } from "../cluster-model.js";
import { composeInto, type ComposedPlugins } from "../compose-plugins.js";
import { hostService } from "../composition.js";
import type { Media } from "../media.js";
import { composeEngine, quorumsOf, SEED_BYTES, compositionOf, mediaOf, sealerOf } from "../node-parts.js";
import { servicesOf, type ClusterHost } from "../node-services.js";
import { type Learned, modelWith } from "./function-arbiter.js";
import { FunctionEffects } from "./function-effects.js";
import {
  FUNCTION_LIMITS,
  packState,
  unpackState,
  type NodeState,
  type StateCell,
  type WaitingFrame,
} from "./function-state.js";
import { takeTurn, type TurnInit } from "./function-turn.js";

interface FunctionNodeInit {
  readonly model: ClusterModel;
  readonly plugins: readonly Plugin[];
  readonly host: ClusterHost;
  readonly cell: StateCell;
  /** The largest frame that a call can carry. */
  readonly maxFrameBytes: number;
  /** Of an arbiter: what it knows before it has heard a node. */
  readonly arbiter?: Learned | undefined;
  /** Called after each turn with the time until the next one is due, if there is one. Resolves before the call is answered. */
  readonly wakeIn?: (delayMs: number) => Promise<void>;
}

/** Frames that wait to be fetched by the other nodes. */
interface Outgoing {
  /** Identifies the numbering of the frames, which starts again after a restart. */
  readonly life: string;
  readonly frames: readonly WaitingFrame[];
}

interface Call {
  readonly frames: readonly Uint8Array[];
  readonly from: string;
}

/** What a turn is for: the frames of calls, the result of an effect that the generation `ofLife` has requested, or neither. */
interface Occasion {
  readonly calls?: readonly Call[];
  readonly result?: EngineInput;
  readonly ofLife?: number;
}

/** Composes the node and starts its parts. Throws a `SystoleError` with all problems. */
export async function createFunctionNode(init: FunctionNodeInit): Promise<FunctionNode> {
  const mailbox = new Mailbox(init.maxFrameBytes);
  const transport = hostService(Transport, mailbox, mailbox.medium);
  const services = [
    ...servicesOf(init.host),
    transport,
    hostService(ResourcePolicy, arbiterPolicy, "arbiter"),
  ];
  const composed = await composeInto(
    new PlainTable(),
    compositionOf(init.model, init.plugins, init.host.runtime, services),
  );
  await composed.start(new AbortController().signal);
  return new FunctionNode(init, composed, mailbox);
}

export class FunctionNode {
  private readonly media: Media;
  private readonly effects: FunctionEffects;
  private readonly configuration: string;
  private readonly sealer: Sealer | undefined;
  /** The inputs from the frames of the present attempt, and its events of the media. */
  private heard: EngineInput[] = [];
  private events: EngineEvent[] = [];
  private lastView: ClusterView | undefined;
  private lastOutgoing: Outgoing | undefined;
  private dueAtMs = Number.POSITIVE_INFINITY;
  /** Runs the turns of this instance one after the other. */
  private readonly turns = new Mutex();
  /** Calls that wait share one turn. With a turn each, an instance that has been slow would work off calls that were given up, and never catch up. */
  private gathered: { readonly calls: Call[]; readonly answer: Promise<Outgoing> } | undefined;

  constructor(
    private readonly init: FunctionNodeInit,
    private readonly composed: ComposedPlugins,
    private readonly mailbox: Mailbox,
  ) {
    const { model, host } = init;
    this.configuration = configurationOf(model);
    this.effects = new FunctionEffects({
      model,
      host,
      composed,
      done: (input, life) => this.done(input, life),
    });
    this.sealer = sealerOf(model, composed);
    this.media = mediaOf(model, composed, {
      received: (link, message) => this.heard.push({ kind: "frame.received", link, message }),
      // The signed call names the sender.
      unreadable: (node, reason) =>
        this.heard.push({ kind: "peer.unreadable", node, reason, isCertain: true }),
      event: (event) => this.events.push(event),
    });
  }

  /** Processes frames of another node. Throws when the cell cannot be reached, or when other instances have saved first too often. */
  receive(frames: readonly Uint8Array[], from: string): Promise<Outgoing> {
    const calls = this.gathered?.calls ?? [];
    calls.push({ frames, from });
    const turn = (): Promise<Outgoing> => {
      this.gathered = undefined;
      return this.saved({ calls });
    };
    this.gathered ??= { calls, answer: Promise.resolve().then(() => this.turns.run(turn)) };
    return this.gathered.answer;
  }

  /** Does what is due. Harmless when nothing is. */
  wake(): Promise<Outgoing> {
    return this.turn({});
  }

  /** The view after the last turn of this instance. Undefined: there was none. */
  view(): ClusterView | undefined {
    return this.lastView;
  }

  /** The waiting frames after the last turn of this instance. */
  outgoing(): Outgoing | undefined {
    return this.lastOutgoing;
  }

  /** Some work that this instance has begun has not ended. */
  get busy(): boolean {
    return this.effects.busy;
  }

  /** Resolves when all work of this instance has ended and its results are saved. */
  settled(): Promise<void> {
    return this.effects.settled();
  }

  /** Time until something is due, according to the last turn of this instance. */
  dueInMs(): number {
    return Math.max(0, this.dueAtMs - this.init.host.clock.nowMs());
  }

  /** The result of an effect is the input of another turn. If it cannot be saved, the operation counts as unanswered after its time limit. */
  private async done(input: EngineInput, life: number): Promise<void> {
    try {
      await this.turn({ result: input, ofLife: life });
    } catch (error) {
      this.init.host.logger.error("state.write-failed", {
        name: this.init.model.self,
        reason: String(error),
      });
    }
  }

  private turn(occasion: Occasion): Promise<Outgoing> {
    return this.turns.run(() => this.saved(occasion));
  }

  /**
   * Loads the state, steps the engine, saves, and carries out the effects. A turn that cannot be saved has no effects. Frames leave
   * only as part of a saved state, so no two that leave are sealed with the same counter.
   */
  private async saved(occasion: Occasion): Promise<Outgoing> {
    const { cell, host, model, arbiter, wakeIn } = this.init;
    for (let attempt = 0; attempt < FUNCTION_LIMITS.conflicts; attempt += 1) {
      const held = await cell.load();
      const before = held === undefined ? undefined : await unpackState(held.bytes);
      if (held !== undefined && before === undefined) throw unreadable(model.self);
      const learned = arbiter && (before?.learned ?? arbiter);
      await this.sealer?.resume?.(before?.sealer, learned?.keys ?? {});
      const turn = takeTurn(this.turnOf(before, learned, occasion));
      if (!(await cell.save(await packState(turn.state), held?.version))) {
        host.logger.debug("state.conflict", { attempt });
        continue;
      }
      this.lastView = turn.engine?.view();
      this.dueAtMs = host.clock.nowMs() + turn.nextInMs;
      const { generation, frames } = turn.state;
      this.lastOutgoing = { life: String(generation), frames };
      for (const event of this.events.splice(0)) this.effects.emit(event);
      for (const effect of turn.effects) this.effects.perform(effect, generation);
      // No node would fetch what an arbiter does between two calls.
      if (Number.isFinite(turn.nextInMs) && arbiter === undefined) await wakeIn?.(turn.nextInMs);
      return { life: String(generation), frames };
    }
    throw new Error(`${model.self}: others have saved first, ${FUNCTION_LIMITS.conflicts} times`);
  }

  /** Frames are opened anew in each attempt, because another instance may have opened them meanwhile. */
  private turnOf(
    before: NodeState | undefined,
    learned: Learned | undefined,
    { calls = [], result, ofLife }: Occasion,
  ): TurnInit {
    const { host } = this.init;
    const model = learned === undefined ? this.init.model : modelWith(this.init.model, learned);
    const waitKeepalives = learned === undefined ? FUNCTION_LIMITS.frameKeepalives : 1;
    [this.heard, this.events] = [[], []];
    this.mailbox.take();
    for (const { frames, from } of calls) this.mailbox.deliver(frames, from);
    return {
      before,
      inputs: result === undefined ? this.heard : [result],
      ofLife,
      learned,
      wallMs: host.clock.wallMs(),
      configuration: this.configuration,
      newUuid: () => host.randomBytes(16),
      engineOf: ({ generation, uuid, policy, nodes }) =>
        composeEngine({
          model,
          composed: this.composed,
          identity: { generation, uuid: Uint8Array.from(uuid) },
          history: FUNCTION_LIMITS.history,
          restored: { policy, nodes, fencing: undefined },
          fits: (message, whole) => this.media.fits(message, whole),
          seedBytes: host.randomBytes(SEED_BYTES),
          quorums: quorumsOf(model, this.composed),
        }),
      post: (state, effects) => {
        for (const effect of effects)
          if (effect.kind === "frame.send")
            this.media.send(effect.message, effect.links, effect.to, effect.whole);
        const frames = withFrames(state, this.mailbox.take(), waitKeepalives * model.timings.keepaliveMs);
        return { ...frames, sealer: this.sealer?.snapshot?.() };
      },
    };
  }
}

/** The configuration to which a saved life belongs; it leaves out the plugins' settings, and with them their keys. */
function configurationOf(model: ClusterModel): string {
  const { plugins, ...rest } = model;
  return JSON.stringify({ ...rest, plugins: plugins.map(({ use }) => use) });
}

/** The saved state stays as it is: a node that began without it could start a group that an operator has put in maintenance. */
function unreadable(node: string): SystoleError {
  const words =
    `the saved state of ${node} is damaged, or a later version of Systole wrote it, and is left as it is: ` +
    `deploy that version again. To go on without it, delete the saved state: ${node} then begins as a new node`;
  return new SystoleError("STORE_FAILED", words, { details: { node } });
}

/** The only medium of a node in a function. It cannot reach other nodes: frames that it sends wait until another node calls. */
class Mailbox implements Transport {
  readonly medium = "http";
  readonly supports: Transport["supports"];
  private receiver: FrameReceiver | undefined;
  private said: Uint8Array[] = [];

  constructor(maxFrameBytes: number) {
    this.supports = { maxFrameBytes };
  }

  attach(receiver: FrameReceiver): void {
    this.receiver = receiver;
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {}

  async send(frame: Uint8Array): Promise<void> {
    if (frame.length > this.supports.maxFrameBytes)
      throw new SystoleError("FRAME_TOO_LARGE", `A frame of ${frame.length} bytes does not fit into a call.`);
    this.said.push(frame);
  }

  deliver(frames: readonly Uint8Array[], from: string): void {
    for (const frame of frames) this.receiver?.frame(frame, from);
  }

  /** The frames that were sent since the last call of this. */
  take(): readonly Uint8Array[] {
    const { said } = this;
    this.said = [];
    return said;
  }
}

/**
 * Adds `said` to the frames that wait; the oldest make room. Frames older than `maxAgeMs` are dropped: a node that reads them later would take
 * an old sign of life for a new one.
 */
function withFrames(
  { frames, lastFrame, time: { nowMs: saidMs } }: Pick<NodeState, "frames" | "lastFrame" | "time">,
  said: readonly Uint8Array[],
  maxAgeMs: number,
): Pick<NodeState, "frames" | "lastFrame"> {
  const added = said.map((bytes, index) => ({ number: lastFrame + 1 + index, saidMs, bytes: [...bytes] }));
  const fresh = frames.filter((frame) => saidMs - frame.saidMs <= maxAgeMs);
  const all: readonly WaitingFrame[] = [...fresh, ...added];
  let bytes = 0;
  const lastDropped = all.findLastIndex((frame, index) => {
    bytes += frame.bytes.length;
    return bytes > FUNCTION_LIMITS.frameBytes || all.length - index > FUNCTION_LIMITS.frames;
  });
  return { frames: all.slice(lastDropped + 1), lastFrame: lastFrame + said.length };
}
