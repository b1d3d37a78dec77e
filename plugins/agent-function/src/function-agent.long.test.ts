// Tests the agent and its function over HTTP on the loopback interface, with lost answers, slow work and a function that is down.
import { AgentCatalogue, Clock, ResourceAgent, type ResourceSpec } from "@systole/sdk";
import { contractFor, RealClock, runContract, service, TestHost } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import plugin from "./index.js";
import { KEY, openLampFunction, type LampFunction } from "./testing/lamp-function.js";

const live = (): AbortSignal => new AbortController().signal;
const resource: ResourceSpec = { name: "lamp", args: ["hall"], parameters: {} };
const badGateway = (): Response => new Response("", { status: 502 });

/** Tells the real time, but waits only a tenth of each pause. */
class ImpatientClock extends RealClock {
  override wakeAt(atMs: number, wake: () => void): () => void {
    return super.wakeAt(this.nowMs() + (atMs - this.nowMs()) / 10, wake);
  }
}

let lampFunction: LampFunction;
let host: TestHost;
beforeEach(async () => {
  process.env["AGENT_FUNCTION_TEST"] = KEY;
  lampFunction = await openLampFunction();
});
afterEach(async () => {
  delete process.env["AGENT_FUNCTION_TEST"];
  await lampFunction.close();
});

async function open(settings: object = {}, clock: Clock = new RealClock()): Promise<ResourceAgent> {
  const agent = {
    url: lampFunction.url,
    key: { env: "AGENT_FUNCTION_TEST" },
    cluster: "web",
    ...settings,
  };
  host = await TestHost.boot(plugin, {
    config: { agents: { "function:lamp": agent } },
    services: [service(Clock, clock)],
  });
  return host.get(ResourceAgent, "function:lamp");
}

it("passes the contract tests for resource agents", async () => {
  const results = await runContract(contractFor("resource-agent"), {
    open: async () => {
      await lampFunction.close();
      lampFunction = await openLampFunction();
      const { lamps } = lampFunction;
      return {
        agent: await open(),
        resource,
        broken: { ...resource, args: ["broken"] },
        crash: async () => lamps.lit.clear(),
        probe: async () => lamps.lit.has("lamp"),
      };
    },
  });
  expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
  expect(results.filter(({ outcome }) => outcome === "passed").length).toBeGreaterThan(12);
});

it("tells the function which node calls, the time that is left, and which agent is meant", async () => {
  const agent = await open({ agent: "lamps" });
  expect(await agent.start(resource, live(), { node: "alpha", withinMs: 5000 })).toMatchObject({ ok: true });
  expect(lampFunction.lamps.done).toEqual(["start for alpha"]);
  const other = await open({ agent: "sun" });
  expect(await other.start(resource, live())).toMatchObject({
    kind: "not-here",
    reason: 'the function refuses the call: this function has no resource-agent "sun": it has lamps',
  });
});

describe("a start", () => {
  it("is done once although the first answer is lost", async () => {
    const agent = await open({}, new ImpatientClock());
    let answers = 0;
    lampFunction.intercept = async (forward) => {
      const response = await forward();
      answers += 1;
      return answers === 1 ? badGateway() : response;
    };
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(lampFunction.asked).toEqual(["start", "start", "status"]);
    expect(lampFunction.lamps.done).toEqual(["start"]);
  });

  it("succeeds without an answer when the status confirms it", async () => {
    const agent = await open();
    lampFunction.intercept = async (forward, operation) => {
      const response = await forward();
      return operation === "start" ? new Promise(() => undefined) : response;
    };
    expect(await agent.start(resource, live(), { withinMs: 5000 })).toEqual({ ok: true, state: "running" });
    expect(lampFunction.lamps.done).toEqual(["start"]);
    expect(host.log.of("function.outcome-unknown")).toHaveLength(1);
  });

  it("succeeds only when the status confirms it, even if the call was answered at once", async () => {
    const agent = await open({}, new ImpatientClock());
    lampFunction.lamps.lag = 2;
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(lampFunction.asked).toEqual(["start", "status", "status", "status"]);
  });

  it("fails with a timeout when the status never confirms it", async () => {
    const agent = await open();
    lampFunction.lamps.lag = 1000;
    expect(await agent.start(resource, live(), { withinMs: 3000 })).toEqual({
      ok: false,
      kind: "timeout",
      reason: "the function's status says stopped after the start",
    });
  });

  it("is refused by the function when it arrives after its time limit", async () => {
    const agent = await open();
    let deliver: (() => Promise<Response>) | undefined;
    lampFunction.intercept = async (forward, operation) => {
      if (operation !== "start") return forward();
      deliver ??= forward;
      return new Promise(() => undefined);
    };
    expect(await agent.start(resource, live(), { withinMs: 3000 })).toMatchObject({ kind: "timeout" });
    expect((await deliver?.())?.status).toBe(409);
    expect(lampFunction.lamps.done).toEqual([]);
  });

  it("fails at once with a wrong key, without further calls", async () => {
    process.env["AGENT_FUNCTION_TEST"] = KEY.toUpperCase();
    const agent = await open();
    const failed = {
      kind: "not-here",
      reason: "it answers with HTTP 401: has it the same key as this node?",
    };
    expect(await agent.start(resource, live())).toMatchObject(failed);
    expect(await agent.stop(resource, live())).toMatchObject(failed);
    expect(lampFunction.asked).toEqual(["start", "stop"]);
  });
});

