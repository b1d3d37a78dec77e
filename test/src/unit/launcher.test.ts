// bin/systole runs the built checkout, bundled or not, and loads plugins from outside: one with its own copy of the SDK, and one without any.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const TIMEOUT_MS = 60_000;
const FILES = {
  "ha.cf": "node alone other\nbcast eth0\nkeepalive 1\ndeadtime 10\ninitdead 20\nauto_failback on\n",
  haresources: "alone 192.0.2.7/24/lo\n",
  "systole.yaml": "plugins: [{ use: ./outside }, { use: ./bare }]\nnotifiers: [outside, bare]\n",
  ...notifier("outside", "^1.0.0"),
  ...notifier("bare", "^1.0.0"),
};

function notifier(name: string, sdk: string): Readonly<Record<string, string>> {
  const manifest = { name, version: "1.0.0", type: "module", exports: "./index.js" };
  return {
    [`${name}/package.json`]: JSON.stringify({ ...manifest, peerDependencies: { "@systole/sdk": sdk } }),
    [`${name}/index.js`]: `import { Clock, definePlugin, Notifier } from "@systole/sdk";
export default definePlugin({
  name: "${name}",
  runtimes: ["node"],
  register: (host) => host.provide(Notifier, "${name}", { inject: [Clock], create: () => ({ notify: async () => undefined }) }),
});
`,
  };
}

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-launcher-"));
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  writeFileSync(join(directory, "authkeys"), "auth 1\n1 sha1 secret\n", { mode: 0o600 });
  mkdirSync(join(directory, "outside/node_modules/@systole"), { recursive: true });
  symlinkSync(join(ROOT, "sdk"), join(directory, "outside/node_modules/@systole/sdk"));
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

it(
  "loads plugins from outside the checkout",
  () => {
    const args = ["plugin", "list", "--json", "--ha-dir", directory, "--node", "alone"];
    const { status, stdout, stderr } = spawnSync(join(ROOT, "bin/systole"), args, {
      encoding: "utf8",
      timeout: TIMEOUT_MS,
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
    expect(stdout).toContain('"notifier:outside"');
    expect(stdout).toContain('"notifier:bare"');
  },
  TIMEOUT_MS,
);
