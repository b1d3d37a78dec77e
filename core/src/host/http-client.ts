// The HTTP client for outgoing calls on Node.js. The global `fetch` is not used: it speaks HTTP/2, where a call that timed out leaves its connection in
// use. One connection that a gateway has dropped then fails every call, until the kernel gives it up a quarter of an hour later.
//
// This client speaks HTTP/1.1. A call that fails or is aborted closes its connection, and the idle ones to the same server, which have probably been
// dropped with it. Redirects are not followed.
import type { Agent, AgentOptions, IncomingMessage } from "node:http";

/** @limit Messages: Size of an answer over HTTP, unless its caller has a lower limit. The call fails. */
const MAX_ANSWER_BYTES = 16_777_216;
/** An idle connection is closed after this time, which is shorter than that of most servers. */
const IDLE_MS = 4000;

/** As for an `Agent` of `node:https`. */
export type HttpClientOptions = Pick<
  AgentOptions,
  "maxSockets" | "autoSelectFamilyAttemptTimeout" | "proxyEnv"
> & {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
};

/** An HTTP client with connections of its own, such as for a private CA. It never uses a connection again after a timeout. */
export class HttpClient {
  readonly #agents = new Map<string, Agent>();
  readonly #options: HttpClientOptions;

  constructor(options: HttpClientOptions = {}) {
    this.#options = options;
  }

  /** See `httpFetch`. */
  async fetch(
    url: string | URL,
    init: RequestInit = {},
    maxBytes: number = MAX_ANSWER_BYTES,
  ): Promise<Response> {
    const to = new URL(url);
    const keepAlive = new Headers(init.headers).get("connection") !== "close";
    const kind = `${to.protocol} ${keepAlive}`;
    const agent =
      this.#agents.get(kind) ??
      new (moduleFor(to).Agent)({ ...this.#options, keepAlive, ...(keepAlive && { timeout: IDLE_MS }) });
    this.#agents.set(kind, agent);
    return postOver(agent, to, { method: "GET", ...init }, maxBytes);
  }

  /** Closes all connections. Calls that are under way fail. */
  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
  }
}

const SHARED = new HttpClient(process.env["NODE_USE_ENV_PROXY"] === "1" ? { proxyEnv: process.env } : {});

export function sharedFetch(url: string | URL, init?: RequestInit, maxBytes?: number): Promise<Response> {
  return SHARED.fetch(url, init, maxBytes);
}

/** Sends a text, by default with POST, over the connections of `agent`, which must fit the protocol of the URL. Rejects when the answer is longer than `maxBytes`. */
export async function postOver(
  agent: Agent,
  url: URL,
  { method = "POST", headers, body, signal }: RequestInit,
  maxBytes: number,
): Promise<Response> {
  const content = new Response(body);
  const bytes = await content.bytes();
  // Some gateways refuse a request without a user agent.
  const all = Object.fromEntries([["user-agent", "systole"], ...content.headers, ...new Headers(headers)]);
  signal?.throwIfAborted();
  try {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { agent, method, headers: all, ...(signal && { signal }) };
      moduleFor(url).request(url, options, resolve).on("error", reject).end(bytes);
    });
    return await responseOf(answer, maxBytes);
  } catch (error) {
    closeIdle(agent, url);
    throw signal?.aborted === true ? signal.reason : error;
  }
}

/** HTTP and TLS are loaded at the first call, so that the daemon starts sooner and stays smaller. */
function moduleFor({ protocol }: URL): Pick<typeof import("node:http"), "Agent" | "request"> {
  return protocol === "https:"
    ? process.getBuiltinModule("node:https")
    : process.getBuiltinModule("node:http");
}

/** An agent lists its connections under names that begin with `HOST:`. */
function closeIdle({ freeSockets }: Agent, { hostname }: URL): void {
  const host = hostname.replaceAll(/[[\]]/g, "");
  for (const [name, sockets = []] of Object.entries(freeSockets))
    if (name.startsWith(`${host}:`)) for (const socket of sockets) socket.destroy();
}

async function responseOf(answer: IncomingMessage, maxBytes: number): Promise<Response> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of answer as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > maxBytes) throw new Error(`the answer is longer than ${maxBytes} bytes`);
    parts.push(part);
  }
  const headers = Object.entries(answer.headers).flatMap(([name, value]): [string, string][] =>
    typeof value === "string" ? [[name, value]] : [],
  );
  // With a status such as 204 not even an empty text is permitted.
  return new Response(bytes === 0 ? null : Buffer.concat(parts), {
    status: answer.statusCode ?? 500,
    headers,
  });
}
