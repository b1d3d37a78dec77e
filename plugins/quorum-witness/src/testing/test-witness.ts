// Test fixtures: witnesses on the loopback interface, and nodes that use them as their quorum.
import { timeLimit, type Clock, type Logger, type Quorum } from "@systole/sdk";
import { listen, type ListeningFunction } from "@systole/sdk/functions/node";
import { RealClock, RecordingLogger } from "@systole/sdk/testkit";
import {
  clusterKey,
  keysFrom,
  LeasesInMemory,
  processClock,
  witness,
  type WitnessEvent,
} from "@systole/witness";
import * as v from "valibot";
import { WitnessConfig } from "../witness-config.js";
import { WitnessQuorum } from "../witness-quorum.js";

export const SECRET = "one secret for all clusters of this witness";
export const KEY_VARIABLE = "QUORUM_WITNESS_TEST";
const LONGEST_MS = 60_000;

export class TestWitness {
  readonly events: WitnessEvent[] = [];
  readonly store: LeasesInMemory;
  condition: "working" | "broken" | "stalled" | "unsigned" | "other-key" = "working";
  requests = 0;
  /** Requests after which the connection stayed open. */
  keptAlive = 0;
  #passedMs = 0;
  #server: ListeningFunction | undefined;

  constructor() {
    const clock = processClock();
    this.store = new LeasesInMemory({ ...clock, nowMs: () => clock.nowMs() + this.#passedMs });
  }

  get url(): string {
    return `${this.#server?.url ?? "http://127.0.0.1:9"}/`;
  }

  /** Advances the witness's clock, so that leases end. */
  pass(ms: number): void {
    this.#passedMs += ms;
  }

  questions(op: string): number {
    return this.events.filter((event) => event.kind === "answered" && event.question.op === op).length;
  }

  async open(): Promise<void> {
    const onEvent = (event: WitnessEvent): number => this.events.push(event);
    const init = { store: this.store, longestTtlMs: LONGEST_MS, onEvent };
    const ownKey = witness({ ...init, keyOf: keysFrom(SECRET) });
    const otherKey = witness({ ...init, keyOf: keysFrom(`another ${SECRET}`) });
    const handler = async (request: Request): Promise<Response> => {
      this.requests += 1;
      if (request.headers.get("connection") !== "close") this.keptAlive += 1;
      switch (this.condition) {
        case "working":
          return ownKey(request);
        case "other-key":
          return otherKey(request);
        case "broken":
          return new Response("broken", { status: 500 });
        case "unsigned":
          return new Response(`{"result":"granted","epoch":1,"ttlMs":10000}`);
        case "stalled":
          return new Promise(() => undefined);
      }
    };
    this.#server = await listen({ fetch: handler }, { port: 0 });
  }

  async close(): Promise<void> {
    await this.#server?.close();
  }
}

export interface TestNode {
  readonly quorum: Quorum;
  readonly log: RecordingLogger;
  close(): Promise<void>;
}

/** Creates the quorum of a node in the cluster `web`, without starting it. */
export async function newQuorum(
  witnesses: readonly TestWitness[],
  config: Readonly<Record<string, unknown>> = {},
  clock: Clock = new RealClock(),
  log: Logger = new RecordingLogger(),
): Promise<WitnessQuorum> {
  return new WitnessQuorum({
    config: v.parse(WitnessConfig, {
      cluster: "web",
      witnesses: witnesses.map(({ url }) => ({ url, key: { env: KEY_VARIABLE } })),
      ...config,
    }),
    places: {
      env: { [KEY_VARIABLE]: await clusterKey(SECRET, "web") },
      read: () => Promise.reject(new Error("there are no files here")),
    },
    clock,
    log,
  });
}

/** Starts the quorum of a node in the cluster `web`. */
export async function openNode(
  witnesses: readonly TestWitness[],
  config: Readonly<Record<string, unknown>> = {},
): Promise<TestNode> {
  const log = new RecordingLogger();
  const clock = new RealClock();
  const quorum = await newQuorum(witnesses, config, clock, log);
  await quorum.start();
  return {
    quorum,
    log,
    close: async () => {
      await quorum.stop(timeLimit(2000));
      if (clock.pending > 0) throw new Error(`${clock.pending} timers still run after the stop`);
    },
  };
}

/** Waits until each witness was greeted by `nodes` nodes, and advances its clock until it can grant leases. */
export async function settled(witnesses: readonly TestWitness[], nodes: number): Promise<void> {
  for (const one of witnesses) {
    while (one.questions("hello") < nodes) await new Promise((resolve) => setTimeout(resolve, 2));
    one.pass(LONGEST_MS);
  }
}
