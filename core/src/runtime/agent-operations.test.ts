// Operations of one resource run one at a time and in order, even when some are cancelled, late or hanging.
import { beforeEach, describe, expect, it } from "vitest";
import type {
  EngineEvent,
  OperationOptions,
  OperationResult,
  ResourceAction,
  ResourceAgent,
  ResourceSpec,
} from "../ports/index.js";
import { VirtualClock } from "../host/virtual-clock.js";
import { Operations, SharedServices } from "./agent-operations.js";

interface Call {
  readonly action: ResourceAction;
  readonly resource: string;
  readonly signal: AbortSignal;
  readonly options: OperationOptions | undefined;
  readonly end: (result: OperationResult) => void;
  readonly fail: (error: unknown) => void;
}

const running: OperationResult = { ok: true, state: "running" };
const stopped: OperationResult = { ok: true, state: "stopped" };
const settled = () => new Promise((resolve) => setImmediate(resolve));

let clock: VirtualClock;
let calls: Call[];
let reports: [number, OperationResult][];
let told: EngineEvent[];
let operations: Operations;

function agentOf(): ResourceAgent {
  const ask =
    (action: ResourceAction) => (spec: ResourceSpec, signal: AbortSignal, options?: OperationOptions) =>
      new Promise<OperationResult>((end, fail) =>
        calls.push({ action, resource: spec.name, signal, options, end, fail }),
      );
  return {
    supports: { announce: true },
    start: ask("start"),
    stop: ask("stop"),
    status: ask("status"),
    announce: ask("announce"),
    validate: () => Promise.resolve([]),
  };
}

/** The call with this index. If there is none, the error lists the calls so far. */
function call(index: number): Call {
  const found = calls[index];
  if (found === undefined)
    throw new Error(`no call ${index} among ${calls.map(({ action }) => action).join()}`);
  return found;
}
const asked = (): string[] => calls.map(({ action, resource }) => `${action} ${resource}`);

beforeEach(() => {
  clock = new VirtualClock();
  calls = [];
  reports = [];
  told = [];
  const agent = agentOf();
  operations = new Operations({
    clock,
    node: "alpha",
    resources: new Map(
      ["web", "disk"].map((name) => [name, { spec: { name, args: [], parameters: {} }, agent }]),
    ),
    report: (id, result) => reports.push([id, result]),
    done: (event) => told.push(event),
  });
});

describe("the time limit that an agent asks for", () => {
  const DEFAULT = { resource: "web", action: "stop", timeoutMs: 1000, isDefaultTimeout: true } as const;

  it.each([
    ["lengthens the default", DEFAULT, () => Promise.resolve(5000), 5000],
    ["does not shorten it", DEFAULT, () => Promise.resolve(10), 1000],
    ["is at most an hour", DEFAULT, () => Promise.resolve(Infinity), 3_600_000],
    ["is ignored if it is no number", DEFAULT, () => Promise.resolve(NaN), 1000],
    ["is ignored if the agent throws", DEFAULT, () => Promise.reject(new Error("no unit")), 1000],
    [
      "gives way to the operator's",
      { ...DEFAULT, isDefaultTimeout: false },
      () => Promise.resolve(5000),
      1000,
    ],
    ["does not delay an urgent stop", { ...DEFAULT, urgent: true }, () => Promise.resolve(5000), 1000],
  ])("%s", async (_, order, timeLimitMs, limitMs) => {
    Object.assign(operations.resources.get("web")?.agent ?? {}, { timeLimitMs });
    operations.run(1, order);
    await settled();
    expect([call(0).options?.withinMs, operations.views()[0]?.timeoutMs]).toEqual([limitMs, limitMs]);
    clock.advance(limitMs - 1);
    expect(call(0).signal.aborted).toBe(false);
    clock.advance(1);
    expect(call(0).signal.aborted).toBe(true);
  });

  it("is reported with a start, so that a switchover waits as long for the next node", async () => {
    Object.assign(operations.resources.get("web")?.agent ?? {}, { timeLimitMs: async () => 5000 });
    operations.run(1, { ...DEFAULT, action: "start" });
    await settled();
    call(0).end(running);
    await settled();
    expect(reports).toEqual([[1, { ...running, timeLimitMs: 5000 }]]);
  });
});

