// The ports of `systole web`: how they are written, opened and closed, and the limits of an HTTP server.
import { once } from "node:events";
import type { RequestListener, Server as HttpServer } from "node:http";
import type { Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { errnoOf, errorText } from "@systole/core/errors";
import type { Endpoint, OpenPort, Machine } from "@systole/daemon/internal/host";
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
export async function listen(
  { address, port }: Place,
  open: (at: Endpoint) => Promise<OpenPort["bound"]>,
): Promise<string> {
  try {
    const bound = await open({ port, ...(address !== "" && { host: address }) });
    return placeText(bound?.address ?? address, bound?.port ?? port);
  } catch (cause) {
    throw new Error(reasonNotToListen(placeText(address, port), cause), { cause });
  }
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
  #server: HttpServer | TlsServer | undefined;

  constructor(
    private readonly machine: Machine,
    private readonly tls: WebConfig["tls"],
    private readonly onRequest: RequestListener,
  ) {}

  /** Resolves to the URL of the server. */
  async listen(place: Place): Promise<string> {
    const server = (this.#server = (await this.machine.sockets.http()).server(
      LIMITS,
      this.tls,
      this.onRequest,
    ));
    server.maxConnections = MAX_CONNECTIONS;
    const bound = await listen(place, async (at) => {
      await once(server.listen(at), "listening");
      // A connection that cannot be accepted must not end the process.
      return server.on("error", () => undefined).address() as AddressInfo;
    });
    return `${this.tls === undefined ? "http" : "https"}://${bound}`;
  }

  /** The next connections get these certificates. Throws if they cannot be used, and keeps the former ones. */
  renew(tls: WebConfig["tls"]): void {
    if (tls === undefined || this.#server === undefined || !("setSecureContext" in this.#server)) return;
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
      if (this.#server === undefined) return resolve();
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
    });
  }
}
