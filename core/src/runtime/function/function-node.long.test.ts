// A node in a function loads its state, steps the engine, saves the state, and then carries out the effects. Tests that order, and hosts that end in
// between, wrong clocks, and foreign states.
import { beforeEach, describe, expect, it } from "vitest";
import {
  ResourceAgent,
  SEALED_MAGIC,
  Sealer,
  type Clock,
  type Logger,
  type Plugin,
} from "../../ports/index.js";
import { functionModel, type FunctionNodeConfig } from "../../host/function-model.js";
import { InstanceStore, noPrograms } from "../../host/cluster-function.js";
import { createFunctionNode, type FunctionNode } from "./function-node.js";
import {
  FUNCTION_LIMITS,
  type HeldState,
  MemoryCell,
  type NodeState,
  packState,
  type StateCell,
  timeAt,
  unpackState,
} from "./function-state.js";

const KEEPALIVE_MS = 1000;
const DEAD_MS = 10_000;
const SIGN = {
  sign: (bytes: Uint8Array) => `1 ${bytes.length}`,
  verify: () => ({ ok: true, key: 1 }) as const,
};

let wallMs: number;
let trace: string[];
let cell: TracedCell;
/** What the agent does instead of answering. */
let start: (() => Promise<never>) | undefined;

class TracedCell implements StateCell {
  readonly inner = new MemoryCell();
  saves = 0;
  beforeSave: (() => Promise<void>) | undefined;

  async load(): Promise<HeldState | undefined> {
    trace.push("load");
    return this.inner.load();
  }

  async save(bytes: Uint8Array, over: string | undefined): Promise<boolean> {
    const race = this.beforeSave;
    this.beforeSave = undefined;
    await race?.();
    const saved = await this.inner.save(bytes, over);
    trace.push(saved ? "save" : "lost the race");
    this.saves += saved ? 1 : 0;
    return saved;
  }

  async state(): Promise<NodeState> {
    const held = await this.inner.load();
    const state = held && (await unpackState(held.bytes));
    if (state === undefined) throw new Error("nothing was saved");
    return state;
  }
}

/** A clock that only tests advance. The time limits of operations never fire. */
const clock: Clock = { nowMs: () => wallMs, wallMs: () => wallMs, wakeAt: () => () => undefined };
const nothing = (): void => undefined;
const logger: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing, child: () => logger };

const plugin: Plugin = {
  kind: "systole.plugin",
  name: "test",
  version: "0.1.0",
  sdk: "1.0.0",
  runtimes: ["workers"],
  register: (host) => {
    host.provide(
      { ...ResourceAgent, port: "authenticator", id: Symbol.for("systole.port.authenticator@1") } as never,
      "classic",
      {
        inject: [],
        create: () => ({ supports: { keyed: true }, ...SIGN }) as never,
      },
    );
    host.provide(ResourceAgent, "agent", {
      inject: [],
      create: () => ({
        supports: { announce: false },
        start: async () => (
          trace.push("start"),
          start === undefined ? { ok: true, state: "running" } : start()
        ),
        stop: async () => (trace.push("stop"), { ok: true, state: "stopped" }),
        status: async () => ({ ok: true, state: trace.includes("start") ? "running" : "stopped" }),
        validate: async () => [],
      }),
    });
  },
};

const CONFIG: FunctionNodeConfig = {
  node: "solo",
  nodes: ["solo"],
  plugins: [{ plugin }],
  groups: [{ home: "solo", resources: [{ name: "service", agent: "agent" }] }],
  keepaliveMs: KEEPALIVE_MS,
  deadMs: DEAD_MS,
};

function instance(config: FunctionNodeConfig = CONFIG, own: StateCell = cell): Promise<FunctionNode> {
  return createFunctionNode({
    model: functionModel(config),
    plugins: config.plugins.map((one) => one.plugin),
    cell: own,
    maxFrameBytes: 32_768,
    host: {
      runtime: "workers",
      clock,
      logger,
      store: new InstanceStore(),
      processes: noPrograms,
      randomBytes: (count) => new Uint8Array(count).fill(7),
    },
  });
}

