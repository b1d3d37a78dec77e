// The cluster that `systole plugin dev` writes for a plugin has a good configuration.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { systole } from "../../testkit/command-line.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { clusterFor } from "./develop-plugin.js";

let root: string;

beforeEach(() => {
  root = temporaryDirectory();
});

function write(path: string, text: string): void {
  mkdirSync(join(root, path, ".."), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o600 });
}

it("runs every agent of the plugin, selects its other providers, and passes its configuration on", async () => {
  const provided = [
    { port: "resource-agent", name: "lamp" },
    { port: "resource-agent", name: "bell" },
    { port: "notifier", name: "horn" },
    { port: "notifier", name: "flag" },
    { port: "store", name: "shelf" },
  ];
  const text = clusterFor(provided, { directory: "/run" }, ["dev"], "..");
  expect(text).toContain("with: { directory: /run }");
  expect(text).toContain("notifiers: [horn, flag]\n");
  expect(text).toContain("store: shelf\n");
  write("dev/systole.yaml", text);
  write("node_modules/.systole-dev/key", "3f9c1a7e5b2d48f6a0c4e8b1d7f35a92");
  const manifest = { name: "lamps", version: "1.0.0", type: "module", exports: "./index.js" };
  write("package.json", JSON.stringify({ ...manifest, peerDependencies: { "@systole/sdk": "^1.0.0" } }));
  write(
    "index.js",
    `export default { kind: "systole.plugin", sdk: "1.0.0", name: "lamps", runtimes: ["node"],
      config: { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } },
      register(host) {
        for (const { port, name } of ${JSON.stringify(provided)})
          host.provide({ id: Symbol.for("systole.port." + port + "@1"), port, contract: 1 }, name, { inject: [], create: () => ({}) });
      } };`,
  );
  const { exitCode, out } = await systole("check", "--ha-dir", join(root, "dev"), "--node", "dev");
  expect(out).toMatch(/lamp +plugin:lamp/);
  expect(exitCode).toBe(0);
});