describe("operations of a resource", () => {
  it("are listed while they run, and a successful start or stop is reported with its duration", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    clock.advance(40);
    expect(operations.views()).toEqual([{ resource: "web", action: "start", timeoutMs: 1000, forMs: 40 }]);
    call(0).end(running);
    await settled();
    expect(operations.views()).toEqual([]);
    operations.run(2, { resource: "web", action: "status", timeoutMs: 1000 });
    call(1).end(running);
    await settled();
    operations.run(3, { resource: "web", action: "stop", timeoutMs: 1000 });
    call(2).end({ ok: false, kind: "error", reason: "busy" });
    await settled();
    expect(told).toEqual([
      { name: "resource.started", level: "info", fields: { resource: "web", tookMs: 40 } },
    ]);
  });

  it("run one after the other, in the order of the requests", async () => {
    operations.run(1, { resource: "web", action: "status", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(3, { resource: "web", action: "stop", timeoutMs: 1000 });
    expect(asked()).toEqual(["status web"]);
    call(0).end(stopped);
    await settled();
    expect(asked()).toEqual(["status web", "start web"]);
    call(1).end(running);
    await settled();
    call(2).end(stopped);
    await settled();
    expect(reports).toEqual([
      [1, stopped],
      [2, running],
      [3, stopped],
    ]);
    expect(clock.pending).toBe(0);
  });

  it("pass the node and the time limit to the agent", () => {
    operations.run(1, { resource: "web", action: "stop", timeoutMs: 1000, urgent: true });
    expect(call(0).options).toEqual({ node: "alpha", withinMs: 1000, urgent: true });
  });

  it("do not wait for other resources", () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(2, { resource: "disk", action: "start", timeoutMs: 1000 });
    expect(asked()).toEqual(["start web", "start disk"]);
  });

  it("that were cancelled must end before the next one begins", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.cancel(1);
    operations.run(2, { resource: "web", action: "stop", timeoutMs: 1000 });
    await settled();
    expect(call(0).signal.aborted).toBe(true);
    expect(asked()).toEqual(["start web"]);
    call(0).end({ ok: false, kind: "timeout", reason: "ended early" });
    await settled();
    expect(asked()).toEqual(["start web", "stop web"]);
    expect(call(1).signal.aborted).toBe(false);
  });

  it("that are cancelled while they wait never begin, and are answered", async () => {
    operations.run(1, { resource: "web", action: "stop", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.cancel(2);
    await settled();
    expect(reports).toEqual([[2, expect.objectContaining({ kind: "timeout" })]]);
    call(0).end(stopped);
    await settled();
    expect(asked()).toEqual(["stop web"]);
    expect(clock.pending).toBe(0);
  });

  it("have a time limit that counts from their own beginning", async () => {
    operations.run(1, { resource: "web", action: "status", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "start", timeoutMs: 1000 });
    clock.advance(900);
    call(0).end(stopped);
    await settled();
    clock.advance(999);
    expect(call(1).signal.aborted).toBe(false);
    clock.advance(1);
    expect(call(1).signal.aborted).toBe(true);
  });

  it("that hang are reported after the grace period, and the next one still waits for them", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "stop", timeoutMs: 1000 });
    clock.advance(1000);
    clock.advance(5000);
    await settled();
    expect(reports.toSorted(([one], [other]) => one - other)).toEqual([
      [1, { ok: false, kind: "timeout", reason: "the agent does not end its start of web" }],
      [2, { ok: false, kind: "timeout", reason: "the stop of web could not begin: its start has not ended" }],
    ]);
    operations.run(3, { resource: "web", action: "stop", timeoutMs: 1000 });
    expect(asked()).toEqual(["start web"]);
    call(0).end(running);
    await settled();
    expect(asked()).toEqual(["start web", "stop web"]);
    expect(reports).toHaveLength(2);
  });

  it("that throw are answered, and the next one begins", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "stop", timeoutMs: 1000 });
    call(0).fail(new Error("a bug"));
    await settled();
    expect(reports).toEqual([[1, { ok: false, kind: "error", reason: "a bug" }]]);
    expect(asked()).toEqual(["start web", "stop web"]);
  });

  it("are limited in number", async () => {
    for (let id = 0; id < 18; id += 1)
      operations.run(id, { resource: "web", action: "status", timeoutMs: 1000 });
    await settled();
    expect(reports).toEqual([
      [17, { ok: false, kind: "error", reason: "16 operations wait for web already" }],
    ]);
  });
});

