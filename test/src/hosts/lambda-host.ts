// An emulator of AWS Lambda: starts execution environments on demand, each with its own Runtime API, behind a function URL.
import { spawn, type ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { bundle } from "./bundle.js";
import { bodyOf, fetchAt, startNodeHost, type FunctionHost } from "./function-host.js";

export interface LambdaInit {
  /** One ES module, as `bundle({ for: "node" })` makes it. */
  readonly script: string;
  /** Name of the export that is called. Default "handler". */
  readonly handler?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Number of environments at a time; further invocations wait. Default 1. */
  readonly atOnce?: number;
  /** A call that finds every environment busy fails, as on Lambda. Default: it waits. */
  readonly throttles?: boolean;
  /** The process of a longer invocation is killed. Default 10 s. */
  readonly timeoutMs?: number;
}

export interface LambdaHost extends FunctionHost {
  /** Sends any event, such as a schedule's or a rule's. Rejects with LambdaFunctionError. */
  invoke(event: unknown): Promise<unknown>;
  /** Kills every environment, even during an invocation; the next call starts a cold one. */
  kill(): Promise<void>;
}

/** Bodies that a function URL passes on as text; all others are sent as base64. */
const TEXT = /^(text\/|application\/(json|javascript|xml)\b)/;

/** The runtime of Lambda has these packages, and no others. */
const AWS_SDK = fileURLToPath(new URL("../../../node_modules/@aws-sdk", import.meta.url));

/** The program of an environment, bundled once. */
let bootstrap: Promise<string> | undefined;

export async function startLambda(init: LambdaInit): Promise<LambdaHost> {
  const source = fileURLToPath(new URL("lambda-bootstrap.ts", import.meta.url)).replace(
    "/dist/hosts/",
    "/src/hosts/",
  );
  bootstrap ??= bundle({ entry: `import ${JSON.stringify(source)};`, for: "node" });
  const directory = mkdtempSync(join(tmpdir(), "systole-lambda-"));
  writeFileSync(join(directory, "bootstrap.mjs"), await bootstrap);
  writeFileSync(join(directory, "function.mjs"), init.script);
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(AWS_SDK, join(directory, "node_modules/@aws-sdk"));
  const pool = new Environments(init, directory);
  const front = await startNodeHost(async (request) => answerOf(await settle(pool, await eventOf(request))));
  return {
    name: "lambda",
    url: front.url,
    fetch: fetchAt(front.url),
    invoke: (event) => pool.invoke(event),
    kill: () => pool.kill(),
    close: async () => {
      await front.close();
      await pool.kill();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** The environments of a function: warm ones are used again, for one invocation at a time. */
class Environments {
  readonly #instances = new Set<LambdaInstance>();
  readonly #waiting: (() => void)[] = [];
  readonly #atOnce: number;

  constructor(
    private readonly init: LambdaInit,
    private readonly directory: string,
  ) {
    this.#atOnce = init.atOnce ?? 1;
  }

  async invoke(event: unknown): Promise<unknown> {
    const instance = await this.#free();
    try {
      await instance.start();
      return await instance.invoke(event);
    } finally {
      instance.taken = false;
      this.#waiting.shift()?.();
    }
  }

  async kill(): Promise<void> {
    const instances = [...this.#instances];
    this.#instances.clear();
    await Promise.all(instances.map((instance) => instance.close()));
  }

  async #free(): Promise<LambdaInstance> {
    for (;;) {
      for (const instance of this.#instances)
        if (instance.ended && !instance.taken) {
          this.#instances.delete(instance);
          await instance.close();
        }
      // There is no `await` from here to the end, so two calls never get the same environment.
      const free = [...this.#instances].find((instance) => !instance.taken) ?? this.#cold();
      if (free !== undefined) {
        free.taken = true;
        return free;
      }
      if (this.init.throttles === true) throw new Error("Rate Exceeded");
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  #cold(): LambdaInstance | undefined {
    if (this.#instances.size >= this.#atOnce) return undefined;
    const instance = new LambdaInstance({
      directory: this.directory,
      handler: `function.${this.init.handler ?? "handler"}`,
      environment: this.init.environment ?? {},
      timeoutMs: this.init.timeoutMs ?? 10_000,
    });
    this.#instances.add(instance);
    return instance;
  }
}

/** An event of payload format 2.0, as a function URL makes it from a request. */
async function eventOf(request: Request): Promise<unknown> {
  const { pathname, search } = new URL(request.url);
  const body = Buffer.from(await request.arrayBuffer());
  const isText = TEXT.test(request.headers.get("content-type") ?? "");
  return {
    version: "2.0",
    routeKey: "$default",
    rawPath: pathname,
    rawQueryString: search.slice(1),
    headers: Object.fromEntries(request.headers),
    requestContext: { http: { method: request.method, path: pathname, sourceIp: "127.0.0.1" } },
    ...(body.length > 0 && { body: body.toString(isText ? "utf8" : "base64") }),
    isBase64Encoded: body.length > 0 && !isText,
  };
}

/** The result of a function that failed is status 502. */
async function settle(pool: Environments, event: unknown): Promise<unknown> {
  try {
    return await pool.invoke(event);
  } catch (error) {
    if (!(error instanceof LambdaFunctionError)) throw error;
    return { statusCode: 502, headers: { "content-type": "text/plain" }, body: error.message };
  }
}

interface Answer {
  readonly statusCode?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly isBase64Encoded?: boolean;
}

/** Reads a result as a function URL does: with a status it is a response, without one it is the body. */
function answerOf(answer: unknown): Response {
  const { statusCode, headers, body = "", isBase64Encoded = false } = (answer ?? {}) as Answer;
  if (statusCode === undefined)
    return new Response(JSON.stringify(answer), { headers: { "content-type": "application/json" } });
  const bytes = Buffer.from(body, isBase64Encoded ? "base64" : "utf8");
  const isEmpty = statusCode === 204 || statusCode === 304;
  return new Response(isEmpty ? null : new Uint8Array(bytes), {
    status: statusCode,
    ...(headers && { headers }),
  });
}

/** What Lambda reports as a function error: the function threw, did not start, ran out of time, or its process ended. */
class LambdaFunctionError extends Error {
  override readonly name = "LambdaFunctionError";
  constructor(
    readonly errorType: string,
    message: string,
  ) {
    super(message);
  }
}

interface InstanceInit {
  /** Directory with bootstrap.mjs and function.mjs. */
  readonly directory: string;
  /** File and export as AWS writes them: "function.handler". */
  readonly handler: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

interface Invocation {
  readonly id: string;
  readonly event: unknown;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: LambdaFunctionError) => void;
}

const ARN = "arn:aws:lambda:eu-central-1:000000000000:function:under-test";
const INVOCATION = /^\/2018-06-01\/runtime\/invocation\/([^/]+)\/(response|error)$/;

/** One execution environment: a Runtime API, and the function's process, which asks it for events. It handles one invocation at a time. */
class LambdaInstance {
  /** True while it is reserved for an invocation; set by `Environments`. */
  taken = false;
  #api: Server | undefined;
  #process: ChildProcess | undefined;
  #asking: ServerResponse | undefined;
  #current: Invocation | undefined;
  #handed = false;
  #startError: LambdaFunctionError | undefined;
  #output = "";
  #count = 0;

  constructor(private readonly init: InstanceInit) {}

  /** True when the process has ended: a new environment replaces it. */
  get ended(): boolean {
    return (
      this.#process !== undefined && (this.#process.exitCode !== null || this.#process.signalCode !== null)
    );
  }

  /** Does nothing when it has already been started. */
  async start(): Promise<void> {
    if (this.#api !== undefined) return;
    const api = createServer((request, response) => {
      void this.#answer(request, response);
    });
    this.#api = api;
    await new Promise<void>((resolve) => api.listen(0, "127.0.0.1", resolve));
    const { port } = api.address() as AddressInfo;
    const child = spawn(process.execPath, [`${this.init.directory}/bootstrap.mjs`], {
      // Nothing of the caller's environment: an extra bundle of CA certificates alone costs 30 ms at each cold start.
      env: {
        PATH: "/usr/local/bin:/usr/bin:/bin",
        AWS_LAMBDA_RUNTIME_API: `127.0.0.1:${String(port)}`,
        LAMBDA_TASK_ROOT: this.init.directory,
        _HANDLER: this.init.handler,
        AWS_REGION: "eu-central-1",
        ...this.init.environment,
      },
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.#process = child;
    const keep = (chunk: Buffer): string => (this.#output = (this.#output + chunk.toString()).slice(-4000));
    child.stdout.on("data", keep);
    child.stderr.on("data", keep);
    child.once("exit", (code, signal) => this.#ended(`${String(code ?? signal)}`));
  }

  invoke(event: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#fail("Sandbox.Timedout", `Task timed out after ${String(this.init.timeoutMs)} ms`);
        this.kill();
      }, this.init.timeoutMs);
      const settled =
        <T>(next: (value: T) => void) =>
        (value: T): void => {
          clearTimeout(timer);
          this.#current = undefined;
          next(value);
        };
      this.#count += 1;
      const id = `00000000-0000-4000-8000-${String(this.#count).padStart(12, "0")}`;
      this.#current = { id, event, resolve: settled(resolve), reject: settled(reject) };
      this.#handed = false;
      if (this.ended) this.#ended("before it was asked");
      else this.#hand();
    });
  }

  /** Ends the process at once, as when Lambda removes an environment. */
  kill(): void {
    this.#process?.kill("SIGKILL");
  }

  async close(): Promise<void> {
    const child = this.#process;
    if (child !== undefined && !this.ended) {
      const exited = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGKILL");
      await exited;
    }
    this.#api?.closeAllConnections();
    await new Promise((resolve) => this.#api?.close(resolve) ?? resolve(undefined));
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = request.url ?? "";
    if (request.method === "GET" && path === "/2018-06-01/runtime/invocation/next") {
      this.#asking = response;
      response.on("close", () => {
        if (this.#asking === response) this.#asking = undefined;
      });
      this.#hand();
      return;
    }
    const body = await bodyOf(request);
    const [, id, kind] = INVOCATION.exec(path) ?? [];
    if (path === "/2018-06-01/runtime/init/error") this.#startError = functionError(body);
    else if (id === undefined || id !== this.#current?.id || body === undefined) {
      response.writeHead(body === undefined ? 413 : 400).end('{"errorType":"InvalidRequestID"}');
      return;
    } else if (kind === "response") this.#current.resolve(JSON.parse(body.toString()));
    else this.#current.reject(functionError(body));
    response.writeHead(202, { "content-type": "application/json" }).end('{"status":"OK"}');
  }

  /** Sends the waiting event to the waiting process, once. */
  #hand(): void {
    const invocation = this.#current;
    const asking = this.#asking;
    if (invocation === undefined || asking === undefined || this.#handed) return;
    this.#handed = true;
    this.#asking = undefined;
    asking.writeHead(200, {
      "Content-Type": "application/json",
      "Lambda-Runtime-Aws-Request-Id": invocation.id,
      "Lambda-Runtime-Deadline-Ms": String(Date.now() + this.init.timeoutMs),
      "Lambda-Runtime-Invoked-Function-Arn": ARN,
    });
    asking.end(JSON.stringify(invocation.event));
  }

  #ended(how: string): void {
    if (this.#startError !== undefined) this.#current?.reject(this.#startError);
    else this.#fail("Runtime.ExitError", `Runtime exited (${how}): ${this.#output}`);
  }

  #fail(errorType: string, message: string): void {
    this.#current?.reject(new LambdaFunctionError(errorType, message));
  }
}

function functionError(body: Buffer | undefined): LambdaFunctionError {
  const { errorType, errorMessage } = JSON.parse(body?.toString() ?? "{}") as Readonly<
    Record<string, string>
  >;
  return new LambdaFunctionError(errorType ?? "Error", errorMessage ?? "");
}
