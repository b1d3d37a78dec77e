// Tests how plugins are found, checked and loaded.
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ClusterModel, PluginUse } from "@systole/core";
import { SDK_VERSION } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { loadPlugin, loadPlugins } from "./load-plugins.js";

/** The module of a plugin. It writes the file `ran`, which shows that its code was executed. */
const code = (name: string) => `
import { writeFileSync } from "node:fs";
writeFileSync(new URL("./ran", import.meta.url), "");
export default { kind: "systole.plugin", sdk: "1.0.0", name: "${name}", runtimes: ["node"], register() {} };
`;
const COMPATIBLE = { "@systole/sdk": "^1.0.0" };

let root: string;

beforeEach(() => {
  root = temporaryDirectory();
});

afterEach(() => {
  delete process.env["SYSTOLE_PLUGINS"];
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

/** Writes a package, and returns its entry in a configuration in `root`. */
function writePackage(
  directory: string,
  text: string,
  manifest: Readonly<Record<string, unknown>> = { peerDependencies: COMPATIBLE },
): PluginUse {
  const json = { name: "@acme/queue", version: "1.2.3", type: "module", exports: "./main.js", ...manifest };
  write(`${directory}/package.json`, JSON.stringify(json));
  write(`${directory}/main.js`, text);
  const specifier = `./${directory}`;
  return { use: specifier, from: { specifier, directory: root } };
}

async function problemOf(use: PluginUse, timeoutMs?: number): Promise<string> {
  const result = await loadPlugin(machine, use, timeoutMs);
  return "problem" in result ? result.problem : "loaded";
}

describe("loading a plugin", () => {
  it("finds a plugin by its path, and puts its own name into the model", async () => {
    const use = writePackage("queue", code("agent-queue"));
    const { model, loaded, problems } = await loadPlugins(machine, {
      plugins: [use],
    } as unknown as ClusterModel);
    expect(problems).toEqual([]);
    expect(model.plugins).toEqual([{ ...use, use: "agent-queue" }]);
    expect(loaded).toMatchObject([
      { configuredAs: "./queue", packageName: "@acme/queue", version: "1.2.3", sdkRange: "^1.0.0" },
    ]);
  });

  it("searches for a package beside the configuration, and then in $SYSTOLE_PLUGINS", async () => {
    const use = { use: "@acme/queue", from: { specifier: "@acme/queue", directory: join(root, "etc/ha.d") } };
    expect(await problemOf(use)).toMatch(
      /is not in node_modules of .*etc\/ha\.d or .*npm install @acme\/queue/,
    );
    writePackage("system/node_modules/@acme/queue", code("agent-system"));
    process.env["SYSTOLE_PLUGINS"] = join(root, "system");
    expect(await loadPlugin(machine, use)).toMatchObject({ plugin: { name: "agent-system" } });
    writePackage("etc/node_modules/@acme/queue", code("agent-near"));
    expect(await loadPlugin(machine, use)).toMatchObject({ plugin: { name: "agent-near" } });
  });

  it("loads built-in plugins by their short names", async () => {
    expect(await loadPlugin(machine, { use: "auth-classic" })).toMatchObject({
      packageName: "@systole/auth-classic",
    });
  });

  it("prefers a built-in plugin to an installed package of the same name", async () => {
    writePackage("etc/node_modules/fence-agents", code("not-ours"));
    const from = { specifier: "fence-agents", directory: join(root, "etc/ha.d") };
    expect(await loadPlugin(machine, { use: "fence-agents", from })).toMatchObject({
      packageName: "@systole/fence-agents",
      version: expect.any(String),
    });
    const core = await loadPlugin(machine, { use: "core", from: { ...from, specifier: "core" } });
    expect(core).toMatchObject({ problem: expect.stringContaining("core cannot be loaded") as string });
  });

  it.each(["1.0.0", "~1.0", ">=1.0.0 <1.1.0", "^1.1.0", `^${SDK_VERSION}`])(
    "loads a plugin for SDK %s",
    async (range) => {
      const use = writePackage("queue", code("agent-queue"), { peerDependencies: { "@systole/sdk": range } });
      expect(await loadPlugin(machine, use)).toMatchObject({ plugin: { name: "agent-queue" } });
    },
  );

  it.each([
    ["^0.2.0", `@acme/queue 1.2.3 was built for SDK ^0.2.0, but this daemon has SDK ${SDK_VERSION}; install`],
    ["^1.999.0", "was built for SDK ^1.999.0"],
    ["file:../sdk.tgz", 'requires @systole/sdk "file:../sdk.tgz", which is not a range'],
    [undefined, "does not name the SDK for which it was built"],
  ])("refuses a plugin for SDK %s before any of its code runs", async (range, reason) => {
    const manifest = range === undefined ? {} : { peerDependencies: { "@systole/sdk": range } };
    const use = writePackage("queue", code("agent-queue"), manifest);
    expect(await problemOf(use)).toContain(reason);
    expect(existsSync(join(root, "queue/ran"))).toBe(false);
  });

  it.each([
    ["throws", "throw new Error('no licence');", "the import of @acme/queue 1.2.3 failed: no licence"],
    ["is not JavaScript", "export default {", "the import of @acme/queue 1.2.3 failed: "],
    [
      "has no default export",
      "export const plugin = {};",
      "default export of @acme/queue was not made by definePlugin",
    ],
    ["has another default export", "export default { name: 'x' };", "was not made by definePlugin"],
  ])("reports a plugin whose code %s", async (_what, text, reason) => {
    const problem = await problemOf(writePackage("queue", text));
    expect(problem).toMatch(/^The plugin \.\/queue cannot be loaded: /);
    expect(problem).toContain(reason);
  });

  it("reports a plugin whose code never ends", async () => {
    const problem = await problemOf(writePackage("queue", "await new Promise(() => undefined);"), 300);
    expect(problem).toMatch(/^The plugin \.\/queue cannot be loaded: .*failed: it took longer than 300 ms/);
  });

  it.each([
    ["a missing directory", "./nowhere", "does not exist"],
    ["a directory without a package", "..", "package.json: the file does not exist"],
    ["an invalid name", "https://example.org/x", "is neither the name of a package"],
    ["a name with a path in it", "@acme/queue/src/main.js", "is neither the name of a package"],
  ])("reports %s", async (_what, specifier, reason) => {
    expect(await problemOf({ use: specifier, from: { specifier, directory: root } })).toContain(reason);
  });

  it("resolves conditional exports as Node.js does, and reports an invalid package.json", async () => {
    const exports = { ".": { types: "./x.d.ts", import: { node: "./main.js" } } };
    const use = writePackage("queue", code("agent-queue"), { exports, dependencies: COMPATIBLE });
    expect(await loadPlugin(machine, use)).toMatchObject({ plugin: { name: "agent-queue" } });
    expect(
      await problemOf(writePackage("none", "", { exports: {}, peerDependencies: COMPATIBLE })),
    ).toContain('has no entry point "."');
    write("broken/package.json", "{");
    expect(await problemOf({ use: "b", from: { specifier: "./broken", directory: root } })).toContain(
      "is not JSON",
    );
  });
});