describe("a running announcement", () => {
  it("is cancelled by a stop, which waits until it has ended", async () => {
    operations.run(1, { resource: "web", action: "announce", timeoutMs: 5000 });
    operations.run(2, { resource: "web", action: "announce", timeoutMs: 5000 });
    operations.run(3, { resource: "web", action: "stop", timeoutMs: 1000 });
    await settled();
    expect(call(0).signal.aborted).toBe(true);
    expect(reports.map(([id]) => id)).toEqual([2]);
    call(0).end({ ok: false, kind: "timeout", reason: "aborted" });
    await settled();
    expect(asked()).toEqual(["announce web", "stop web"]);
  });

  it("is not cancelled by a status", () => {
    operations.run(1, { resource: "web", action: "announce", timeoutMs: 5000 });
    operations.run(2, { resource: "web", action: "status", timeoutMs: 1000 });
    expect(call(0).signal.aborted).toBe(false);
  });
});

describe("execute", () => {
  it("cancels what the engine has requested, and runs when that has ended", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "status", timeoutMs: 1000 });
    const letGo = operations.execute({ resource: "web", action: "stop", timeoutMs: 1000 });
    expect(call(0).signal.aborted).toBe(true);
    call(0).end({ ok: false, kind: "timeout", reason: "aborted" });
    await settled();
    expect(asked()).toEqual(["start web", "stop web"]);
    call(1).end(stopped);
    expect(await letGo).toEqual(stopped);
    expect(reports.map(([id]) => id).toSorted()).toEqual([1, 2]);
  });

  it("fails for an unknown resource", async () => {
    expect(await operations.execute({ resource: "nothing", action: "stop", timeoutMs: 1000 })).toMatchObject({
      ok: false,
      kind: "error",
    });
  });

  it("an agent that returns no result has failed, and the next operation begins", async () => {
    operations.run(1, { resource: "web", action: "start", timeoutMs: 1000 });
    operations.run(2, { resource: "web", action: "stop", timeoutMs: 1000 });
    call(0).end(undefined as unknown as OperationResult);
    await settled();
    expect(reports).toEqual([
      [1, { ok: false, kind: "error", reason: expect.stringContaining("answered undefined to start web") }],
    ]);
    expect(asked()).toEqual(["start web", "stop web"]);
  });
});