describe("a stop", () => {
  it("fails when no status confirms it", async () => {
    const agent = await open({}, new ImpatientClock());
    await agent.start(resource, live());
    lampFunction.intercept = async (forward, operation) => {
      const response = await forward();
      return operation === "stop" ? response : badGateway();
    };
    const result = await agent.stop(resource, live(), { withinMs: 3000 });
    expect(result).toMatchObject({ ok: false, kind: "timeout" });
    expect(lampFunction.lamps.done).toEqual(["start", "stop"]);
  });

  it("waits until an aborted start has ended, so that the stop comes last", async () => {
    const agent = await open();
    lampFunction.lamps.slowMs = 150;
    const abort = new AbortController();
    lampFunction.intercept = (forward) => {
      abort.abort();
      return forward();
    };
    const started = await agent.start(resource, abort.signal, { withinMs: 3000 });
    expect(started).toMatchObject({ ok: false, kind: "timeout" });
    expect(await agent.stop(resource, live(), { withinMs: 10_000 })).toEqual({ ok: true, state: "stopped" });
    expect(lampFunction.lamps.done).toEqual(["start", "stop"]);
    expect(host.log.of("function.waits-for-earlier")).toHaveLength(1);
    expect(lampFunction.lamps.lit.size).toBe(0);
  });

  it("fails with a timeout when there is no time to wait for an earlier start", async () => {
    const agent = await open();
    lampFunction.intercept = () => new Promise(() => undefined);
    await agent.start(resource, AbortSignal.timeout(50), { withinMs: 60_000 });
    lampFunction.intercept = (forward) => forward();
    expect(await agent.stop(resource, AbortSignal.timeout(50))).toEqual({
      ok: false,
      kind: "timeout",
      reason: "an earlier start or stop may still be under way",
    });
  });
});

describe("a status call", () => {
  it("is repeated while the function is down for a moment", async () => {
    const agent = await open({}, new ImpatientClock());
    await agent.start(resource, live());
    let failures = 5;
    lampFunction.intercept = async (forward) => (failures-- > 0 ? badGateway() : forward());
    expect(await agent.status(resource, live(), { withinMs: 10_000 })).toEqual({
      ok: true,
      state: "running",
    });
  });

  it("answers unknown at its time limit when the function stays down", async () => {
    const agent = await open();
    await lampFunction.close();
    expect(await agent.status(resource, live(), { withinMs: 300 })).toMatchObject({
      ok: false,
      kind: "unknown",
      reason: expect.stringContaining("no answer") as string,
    });
    expect(await agent.validate(resource, AbortSignal.timeout(100))).toEqual([
      expect.stringContaining("the function cannot be called: no answer"),
    ]);
  });
});

it("returns the function's description of its agent from the catalogue", async () => {
  await open();
  const catalogue = host.get(AgentCatalogue, "function:lamp");
  expect(await catalogue.list(live())).toEqual(["function:lamp"]);
  expect(await catalogue.describe([], live())).toMatchObject({ ok: true, description: { title: "lamps" } });
});

it.each([
  [{ url: "ftp://x" }, /url: must begin with https/],
  [{ key: KEY }, /must say where the key is/],
  [{ cluster: "" }, /cluster: must be a name/],
  [{ withinMs: 0 }, /withinMs/],
])("refuses the configuration %j", async (settings, problem) => {
  await expect(open(settings)).rejects.toThrow(problem);
});
