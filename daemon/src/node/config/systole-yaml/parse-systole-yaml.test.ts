// Tests the parser of systole.yaml: values, problems with their positions, and limits.
import { readFileSync } from "node:fs";
import transportHttp from "@systole/transport-http";
import { describe, expect, it } from "vitest";
import { systoleYamlJsonSchema } from "../../../features/config/json-schemas.js";
import { machine } from "../../../testkit/real-machine.js";
import { parseSystoleYaml } from "./parse-systole-yaml.js";
import { SYSTOLE_YAML_LIMITS } from "./schema.js";

/** Most keys that a file beside ha.cf can have. */
const WHOLE = `plugins:
  - use: "@acme/systole-transport-carrier"
    with: { port: 6940 }
  - use: ./queue
transports: [carrier:lab]
authenticator: hmac
notifiers: [pager]
fence: [rack]
fencing:
  action: off
  priority-delay: 5s
  retry: { first: 5s, longest: 60s, attempts: 0 }
  nodes:
    master: { levels: [ipmi, [left, right]], delay: 3s }
  after: [{ program: /usr/local/sbin/page }]
addresses:
  guard: auto
  lease: auto
  probe: on
  drain: 30s
quorum: [ping]
isolation: release
security:
  mode: enforce
  readers: systole-readers
defaults:
  monitor: { every: 10s }
  timeouts: { start: 60s, stop: 1.5m, monitor: 20s }
  on-fail: restart
  migration-threshold: 3
  failure-timeout: 10m
resources:
  10.10.180.220/24/eth0:0:
    monitor: { every: 500ms }
  nginx:
    parameters: { warm: true, drain: 5s }
    migration-threshold: 1
  queue:
    agent: queue
`;

/** Each problem as `line:column code message`. */
function problemsOf(text: string): readonly string[] {
  return parseSystoleYaml(machine.installation, text, "systole.yaml").problems.map(
    ({ line, column, code, message }) => `${line}:${column} ${code} ${message}`,
  );
}

