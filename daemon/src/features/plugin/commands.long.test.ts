// Tests `systole plugin new`, `systole plugin test` and `systole plugin list`.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CONTRACT_PORTS, type PluginSubjects, runSubjects, subjectsWith } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import { systole } from "../../testkit/command-line.js";
import { machine } from "../../testkit/real-machine.js";
import { makeHaDirectory, SEED_HA_CF } from "../../testkit/seed-files.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { fillTemplate } from "./new-plugin.js";
import { PLUGIN_KINDS } from "./plugin-kinds.js";
import { HOST_SERVICES } from "./test-plugin.js";

let root: string;

beforeEach(() => {
  root = temporaryDirectory();
});

const pluginCommand = (...args: readonly string[]) => systole("plugin", ...args);

const portsOf = (kind: string) =>
  kind === "command" ? ["daemon/command", "daemon/peer-service", "daemon/task"] : [kind];

describe("systole plugin new", () => {
  it("has a template for every port with contract tests", () => {
    const ports = PLUGIN_KINDS.flatMap(({ port }) => portsOf(port));
    // There is deliberately no template for encryption. plugins/alerts and plugins/convert show the rarer ports.
    const rarer = ["daemon/converter", "daemon/receivers", "daemon/settings"];
    expect([...ports, ...rarer, "cluster-values", "sealer"].toSorted()).toEqual(CONTRACT_PORTS.toSorted());
  });

  it.each(PLUGIN_KINDS)("has a template for $port that passes the contract tests", async ({ port }) => {
    const { default: subjects } = (await import(`../../../templates/${port}/contract.ts`)) as {
      readonly default: PluginSubjects;
    };
    const { default: plugin } = await import(`../../../templates/${port}/index.ts`);
    const reports = await runSubjects(subjectsWith(plugin, subjects));
    expect(reports.map((report) => `${report.port} ${report.name}`)).toEqual(
      portsOf(port).map((one) => `${one} template-name`),
    );
    const results = reports.flatMap((report) => report.results);
    expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
    expect(results.filter(({ outcome }) => outcome === "passed").length).toBeGreaterThan(
      port === "check" ? 1 : 4,
    );
  });

  it.each(PLUGIN_KINDS)("replaces all placeholders in the template for $port", (kind) => {
    const files = fillTemplate(machine.files, kind, "queue-depth");
    expect(files.map(({ path }) => path)).toEqual(
      expect.arrayContaining([
        ".gitignore",
        "README.md",
        "package.json",
        "src/contract.test.ts",
        "src/contract.ts",
        "src/index.ts",
        "src/queue-depth.ts",
        "tsconfig.json",
      ]),
    );
    const text = files.map((file) => file.text).join("\n");
    expect(text).not.toMatch(/template/i);
    expect(text).toContain(`"name": "systole-${kind.prefix}-queue-depth"`);
    expect(text).toContain("class QueueDepth");
  });

  it("writes a new directory, and refuses an existing one", async () => {
    const directory = join(root, "lamp");
    const made = await pluginCommand("new", "resource-agent", "lamp", "--directory", directory);
    expect(made).toMatchObject({ exitCode: 0, out: expect.stringContaining("Wrote 9 files to") });
    const before = readFileSync(join(directory, "src/lamp.ts"), "utf8");
    const again = await pluginCommand("new", "notifier", "lamp", "--directory", directory);
    expect(again).toMatchObject({ exitCode: 64, err: expect.stringContaining("already exists") });
    expect(readFileSync(join(directory, "src/lamp.ts"), "utf8")).toBe(before);
    expect(readdirSync(join(directory, "src"))).toHaveLength(4);
  });

  it.each([
    [["lamp", "x"], "Allowed choices are transport"],
    [["store", "Lamp"], '"Lamp" is not a valid name'],
    [["store", "../lamp"], "is not a valid name"],
    [["store", "x".repeat(41)], "at most 40 characters"],
  ])("refuses the arguments %j", async (args, reason) => {
    const { exitCode, err } = await pluginCommand("new", ...args, "--directory", join(root, "none"));
    expect(exitCode).toBe(64);
    expect(err).toContain(reason);
    expect(existsSync(join(root, "none"))).toBe(false);
  });
});

/** Writes a package with the store `name` and a contract test for `subject`. `isFaulty`: the store returns values that were never written. */
function writeStore(name: string, subject: string, isFaulty: boolean): string {
  const directory = join(root, "built");
  mkdirSync(directory);
  const write = (path: string, text: string) => writeFileSync(join(directory, path), text);
  write(
    "package.json",
    JSON.stringify({
      name: "systole-store-map",
      version: "2.0.0",
      type: "module",
      exports: { ".": "./index.js", "./contract": "./contract.js" },
      peerDependencies: { "@systole/sdk": "^1.0.0" },
    }),
  );
  write(
    "index.js",
    `export default { kind: "systole.plugin", sdk: "1.0.0", name: "store-map", runtimes: ["node"],
      register(host) {
        const token = { id: Symbol.for("systole.port.store@1"), port: "store", contract: 1 };
        host.provide(token, "${name}", { inject: [], create: () => ({}) });
      } };`,
  );
  write(
    "contract.js",
    `const check = (name) => {
      if (!/^[a-z0-9-]+$/.test(name)) throw Object.assign(new Error("name"), { code: "STORE_FAILED" });
    };
    const open = () => {
      const values = new Map();
      const store = {
        read: async (name) => (check(name), values.get(name)?.slice() ${isFaulty ? "?? new Uint8Array()" : ""}),
        write: async (name, bytes) => (check(name), void values.set(name, bytes.slice())),
        remove: async (name) => (check(name), void values.delete(name)),
      };
      return { open: () => store };
    };
    export default { subjects: { store: { "${subject}": { open } } } };`,
  );
  return directory;
}

