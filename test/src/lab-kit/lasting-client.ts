// The lab's client with connections that last: downloads, uploads, and kept connections on which it asks again and again. Prints a JSON line when a
// transfer begins or ends, and one for each connection that was cut. Each line of its standard input starts the transfers anew; it ends with the input.
// Usage: node lasting-client.js ADDRESS LOAD_AS_JSON
import {
  Agent,
  type ClientRequest,
  type IncomingMessage,
  request as httpRequest,
  type RequestOptions,
} from "node:http";
import { argv, stdin, stdout } from "node:process";
import { setImmediate as afterInput, setTimeout as after } from "node:timers/promises";
import { DOWNLOAD_BYTES, type LastingEvent, type Load, DOWNLOAD_MS } from "./lasting-connections.js";
import { monotonicMs } from "./wait.js";

const CONNECT_AGAIN_MS = 20;
/** Shorter than a download, so that an upload does not keep the drain going while the last megabytes of that wait. */
const UPLOAD_MS = 1000;
const UPLOAD_PARTS = 100;
const UPLOAD_PART = Buffer.alloc(20_000);

const host = argv[2] ?? "";
const load = JSON.parse(argv[3] ?? "") as Load;

function report(event: LastingEvent): void {
  stdout.write(`${JSON.stringify(event)}\n`);
}

interface Exchange {
  readonly request: ClientRequest;
  /** Resolves to "" after a whole, good answer, otherwise to what ended the exchange. */
  readonly problem: Promise<string>;
}

function exchange(
  options: RequestOptions,
  read = (response: IncomingMessage): unknown => response.resume(),
): Exchange {
  const request = httpRequest({ host, agent: false, timeout: load.silentMs, ...options });
  const problem = new Promise<string>((resolve) => {
    let hasAnswer = false;
    let cause = "closed";
    const note = ({ message }: Error): void => void (cause = message);
    request.once("response", (response) => {
      hasAnswer = true;
      const { statusCode = 0 } = response;
      read(response);
      response.on("error", note);
      response.once("close", () =>
        resolve(statusCode >= 300 ? `status ${statusCode}` : response.complete ? "" : cause),
      );
    });
    request.once("timeout", () => request.destroy(new Error("silent")));
    request.on("error", note);
    request.once("close", () => hasAnswer || resolve(cause));
  });
  return { request, problem };
}

/** No request is repeated. Only a connection that has answered before can be cut: the other client counts connections that do not come about. */
async function keepAsking(): Promise<never> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  for (;;) {
    const { request, problem } = exchange({ path: "/", agent });
    request.end();
    const how = await problem;
    if (how !== "" && request.reusedSocket) report({ kind: "cut", what: "kept", how, atMs: monotonicMs() });
    await after(how === "" ? load.pauseMs : CONNECT_AGAIN_MS);
    // Like every pool of connections, it notices one that has ended during the pause.
    await afterInput();
  }
}

/** The server sends as fast as it can, so the last megabytes wait in its kernel long after it has written them. */
function download(begun: () => void): Exchange {
  const started = exchange({ path: "/download" }, (response) => {
    const sinceMs = monotonicMs();
    let bytes = 0;
    begun();
    response.on("data", ({ length }: Buffer) => {
      bytes += length;
      const earlyMs = sinceMs + (DOWNLOAD_MS * bytes) / DOWNLOAD_BYTES - monotonicMs();
      if (earlyMs < 1) return;
      response.pause();
      setTimeout(() => response.resume(), earlyMs);
    });
  });
  started.request.end();
  return started;
}

function upload(begun: () => void): Exchange {
  const headers = { "content-length": UPLOAD_PARTS * UPLOAD_PART.length };
  const started = exchange({ method: "PUT", path: "/upload", headers });
  const { request } = started;
  const send = async (): Promise<void> => {
    const sinceMs = monotonicMs();
    begun();
    for (let part = 1; part <= UPLOAD_PARTS && !request.destroyed; part += 1) {
      await after(Math.max(0, sinceMs + (UPLOAD_MS * part) / UPLOAD_PARTS - monotonicMs()));
      request.write(UPLOAD_PART);
    }
    request.end();
  };
  request.once("socket", (socket) => socket.once("connect", () => void send()));
  return started;
}

let transfers = 0;

/** Makes one transfer after the other, until `signal` aborts. */
async function keepTransferring(
  what: "download" | "upload",
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  await after(delayMs);
  while (!signal.aborted) {
    const id = (transfers += 1);
    let hasBegun = false;
    const { request, problem } = (what === "download" ? download : upload)(() => {
      hasBegun = true;
      report({ kind: "begun", what, id, atMs: monotonicMs() });
    });
    const abandon = (): void => void request.destroy();
    signal.addEventListener("abort", abandon);
    const how = await problem;
    signal.removeEventListener("abort", abandon);
    if (how !== "" && hasBegun && !signal.aborted) report({ kind: "cut", what, how, atMs: monotonicMs() });
    report({ kind: "ended", what, id, atMs: monotonicMs() });
    if (how !== "") await after(CONNECT_AGAIN_MS);
  }
}

let round = new AbortController();

/** Several transfers of a kind are staggered, so that one of them is always far from its end. */
function beginTransfers(): void {
  round.abort();
  round = new AbortController();
  for (let index = 0; index < load.downloads; index += 1)
    void keepTransferring("download", (DOWNLOAD_MS * index) / load.downloads, round.signal);
  for (let index = 0; index < load.uploads; index += 1)
    void keepTransferring("upload", (UPLOAD_MS * index) / load.uploads, round.signal);
}

stdin.on("data", beginTransfers);
stdin.on("end", () => process.exit(0));
for (let index = 0; index < load.kept; index += 1) void keepAsking();
beginTransfers();
