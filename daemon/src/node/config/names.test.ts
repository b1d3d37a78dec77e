// The names that are refused, because nobody can type them.
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { makeWholeDirectory } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";
import { untypableNames } from "./names.js";
import type { LoadedConfig } from "./read-config.js";

function withGroup(name: string): LoadedConfig {
  const made = makeWholeDirectory(`nodes: { master: {}, cluster1: {} }
media: [{ broadcast: { interface: lo } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  "${name}": { resources: ["127.0.9.1/8/lo"], prefer: [master] }
`);
  return loadConfig(machine, { haDirectory: made.path, node: "master" });
}

it.each(["größe", "płatności", "shop–db", "支付", "🚀"])("takes the name %s", (name) => {
  expect(untypableNames(withGroup(name))).toEqual([]);
});

it.each([
  ["a\\ud800", "U+D800"],
  ["a\\tb", "U+0009"],
])("refuses the name %s, unless the cluster has it already", (name, character) => {
  const loaded = withGroup(name);
  expect(untypableNames(loaded)).toMatchObject([
    { code: "name.invalid", line: 5, message: expect.stringContaining(character) },
  ]);
  expect(untypableNames(loaded, new Set([JSON.parse(`"${name}"`) as string]))).toEqual([]);
});

it("warns of a group whose name is too long for the cluster state, or has a decomposed accent", () => {
  expect(untypableNames(withGroup("cafe\u0301"))).toMatchObject([{ severity: "warning", line: 5 }]);
  expect(untypableNames(withGroup("x".repeat(255)))).toEqual([]);
  expect(untypableNames(withGroup("x".repeat(256)))).toMatchObject([{ severity: "warning", line: 5 }]);
});