describe("systole.yaml", () => {
  it("gives times in milliseconds, and parameters as written", () => {
    const { value, problems } = parseSystoleYaml(machine.installation, WHOLE, "systole.yaml");
    expect(problems).toEqual([]);
    expect(value.settings).toMatchObject({
      plugins: [{ use: "@acme/systole-transport-carrier", with: { port: 6940 } }, { use: "./queue" }],
      transports: ["carrier:lab"],
      defaults: {
        monitor: { every: 10_000 },
        timeouts: { start: 60_000, stop: 90_000, monitor: 20_000 },
        "failure-timeout": 600_000,
      },
      resources: {
        "10.10.180.220/24/eth0:0": { monitor: { every: 500 } },
        nginx: { parameters: { warm: "true", drain: "5s" } },
      },
    });
    const line = 1 + WHOLE.split("\n").indexOf("  nginx:");
    expect(value.place("resources", "nginx")).toEqual({ line, column: 3 });
  });

  it("accepts the example in the README of transport-http, and so does the plugin", async () => {
    const page = readFileSync(
      new URL("../../../../../plugins/transport-http/README.md", import.meta.url),
      "utf8",
    );
    const text = /```yaml\n([^`]*)```/.exec(page)?.[1] ?? "";
    const { value, problems } = parseSystoleYaml(machine.installation, text, "systole.yaml");
    expect(problems).toEqual([]);
    expect(value.settings).toMatchObject({
      transports: ["http:cloud"],
      quorum: ["majority"],
      isolation: "release",
    });
    const part = value.settings.plugins?.[0];
    expect(part).toMatchObject({ use: transportHttp.name });
    expect(await transportHttp.config?.["~standard"].validate(part?.with)).toMatchObject({
      value: { links: { cloud: { cluster: "shop", everyMs: 500 } } },
    });
  });

  it("does not convert parameters to numbers", () => {
    const text = "resources:\n  share: { parameters: { mode: 0755, size: 1e3 } }\n";
    const parameters = { mode: "0755", size: "1e3" };
    expect(parseSystoleYaml(machine.installation, text, "systole.yaml").value.settings.resources).toEqual({
      share: { parameters },
    });
  });

  it.each(["", "# nothing yet\n", "{}\n"])("may be empty: %j", (text) => {
    expect(parseSystoleYaml(machine.installation, text, "systole.yaml")).toMatchObject({
      value: { settings: {} },
      problems: [],
    });
  });

  it("reports every problem with its position and a remedy", () => {
    const text = [
      "notifier: [pager]",
      "transports: carrier",
      "plugins:",
      "  - with: { a: 1 }",
      "defaults:",
      "  monitor: { every: 10 }",
      "  on-fail: reboot",
      "  migration-treshold: 3",
      "resources:",
      "  nginx: { timeouts: { start: 0ms } }",
      "  queue:",
    ].join("\n");
    expect(problemsOf(text)).toEqual([
      "4:5 yaml.missing-key `plugins[0]` has no `use`; write the name of a package, such as `@acme/systole-agent-queue`, or a path such as `./queue`",
      '2:13 yaml.invalid-value `transports` is "carrier"; write a list: `[one, two]`, or one entry a line, each after a `-`',
      "6:21 yaml.invalid-value `defaults.monitor.every` is 10; write a time with its unit, such as `500ms`, `2s` or `10m`",
      '7:12 yaml.invalid-value `defaults.on-fail` is "reboot"; write one of: restart, move, stop, ignore, fence',
      '8:3 yaml.unknown-key there is no key "migration-treshold" in `defaults`; did you mean "migration-threshold"?',
      '10:31 yaml.invalid-value `resources.nginx.timeouts.start` is "0ms"; write at least `1ms`',
      "11:9 yaml.invalid-value `resources.queue` is empty; write indented keys with values below it",
      '1:1 yaml.unknown-key there is no key "notifier" in this file; did you mean "notifiers"?',
    ]);
  });

  it.each([
    ["a tab", "defaults:\n\tmonitor: {}\n", "2:1"],
    ["a repeated key", "fence: [a]\nfence: [b]\n", "2:1"],
    ["an open bracket", "fence: [a\n", "2:1"],
    ["two documents", "fence: [a]\n---\nfence: [b]\n", "2:1"],
    ["an unknown tag", "fence: !secret [a]\n", "1:8"],
  ])("reports the position of invalid YAML: %s", (_what, text, place) => {
    const found = problemsOf(text);
    expect(found[0]).toMatch(new RegExp(`^${place} yaml\\.syntax this is not valid YAML: `));
  });

  it("reports each repeated key, in blocks and in braces", () => {
    const repeated = "yaml.syntax this is not valid YAML: line 2 has this key already; merge the two";
    expect(
      problemsOf("groups:\n  web: { resources: [a], resources: [b] }\n  web: { resources: [c] }\n"),
    ).toEqual([`3:3 ${repeated}`, `2:26 ${repeated}`]);
  });

  it("refuses aliases of aliases, and deeply nested brackets", () => {
    const bomb = Array.from({ length: 12 }, (_, level) => {
      const inner = level === 0 ? "x" : Array.from({ length: 9 }, () => `*a${level - 1}`).join(", ");
      return `  a${level}: &a${level} [${inner}]`;
    });
    expect(problemsOf(`resources:\n${bomb.join("\n")}\n`)).toHaveLength(1);
    expect(problemsOf(`fence: ${"[".repeat(20_000)}`).length).toBeGreaterThan(0);
  });

  it("has lists of limited length", () => {
    const { notifiers } = SYSTOLE_YAML_LIMITS;
    const list = (count: number) =>
      `notifiers: [${Array.from({ length: count }, (_, n) => `n${n}`).join(", ")}]`;
    expect(problemsOf(list(notifiers))).toEqual([]);
    expect(problemsOf(list(notifiers + 1))).toHaveLength(1);
  });

  it.each(["constructor", "prototype"])("keeps a group that is called %s", (name) => {
    const { settings } = parseSystoleYaml(
      machine.installation,
      `groups: { ${name}: { resources: [a] } }`,
      "systole.yaml",
    ).value;
    expect(Object.keys(settings.groups ?? {})).toEqual([name]);
  });

  it("refuses a group that is called __proto__", () => {
    expect(problemsOf("groups: { __proto__: { resources: [a] } }")).toHaveLength(1);
  });

  it.each(["defaults: []", "groups: []", "resources: { a: { arguments: [.inf] } }"])("refuses %s", (text) => {
    expect(problemsOf(text)).toEqual([expect.stringContaining("yaml.invalid-value")]);
  });

  it("reports every unknown key of a mapping", () => {
    expect(placesOf("one: 1\nconstructor: 2\n")).toEqual(["1:1", "2:1"]);
  });

  it("cannot change the prototype of objects", () => {
    expect(problemsOf("__proto__: { fence: [x] }\n")).toHaveLength(1);
    expect(({} as { fence?: unknown }).fence).toBeUndefined();
  });

  it("has an up-to-date JSON Schema that describes every key", () => {
    const published: unknown = JSON.parse(
      readFileSync(new URL("../../../../systole.schema.json", import.meta.url), "utf8"),
    );
    expect(published).toEqual(JSON.parse(JSON.stringify(systoleYamlJsonSchema(machine.installation))));
    expect(undescribed(published, "")).toEqual([]);
  });
});

/** Paths of properties without a description. */
function undescribed(schema: unknown, path: string): readonly string[] {
  if (typeof schema !== "object" || schema === null) return [];
  return Object.entries(schema).flatMap(([key, value]: [string, unknown]) => {
    const deeper = undescribed(value, `${path}/${key}`);
    if (key !== "properties") return deeper;
    const bare = Object.entries(value as Readonly<Record<string, { description?: string }>>)
      .filter(([, property]) => property.description === undefined)
      .map(([name]) => `${path}/${name}`);
    return [...bare, ...deeper];
  });
}

const placesOf = (text: string): readonly string[] =>
  parseSystoleYaml(machine.installation, text, "systole.yaml").problems.map(
    ({ line, column }) => `${line}:${column}`,
  );

it.each([
  ["LF", "isolation: hold\nnonsense: 1\n", "2:1"],
  ["CR LF", "isolation: hold\r\nnonsense: 1\r\n", "2:1"],
  ["a byte order mark", "\uFEFFnonsense: 1\n", "1:1"],
])("reports the right line and column in a file with %s", (_what, text, place) => {
  expect(placesOf(text)).toEqual([place]);
});

it.each(['""\n_\ns:', "? a\n  b\n: - [\n", '"a\n\n b": {\n', "a: 'x\n\n\ny\nb: ["])(
  "reports only positions that exist in %j",
  (text) => {
    const lines = text.split("\n");
    const places = placesOf(text);
    expect(places).not.toEqual([]);
    for (const place of places) {
      const [line = 0, column = 0] = place.split(":").map(Number);
      expect(column - 1).toBeLessThanOrEqual(lines[line - 1]?.length ?? -1);
    }
  },
);
