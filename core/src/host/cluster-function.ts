// Runs a node in a function of any provider. A signed call brings frames of another node and returns those that wait for it, and an alarm wakes the
// node when something is due.
import type { ClusterView } from "../engine/index.js";
import {
  fitting,
  FRAMES_PURPOSE,
  framesAnswer,
  MAX_EXCHANGED_FRAME_BYTES,
  readFramesCall,
  RefusedCall,
  signedHandler,
  type FramesCall,
} from "../http/index.js";
import {
  errorText,
  SystoleError,
  type Clock,
  type Logger,
  type Processes,
  type RuntimeName,
  type Store,
  waitFor,
  loggerOf,
} from "../ports/index.js";
import { createFunctionNode, type FunctionNode } from "../runtime/function/function-node.js";
import type { StateCell } from "../runtime/function/function-state.js";
import { functionModel, type FunctionNodeConfig } from "./function-model.js";
import { NodeClock } from "./node-clock.js";

export interface ClusterFunctionInit extends FunctionNodeConfig {
  /** The name of this cluster in the calls of the other nodes. */
  readonly cluster: string;
  /** Signs calls and answers. At least 32 characters, and the same as on the other nodes. */
  readonly key: string;
  readonly cell: StateCell;
  readonly runtime: RuntimeName;
  /** Default: lines of JSON on the console. */
  readonly logger?: Logger;
  readonly clock?: Clock;
  /** Called with the time in ms until this node has something to do. */
  readonly wakeIn?: (delayMs: number) => Promise<void>;
  /** Whether running work must end before a call is answered, for platforms that stop the function after the answer. */
  readonly finishesFirst?: boolean;
}

export interface ClusterFunction {
  /** Never rejects. */
  fetch(request: Request): Promise<Response>;
  /** Does what is due. Rejects when the state cannot be reached; the alarm must then be repeated. */
  alarm(): Promise<void>;
  /** The node, which is created by the first call. */
  node(): Promise<FunctionNode>;
  /** Waits until running work has ended, for at most `limitMs`. With `longer`, always waits for `limitMs`. */
  stay(limitMs: number, longer?: boolean): Promise<void>;
  view(): Promise<ClusterView | undefined>;
}

/** Creates nothing, and does not check the configuration, before the first call. */
export function clusterFunction(init: ClusterFunctionInit): ClusterFunction {
  const clock = init.clock ?? new NodeClock();
  let made: Promise<FunctionNode> | undefined;
  const node = (): Promise<FunctionNode> => {
    made ??= make(init, clock).catch((error: unknown) => {
      made = undefined;
      throw error;
    });
    return made;
  };
  const stay = async (limitMs: number, longer = false): Promise<void> => {
    const one = await node();
    const untilMs = clock.nowMs() + limitMs;
    const stays = (): boolean => clock.nowMs() < untilMs && (longer || one.busy);
    while (stays()) {
      const nextMs = Math.min(one.dueInMs(), untilMs - clock.nowMs());
      await waitFor(longer ? never : one.settled(), { limitMs: nextMs, clock });
      if (one.dueInMs() <= 0) await one.wake();
    }
  };
  const answer = signedHandler({
    purpose: FRAMES_PURPOSE,
    keyOf: (name) => (name === init.cluster ? init.key : undefined),
    // A repeated call has no effect, because frames are numbered and the engine recognises repeated messages.
    calls: false,
    nowMs: () => clock.wallMs(),
    answer: async ({ body }) => {
      const call = readFramesCall(body);
      const others = init.nodes
        .map((name) => name.toLowerCase())
        .filter((name) => name !== init.node.toLowerCase());
      // An arbiter follows the members of its cluster, and knows them by their keys.
      if (call === undefined || !(init.arbiterOf !== undefined || others.includes(call.from)))
        throw new RefusedCall(`a call names one of ${others.join(", ")}, and brings frames`);
      const finish = async (): Promise<void> => (init.finishesFirst === true ? stay(FINISH_MS) : undefined);
      try {
        return await answerTo(call, await node(), finish);
      } catch (error) {
        // The caller learns only that the call has failed.
        (init.logger ?? consoleLogger).error("function.failed", { reason: errorText(error) });
        throw error;
      }
    },
  });
  return {
    fetch: answer,
    node,
    stay,
    alarm: async () => {
      await (await node()).wake();
    },
    view: async () => (await node()).view(),
  };
}

const never = new Promise<void>(() => undefined);

/** How long an answer waits for the work that its call has started. */
const FINISH_MS = 20_000;

async function answerTo(call: FramesCall, node: FunctionNode, finish: () => Promise<void>): Promise<string> {
  let { life, frames } = await node.receive(call.frames, call.from);
  if (node.busy) {
    await finish();
    ({ life, frames } = node.outgoing() ?? { life, frames });
  }
  const had = call.life === life ? call.had : 0;
  const waiting = frames.filter(({ number }) => number > had);
  // The latest frames are the most useful ones for a node that has missed some.
  const newestFirst = waiting.map(({ bytes }) => Uint8Array.from(bytes)).toReversed();
  const upTo = waiting.at(-1)?.number ?? had;
  return framesAnswer({ life, upTo, frames: fitting(newestFirst).toReversed() });
}

async function make(init: ClusterFunctionInit, clock: Clock): Promise<FunctionNode> {
  const logger = init.logger ?? consoleLogger;
  return await createFunctionNode({
    model: functionModel(init),
    plugins: init.plugins.map(({ plugin }) => plugin),
    cell: init.cell,
    arbiter: init.arbiterOf && { keys: init.arbiterOf, deadMs: init.deadMs },
    maxFrameBytes: MAX_EXCHANGED_FRAME_BYTES,
    host: {
      runtime: init.runtime,
      clock,
      logger,
      store: new InstanceStore(),
      processes: noPrograms,
      randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    },
    ...(init.wakeIn !== undefined && { wakeIn: init.wakeIn }),
  });
}

/** Writes each event as a line of JSON, which all providers of functions collect. */
const consoleLogger: Logger = loggerOf((level, event, fields) => {
  // Debug lines are dropped, because providers charge for the size of the log.
  // oxlint-disable-next-line no-console -- the console is the only log of a function
  if (level !== "debug") console.log(JSON.stringify({ level, event, ...fields }));
});

/** Keeps values only as long as this instance lives. Permanent state is in the node's cell. */
export class InstanceStore implements Store {
  private readonly blobs = new Map<string, Uint8Array>();

  async read(name: string): Promise<Uint8Array | undefined> {
    return this.blobs.get(name);
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    this.blobs.set(name, bytes.slice());
  }

  async remove(name: string): Promise<void> {
    this.blobs.delete(name);
  }
}

export const noPrograms: Processes = {
  run: ({ command }) =>
    Promise.reject(
      new SystoleError("PROCESS_SPAWN_FAILED", `${command} cannot be run: a function has no programs.`),
    ),
};
