// The files that deploy the witness as a function match the names in the code.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { answerTopic } from "@systole/witness/lambda";
import * as workers from "@systole/witness/workers";

const file = (name: string): string => readFileSync(new URL(`../../../${name}`, import.meta.url), "utf8");

const WRANGLER = "daemon/functions/witness-workers/wrangler.jsonc";

interface Wrangler {
  readonly main: string;
  readonly durable_objects: {
    readonly bindings: readonly { readonly name: string; readonly class_name: string }[];
  };
  readonly migrations: readonly { readonly new_sqlite_classes: readonly string[] }[];
}

describe("wrangler.jsonc", () => {
  // The YAML parser reads JSON with trailing commas, but not its comments.
  const config = parse(file(WRANGLER).replaceAll(/^\s*\/\/.*$/gm, "")) as Wrangler;

  it("uploads the worker, and declares the class of its Durable Objects", () => {
    expect(config.main).toBe("code/function.mjs");
    expect(Object.keys(workers)).toEqual(expect.arrayContaining(["default", "LeaseObject"]));
    expect(config.durable_objects.bindings).toEqual([
      { name: "SYSTOLE_WITNESS_LEASES", class_name: "LeaseObject" },
    ]);
    expect(config.migrations.flatMap(({ new_sqlite_classes }) => new_sqlite_classes)).toEqual([
      "LeaseObject",
    ]);
  });

  it("names every binding that the worker reads, and mentions the secret", () => {
    const read = readFileSync(new URL("../../../witness/src/workers.ts", import.meta.url), "utf8");
    const required = [...read.matchAll(/readonly (SYSTOLE_\w+):/g)].map(([, name]) => name ?? "");
    expect(required.length).toBe(2);
    expect(required.filter((name) => !file(WRANGLER).includes(name))).toEqual([]);
  });
});

describe("template.yaml", () => {
  const tags = ["Ref", "GetAtt", "Sub"].map((name) => ({
    tag: `!${name}`,
    resolve: (text: string) => ({ [name]: text }),
  }));
  const template = parse(file("daemon/functions/witness-lambda/template.yaml"), { customTags: tags }) as {
    readonly Parameters: Readonly<Record<string, unknown>>;
    readonly Resources: Readonly<
      Record<"Leases" | "Witness", { readonly Properties: Readonly<Record<string, unknown>> }>
    >;
  };
  const { Leases, Witness } = template.Resources;

  it("names the handler that the function exports, and the variables that it reads", () => {
    const code = file("witness/src/lambda-function.ts");
    expect(Witness.Properties["Handler"]).toBe("function.handler");
    expect(code).toContain("export const handler:");
    const { Variables } = Witness.Properties["Environment"] as {
      readonly Variables: Readonly<Record<string, unknown>>;
    };
    expect(Variables).toEqual({
      SYSTOLE_WITNESS_SECRET: { Ref: "Secret" },
      SYSTOLE_WITNESS_TABLE: { Ref: "Leases" },
    });
    expect(Object.keys(Variables).filter((name) => !code.includes(name))).toEqual([]);
    expect(Object.keys(template.Parameters)).toEqual(["Secret"]);
  });

  it("creates the table that the store needs, and allows only the operations that it uses", () => {
    const store = readFileSync(new URL("../../../witness/src/dynamodb.ts", import.meta.url), "utf8");
    expect(Leases.Properties["KeySchema"]).toEqual([{ AttributeName: "cluster", KeyType: "HASH" }]);
    const policy = JSON.stringify(Witness.Properties["Policies"]);
    const allowed = [...policy.matchAll(/dynamodb:(\w+)/g)].map(([, name]) => name ?? "");
    const used = [...new Set([...store.matchAll(/new (\w+)Command/g)].map(([, name]) => name ?? ""))];
    expect(allowed.toSorted()).toEqual(used.toSorted());
  });

  it("allows requests without AWS authentication: the witness checks signatures itself", () => {
    expect(Witness.Properties["FunctionUrlConfig"]).toEqual({ AuthType: "NONE" });
  });

  it("passes the questions of the AWS IoT rule to the function, which may publish only answers", () => {
    expect(JSON.stringify(Witness.Properties["Events"])).toContain("systole/witness/ask");
    const policies = JSON.stringify(Witness.Properties["Policies"]);
    expect(policies.match(/iot:\w+/g)).toEqual(["iot:Publish"]);
    const id = "0".repeat(36);
    const topic = answerTopic("web", id)?.replace(`web/${id}`, "*");
    expect(policies).toContain(`:topic/${topic}"`);
    expect(file("witness/src/lambda-function.ts")).toContain("new PublishCommand(");
  });
});
