// Runs an example plugin with `serve` and calls it without a network, for the tests of functions.
import { attemptCall, type Call } from "@systole/core/http";
import { Logger, Notifier, ResourceAgent, type Plugin } from "@systole/core/ports";
import { vi } from "vitest";
import { HttpClient } from "../node.js";
import { definePlugin } from "../../define-plugin.js";
import type { WithoutTime } from "../function-client.js";
import { FUNCTION_PURPOSE } from "../function-protocol.js";
import { serve, type ServedFunction, type ServeOptions } from "../serve.js";

export const KEY = "a-key-that-is-long-enough-to-be-one";
export const KEYS = { SYSTOLE_KEYS: `web=${KEY} mail=${KEY.replace("key", "KEY")}` };
export const resource = { name: "lamp", args: ["lamp"], parameters: { colour: "red" } };
export const start = {
  port: "resource-agent",
  operation: "start",
  resource,
  node: "alpha",
} as const satisfies WithoutTime;
export const status = { ...start, operation: "status" } as const satisfies WithoutTime;

/** The operations that the plugin has carried out, such as `start alpha`. */
export const calls: string[] = [];
/** The lines that were written to the console. */
export const logged: string[] = [];

export function setUp(): void {
  calls.length = 0;
  logged.length = 0;
  for (const level of ["info", "warn", "error"] as const)
    vi.spyOn(console, level).mockImplementation((line: string) => void logged.push(line));
}

export function tearDown(): void {
  vi.restoreAllMocks();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
}

/** Provides a resource agent `lamp`, which fails or hangs for certain values of `colour`, and two notifiers. */
export const lamp = definePlugin({
  name: "lamp",
  runtimes: ["node", "lambda"],
  register(host) {
    host.provide(ResourceAgent, "lamp", {
      inject: [Logger],
      create(log): ResourceAgent {
        const operation =
          (state: "running" | "stopped", action: string): ResourceAgent["start"] =>
          async ({ parameters }, signal, options) => {
            if (parameters["colour"] === "slow")
              await new Promise((_, fail) =>
                signal.addEventListener("abort", () => fail(new Error("too slow"))),
              );
            if (parameters["colour"] === "odd") throw new Error("x".repeat(10_000));
            calls.push(`${action} ${options?.node}`);
            log.info("lamp.done", { action });
            return { ok: true, state };
          };
        return {
          supports: { announce: false },
          start: operation("running", "start"),
          stop: operation("stopped", "stop"),
          status: operation("running", "status"),
          validate: async ({ args }) => (args.length === 1 ? [] : ["a lamp has one argument"]),
        };
      },
    });
    for (const name of ["left", "right"])
      host.provide(Notifier, name, {
        inject: [],
        create: () => ({ notify: async (event) => void calls.push(`${name} ${event.name}`) }),
      });
  },
});

/** Runs the plugin as a function, and replaces `fetch` so that calls reach it. */
export function serveFunction(
  plugin: Plugin = lamp,
  options: ServeOptions = {},
  env: object = KEYS,
): ServedFunction {
  const served = serve(plugin, options);
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation((url, init = {}) =>
    served.fetch(new Request(url, init), { ...env }),
  );
  return served;
}

/** `withinMs`: time until the deadline of the call. */
export function signedCall(call: WithoutTime, change: Partial<Call> = {}, withinMs = 5000): Call {
  return {
    url: "https://function.example/",
    key: KEY,
    keyName: "web",
    purpose: FUNCTION_PURPOSE,
    id: crypto.randomUUID(),
    dateMs: Date.now(),
    body: JSON.stringify({ ...call, untilMs: Date.now() + withinMs }),
    ...change,
  };
}

/** Returns the answer, or the failed attempt. */
export async function callFunction(
  call: WithoutTime,
  change: Partial<Call> = {},
  withinMs?: number,
): Promise<unknown> {
  const attempt = await attemptCall(signedCall(call, change, withinMs), new AbortController().signal);
  return attempt.kind === "answered" ? JSON.parse(attempt.body) : attempt;
}
