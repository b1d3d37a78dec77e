/** Runs a function or another request handler as an HTTP server on Node.js, and calls servers with a private CA. @packageDocumentation */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type Fetch, httpFetch, MAX_BODY_BYTES } from "@systole/core/http";
import { HttpClient } from "@systole/core/http-client";
import { SystoleError, errorText } from "@systole/core/ports";

export { HttpClient, type HttpClientOptions, postOver } from "@systole/core/http-client";

export interface ListenOptions {
  /** 0: any free port. */
  readonly port: number;
  /** Default `127.0.0.1`. */
  readonly address?: string;
  /** Key and certificate in PEM. Absent: the server speaks HTTP, and a proxy in front of it can add TLS. */
  readonly tls?: { readonly key: string; readonly cert: string };
  /** Maximum size of a request. Default 65536. */
  readonly maxBodyBytes?: number;
}

/** Limits that protect the server from slow or malicious clients. All times are in ms. */
const SERVER_LIMITS = {
  connectionsCheckingInterval: 1000,
  headersTimeout: 5000,
  /** From the first byte of a request to its last. */
  requestTimeout: 15_000,
  /** After this time without a further request, a connection is closed. */
  keepAliveTimeout: 30_000,
  maxHeaderSize: 8192,
};
/** Further connections are closed at once. */
const MAX_CONNECTIONS = 1024;

export interface ListeningFunction {
  /** The address of the server, without a path. */
  readonly url: string;
  /** Closes the server and all connections. A node that waits for an answer repeats its call. */
  close(): Promise<void>;
}

/** Starts the server. Rejects when it cannot listen, for example because the port is in use. */
export async function listen(
  served: { fetch(request: Request): Promise<Response> },
  { port, address = "127.0.0.1", tls, maxBodyBytes = MAX_BODY_BYTES }: ListenOptions,
): Promise<ListeningFunction> {
  const onRequest = (incoming: IncomingMessage, outgoing: ServerResponse): void =>
    void answer(served, incoming, outgoing, maxBodyBytes);
  const server = tls
    ? createTlsServer({ ...SERVER_LIMITS, ...tls }, onRequest)
    : createServer(SERVER_LIMITS, onRequest);
  server.maxConnections = MAX_CONNECTIONS;
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, address, resolve);
  });
  const bound = server.address() as AddressInfo;
  const host = bound.family === "IPv6" ? `[${bound.address}]` : bound.address;
  return {
    url: `${tls ? "https" : "http"}://${host}:${bound.port}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

async function answer(
  served: { fetch(request: Request): Promise<Response> },
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  maxBodyBytes: number,
): Promise<void> {
  try {
    const body = await bodyOf(incoming, maxBodyBytes);
    const isTooLong = body.length > maxBodyBytes;
    const response = isTooLong
      ? Response.json({ error: `a call has at most ${maxBodyBytes} bytes` }, { status: 413 })
      : await served.fetch(requestOf(incoming, body));
    // The rest of a body that is too long is not read.
    const close = isTooLong ? { connection: "close" } : {};
    outgoing
      .writeHead(response.status, { ...Object.fromEntries(response.headers), ...close })
      .end(await response.text());
  } catch {
    // The connection ended within the body, or the request is invalid.
    outgoing.writeHead(400, { connection: "close" }).end();
  }
}

/** Reads the body, but stops soon after the maximum size of a call. */
async function bodyOf(incoming: IncomingMessage, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of incoming.iterator({ destroyOnReturn: false })) {
    chunks.push(chunk as Buffer);
    bytes += (chunk as Buffer).length;
    if (bytes > maxBytes) break;
  }
  return Buffer.concat(chunks);
}

function requestOf({ method = "GET", url = "/", headers }: IncomingMessage, body: Buffer): Request {
  const sent = Object.entries(headers).flatMap(([name, value]) =>
    typeof value === "string" ? [[name, value] satisfies [string, string]] : [],
  );
  const hasBody = method !== "GET" && method !== "HEAD";
  return new Request(`http://${headers.host ?? "function.invalid"}${url}`, {
    method,
    headers: sent,
    ...(hasBody && { body: new Uint8Array(body) }),
  });
}

/** Reads CA certificates from a PEM file. Throws `SECRET_UNREADABLE` when the file cannot be read or has no valid certificate. */
export async function readAuthority(path: string): Promise<string> {
  try {
    const text = await readFile(path, "utf8");
    if (!text.includes("-----BEGIN CERTIFICATE-----")) throw new Error("it holds no certificate in PEM");
    // Throws if the certificate is invalid.
    void new X509Certificate(text);
    return text;
  } catch (cause) {
    const reason = errorText(cause);
    const message = `${path} is not a usable CA certificate: ${reason}`;
    throw new SystoleError("SECRET_UNREADABLE", message);
  }
}

/**
 * Returns a `fetch` that trusts only servers whose certificate is signed by the CA in this file. The file is read at the first call, and again at the
 * next call if that failed. Without a file, it trusts the authorities that Node.js trusts. Otherwise it is like `httpFetch`.
 */
export function fetchTrusting(ca: string | undefined, maxBodyBytes: number = MAX_BODY_BYTES): Fetch {
  if (ca === undefined) return (url, init) => httpFetch(url, init, maxBodyBytes);
  let client: HttpClient | undefined;
  return async (url, init) => {
    // Without TLS, nothing would prove who answers.
    if (new URL(url).protocol !== "https:") throw new Error(`${ca} needs a URL that begins with https://`);
    client ??= new HttpClient({ ca: await readAuthority(ca) });
    return client.fetch(url, { method: "POST", ...init }, maxBodyBytes);
  };
}
