// Tests a systole.yaml that is the whole configuration.
import { chmodSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import {
  type HaDirectory,
  loadedFrom,
  makeHaDirectory,
  makeWholeDirectory,
  SEED_SYSTOLE_YAML,
  seedMachine,
} from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";
import type { LoadedConfig } from "./read-config.js";

let made: HaDirectory | undefined;

function load(systoleYaml: string, files: Readonly<Record<string, string>> = {}): LoadedConfig {
  made = makeWholeDirectory(systoleYaml, files);
  return loadConfig(machine, {
    haDirectory: made.path,
    facts: seedMachine(),
    environment: { HA_KEY: "from-env" },
  });
}

/** Each problem as `line:column code`, in the order of the file. */
function placesOf({ problems }: LoadedConfig): readonly string[] {
  return problems.map(({ line, column, code }) => `${line}:${column} ${code}`);
}

/** The seed's systole.yaml with one line replaced, or deleted. */
function withLine(line: string, replacement: string): string {
  expect(SEED_SYSTOLE_YAML).toContain(`${line}\n`);
  return SEED_SYSTOLE_YAML.replace(`${line}\n`, replacement === "" ? "" : `${replacement}\n`);
}

const KEY = "authentication: { method: md5, key: { file: cluster.key } }";

describe("systole.yaml alone", () => {
  it("gives the same model as the three files of heartbeat", () => {
    const { model, problems } = load(SEED_SYSTOLE_YAML);
    expect(problems).toEqual([]);
    const three = makeHaDirectory();
    const other = loadedFrom(three).model;
    expect(model).toMatchObject({
      self: "master",
      nodes: ["master", "cluster1"],
      pingNodes: [{ name: "10.10.180.1", group: false }],
      timings: other?.timings,
      failback: "on",
      providers: { ...other?.providers },
    });
    expect(model?.groups).toEqual([{ ...other?.groups[0], key: "web" }]);
    expect(model?.resources).toEqual(other?.resources);
    const keysOf = (one: typeof model) => one?.plugins.find(({ use }) => use === "auth-classic")?.with;
    expect(keysOf(model)).toEqual({ sign: 1, keys: [{ index: 1, method: "md5", key: "Hello!" }] });
  });

  it("sends to the addresses of all other nodes; each `unicast` uses the next address", () => {
    const { model } = load(`preset: vm
nodes:
  master: { addresses: [192.0.2.1, 198.51.100.1] }
  b: { addresses: [192.0.2.2, 198.51.100.2] }
  c: { addresses: [192.0.2.3, 198.51.100.3] }
media: [{ unicast: { interface: eth0 } }, { unicast: { interface: eth0, port: 695 } }]
authentication: { method: sha1, key: { env: HA_KEY } }
`);
    expect(model?.providers.transports).toEqual([
      "ucast:eth0:192.0.2.2",
      "ucast:eth0:192.0.2.3",
      "ucast:eth0:198.51.100.2",
      "ucast:eth0:198.51.100.3",
    ]);
    expect(model?.timings).toMatchObject({
      keepaliveMs: 500,
      warnMs: 2000,
      deadMs: 5000,
      initialDeadMs: 20_000,
    });
    expect(model?.failback).toBe("off");
  });

  it("can name resources freely, and makes a group of each resource that is in none", () => {
    const { model, problems, resources } = load(`${SEED_SYSTOLE_YAML}resources:
  address: { agent: ipaddr, arguments: [10.10.180.230/24/eth0] }
  queue: { agent: acme-queue, parameters: { depth: 3 }, monitor: { every: 2s } }
`);
    expect(problems).toEqual([]);
    expect(model?.groups.map(({ key, home }) => [key, home])).toEqual([
      ["web", "master"],
      ["address", "master"],
      ["queue", "master"],
    ]);
    expect(model?.resources.slice(2)).toEqual([
      { name: "address", args: ["10.10.180.230/24/eth0"], parameters: {} },
      { name: "queue", args: [], parameters: { depth: "3" } },
    ]);
    expect(model?.groups[2]?.resources).toEqual([
      { name: "queue", agent: "acme-queue", rules: { monitorEveryMs: 2000 } },
    ]);
    expect(resources.map(({ resolvesTo }) => resolvesTo)).toEqual([
      "native:ipaddr",
      "native:nginx",
      "native:ipaddr",
      "plugin:acme-queue",
    ]);
    const other = load(`${SEED_SYSTOLE_YAML}resources:
  ip: { agent: "function:elastic-ip" }
  unit: { agent: "systemd:q.service" }
`);
    expect(other.resources.map(({ resolvesTo }) => resolvesTo).slice(2)).toEqual([
      "plugin:function:elastic-ip",
      null,
    ]);
  });

  it("reads keys from files and the environment, and never repeats them in problems", () => {
    const keys = (text: string) => {
      const loaded = load(withLine(KEY, text));
      expect(JSON.stringify(loaded.problems)).not.toContain("Hello!");
      return loaded.model?.plugins.find(({ use }) => use === "auth-classic")?.with ?? placesOf(loaded);
    };
    expect(keys("authentication: { method: sha1, key: { env: HA_KEY } }")).toEqual({
      sign: 1,
      keys: [{ index: 1, method: "sha1", key: "from-env" }],
    });
    expect(
      keys(
        "authentication: { sign: 2, keys: [{ id: 1, method: sha1, key: { file: cluster.key } }, { id: 2, method: sha1, key: { env: HA_KEY } }] }",
      ),
    ).toMatchObject({
      sign: 2,
      keys: [
        { index: 1, key: "Hello!" },
        { index: 2, key: "from-env" },
      ],
    });
    expect(keys("authentication: { method: sha1, key: { env: NOT_SET } }")).toEqual([
      "9:33 authkeys.key-missing",
    ]);
    expect(keys("authentication: { method: sha1, key: { credential: none } }")).toEqual([
      "9:33 authkeys.key-missing",
    ]);
    expect(keys("authentication: { method: sha1, key: Hello! }")).toEqual(["9:38 yaml.invalid-value"]);
    expect(keys("")).toEqual(["1:1 yaml.missing-key"]);
  });

  it("refuses a key file that other users can read", () => {
    load(SEED_SYSTOLE_YAML);
    const directory = made?.path ?? "";
    chmodSync(join(directory, "cluster.key"), 0o644);
    const loaded = loadConfig(machine, { haDirectory: directory, facts: seedMachine() });
    expect(placesOf(loaded)).toEqual(["9:32 authkeys.readable-by-others"]);
    rmSync(join(directory, "cluster.key"));
    expect(placesOf(loadConfig(machine, { haDirectory: directory, facts: seedMachine() }))).toEqual([
      "9:32 authkeys.key-missing",
    ]);
  });
});

describe("problems of a systole.yaml without ha.cf", () => {
  it.each<readonly [string, string, string, readonly string[]]>([
    [
      "a node without an address",
      "  cluster1: { address: 10.10.180.222 }",
      "  cluster1:",
      ["5:3 medium.incomplete"],
    ],
    ["a missing medium", "  - unicast: { interface: eth0 }", "", ["6:1 medium.none"]],
    [
      "a missing interface",
      "  - unicast: { interface: eth0 }",
      "  - unicast: { interface: eth7 }",
      ["7:5 interface.missing"],
    ],
    [
      "a missing interface, once for two peers",
      "media:\n  - unicast: { interface: eth0 }",
      "  third: { address: 10.10.180.223 }\nmedia:\n  - unicast: { interface: eth7 }",
      ["8:5 interface.missing"],
    ],
    [
      "two nodes with one address",
      "media:",
      "  third: { address: 10.10.180.222 }\nmedia:",
      ["6:3 node.address-repeated"],
    ],
    [
      "two media in one entry",
      "  - ping: 10.10.180.1",
      "  - { ping: 10.10.180.1, broadcast: { interface: eth0 } }",
      ["8:5 yaml.invalid-value"],
    ],
    [
      "an unknown node in `prefer`",
      "    prefer: [master, cluster1]",
      "    prefer: [master, clutser1]",
      ["13:22 yaml.node-unknown"],
    ],
    [
      "a resource that is twice in a group",
      "    resources: [10.10.180.220/24/eth0:0, nginx]",
      "    resources: [nginx, nginx]",
      ["12:24 haresources.resource-repeated"],
    ],
    [
      "a resource without an agent",
      "    resources: [10.10.180.220/24/eth0:0, nginx]",
      "    resources: [ngnix]",
      ["12:17 resource.not-found"],
    ],
    [
      "contradictory times",
      "timings: { keepalive: 2s, deadtime: 30s, warntime: 10s, initdead: 120s }",
      "timings: { keepalive: 2s, deadtime: 3s }",
      ["2:27 deadtime.too-short"],
    ],
    [
      "a file without this node",
      "  master: { address: 10.10.180.221 }",
      "  other: { address: 10.10.180.221 }",
      ["4:3 node.self-missing", "13:14 yaml.node-unknown"],
    ],
    ["a time without a unit", "    failback: auto", "    failback: after 5", ["14:15 yaml.invalid-value"]],
  ])("include %s", (_what, line, replacement, expected) => {
    expect(placesOf(load(withLine(line, replacement)))).toEqual(expected);
  });

  it("suggest the most similar key for a misspelled one", () => {
    const messages = (line: string, replacement: string) =>
      load(withLine(line, replacement)).problems.map(({ message }) => message);
    expect(
      messages("  cluster1: { address: 10.10.180.222 }", "  cluster1: { adress: 10.10.180.222 }"),
    ).toEqual(['there is no key "adress" in `nodes.cluster1`; did you mean "address"?']);
    expect(messages("    failback: auto", "    failbck: auto")).toEqual([
      'there is no key "failbck" in `groups.web`; did you mean "failback"?',
    ]);
  });

  it("include a weight without a quorum that counts votes; with one, the plugin receives the weights", () => {
    const weighed = withLine("  cluster1: { address: 10.10.180.222 }", "  cluster1: { address: 10.10.180.222, weight: 2 }"); // prettier-ignore
    const counted = `${weighed}plugins: [{ use: quorum-majority, with: { tieBreaker: lowest } }]\nquorum: [majority]\n`;
    expect(load(counted).model?.plugins.find(({ use }) => use === "quorum-majority")?.with).toEqual({
      weights: { cluster1: 2 },
      tieBreaker: "lowest",
    });
    expect(placesOf(load(weighed))).toEqual(["5:39 yaml.no-quorum"]);
    expect(placesOf(load(counted.replace("tieBreaker: lowest", "weights: { master: 1 }")))).toEqual([
      "5:39 yaml.contradiction",
    ]);
  });

  it("include contradictory constraints, with the lines of both", () => {
    const loaded = load(
      `${SEED_SYSTOLE_YAML}  batch: { resources: [queue] }\nresources: { queue: { agent: acme } }\nconstraints:\n  - together: [web, batch]\n  - apart: [web, batch]\n`,
    );
    const contradiction = loaded.problems.find(({ code }) => code === "yaml.contradiction");
    expect(contradiction).toMatchObject({ line: 18, severity: "error" });
    expect(contradiction?.message).toContain("(see also line 19)");
  });

  it("include files of heartbeat that are ignored", () => {
    const loaded = load(SEED_SYSTOLE_YAML, { haresources: "master nginx\n" });
    expect(placesOf(loaded)).toEqual(["0:0 yaml.file-unread"]);
    expect(loaded.model).toBeDefined();
  });
});
