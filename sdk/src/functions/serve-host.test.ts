// `serve` on different platforms, with keys and configurations from the environment.
import { HttpClient } from "@systole/core/http-client";
import { AgentCatalogue, FenceDevice, Processes, ResourceAgent } from "@systole/core/ports";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { definePlugin } from "../define-plugin.js";
import type { WithoutTime } from "./function-client.js";
import { listen } from "./node.js";
import { serve } from "./serve.js";
import {
  callFunction,
  setUp,
  serveFunction,
  tearDown,
  KEY,
  lamp,
  logged,
  resource,
  start,
} from "./testing/lamp.js";

beforeEach(setUp);
afterEach(tearDown);

describe("the keys of a function", () => {
  it("are different for each cluster, except for clusters that SYSTOLE_KEYS does not name", async () => {
    serveFunction();
    const mail = { keyName: "mail", key: KEY.replace("key", "KEY") };
    expect(await callFunction(start, mail)).toMatchObject({ ok: true });
    expect(await callFunction(start, { ...mail, key: KEY })).toMatchObject({ kind: "failed", again: false });
    expect(await callFunction(start, { keyName: "dns" })).toMatchObject({ kind: "failed", again: false });
    serveFunction(lamp, {}, { SYSTOLE_KEY: KEY });
    expect(await callFunction(start, { keyName: "dns" })).toMatchObject({ ok: true });
  });

  it.each([
    [{}, /the function has no key: set SYSTOLE_KEY/],
    [{ SYSTOLE_KEY: "short" }, /SYSTOLE_KEY has fewer than 32 characters/],
    [{ SYSTOLE_KEYS: "web=short" }, /the key of web has fewer than 32/],
    [{ SYSTOLE_KEYS: KEY }, /not NAME=KEY/],
  ])("are refused if the environment is %j, and the log names the reason", async (env, reason) => {
    serveFunction(lamp, {}, env);
    expect(await callFunction(start)).toMatchObject({ kind: "failed", reason: "it answers with HTTP 500" });
    expect(logged.join()).toMatch(reason);
    expect(logged.join()).not.toContain(KEY);
  });
});

describe("the configuration of a function", () => {
  const config = {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: (value: unknown) =>
        typeof value === "string" ? { value } : { issues: [{ message: "write a word", path: ["word"] }] },
    },
  } as const;
  const echo = definePlugin({
    name: "echo",
    runtimes: ["node"],
    config,
    register: (host, word) =>
      host.provide(FenceDevice, "echo", {
        inject: [],
        create: () => ({
          list: async () => [word],
          status: async () => "off" as const,
          execute: async () => ({ ok: true }) as const,
        }),
      }),
  });
  const list: WithoutTime = { port: "fence-device", operation: "list", node: "" };

  it("may depend on the cluster", async () => {
    serveFunction(
      echo,
      { config: (env, cluster) => `${String(env["WORD"])} for ${cluster}`, keyOf: () => KEY },
      { WORD: "a" },
    );
    expect(await callFunction(list)).toEqual({ nodes: ["a for web"] });
    expect(await callFunction(list, { keyName: "mail" })).toEqual({ nodes: ["a for mail"] });
  });

  it("comes from SYSTOLE_CONFIG by default, and the log names problems", async () => {
    serveFunction(echo, {}, { SYSTOLE_KEY: KEY, SYSTOLE_CONFIG: '"b"' });
    expect(await callFunction(list)).toEqual({ nodes: ["b"] });
    serveFunction(echo, {}, { SYSTOLE_KEY: KEY });
    expect(await callFunction(list)).toMatchObject({ kind: "failed", reason: "it answers with HTTP 500" });
    expect(logged.join()).toContain("Configuration of echo: word: write a word");
  });
});

describe("serve", () => {
  it("throws on a platform that the plugin does not support", () => {
    vi.stubGlobal("navigator", { userAgent: "Cloudflare-Workers" });
    expect(() => serve(lamp)).toThrow(
      'lamp runs on node, lambda, and this is workers. If it needs nothing that workers does not have, add "workers" to its runtimes.',
    );
    expect(() => serve(lamp, { runtime: "workers" })).toThrow(/PLUGIN_RUNTIME|workers/);
    vi.stubEnv("AWS_LAMBDA_FUNCTION_NAME", "lamp");
    vi.stubGlobal("navigator", undefined);
    expect(() => serve(lamp)).not.toThrow();
  });

  it("logs which service is missing for a plugin", async () => {
    const needsProcesses = definePlugin({
      name: "needs-processes",
      runtimes: ["node"],
      register: (host) =>
        host.provide(ResourceAgent, "lamp", { inject: [Processes], create: () => ({}) as never }),
    });
    serveFunction(needsProcesses);
    expect(await callFunction(start)).toMatchObject({ reason: "it answers with HTTP 500" });
    expect(logged.join()).toContain("wants processes");
    expect(logged.join()).toContain("pass it to serve, under `services`");
  });

  it("answers events of AWS Lambda", async () => {
    const served = serve(lamp, { keyOf: () => KEY });
    vi.spyOn(HttpClient.prototype, "fetch").mockImplementation(async (url, init = {}) => {
      const request = new Request(url, init);
      const answer = await served.handler({
        rawPath: "/",
        rawQueryString: "",
        headers: Object.fromEntries(request.headers),
        body: btoa(await request.text()),
        isBase64Encoded: true,
        requestContext: { http: { method: "POST" } },
      });
      return new Response(answer.body, { status: answer.statusCode, headers: answer.headers });
    });
    expect(await callFunction(start)).toEqual({ ok: true, state: "running" });
  });

  it("answers HTTP requests on Node.js, and refuses a body that is too long", async () => {
    const listening = await listen(serve(lamp, { keyOf: () => KEY }), { port: 0 });
    expect(await callFunction(start, { url: `${listening.url}/here?stage=1` })).toEqual({
      ok: true,
      state: "running",
    });
    const long = await fetch(listening.url, { method: "POST", body: "x".repeat(200_000) });
    expect([long.status, long.headers.get("connection")]).toEqual([413, "close"]);
    expect((await fetch(listening.url)).status).toBe(405);
    await listening.close();
    await expect(listen(serve(lamp), { port: 0, address: "192.0.2.1" })).rejects.toThrow(/EADDRNOTAVAIL/);
  });

  it("lets Workers wait until a call has ended, even if the node has disconnected", async () => {
    const waited: Promise<unknown>[] = [];
    const served = serve(lamp, { keyOf: () => KEY });
    const response = served.fetch(new Request("https://x/"), {}, { waitUntil: (work) => waited.push(work) });
    expect((await response).status).toBe(405);
    expect(waited).toHaveLength(1);
  });
});

it("returns the description from the catalogue of an agent", async () => {
  const described = definePlugin({
    name: "described",
    runtimes: ["node"],
    register(host) {
      host.provide(ResourceAgent, "sun", { inject: [], create: () => ({}) as never });
      host.provide(AgentCatalogue, "sun", {
        inject: [],
        create: () => ({
          list: async () => ["sun"],
          describe: async (args) => ({ ok: false, reason: `no ${args.join()}` }),
        }),
      });
    },
  });
  serveFunction(described);
  expect(await callFunction({ port: "resource-agent", operation: "describe", resource })).toEqual({
    ok: false,
    reason: "no lamp",
  });
});
