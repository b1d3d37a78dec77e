// Tests that the daemon survives uncaught errors of plugins, and ends after its own.
import { once } from "node:events";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Registry, Transport } from "@systole/sdk";
import { RecordingLogger } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import { openResources, leftOpen, stayingOpen } from "../../linux/open-resources.js";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import type { LoadedPlugin } from "./load-plugins.js";
import { inOwnContext } from "./plugin-context.js";
import { LOGGED, PluginGuard, SHOWN_MS } from "./plugin-guard.js";

let root: string;
let log: RecordingLogger;
let nowMs: number;
let guard: PluginGuard;

beforeEach(() => {
  root = realpathSync(temporaryDirectory());
  log = new RecordingLogger();
  nowMs = 0;
  guard = new PluginGuard(machine, log, () => nowMs);
  guard.watch(["queue", "lamp"].map(loaded));
});

function loaded(name: string): LoadedPlugin {
  const plugin = {
    kind: "systole.plugin",
    sdk: "1.0.0",
    name,
    runtimes: ["node"],
    register: () => undefined,
  } as const;
  const directory = join(root, name);
  return {
    configuredAs: name,
    plugin,
    packageName: `@acme/${name}`,
    version: "1.0.0",
    sdkRange: "^1.0.0",
    directory,
  };
}

/** Calls `inner` from a new module at `path`, and returns the error that it throws. */
async function thrownIn(
  path: string,
  inner = () => {
    throw new Error("bug");
  },
): Promise<unknown> {
  mkdirSync(join(root, path, ".."), { recursive: true });
  writeFileSync(join(root, path), "export default (inner) => inner();");
  const outer = (await import(/* @vite-ignore */ pathToFileURL(join(root, path)).href)) as {
    readonly default: (inner: () => void) => void;
  };
  try {
    outer.default(inner);
  } catch (error) {
    return error;
  }
  return undefined;
}

/** An error whose stack has these files, the innermost first. */
function stackOf(...paths: readonly string[]): Error {
  const error = new Error("bug");
  error.stack = ["Error: bug", ...paths.map((path) => `    at work (${path}:3:7)`)].join("\n");
  return error;
}

describe("an uncaught error", () => {
  it("of a plugin is logged with the name of the plugin, and survived", () => {
    const file = pathToFileURL(join(root, "lamp/dist/index.js")).href;
    expect(guard.survives(stackOf("node:internal/timers", file))).toBe(true);
    expect(log.of("plugin.failed")[0]?.fields).toMatchObject({
      plugin: "lamp",
      packageName: "@acme/lamp",
      reason: `bug (in work, at ${root}/lamp/dist/index.js:3)`,
      failures: 1,
    });
  });

  it("of a dependency counts as an error of the plugin that has installed it", () => {
    expect(guard.survives(stackOf(join(root, "queue/node_modules/x/y.js")))).toBe(true);
    expect(guard.survives(stackOf(join(root, "queue-two/index.js")))).toBe(false);
  });

  it("of Systole's own code ends the daemon, even if a plugin has called that code", async () => {
    const own = await thrownIn("queue/index.js", () => {
      throw new Error("bug");
    });
    // This test file belongs to the daemon, and its frame is the innermost one.
    expect(guard.survives(own)).toBe(false);
    expect(log.of("plugin.failed")).toEqual([]);
  });

  it.each([
    ["undefined", undefined],
    ["a string", "bug"],
    ["an error without a stack", stackOf()],
  ])("that is %s ends the daemon", (_what, thrown) => {
    expect(guard.survives(thrown)).toBe(false);
  });

  it("that comes again and again is survived, logged now and then, and shown for a while", () => {
    const failure = () => guard.survives(stackOf(join(root, "lamp/index.js")));
    for (let count = 0; count < 100; count += 1) expect(failure()).toBe(true);
    expect(log.of("plugin.failed")).toHaveLength(LOGGED.first);
    nowMs += LOGGED.everyMs;
    failure();
    expect(log.of("plugin.failed").at(-1)?.fields).toMatchObject({ failures: 101 });
    expect(guard.alerts().map(({ text }) => text)).toEqual([
      `The plugin lamp has failed. Reason: bug (in work, at ${root}/lamp/index.js:3).`,
    ]);
    nowMs += SHOWN_MS;
    expect(guard.alerts()).toEqual([]);
  });

  it("belongs to the plugin in whose context it happens, and not to one that has called back into the daemon", async () => {
    const blames: Record<string, boolean> = {};
    const later = (what: string) => void setImmediate(() => (blames[what] = guard.survives("no stack")));
    const listeners: (() => void)[] = [];
    const service = Object.freeze({
      watch: (listener: () => void) => (later("service"), listeners.push(listener)),
    });
    const create = (given: typeof service) => ({
      attach(receiver: { frame(): void }) {
        later("method");
        given.watch(() => later("listener"));
        receiver.frame();
      },
    });
    const register = (host: Registry) => host.provide(Transport, "lamp", { inject: [], create } as never);
    const provide = (_port: unknown, _name: string, provider: { create: typeof create }) =>
      provider.create(service).attach({ frame: () => later("receiver") });
    inOwnContext({ ...loaded("lamp").plugin, register }).register({ provide } as never, undefined as never);
    for (const listener of listeners) listener();
    later("afterwards");
    await new Promise(setImmediate);
    expect(blames).toEqual({
      method: true,
      listener: true,
      service: false,
      receiver: false,
      afterwards: false,
    });
  });
});

describe("resources that are left open", () => {
  it("are those that were opened since, and keep the process alive", () => {
    const before = openResources();
    const timer = setInterval(() => undefined, 60_000);
    const unheld = setInterval(() => undefined, 60_000).unref();
    expect(leftOpen(before, openResources())).toEqual({ Timeout: 1 });
    clearInterval(timer);
    clearInterval(unheld);
    expect(leftOpen(before, openResources())).toEqual({});
  });

  it("do not include a write that is under way", () => {
    expect(leftOpen(new Map(), new Map([["FSReqCallback", 1]]))).toEqual({});
  });

  it("do not include one that is closed a moment later", async () => {
    const before = openResources();
    const server = createServer().listen(0, "127.0.0.1");
    const unheld = createServer().listen(0, "127.0.0.1").unref();
    await Promise.all([once(server, "listening"), once(unheld, "listening")]);
    expect(await stayingOpen(before)).toMatchObject({ TCPServerWrap: 1 });
    unheld.close();
    setTimeout(() => server.close(), 30);
    expect(await stayingOpen(before)).not.toHaveProperty("TCPServerWrap");
  });
});
