// Tests that three methods make an agent.
import { expect, it } from "vitest";
import {
  type BasicAgent,
  defineAgent,
  definePlugin,
  fields,
  type OperationResult,
  ResourceAgent,
  type ResourceSpec,
  type ResourceState,
  schemaOf,
  SystoleError,
} from "./index.js";
import { contractFor, runContract, testContract, type TestFunction, TestHost } from "./testkit/index.js";
import { secret } from "./node/index.js";

const resource = { name: "lamp", args: [], parameters: {} };
const { signal } = new AbortController();

class Lamp implements BasicAgent {
  #state: ResourceState = "stopped";
  start = (_: ResourceSpec, signal: AbortSignal) => this.#become("running", signal);
  stop = (_: ResourceSpec, signal: AbortSignal) => this.#become("stopped", signal);

  status(_: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#become(this.#state, signal);
  }

  async #become(state: ResourceState, { aborted }: AbortSignal): Promise<OperationResult> {
    return aborted
      ? { ok: false, kind: "timeout", reason: "aborted" }
      : { ok: true, state: (this.#state = state) };
  }
}

it.each([
  ["with defineAgent", () => defineAgent(new Lamp())],
  ["in JavaScript, without defineAgent", () => new Lamp() as never],
])("three methods are provided, and pass the contract: %s", async (_, create) => {
  const host = await TestHost.boot(
    definePlugin({
      name: "lamp",
      runtimes: ["node"],
      register: (host) => host.provide(ResourceAgent, "lamp", { inject: [], create }),
    }),
  );
  const agent = host.get(ResourceAgent, "lamp");
  expect([agent.supports, await agent.validate(resource, signal)]).toEqual([{ announce: false }, []]);
  await host.stop();
  const report = await runContract(contractFor("resource-agent"), {
    open: () => ({ agent: create(), resource }),
  });
  expect(report.filter(({ outcome }) => outcome === "failed")).toEqual([]);
});

it("completes a frozen object, and keeps what its author has written", async () => {
  const { start, stop } = new Lamp();
  const agent = defineAgent(Object.freeze({ start, stop, status: stop, validate: async () => ["no bulb"] }));
  expect([agent.supports, await agent.validate(resource, signal)]).toEqual([
    { announce: false },
    ["no bulb"],
  ]);
});

const throwing = (error: unknown) => {
  const fail = (): never => {
    throw error;
  };
  return defineAgent({ start: fail, stop: fail, status: fail });
};

it.each([
  [new Error("no bulb"), "error"],
  [Object.assign(new Error("too many files"), { code: "EMFILE" }), "unknown"],
  [new SystoleError("PROCESS_SPAWN_FAILED", "there is no program lamp"), "not-here"],
])("turns a throw into a result: %s", async (error, kind) => {
  expect(await throwing(error).start(resource, signal)).toMatchObject({ ok: false, kind });
});

it("answers timeout for a throw after the signal has aborted", async () => {
  const limit = new AbortController();
  const start = async () => (limit.abort(), Promise.reject(new Error("ended")));
  const agent = defineAgent({ start, stop: start, status: start });
  expect(await agent.start(resource, limit.signal)).toMatchObject({ kind: "timeout" });
});

it("names the plugin, the method and the line, also of an agent that defineAgent has made", async () => {
  const error = new TypeError("no bulb");
  error.stack = `TypeError: no bulb
    at open (node:internal/fs/promises:640:25)
    at connect (/home/me/lamp/node_modules/redis/index.js:3:1)
    at Lamp.light (file:///home/me/lamp/src/lamp.ts:16:5)`;
  const plugin = definePlugin({
    name: "agent-lamp",
    runtimes: ["node"],
    register: (host) => host.provide(ResourceAgent, "lamp", { useValue: throwing(error) }),
  });
  const host = await TestHost.boot(plugin);
  expect((await host.get(ResourceAgent).stop(resource, signal)).reason).toBe(
    "no bulb (in stop of the plugin agent-lamp, at /home/me/lamp/src/lamp.ts:16)",
  );
  await host.close();
});

it("parses parameters and secrets, and leaves a resource alone whose parameters are wrong", async () => {
  const watts = schemaOf((written = "40") => {
    if (Number(written) > 0) return Number(written);
    throw new Error("write a number");
  });
  const agent = defineAgent({
    parameters: fields({ watts, password: secret() }),
    start: async ({ parameters }) => ({
      ok: true,
      state: "failed",
      reason: `${parameters.watts + 1} ${await parameters.password.read()}`,
    }),
    stop: async () => ({ ok: true, state: "stopped" }),
    status: async () => ({ ok: true, state: "stopped" }),
  });
  expect((await agent.start({ ...resource, parameters: { password: "x" } }, signal)).reason).toBe("41 x");
  const inFile = { ...resource, parameterFiles: { password: "/nonexistent/password" } };
  expect((await agent.start(inFile, signal)).reason).toContain("/nonexistent/password cannot be read");
  const wrong = { ...inFile, parameters: { watts: "many", colour: "red" } };
  expect(await agent.validate(wrong, signal)).toEqual([
    "colour: there is no such key; use watts, password",
    "watts: write a number",
  ]);
  expect(await agent.status(wrong, signal)).toMatchObject({ ok: false, kind: "unknown" });
});

it("makes a class pass the contract, except for the cases of methods that it lacks", async () => {
  const plugin = definePlugin({
    name: "lamp",
    runtimes: ["node"],
    register: (host) => host.provide(ResourceAgent, "lamp", { useClass: Lamp }),
  });
  const cases = new Map<string, Parameters<TestFunction>[2]>();
  await testContract((name, _limit, run) => cases.set(name, run), plugin);
  const skipped: string[] = [];
  for (const [name, run] of cases) await run({ skip: () => skipped.push(name) });
  expect(skipped).toContainEqual(expect.stringContaining("promote"));
  expect(skipped.length).toBeLessThan(cases.size);
});
