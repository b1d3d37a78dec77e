// Checks the examples of functions in the documentation: that plugins accept them, that they provide the named agents and notifiers, and that the
// files for deployment fit the code.
import { readFileSync } from "node:fs";
import { Clock, FenceDevice, Logger, Notifier, ResourceAgent } from "@systole/core/ports";
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { compositionProblems } from "../../testkit/documented-plugins.js";
import { machine } from "../../testkit/real-machine.js";
import { loadedFrom, makeHaDirectory } from "../../testkit/seed-files.js";
import { systoleYamlSchema } from "../config/systole-yaml/schema.js";

const PAGES = [
  "plugins/agent-function/README.md",
  "plugins/fence-function/README.md",
  "plugins/notifier-function/README.md",
];

function textOf(path: string): string {
  return readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");
}

/** The YAML blocks of a page. */
function examples(page: string): readonly string[] {
  return [...textOf(page).matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, example = ""]) => example);
}

describe("the documentation of functions", () => {
  const all = PAGES.flatMap((page) => examples(page).map((text, index) => ({ page, index, text })));

  it.each(all)("has a valid example $index in $page", async ({ text }) => {
    const {
      plugins = [],
      fence = [],
      notifiers = [],
      resources = {},
    } = v.parse(systoleYamlSchema(machine.installation), parse(text));
    const agents = Object.values(resources).flatMap(({ agent }) => agent ?? []);
    const required = [
      { port: FenceDevice, names: fence },
      { port: Notifier, names: notifiers },
      { port: ResourceAgent, names: agents },
    ];
    const problems = await compositionProblems(plugins, required, [Clock, Logger]);
    expect([...fence, ...notifiers, ...agents]).not.toEqual([]);
    expect(problems).toEqual([]);
  });

  it("has an example on every page", () => {
    expect(PAGES.filter((page) => examples(page).length === 0)).toEqual([]);
  });
});

describe("plugins/agent-function/README.md", () => {
  it("shows a systole.yaml that defines the resource in haresources", () => {
    const [yaml] = examples("plugins/agent-function/README.md");
    const directory = makeHaDirectory({ "systole.yaml": yaml, haresources: "master www\n" });
    const { model, problems } = loadedFrom(directory);
    expect(problems).toEqual([]);
    expect(model?.groups[0]?.resources).toMatchObject([
      { name: "www", agent: "function:dns", rules: { monitorEveryMs: 30_000 } },
    ]);
    expect(model?.resources).toMatchObject([{ parameters: { record: "372e67954025e0ba6aaa6d586b9e0b59" } }]);
    expect(model?.providers).toMatchObject({ fenceDevices: ["power"], notifiers: ["pager"] });
  });

  const files = [
    ...textOf("plugins/agent-function/README.md").matchAll(/<!-- file (\S+) -->\n\n```ts\n([\s\S]*?)```/g),
  ];

  it.each(files.map(([, path = "", shown = ""]) => ({ path, shown })))(
    "shows the present text of $path",
    ({ path, shown }) => {
      expect(shown).toBe(textOf(path));
    },
  );

  it("shows a file", () => {
    expect(files).toHaveLength(1);
  });
});

describe("the files for deployment", () => {
  interface Policy {
    readonly Statement: readonly { readonly Action: readonly string[] }[];
  }
  const DEPLOY = "examples/cloud-functions/deploy";
  const policy = JSON.parse(textOf(`${DEPLOY}/aws-policy.json`)) as Policy;

  it("permit exactly the AWS actions that the function uses", () => {
    const code = ["api", "addresses", "elastic-ip", "private-address", "routed-address"]
      .map((name) => textOf(`plugins/cloud-aws/src/${name}.ts`))
      .join();
    const calls = code.matchAll(
      /"((?:describe|associate|disassociate|assign|unassign|create|replace|start|stop|modify)[A-Z]\w+)"/g,
    );
    const used = [...calls].map(([, name = ""]) => `ec2:${name.charAt(0).toUpperCase()}${name.slice(1)}`);
    const allowed = policy.Statement.flatMap(({ Action }) => Action);
    expect(allowed.toSorted()).toEqual([...new Set(used)].toSorted());
  });

  it("have the same permissions in the SAM template, and valid configurations", () => {
    const template = parse(textOf(`${DEPLOY}/aws-sam.yaml`)) as {
      readonly Resources: { readonly Addresses: { readonly Properties: Readonly<Record<string, unknown>> } };
    };
    const { Properties } = template.Resources.Addresses;
    expect(Properties).toMatchObject({ Policies: [policy], Handler: "index.default.handler" });
    const { Variables } = Properties["Environment"] as { Variables: Record<string, string> };
    expect(JSON.parse(Variables["SYSTOLE_CONFIG"] ?? "")).toHaveProperty("nodes");
    const wrangler = JSON.parse(textOf(`${DEPLOY}/wrangler.json`)) as { vars: Record<string, string> };
    expect(JSON.parse(wrangler.vars["SYSTOLE_CONFIG"] ?? "")).toHaveProperty("nodes");
  });
});
