// The ports of `systole web`: how they are written, opened and closed, and the limits of an HTTP server.
import { once } from "node:events";
import { createServer, type RequestListener, type Server as HttpServer } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { errnoOf, errorText } from "@systole/core/errors";
import type { WebConfig } from "./web-config.js";

/** Limits that protect the server from slow or malicious clients. All times are in ms. */
const LIMITS = {
  connectionsCheckingInterval: 1000,
  headersTimeout: 5000,
  requestTimeout: 10_000,
  keepAliveTimeout: 30_000,
  maxHeaderSize: 16_384,
  // Some health checks send none.
  requireHostHeader: false,
};
/** @limit Web server: Connections to each port. Further ones are closed. */
const MAX_CONNECTIONS = 512;

export interface Place {
  /** Empty: every address of the machine. */
  readonly address: string;
  readonly port: number;
}

/** Parses `ADDRESS:PORT`, `[IPV6]:PORT` or `:PORT`. */
export function placeOf(text: string): Place | undefined {
  const [, address6, address4, port] = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s]*)):(\d{1,5})$/.exec(text) ?? [];
  const address = address6 ?? address4;
  return address === undefined || Number(port) > 65_535 ? undefined : { address, port: Number(port) };
}

/** Resolves to the address and port in use. Rejects with a sentence that says what to do. */
export async function listen(server: Server, { address, port }: Place): Promise<string> {
  try {
    await once(server.listen(port, address === "" ? undefined : address), "listening");
  } catch (cause) {
    throw new Error(reasonNotToListen(placeText(address, port), cause), { cause });
  }
  // A connection that cannot be accepted must not end the process.
  if (server.listenerCount("error") === 0) server.on("error", () => undefined);
  const bound = server.address() as AddressInfo;
  return placeText(bound.address, bound.port);
}

function placeText(address: string, port: number): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

function reasonNotToListen(place: string, error: unknown): string {
  const code = errnoOf(error);
  if (code === "EADDRINUSE")
    return `another program listens on ${place}${place.endsWith(":9664") ? ", perhaps ha_cluster_exporter" : ""}; stop it, or choose another port`;
  if (code === "EADDRNOTAVAIL") return `this machine does not have the address of ${place}`;
  return `cannot listen on ${place}: ${errorText(error)}`;
}

export class HttpListener {
  readonly #server: HttpServer | TlsServer;

  constructor(tls: WebConfig["tls"], onRequest: RequestListener) {
    this.#server =
      tls === undefined ? createServer(LIMITS, onRequest) : createTlsServer({ ...LIMITS, ...tls }, onRequest);
    this.#server.maxConnections = MAX_CONNECTIONS;
  }

  /** Resolves to the URL of the server. */
  async listen(place: Place): Promise<string> {
    return `${this.#server instanceof TlsServer ? "https" : "http"}://${await listen(this.#server, place)}`;
  }

  /** The next connections get these certificates. Throws if they cannot be used, and keeps the former ones. */
  renew(tls: WebConfig["tls"]): void {
    if (tls === undefined || !(this.#server instanceof TlsServer)) return;
    try {
      this.#server.setSecureContext(tls);
    } catch (cause) {
      throw new Error(
        `the former certificate stays in use; check cert_file and key_file: ${errorText(cause)}`,
        { cause },
      );
    }
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
    });
  }
}