describe("a switchover", () => {
  const idle = { ...stopped, idle: true };
  const order = (resource: string, action: "start" | "stop" | "warm" | "drain") =>
    ({ resource, action, timeoutMs: 1000, ...(action === "warm" && { handover: true }) }) as const;

  it("starts a resource early and leaves it running, if its agent knows no handover", async () => {
    operations.run(1, order("web", "warm"));
    call(0).end(running);
    operations.run(2, order("web", "start"));
    await settled();
    call(1).end(running);
    operations.run(3, order("web", "warm"));
    await settled();
    expect(asked()).toEqual(["start web", "start web"]);
    expect(reports.map(([, result]) => result)).toEqual([idle, running, idle]);
  });

  it.each([
    ["has ended", running, stopped, { ok: false, kind: "error", reason: "it has ended" }],
    [
      "hangs",
      running,
      { ok: true, state: "failed", reason: "no answer" },
      { ok: false, kind: "error", reason: "no answer" },
    ],
    ["runs", running, running, idle],
    ["is being upgraded", running, { ok: true, state: "stopped", pausedBy: "the package manager" }, idle],
    ["never says that it runs", stopped, stopped, idle],
  ] as const)(
    "checks a warm standby that %s, and does not start it twice",
    async (_, first, second, report) => {
      const standBy = { ...order("web", "warm"), standby: true };
      operations.run(1, standBy);
      call(0).end(running);
      await settled();
      call(1).end(first);
      await settled();
      operations.run(2, standBy);
      call(2).end(second);
      await settled();
      expect(asked()).toEqual(["start web", "status web", "status web"]);
      expect(reports.map(([, result]) => result)).toEqual([idle, report]);
    },
  );

  it("neither releases nor stops a service that another group still uses", async () => {
    const spec = { name: "nginx", args: [], parameters: {} };
    const base = agentOf();
    const agent = { ...base, supports: { announce: false, handover: true }, warm: base.stop };
    const resources = new Map(["nginx", "nginx#2"].map((name) => [name, { spec, agent }]));
    operations = new Operations({
      clock,
      node: "alpha",
      resources,
      report: (id, result) => reports.push([id, result]),
    });
    for (const [id, name] of [...resources.keys()].entries()) {
      operations.run(id, order(name, "start"));
      call(id).end(running);
      await settled();
    }
    operations.run(2, order("nginx", "warm"));
    operations.run(3, order("nginx", "stop"));
    await settled();
    expect([asked(), reports.slice(2)]).toEqual([
      ["start nginx", "start nginx"],
      [
        [2, idle],
        [3, stopped],
      ],
    ]);
  });

  it("monitors a resource while it drains", () => {
    const base = agentOf();
    const target = { spec: { name: "web", args: [], parameters: {} }, agent: { ...base, drain: base.stop } };
    operations = new Operations({
      clock,
      node: "alpha",
      resources: new Map([["web", target]]),
      report: () => undefined,
    });
    operations.run(1, order("web", "drain"));
    operations.run(2, { resource: "web", action: "status", timeoutMs: 1000 });
    expect(calls).toHaveLength(2);
  });
});

describe("a service that several groups use", () => {
  const spec = { name: "httpd", args: [], parameters: {} };
  const stop = (resource: string, restarts = false) =>
    services.isStillUsed(spec, { resource, action: "stop", timeoutMs: 1000, restarts });
  let services: SharedServices;

  beforeEach(() => {
    services = new SharedServices();
    services.use(spec, "httpd", "serves");
    services.use(spec, "httpd#2", "serves");
  });

  it("is stopped with the last group that uses it", () => {
    expect([stop("httpd"), stop("httpd#2")]).toEqual([true, false]);
  });

  it("is stopped when one of the groups is restarted", () => {
    expect(stop("httpd", true)).toBe(false);
  });

  it("is not stopped for a group that has not started it", () => {
    expect([stop("httpd#3"), stop("httpd#3")]).toEqual([true, true]);
  });
});

describe("the main process of a service", () => {
  const watches = new Map<number, () => void>();
  let ended: string[];

  async function answer(action: ResourceAction, result: OperationResult): Promise<readonly number[]> {
    operations.run(calls.length, { resource: "web", action, timeoutMs: 1000 });
    const watchedMeanwhile = [...watches.keys()];
    call(calls.length - 1).end(result);
    await settled();
    return watchedMeanwhile;
  }

  beforeEach(() => {
    watches.clear();
    ended = [];
    const shared = { spec: { name: "web", args: [], parameters: {} }, agent: agentOf() };
    operations = new Operations({
      clock,
      node: "alpha",
      resources: new Map(["web", "web of another group"].map((name) => [name, shared])),
      report: () => undefined,
      processes: { watch: (pid, listener) => (watches.set(pid, listener), () => void watches.delete(pid)) },
      processEnded: (resource) => ended.push(resource),
    });
  });

  it("is the one that was named last, and is not watched during a stop", async () => {
    await answer("start", { ...running, pid: 7 });
    expect(await answer("status", { ...running, pid: 8 })).toEqual([7]);
    expect([...watches.keys()]).toEqual([8]);
    expect(await answer("stop", stopped)).toEqual([]);
  });

  it("is reported to all its groups, and only once if the agent still names it", async () => {
    await answer("status", { ...running, pid: 7 });
    watches.get(7)?.();
    watches.clear();
    await answer("status", { ...running, pid: 7 });
    expect([ended, watches.size]).toEqual([["web", "web of another group"], 0]);
  });
});
