// Runs a folder of `systole witness function` as its cloud would: by what wrangler.jsonc or template.yaml says.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { startDynamo, TABLE } from "@systole/witness/testing";
import { parse } from "yaml";
import { startLambda, type LambdaHost } from "./lambda-host.js";
import { startWorkerd, type WorkerdHost } from "./workerd.js";

type Variables = Readonly<Record<string, string>>;

interface Wrangler {
  readonly main: string;
  readonly durable_objects: {
    readonly bindings: readonly { readonly name: string; readonly class_name: string }[];
  };
}

interface LambdaProperties {
  readonly Handler: string;
  readonly CodeUri: string;
  readonly Environment: { readonly Variables: Variables };
}

const textIn = (...path: readonly string[]): string => readFileSync(join(...path), "utf8");

/** `variables` are added to those of the folder. */
export function startWitnessFolder(folder: string, variables: Variables): Promise<WorkerdHost | LambdaHost> {
  return (existsSync(join(folder, "wrangler.jsonc")) ? startWorkersFolder : startLambdaFolder)(
    folder,
    variables,
  );
}

function startWorkersFolder(folder: string, variables: Variables): Promise<WorkerdHost> {
  // The YAML parser reads JSON with trailing commas, but not its comments.
  const { main, durable_objects } = parse(
    textIn(folder, "wrangler.jsonc").replaceAll(/^ *\/\/.*$/gm, ""),
  ) as Wrangler;
  return startWorkerd({
    script: textIn(folder, main),
    durableObjects: Object.fromEntries(durable_objects.bindings.map((one) => [one.name, one.class_name])),
    bindings: { SYSTOLE_WITNESS_SECRET: textIn(folder, "witness.secret"), ...variables },
  });
}

export async function startLambdaFolder(folder: string, variables: Variables): Promise<LambdaHost> {
  const references: Variables = { Secret: textIn(folder, "witness.secret"), Leases: TABLE };
  const customTags = ["!Ref", "!GetAtt", "!Sub"].map((tag) => ({
    tag,
    resolve: (name: string) => references[name] ?? name,
  }));
  const template = parse(textIn(folder, "template.yaml"), { customTags }) as {
    readonly Resources: { readonly Witness: { readonly Properties: LambdaProperties } };
  };
  const { Handler, CodeUri, Environment } = template.Resources.Witness.Properties;
  const [file = "", handler = ""] = Handler.split(".");
  const script = textIn(folder, CodeUri, `${file}.mjs`);
  const dynamo = await startDynamo();
  const environment = {
    ...Environment.Variables,
    AWS_ENDPOINT_URL_DYNAMODB: dynamo.url,
    AWS_ENDPOINT_URL_IOT_DATA_PLANE: dynamo.url,
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
    AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: "true",
    ...variables,
  };
  const lambda = await startLambda({ script, handler, atOnce: 2, environment });
  return { ...lambda, close: () => lambda.close().then(() => dynamo.close()) };
}
