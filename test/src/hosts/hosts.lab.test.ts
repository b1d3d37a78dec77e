// The hosts for functions themselves: a small function runs on each, and what each does when the function fails.
import { afterAll, describe, expect, it } from "vitest";
import { bundle } from "./bundle.js";
import { startNodeHost, type FunctionHost } from "./function-host.js";
import { startLambda } from "./lambda-host.js";
import { startWorkerd, workerdMissing } from "./workerd.js";

const ECHO = `
  import { asLambda } from "@systole/core/http";
  const echo = async (request: Request): Promise<Response> => {
    if (new URL(request.url).pathname === "/throw") throw new Error("on purpose");
    return new Response(JSON.stringify({
      method: request.method,
      path: new URL(request.url).pathname + new URL(request.url).search,
      said: request.headers.get("x-said"),
      bytes: [...new Uint8Array(await request.arrayBuffer())],
    }), { status: 201, headers: { "content-type": "application/json", "x-answer": "yes" } });
  };
  export default { fetch: echo };
  export const handler = asLambda(echo);
  export const crash = () => process.exit(3);
  export const slow = () => new Promise((resolve) => setTimeout(resolve, 60000));
  export const count = () => (globalThis.calls = (globalThis.calls ?? 0) + 1);
`;

const COUNTER = `
  export class Counter {
    constructor(state) { this.state = state; }
    async fetch(request) {
      const times = ((await this.state.storage.get("times")) ?? 0) + 1;
      await this.state.storage.put("times", times);
      if (new URL(request.url).pathname === "/later") await this.state.storage.setAlarm(Date.now() + 50);
      return Response.json({ times, rang: (await this.state.storage.get("rang")) ?? 0 });
    }
    async alarm() { await this.state.storage.put("rang", 1); }
  }
  export default { fetch: (request, env) => env.COUNTER.get(env.COUNTER.idFromName("one")).fetch(request) };
`;

const missing = workerdMissing();
/** With CI=true a missing workerd makes the tests fail; elsewhere they are skipped, and the reason is in the suite's name. */
const hasWorkerd = missing === undefined || process.env["CI"] === "true";

async function expectEcho(host: FunctionHost): Promise<void> {
  const response = await host.fetch("/there?q=1", {
    method: "POST",
    headers: { "x-said": "hello" },
    body: new Uint8Array([0, 200, 10, 255]),
  });
  expect(response.status).toBe(201);
  expect(response.headers.get("x-answer")).toBe("yes");
  expect(await response.json()).toEqual({
    method: "POST",
    path: "/there?q=1",
    said: "hello",
    bytes: [0, 200, 10, 255],
  });
  expect((await host.fetch("/throw")).status).toBeGreaterThanOrEqual(500);
  expect((await host.fetch("/after")).status).toBe(201);
}

describe("a function in Node.js", () => {
  it("answers, also after it has thrown an error", async () => {
    const text = await bundle({ entry: ECHO, for: "node" });
    const module = (await import(`data:text/javascript,${encodeURIComponent(text)}`)) as {
      readonly default: { readonly fetch: (request: Request) => Promise<Response> };
    };
    const host = await startNodeHost((request) => module.default.fetch(request));
    await expectEcho(host);
    await host.close();
    await expect(host.fetch("/")).rejects.toThrow("fetch failed");
  });
});

describe("a function in the emulator of Lambda", () => {
  const started: FunctionHost[] = [];
  afterAll(async () => {
    await Promise.all(started.map((host) => host.close()));
  });
  const start = async (init: Partial<Parameters<typeof startLambda>[0]> = {}) => {
    const host = await startLambda({ script: await bundle({ entry: ECHO, for: "node" }), ...init });
    started.push(host);
    return host;
  };

  it("answers, also after it has thrown an error", async () => {
    await expectEcho(await start());
  });

  it("handles one invocation at a time in each environment, in as many environments as are allowed", async () => {
    const one = await start({ handler: "count" });
    expect(await Promise.all([one.invoke({}), one.invoke({}), one.invoke({})])).toEqual([1, 2, 3]);
    const two = await start({ handler: "count", atOnce: 2 });
    expect(await Promise.all([two.invoke({}), two.invoke({})])).toEqual([1, 1]);
    await one.kill();
    expect(await one.invoke({})).toBe(1);
  });

  it("reports a crash, a time-out and a missing handler", async () => {
    const crash = await start({ handler: "crash" });
    await expect(crash.invoke({})).rejects.toMatchObject({ errorType: "Runtime.ExitError" });
    await expect(crash.invoke({})).rejects.toMatchObject({ errorType: "Runtime.ExitError" });
    const slow = await start({ handler: "slow", timeoutMs: 300 });
    await expect(slow.invoke({})).rejects.toMatchObject({ errorType: "Sandbox.Timedout" });
    const absent = await start({ handler: "absent" });
    await expect(absent.invoke({})).rejects.toThrow("does not export a function absent");
  });
});

describe.runIf(hasWorkerd)(`a function in workerd${missing === undefined ? "" : ` (${missing})`}`, () => {
  it("answers, also after it has thrown an error", async () => {
    const host = await startWorkerd({ script: await bundle({ entry: ECHO, for: "workers" }) });
    await expectEcho(host);
    await host.close();
    await expect(host.fetch("/")).rejects.toThrow("fetch failed");
  });

  it("keeps a Durable Object, and runs its alarm", async () => {
    const host = await startWorkerd({ script: COUNTER, durableObjects: { COUNTER: "Counter" } });
    expect(await (await host.fetch("/later")).json()).toEqual({ times: 1, rang: 0 });
    await expect.poll(async () => await (await host.fetch("/")).json()).toMatchObject({ rang: 1 });
    await host.close();
  });
});

describe("a bundle for Workers", () => {
  it("is refused when a module needs Node.js, and the error names the files that import it", async () => {
    const entry = `import { hostname } from "node:os"; export default hostname; export * from "@systole/core/node";`;
    await expect(bundle({ entry, for: "workers" })).rejects.toThrow(/node:os: imported by the entry/);
    await expect(bundle({ entry, for: "workers" })).rejects.toThrow(
      /node:fs\S*: imported by core\/src\/host\/\S+, imported by core\/src\/host\/node.ts, imported by the entry/,
    );
  });
});