/** Lets this time pass, and calls the node whenever something is due. */
async function live(node: FunctionNode, forMs: number): Promise<void> {
  const untilMs = wallMs + forMs;
  while (wallMs < untilMs) {
    await node.wake();
    if (start === undefined) await node.settled();
    wallMs = Math.min(untilMs, wallMs + Math.max(1, Math.min(node.dueInMs(), KEEPALIVE_MS)));
  }
}

beforeEach(() => {
  wallMs = 1_800_000_000_000;
  trace = [];
  cell = new TracedCell();
  start = undefined;
});

describe("a node in a function", () => {
  it("saves its state before it carries out effects, and runs its group", async () => {
    const node = await instance();
    await live(node, 5000);
    expect(node.view()?.groups).toMatchObject([{ owner: "solo", state: "started" }]);
    const begun = trace.indexOf("start");
    expect(trace.slice(begun - 2, begun)).toEqual(["load", "save"]);
    expect((await cell.state()).pending).toEqual([]);
  });

  it("behaves like a single node, whichever instance is called", async () => {
    await live(await instance(), 2500);
    const before = await cell.state();
    for (let count = 0; count < 10; count += 1) await live(await instance(), KEEPALIVE_MS);
    const after = await cell.state();
    expect(after.generation).toBe(before.generation);
    expect(after.lastFrame).toBeGreaterThan(before.lastFrame + 5);
    expect(trace.filter((line) => line === "start")).toHaveLength(1);
  });

  it("carries out nothing that it could not save: the slower of two instances steps again from the other one's state", async () => {
    const [first, second] = [await instance(), await instance()];
    cell.beforeSave = async () => void (await second.wake());
    await first.wake();
    await Promise.all([first.settled(), second.settled()]);
    expect(trace.slice(0, 5)).toEqual(["load", "load", "save", "lost the race", "load"]);
    await Promise.all(Array.from({ length: 5 }, async () => Promise.all([first.wake(), second.wake()])));
    await live(first, 3000);
    expect(trace.filter((line) => line === "start")).toHaveLength(1);
    expect((await cell.state()).frames.map(({ number }) => number)).toEqual(
      (await cell.state()).frames.map((_, index, all) => (all[0]?.number ?? 0) + index),
    );
  });

  it("gives up when other instances always save first, and reports errors of the store", async () => {
    const always: StateCell = { load: () => cell.inner.load(), save: async () => false };
    await expect((await instance(CONFIG, always)).wake()).rejects.toThrow(
      `others have saved first, ${FUNCTION_LIMITS.conflicts} times`,
    );
    const broken: StateCell = { load: () => Promise.reject(new Error("no store")), save: async () => false };
    await expect((await instance(CONFIG, broken)).wake()).rejects.toThrow("no store");
  });
});

describe("a host that ends after saving", () => {
  it("leaves an operation without an answer, which times out and is repeated", async () => {
    start = () => new Promise<never>(() => undefined);
    const lost = await instance();
    await live(lost, 3000);
    expect((await cell.state()).pending).toMatchObject([{ kind: "agent", what: "start of service" }]);

    start = undefined;
    const next = await instance();
    await live(next, 60_000 + FUNCTION_LIMITS.operationMarginMs);
    expect((await cell.state()).pending).toEqual([]);
    await live(next, 40_000);
    expect(trace.filter((line) => line === "start")).toHaveLength(2);
    expect(trace).toContain("stop");
    expect(next.view()?.groups).toMatchObject([{ owner: "solo", state: "started" }]);
  });
});

describe("time in a function", () => {
  it("never goes back, and continues from a clock that was set back", () => {
    let time = timeAt(undefined, 1000);
    const seen = [1000, 1500, 900, 950, 4000].map((wall) => (time = timeAt(time, wall)).nowMs);
    expect(seen).toEqual([0, 500, 500, 550, 3600]);
  });

  it("that jumps ahead counts as a suspension: the node stops its groups, and waits before it starts them again", async () => {
    const node = await instance({ ...CONFIG, nodes: ["solo", "alpha", "beta"] });
    await live(node, 3 * DEAD_MS);
    expect(node.view()?.groups).toMatchObject([{ owner: "solo", state: "started" }]);
    wallMs += 3_600_000;
    await node.wake();
    await node.settled();
    expect(node.view()).toMatchObject({
      self: { lateTimes: 1 },
      isolation: { serves: false, rule: "returned" },
    });
    expect(trace.at(-1)).toBe("save");
    expect(trace).toContain("stop");
    await live(node, DEAD_MS + 5000);
    expect(node.view()).toMatchObject({ isolation: { serves: true }, groups: [{ state: "started" }] });
  });
});

