// The lab's client with connections that last: a slow download, and one connection on which it asks again and again. Prints a JSON line when a
// download has begun, and one for each connection that was cut. Each line of its standard input starts a new download; it ends with the input.
// Usage: node lasting-client.js ADDRESS PATH SILENT_MS
import { Agent, get, type ClientRequest } from "node:http";
import { argv, stdin, stdout } from "node:process";
import type { LastingEvent } from "./lasting-connections.js";
import { monotonicMs } from "./wait.js";

/** A connection that brings nothing for so long counts as cut. */
const SILENT_MS = Number(argv[4] ?? 1000);
const ASK_EVERY_MS = 10;
const CONNECT_AGAIN_MS = 20;

const host = argv[2] ?? "10.10.180.220";
const path = argv[3] ?? "/download";

function report(event: LastingEvent): void {
  stdout.write(`${JSON.stringify(event)}\n`);
}

interface Exchange {
  readonly request: ClientRequest;
  /** Resolves to "" after the whole answer, otherwise to what ended the exchange. */
  readonly problem: Promise<string>;
}

function exchange(wanted: string, agent: Agent | false, onData: () => void): Exchange {
  const request = get({ host, path: wanted, agent, timeout: SILENT_MS });
  const problem = new Promise<string>((resolve) => {
    let hasAnswer = false;
    let cause = "closed";
    const note = ({ message }: Error): void => void (cause = message);
    request.once("response", (response) => {
      hasAnswer = true;
      response.on("data", onData);
      response.on("error", note);
      response.once("close", () => resolve(response.complete ? "" : cause));
    });
    request.once("timeout", () => request.destroy(new Error("silent")));
    request.on("error", note);
    request.once("close", () => hasAnswer || resolve(cause));
  });
  return { request, problem };
}

/** Node's message for a connection that the server has closed in order before it answered. */
const CLOSED = "socket hang up";

/**
 * Only a connection that has answered before can be cut. The other client counts connections that do not come about. HTTP lets a server close a
 * connection between two requests, also while the next one is on its way; every browser then asks once more on a new connection, and so does this.
 */
async function keepAsking(): Promise<never> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  for (;;) {
    const { request, problem } = exchange("/", agent, () => undefined);
    let how = await problem;
    if (how === CLOSED && request.reusedSocket) how = await exchange("/", agent, () => undefined).problem;
    if (how !== "" && request.reusedSocket) report({ kind: "cut", what: "kept", how, atMs: monotonicMs() });
    await after(how === "" ? ASK_EVERY_MS : CONNECT_AGAIN_MS);
  }
}

let current: ClientRequest | undefined;

/** Downloads until another call takes over. */
async function keepDownloading(): Promise<void> {
  const before = current;
  for (;;) {
    let hasBegun = false;
    const { request, problem } = exchange(path, false, () => {
      if (!hasBegun) report({ kind: "begun", atMs: monotonicMs() });
      hasBegun = true;
    });
    current = request;
    before?.destroy();
    const how = await problem;
    if (request !== current) return;
    if (how !== "" && hasBegun) report({ kind: "cut", what: "download", how, atMs: monotonicMs() });
    await after(CONNECT_AGAIN_MS);
    if (request !== current) return;
  }
}

function after(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}

stdin.on("data", () => void keepDownloading());
stdin.on("end", () => process.exit(0));
void keepAsking();
void keepDownloading();
