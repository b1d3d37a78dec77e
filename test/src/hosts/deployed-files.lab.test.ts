// The files that the examples deploy: wrangler accepts the Worker, and the files for Lambda run in the emulator.
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { LambdaAnswer } from "@systole/sdk/http";
import { RealClock } from "@systole/sdk/testkit";
import { clusterKey } from "@systole/witness";
import { WitnessClient } from "@systole/witness/client";
import { startDynamo, TABLE } from "@systole/witness/testing";
import { expect, it } from "vitest";
import { startNodeHost } from "./function-host.js";
import { startLambda } from "./lambda-host.js";
import { workerdMissing } from "./workerd.js";

/** wrangler comes with workerd and does not start without it. */
const HAS_WRANGLER = workerdMissing() === undefined || process.env["CI"] === "true";
const root = fileURLToPath(new URL("../../../", import.meta.url));
const example = join(root, "examples/serverless-witness");
const SECRET = "the secret of a test's witness, and of nothing else";

/** Bundles an example as its README says, and returns the path of the file to upload. */
async function bundled(directory: string, file: string): Promise<string> {
  await promisify(execFile)("npm", ["run", "lambda"], { cwd: join(root, directory) });
  return join(root, directory, "dist-lambda", file);
}

it("the witness for Lambda answers a message of an AWS IoT rule, on the topic of its question", async () => {
  const script = readFileSync(await bundled("examples/serverless-witness", "function.mjs"), "utf8");
  const published = new Map<string, string>();
  const iot = await startNodeHost(async (request) => {
    published.set(decodeURIComponent(new URL(request.url).pathname), await request.text());
    return Response.json({});
  });
  const dynamo = await startDynamo();
  const environment = {
    SYSTOLE_WITNESS_SECRET: SECRET,
    SYSTOLE_WITNESS_TABLE: TABLE,
    AWS_REGION: "eu-central-1",
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
    AWS_ENDPOINT_URL_DYNAMODB: dynamo.url,
    AWS_ENDPOINT_URL_IOT_DATA_PLANE: iot.url,
    AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: "true",
  };
  const lambda = await startLambda({ script, environment });
  try {
    const node = new WitnessClient({
      url: "https://iot.invalid/",
      cluster: "web",
      key: await clusterKey(SECRET, "web"),
      clock: new RealClock(),
      attemptTimeoutMs: 10_000,
      fetch: async (_url, { headers, body }) => {
        const sent = new Headers(headers);
        await lambda.invoke({ path: "/", headers: Object.fromEntries(sent), body });
        const topic = `/topics/systole/witness/answer/web/${sent.get("systole-id")}`;
        const { statusCode, ...answer } = JSON.parse(published.get(topic) ?? "{}") as LambdaAnswer;
        return new Response(answer.body, { status: statusCode, headers: answer.headers });
      },
    });
    expect(await node.hello("alpha", AbortSignal.timeout(20_000))).toMatchObject({
      kind: "answered",
      answer: { result: "known" },
    });
  } finally {
    for (const one of [lambda, dynamo, iot]) await one.close();
  }
});

it("the file that aws-sam.yaml uploads exports the handler that it names", async () => {
  const file = await bundled("examples/cloud-functions", "index.mjs");
  const template = readFileSync(join(root, "examples/cloud-functions/deploy/aws-sam.yaml"), "utf8");
  expect(template).toContain("Handler: index.default.handler");
  expect(template).toContain("CodeUri: ../dist-lambda");
  const uploaded = (await import(pathToFileURL(file).href)) as {
    readonly default: { readonly handler: unknown };
  };
  expect(uploaded.default.handler).toBeTypeOf("function");
});

it.runIf(HAS_WRANGLER)(
  "wrangler accepts the example's Worker and Durable Object, which take less than 20 KiB",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "systole-wrangler-"));
    try {
      mkdirSync(join(directory, "dist"));
      copyFileSync(join(example, "wrangler.jsonc"), join(directory, "wrangler.jsonc"));
      copyFileSync(join(example, "dist/worker.js"), join(directory, "dist/worker.js"));
      symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
      const wrangler = join(root, "node_modules/wrangler/bin/wrangler.js");
      const { stdout } = await promisify(execFile)(
        process.execPath,
        [wrangler, "deploy", "--dry-run", "--outdir", join(directory, "out")],
        {
          cwd: directory,
          env: { PATH: process.env["PATH"], HOME: directory, CI: "1", WRANGLER_SEND_METRICS: "false" },
        },
      );
      expect(stdout).toContain("SYSTOLE_WITNESS_LEASES (LeaseObject)");
      const [, kib] = /gzip: ([\d.]+) KiB/.exec(stdout) ?? [];
      process.stdout.write(`wrangler deploy --dry-run: ${kib} KiB, compressed\n`);
      expect(Number(kib)).toBeLessThan(20);
    } finally {
      rmSync(directory, { recursive: true });
    }
  },
);