describe("a state that does not belong to this node", () => {
  it("from another configuration leads to a restart with a higher generation", async () => {
    await live(await instance(), 3000);
    const { generation } = await cell.state();
    await live(await instance({ ...CONFIG, deadMs: 20_000 }), 1000);
    const second = await cell.state();
    expect(second.generation).toBeGreaterThan(generation);
    expect(second.uuid).toEqual((await cell.state()).uuid);
  });

  it("is not overwritten when it is damaged or of a later version", async () => {
    await live(await instance(), 3000);
    const later = await packState({ ...(await cell.state()), version: 2 as 1 });
    for (const bytes of [Uint8Array.of(1, 2, 3), later]) {
      const held = await cell.inner.load();
      await cell.inner.save(bytes, held?.version);
      await expect((await instance()).wake()).rejects.toMatchObject({ code: "STORE_FAILED" });
      expect((await cell.inner.load())?.bytes).toEqual(bytes);
    }
  });
});

it("a node that cannot open the frames of its caller takes nothing until the calls end", async () => {
  const groups = [{ home: "alpha", resources: [{ name: "service", agent: "agent" }] }];
  const node = await instance({ ...CONFIG, nodes: ["alpha", "solo"], groups });
  for (let passedMs = 0; passedMs < 4 * DEAD_MS; passedMs += DEAD_MS / 2) {
    await node.receive([Uint8Array.from([...SEALED_MAGIC, 1, 2, 3])], "alpha");
    await live(node, DEAD_MS / 2);
  }
  expect(trace).not.toContain("start");
  expect(node.view()?.groups[0]?.why).toContain("alpha sends packets that this node cannot open (sealed)");
  await live(node, DEAD_MS);
  expect(trace).toContain("start");
});

it("lets out no frame that the slower of two instances has sealed before it lost the race", async () => {
  /** A frame is the counter with which it was sealed. Each frame that arrives is answered. */
  const create = (): Sealer => {
    let [counter, send] = [0, (_frame: Uint8Array): void => undefined];
    const seal = (): Uint8Array => Uint8Array.of((counter += 1));
    const sealer: Partial<Sealer> = {
      mode: "enforce",
      overheadBytes: 0,
      attach: (outlet) => (send = (frame) => outlet.send(frame)),
      seal,
      open: () => (send(seal()), { ok: true, messages: [] }),
      snapshot: () => counter,
      resume: async (saved) => void (counter = Number(saved ?? 0)),
    };
    return sealer as Sealer;
  };
  const sealing: Plugin = {
    ...plugin,
    register: (host) => host.provide(Sealer, "sealed", { inject: [], create }),
  };
  const config = { ...CONFIG, groups: [], plugins: [{ plugin: sealing }], arbiterOf: { alpha: [] } };
  const [slow, fast] = [await instance(config), await instance(config)];
  const frames = [Uint8Array.from(SEALED_MAGIC)];
  cell.beforeSave = async () => void (await fast.receive(frames, "alpha"));
  const counters = (await slow.receive(frames, "alpha")).frames.map(({ bytes }) => bytes[0]);
  expect(trace).toContain("lost the race");
  expect(counters.length).toBeGreaterThan(1);
  expect(counters).toEqual(counters.map((_, index) => index + 1));
});

it("answers calls that have waited for the same turn with one save", async () => {
  const node = await instance({ ...CONFIG, nodes: ["alpha", "solo"], groups: [] });
  await Promise.all(Array.from({ length: 10 }, () => node.receive([], "alpha")));
  expect(cell.saves).toBe(1);
});
