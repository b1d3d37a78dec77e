// Tests that the daemon survives uncaught errors of plugins, and ends after its own.
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { leftOpen, openResources } from "../run.js";
import type { LoadedPlugin } from "./load-plugins.js";
import { GUARD_LIMITS, PluginGuard } from "./plugin-guard.js";

let root: string;
let log: RecordingLogger;
let nowMs: number;
let guard: PluginGuard;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "systole-guard-")));
  log = new RecordingLogger();
  nowMs = 0;
  guard = new PluginGuard(log, () => nowMs);
  guard.watch(["queue", "lamp"].map(loaded));
});

afterEach(() => rmSync(root, { recursive: true }));

function loaded(name: string): LoadedPlugin {
  const plugin = {
    kind: "systole.plugin",
    sdk: "0.1.0",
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
    sdkRange: "^0.1.0",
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
      reason: "bug",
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

  it("ends the daemon if plugins fail too often within a minute", () => {
    const failure = () => guard.survives(stackOf(join(root, "lamp/index.js")));
    for (let count = 0; count < GUARD_LIMITS.failures; count += 1) expect(failure()).toBe(true);
    expect(failure()).toBe(false);
    nowMs = GUARD_LIMITS.windowMs;
    expect(failure()).toBe(true);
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
});