describe("systole plugin test", () => {
  it("shows every case, and that the plugin passes", async () => {
    const { exitCode, out } = await pluginCommand("test", writeStore("map", "map", false));
    expect(out).toContain(
      "systole-store-map 2.0.0, plugin store-map\n\nstore map\n  ok   returns undefined for a value that was never written",
    );
    expect(out).toMatch(/-    .*\(needs tear\)/);
    expect(out).toMatch(/The plugin passes its contract tests: \d+ passed, 0 failed, 1 not applicable\n$/);
    expect(exitCode).toBe(0);
  });

  it("exits with 1 if a case fails, also with --json", async () => {
    const { exitCode, out } = await pluginCommand("test", writeStore("map", "map", true), "--json");
    expect(exitCode).toBe(1);
    const report = JSON.parse(out) as { ok: boolean; providers: [{ results: { outcome: string }[] }] };
    expect(report.ok).toBe(false);
    expect(report.providers[0].results.some(({ outcome }) => outcome === "failed")).toBe(true);
  });

  it("limits each case as --timeout says, whatever the subject says", async () => {
    const directory = writeStore("map", "map", false);
    const source = "{ open: () => new Promise(() => undefined), timeoutMs: 3_600_000 }";
    writeFileSync(
      join(directory, "contract.js"),
      `export default { subjects: { store: { map: ${source} } } };`,
    );
    const { exitCode, out } = await pluginCommand("test", directory, "--timeout", "0.01");
    expect([exitCode, out]).toEqual([1, expect.stringContaining("did not end within 10 ms")]);
  });

  it("exits with 1 if a provider has no subject, or a subject no provider", async () => {
    const { exitCode, out } = await pluginCommand("test", writeStore("map", "other", false));
    expect(exitCode).toBe(1);
    expect(out).toContain('store "map" was not tested, because ./contract has no subject for it');
    expect(out).toContain('./contract has a subject for store "other", which the plugin does not provide');
  });

  it("exits with 1 if there is nothing to test", async () => {
    const directory = writeStore("map", "map", false);
    const plugin = `{ kind: "systole.plugin", sdk: "1.0.0", name: "idle", runtimes: ["node"], register() {} }`;
    writeFileSync(join(directory, "index.js"), `export default ${plugin};`);
    writeFileSync(join(directory, "contract.js"), "export default { subjects: {} };");
    const { exitCode, out } = await pluginCommand("test", directory);
    expect([exitCode, out]).toEqual([1, expect.stringContaining("nothing was tested")]);
  });

  it("reports a package that cannot be loaded", async () => {
    expect(await pluginCommand("test", join(root, "none"))).toMatchObject({
      exitCode: 6,
      err: expect.stringContaining("does not exist"),
    });
  });
});

it("docs/reference/plugins.md lists everything that a plugin can inject", () => {
  const page = readFileSync(new URL("../../../../docs/reference/plugins.md", import.meta.url), "utf8");
  const rows = page.split("<!-- injected -->")[1]?.split("\n\n")[0] ?? "";
  const listed = [...rows.matchAll(/^\| `(\w+)` \|/gm)].map(([, name = ""]) => name.toLowerCase());
  const offered = HOST_SERVICES.map(({ port }) => port.replaceAll("-", ""));
  expect(listed.toSorted()).toEqual(offered.toSorted());
});

describe("systole plugin list", () => {
  const haDirectory = (systoleYaml: string) =>
    makeHaDirectory({
      "ha.cf": SEED_HA_CF.replace("eth0", "lo").replace(/^respawn.*\n/m, ""),
      haresources: "master 10.10.180.220/24/lo:0\n",
      "systole.yaml": systoleYaml,
    });

  it("shows the loaded plugins with their directories and providers", async () => {
    const made = haDirectory(`plugins: [{ use: ${writeStore("map", "map", false)} }]\n`);
    const { exitCode, out } = await pluginCommand("list", "--ha-dir", made.path, "--node", "master");
    expect(exitCode).toBe(0);
    const lines = out.split("\n").map((line) => line.split(/ {2,}/));
    expect(lines[0]).toEqual(["PLUGIN", "VERSION", "SDK", "RUNTIMES", "PROVIDES", "FROM"]);
    const rows = Object.fromEntries(lines.slice(1).map(([name = "", ...cells]) => [name, cells]));
    expect(rows["store-map"]?.slice(0, 4)).toEqual(["2.0.0", "1.0.0", "node", "store:map"]);
    expect(rows["transport-udp"]?.[3]).toBe("transport:ucast:lo:10.10.180.222");
  });

  it("also shows the other plugins if one cannot be loaded", async () => {
    const made = haDirectory("plugins: [{ use: ./none }]\n");
    const { exitCode, out, err } = await pluginCommand(
      "list",
      "--ha-dir",
      made.path,
      "--node",
      "master",
      "--json",
    );
    expect(exitCode).toBe(6);
    const { plugins, problems } = JSON.parse(out) as { plugins: { name: string }[]; problems: string[] };
    expect(plugins.map(({ name }) => name)).toContain("auth-classic");
    expect(problems).toEqual([expect.stringContaining("The plugin ./none cannot be loaded")]);
    expect(err).toBe("");
  });
});
