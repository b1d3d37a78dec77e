// Tests that a configuration is refused if a running resource would be stopped and could not start again.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { makeWholeDirectory, type HaDirectory } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";
import { examine } from "./examine.js";

const FILE = `nodes: { master: {}, cluster1: {} }
media: [{ broadcast: { interface: lo } }]
authentication: { method: sha1, key: { file: cluster.key } }
resources:
  nginx: { parameters: { configfile: /no/such.conf } }
groups:
  web: { resources: [nginx], prefer: [master] }
  site: { resources: [127.0.9.1/8/lo], prefer: [master] }
`;
let made: HaDirectory;

beforeEach(() => (made = makeWholeDirectory(FILE)));

async function severityOf(text: string, wanted = "resource.unfit"): Promise<readonly string[]> {
  const options = { haDirectory: made.path, node: "master" };
  const { model, effective = [] } = loadConfig(machine, options);
  if (model === undefined) throw new Error("no model");
  const running = { model, effective, systoleYamlText: FILE, isWhole: true, ownFiles: [] };
  const history = { changes: [], behindSinceMs: undefined };
  const { problems, change } = await examine(machine, {
    options,
    running,
    history,
    systoleYaml: { path: "new.yaml", text },
  });
  return [...problems, ...(change?.refusals ?? [])]
    .filter(({ code }) => code === wanted)
    .map(({ severity }) => severity);
}

it(
  "warns about a resource that cannot start if it is unchanged, and refuses it if it was changed",
  { timeout: 60_000 },
  async () => {
    const isRoot = process.getuid?.() === 0;
    expect(await severityOf(FILE)).toEqual(["warning"]);
    expect(await severityOf(FILE.replace("/no/such", "/nor/this"))).toEqual([isRoot ? "error" : "warning"]);
  },
);

it.each([
  ["refuses", "to a group that runs", FILE.replace("127.0.9.1/8/lo", "127.0.9.1/8/lo, ADDRESS"), "error"],
  ["warns of", "in a new group", `${FILE}  new: { resources: [ADDRESS] }\n`, "warning"],
  ["warns of", "behind a service", FILE.replace("[nginx]", "[nginx, ADDRESS]"), "warning"],
])(
  "%s an address without an interface that is added %s",
  { timeout: 60_000 },
  async (_, __, text, severity) => {
    expect(await severityOf(text.replace("ADDRESS", "192.0.2.1/24/none0"), "interface.missing")).toEqual([
      severity,
    ]);
  },
);

it("refuses a file whose access rules `apply` would drop", { timeout: 60_000 }, async () => {
  const placed = `policy: placement\n${FILE}`;
  made = makeWholeDirectory(placed);
  expect(await severityOf(placed, "yaml.contradiction")).toEqual([]);
  expect(await severityOf(`${placed}security: { mode: off }\n`, "yaml.contradiction")).toEqual(["error"]);
});

/** A policy that cannot run a group named `fatal`. */
const FRAGILE = `import { definePlugin, ResourcePolicy } from "@systole/sdk";
const create = ({ groups }) => ({
  step() { if (groups.some(({ key }) => key === "fatal")) throw new Error("a defect"); return []; },
  deadline: () => Infinity,
  violations: () => [],
  view: () => ({ stable: true, groups: [] }),
});
export default definePlugin({ name: "fragile", version: "1.0.0", runtimes: ["node"],
  register(host) { host.provide(ResourcePolicy, "fragile", { inject: [], create: () => ({ create }) }); } });
`;

it("refuses a configuration with which the engine throws", { timeout: 60_000 }, async () => {
  const plugin = join(made.path, "fragile");
  mkdirSync(plugin);
  writeFileSync(join(plugin, "index.js"), FRAGILE);
  const manifest = { type: "module", peerDependencies: { "@systole/sdk": "^1.0.0" } };
  writeFileSync(join(plugin, "package.json"), JSON.stringify(manifest));
  const adding = (name: string): string =>
    `policy: fragile\nplugins: [{ use: ./fragile }]\n${FILE}  ${name}: { resources: [127.0.9.2/8/lo], prefer: [master] }\n`;
  expect(await severityOf(adding("płatności"), "change.trial-failed")).toEqual([]);
  expect(await severityOf(adding("fatal"), "change.trial-failed")).toEqual(["error"]);
});
