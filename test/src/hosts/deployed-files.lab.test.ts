// The files that are deployed: wrangler accepts the Worker, and the files for Lambda run in the emulator.
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { LambdaAnswer } from "@systole/sdk/http";
import { RealClock } from "@systole/sdk/testkit";
import { clusterKey } from "@systole/witness";
import { WitnessClient } from "@systole/witness/client";
import { expect, it, onTestFinished } from "vitest";
import { startNodeHost } from "./function-host.js";
import { startLambdaFolder } from "./witness-folder.js";
import { workerdMissing } from "./workerd.js";

/** wrangler comes with workerd and does not start without it. */
const HAS_WRANGLER = workerdMissing() === undefined || process.env["CI"] === "true";
const root = fileURLToPath(new URL("../../../", import.meta.url));

async function witnessFolder(host: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "systole-function-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await promisify(execFile)(process.execPath, [
    join(root, "bin/systole"),
    "witness",
    "function",
    host,
    folder,
  ]);
  return folder;
}

/** Bundles an example as its README says, and returns the path of the file to upload. */
async function bundled(directory: string, file: string): Promise<string> {
  await promisify(execFile)("npm", ["run", "lambda"], { cwd: join(root, directory) });
  return join(root, directory, "dist-lambda", file);
}

it("the witness for Lambda answers a message of an AWS IoT rule, on the topic of its question", async () => {
  const folder = await witnessFolder("lambda");
  const published = new Map<string, string>();
  const iot = await startNodeHost(async (request) => {
    published.set(decodeURIComponent(new URL(request.url).pathname), await request.text());
    return Response.json({});
  });
  const lambda = await startLambdaFolder(folder, { AWS_ENDPOINT_URL_IOT_DATA_PLANE: iot.url });
  try {
    const node = new WitnessClient({
      url: "https://iot.invalid/",
      cluster: "web",
      key: await clusterKey(readFileSync(join(folder, "witness.secret"), "utf8"), "web"),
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
    for (const one of [lambda, iot]) await one.close();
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
  "wrangler accepts the witness's Worker and Durable Object, which take less than 20 KiB",
  async () => {
    const directory = await witnessFolder("workers");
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
  },
);
